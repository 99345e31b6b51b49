"""Local and remote observations of peers are merged by recency."""

from types import SimpleNamespace
from typing import Any, cast

from msgspec.structs import replace

from lms_desktop.doctor.node_checks import _expects_gossip
from lms_desktop.node.replication.gossip import Gossip, PeerObserver
from lms_desktop.node.transport.peer_transport import ONLINE_TIMEOUT_MS
from lms_desktop.protocol.local import MachineInfo
from lms_desktop.protocol.peers import MachineStatus, PeerObservation

NOW = 1_000_000


def leader(*, applied: int = 10, complete: int = 9, **ages_ms: int) -> PeerObserver:
    """Return the observer of a leader whose report from machine N is `mN` milliseconds old."""
    status = MachineStatus(
        applied, bytes(32), bytes(32), "learner", complete, 0, "1", NOW, "127.0.0.1", 1, 2, ()
    )
    reports = {
        int(name[1:]): SimpleNamespace(received_ms=NOW - ago, status=replace(status, utc_ms=NOW - ago))
        for name, ago in ages_ms.items()
    }
    clock = SimpleNamespace(utc_ms=lambda: NOW)
    gossip: Any = SimpleNamespace(reports=reports, suspects={}, _reports=reports, _clock=clock)
    gossip.has_recent_report = lambda machine: Gossip.has_recent_report(gossip, machine)
    gossip.applied_index = lambda machine: reports[machine].status.applied
    transport = SimpleNamespace(
        peers=reports, last_seen_ms=lambda machine: reports[machine].received_ms, on_request=lambda *_: None
    )
    return PeerObserver(cast(Any, transport), gossip, cast(Any, clock), lambda _machine: 0)


def test_peer_that_lacks_a_submission_is_still_copying() -> None:
    assert not leader(m2=200).merge([])[2].has_all_files


def test_peer_that_has_just_joined_with_an_empty_log_is_still_copying() -> None:
    assert not leader(applied=0, complete=0, m2=200).merge([])[2].has_all_files
    assert leader(applied=10, complete=10, m2=200).merge([])[2].has_all_files


def test_stale_local_observation_does_not_hide_recent_remote_one() -> None:
    """Learners report to the first node only until there are other voters."""
    remote = [PeerObservation(machine, 300, 25, 0, "1", 0, 0, True) for machine in (2, 3, 4)]
    seen = leader(m2=200, m3=60_000, m5=60_000).merge(
        [*remote, PeerObservation(6, None, 0, 0, "", 0, 0, False)]
    )
    assert {
        machine: (observation.silent_ms, observation.applied) for machine, observation in seen.items()
    } == {
        2: (200, 10),
        3: (300, 25),
        4: (300, 25),
        5: (60_000, 10),
    }
    assert 300 < ONLINE_TIMEOUT_MS < 60_000


def test_doctor_does_not_expect_leader_to_hear_from_workstations() -> None:
    def other(role: str, *, storage_node: bool = False) -> MachineInfo:
        return MachineInfo(
            1, "pc", True, 0, role, 9, 0, "1", "h", 1, 2, storage_node, 0, 0, False, False, False, 1
        )

    workstation, standby = other("learner"), other("learner", storage_node=True)
    assert not _expects_gossip(other("leader"), workstation)
    assert _expects_gossip(other("leader"), standby)
    assert _expects_gossip(other("voter"), workstation)
    assert _expects_gossip(workstation, other("leader"))
    assert not _expects_gossip(workstation, standby)
