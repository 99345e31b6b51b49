"""Guests discard their identity after a reboot, and rejoin automatically before it expires."""

import json
from pathlib import Path

from lms_desktop.config import PROVISIONING_FILE, Provisioning
from lms_desktop.node.machine import identity
from lms_desktop.node.membership import guest
from lms_desktop.node.transport import cluster_file
from lms_desktop.protocol.local import ListMachines, ListPeersSeenBy
from lms_desktop.protocol.peers import PeerObservation
from lms_desktop.school.machines.machines import GuestTokenAdd, list_machines
from lms_desktop.trust.keyring import derive_join_keys
from lms_desktop.trust.primitives import random_bytes
from tests.node.launcher import node_command, set_clock
from tests.node.processes import NodeProcess, ProcessCluster, process_cluster
from tests.support.polling import until

HOUR_MS = 3_600_000


def write_identity_files(folder: Path) -> list[Path]:
    files = [folder / name for name in (identity.KEY_FILE, cluster_file.CLUSTER_FILE)]
    for file in files:
        file.write_text("{}")
    return files


def test_keys_from_an_earlier_os_boot_are_discarded(tmp_path: Path) -> None:
    files = write_identity_files(tmp_path)
    (tmp_path / "outbox.db").write_text("work")
    guest.record_join(tmp_path, 1_000)
    guest.clear_stale_identity(tmp_path)
    assert all(file.exists() for file in files), "a service restart must keep the keys"
    assert guest.read_join_time(tmp_path) == 1_000
    marker = json.loads((tmp_path / guest.GUEST_FILE).read_text())
    for damaged in (json.dumps({**marker, "run": "another"}), "{}", "[", ""):
        (tmp_path / guest.GUEST_FILE).write_text(damaged)
        files = write_identity_files(tmp_path)
        guest.clear_stale_identity(tmp_path)
        assert not any(file.exists() for file in files), damaged
    assert (tmp_path / "outbox.db").read_text() == "work", "the outbox must be preserved"


def test_guest_rejoins_before_expiry_but_not_twice_in_a_row(tmp_path: Path) -> None:
    guest.record_join(tmp_path, 0)
    day = 24 * HOUR_MS

    def must_rejoin(now_ms: int, *, active: bool = True, expires_ms: int | None = day) -> bool:
        return guest.must_rejoin(
            tmp_path, active=active, expires_ms=expires_ms, now_ms=now_ms, cluster_ms=now_ms
        )

    assert not must_rejoin(HOUR_MS)
    assert not guest.must_rejoin(
        tmp_path, active=True, expires_ms=day, now_ms=4_000 * day, cluster_ms=HOUR_MS
    )
    assert must_rejoin(day - HOUR_MS // 2)
    assert must_rejoin(2 * day, active=False, expires_ms=None)
    guest.record_join(tmp_path, 2 * day)
    assert not must_rejoin(2 * day + 1_000, active=False, expires_ms=None)
    guest.record_join(tmp_path, 1_000 * day)
    assert must_rejoin(2 * day, active=False, expires_ms=None), "the clock was ahead then"


def guest_provisioning_file(cluster: ProcessCluster, machine: NodeProcess) -> bytes:
    token = random_bytes(32)
    signing, curve = derive_join_keys(token)
    file = Provisioning.from_json(cluster.provisioning(machine))
    command = GuestTokenAdd("Room 1", signing.public, curve.public, 253_000_000_000_000)
    assert cluster.write(machine, command) == 0
    return Provisioning(file.cluster_id, file.seeds, token, guest=True).to_json()


def test_running_guest_takes_a_new_identity_before_expiry(tmp_path: Path) -> None:
    clock = tmp_path / "clock"
    set_clock(clock, 0)
    with process_cluster(tmp_path, "A", command=node_command(clock_file=str(clock))) as cluster:
        (first,) = cluster.machines
        guest_node = cluster.add("G")
        (guest_node.data / PROVISIONING_FILE).write_bytes(guest_provisioning_file(cluster, first))
        guest_node.start(command=node_command(ahead_ms=24 * HOUR_MS - HOUR_MS // 2))
        until(lambda: guest_node.role == "learner")
        before = guest_node.number
        assert before is not None
        until(lambda: guest_node.status.guest)
        until(
            lambda: (
                {2, before}
                <= {entry.machine for entry in guest_node.call(ListMachines()).machines if entry.online}
            )
        )

        def observation(by: int, machine: int) -> PeerObservation | None:
            """Return the observation once it includes gossip, which carries the version and the time."""
            observations = first.call(ListPeersSeenBy(by))
            return next(
                (entry for entry in observations if entry.machine == machine and entry.version),
                None,
            )

        until(lambda: observation(before, 2))
        assert until(lambda: observation(2, before)).ahead_ms > 23 * HOUR_MS, "its clock is ahead"
        marker = json.loads((guest_node.data / guest.GUEST_FILE).read_text())
        (guest_node.data / guest.GUEST_FILE).write_text(json.dumps({**marker, "joined_ms": 0}))
        set_clock(clock, 24 * HOUR_MS - HOUR_MS // 2)  # Only cluster time counts.

        until(lambda: guest.read_join_time(guest_node.data) > 0)
        assert guest_node._socket is not None
        guest_node._socket.close(linger=0)  # it listens elsewhere now
        guest_node._socket = None
        until(lambda: guest_node.number not in (None, before))
        assert guest_node.running
        cluster.wait_for_convergence()
        assert before not in {entry.machine for entry in first.call(ListMachines()).machines}
        rows = {row.machine: row for row in first.rows(list_machines)}
        assert before not in rows, "the old identity must be deleted"
