"""An erased entry is applied only with a committed purge. Otherwise its content is fetched."""

from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.consensus.leadership import APPLIED_REPORT_TTL_MS, LeaderTracker
from lms_desktop.node.consensus.validation import check_erased_entries
from lms_desktop.node.machine.runtime import Clock, Listeners
from lms_desktop.node.replication.missing_content import GRACE_TICKS
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.placements import SCANNED_PAGE, PageEdit, PageState, PileDelete, PileEdit
from lms_desktop.school.people.people import PersonAdd, Role
from lms_desktop.school.records import RecordSave
from lms_desktop.school.waits import WAIT_MS, WaitWitness, awaited_witnesses, list_waits
from lms_desktop.trust.envelope import ErasedPayload, Tombstone, encode_payload, erase_payload
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import encode
from tests.node.endpoints import connected_endpoints
from tests.node.ledger.signed_log import FakeHost, SignedLog, make_monitor
from tests.node.log_builder import LedgerReplica, LogBuilder
from tests.school.sample_commands import Scenario, scenario
from tests.school.world import ADMIN, MACHINE_A, fake_encrypted_item
from tests.support.async_tests import async_test
from tests.support.polling import eventually

__all__ = ["scenario"]


def _forged(entry: Entry, body: bytes) -> Entry:
    """Return the entry in erased form with a forged tombstone."""
    erased_form = erase_payload(entry.payload, Outcome.ACCEPTED, bytes(32), Tombstone(body, ()))
    return replace(entry, payload=encode(erased_form))


def test_forged_tombstone_cannot_create_an_administrator() -> None:
    """The hash chain still matches, because it covers only the hash of the hidden envelope."""
    school = LogBuilder()
    invitation = SigningKey(school.bytes32()).public
    school.execute(school.admin, PersonAdd("Stu Dent", "stu", Role.STUDENT, invitation))
    index = len(school.entries)
    school.execute(school.admin, Void())
    evil = PersonAdd("Stu Dent", "stu", Role.ADMINISTRATOR, SigningKey(school.bytes32()).public)
    replica = LedgerReplica()
    replica.apply([*school.entries[: index - 1], _forged(school.entries[index - 1], evil.body())])
    assert (replica.ledger.applied, replica.ledger.blocked_index) == (index - 1, index)
    assert replica.ledger.halt_reason is None
    replica.apply(school.entries)
    assert (replica.ledger.applied, replica.ledger.blocked_index) == (index + 1, None)


def test_non_erasable_kind_is_never_applied_erased() -> None:
    """Not even if a purge names it, which the rules would reject."""
    school = LogBuilder()
    school.execute(school.admin, Void())
    index = len(school.entries)
    school.execute(school.admin, Purge((index,), "Nothing to erase"))
    replica = LedgerReplica()
    log = [
        *school.entries[: index - 1],
        _forged(school.entries[index - 1], encode(())),
        school.entries[index],
    ]
    replica.apply(log)
    assert (replica.ledger.applied, replica.ledger.blocked_index) == (index - 1, index)


@pytest.mark.parametrize("claims_deletion", [False, True])
def test_purge_signed_by_a_machine_is_ignored(claims_deletion: bool) -> None:
    school = LogBuilder()
    lab = school.add_machine("lab-02", 4)
    invitation = SigningKey(school.bytes32()).public
    school.execute(school.admin, PersonAdd("Stu Dent", "stu", Role.STUDENT, invitation))
    index = len(school.entries)
    school.execute(lab, PileDelete(1, (1,)) if claims_deletion else Void())
    school.execute(lab, Purge((index,), "By a machine"))
    body = PersonAdd("-", "stu", Role.STUDENT, invitation).body()
    log = [*school.entries[: index - 1], _forged(school.entries[index - 1], body), *school.entries[index:]]
    replica = LedgerReplica()
    replica.apply(log)
    assert replica.ledger.blocked_index == index


def test_deleted_scan_is_replayed_after_a_machine_purged_it(scenario: Scenario) -> None:
    room = scenario.classroom
    edit = scenario.commands[PileEdit]
    assert isinstance(edit, PileEdit)
    assignment = edit.assignment
    builder = SignedLog(room.world)
    builder.submit(room.instructor, PileEdit(assignment, (PageEdit(1, state=PageState.DISCARDED),)))
    scan = RecordSave(SCANNED_PAGE, room.course, assignment, None, 1, None, fake_encrypted_item())
    builder.submit(room.instructor, scan)
    index = builder.replica.ledger.applied
    builder.submit(room.instructor, PileDelete(assignment, (1,)))
    wait = list_waits(builder.replica.db)[-1]
    builder.timestamp += WAIT_MS
    for machine in awaited_witnesses(builder.replica.db, wait.wait):
        builder.submit(machine, WaitWitness(wait.wait, wait.start_id))
    assert builder.submit(MACHINE_A, Purge((index,), "Deleted"))[1] == Outcome.ACCEPTED
    assert builder.replay().ledger.applied == builder.replica.ledger.applied


def test_uncommitted_purge_is_ignored(scenario: Scenario, monkeypatch: pytest.MonkeyPatch) -> None:
    builder = SignedLog(scenario.classroom.world)
    builder.submit(scenario.classroom.instructor, scenario.commands[RecordSave])
    index = builder.replica.ledger.applied
    builder.submit(ADMIN, Purge((index,), "It was asked for"))
    monkeypatch.setattr(LedgerReplica, "commit_index", index)
    replica = builder.replay(list(builder.replica.log.values())[:index])
    assert replica.ledger.blocked_index == index
    monkeypatch.setattr(LedgerReplica, "commit_index", index + 1)
    replica.log[index + 1] = builder.replica.log[index + 1]
    replica.apply([replica.log[index], replica.log[index + 1]])
    assert replica.ledger.applied == index + 1


@async_test
async def test_withheld_content_is_fetched_from_a_peer() -> None:
    """Only a payload that matches the hash chain is accepted."""
    school = LogBuilder()
    invitation = SigningKey(school.bytes32()).public
    school.execute(school.admin, PersonAdd("Stu Dent", "stu", Role.STUDENT, invitation))
    index = len(school.entries)
    original = school.entries[-1]
    other = encode_payload(school.sign(school.admin, Void()).raw)

    async with connected_endpoints(1, 2, 3, 4) as nodes:
        replicas = [LedgerReplica() for _ in nodes]
        erased = _forged(original, encode(()))
        for replica, last in zip(replicas, (erased, erased, original, original), strict=True):
            replica.apply([*school.entries[:-1], last])
        replicas[2].log[index] = replace(original, payload=other)
        hosts = [
            FakeHost(replica, station.transport, station.number)
            for station, replica in zip(nodes, replicas, strict=True)
        ]
        nodes[0].transport.online_peers = lambda: (2, 3, 4)  # type: ignore[method-assign]
        monitors = [make_monitor(host, {}) for host in hosts]
        for _ in range(GRACE_TICKS + 1):
            assert ErasedPayload.parse(replicas[0].log[index].payload), "the purge may still arrive"
            monitors[0].tick()
        assert f"Log entry {index}" in hosts[0].alarms[Alarm.CONTENT_MISSING].message
        await eventually(lambda: replicas[0].log[index] == original)
        replicas[0].apply([replicas[0].log[index]])
        monitors[0].tick()
        assert replicas[0].ledger.applied == index
        assert not hosts[0].alarms
        for monitor in monitors:
            await monitor.close()


def test_voter_accepts_erased_entry_only_if_another_voter_applied_it() -> None:
    school = LogBuilder()
    school.execute(school.admin, Void())
    entry = _forged(school.entries[-1], encode(()))
    assert entry.type == EntryType.COMMAND
    assert check_erased_entries([entry], entry.index + 1, entry.index + 1) is None
    late = check_erased_entries([entry], entry.index + 1, entry.index)
    assert late is not None
    assert (late.keep, late.reason) == (0, None)


def test_leader_does_not_count_as_witness() -> None:
    voters = [Server(machine, bytes(16)) for machine in (1, 3, 4, 5)]
    raft: Any = SimpleNamespace(
        server=voters[0], configuration=Configuration.of(voters), voters=(1, 3, 4, 5), leader=3, role=None
    )
    now = [0]
    leadership = LeaderTracker(raft, Clock(lambda: now[0], lambda: now[0]), Listeners())
    leadership.record_applied(3, 900)
    leadership.record_applied(4, 7)
    assert leadership.peer_applied_index() == 7
    now[0] += APPLIED_REPORT_TTL_MS + 1
    assert leadership.peer_applied_index() is None
