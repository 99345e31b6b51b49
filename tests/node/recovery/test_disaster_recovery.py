"""Disaster recovery: only an administrator's RESTART entry can start a new epoch."""

import contextlib
import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
from msgspec import structs

from lms_desktop.node.consensus.validation import check_configurations
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import identity
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.recovery import archive
from lms_desktop.node.recovery.notices import EpochNotifier
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server
from lms_desktop.protocol.peers import Peer
from lms_desktop.school.machines.lifecycle import RecoveryEntryError, SchoolRecovery, parse_recovery_entry
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonAdd, PersonSetActive, Role
from lms_desktop.trust.envelope import Envelope, encode_payload, entry_head, envelope_hash
from lms_desktop.trust.primitives import SigningKey
from tests.node.epochs import INCARNATION, MACHINE, announce, make_notifier, recovery_command
from tests.node.fake_registry import FakeRegistry
from tests.node.log_builder import LedgerReplica, LogBuilder
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@pytest.fixture
def replica() -> LedgerReplica:
    return LedgerReplica()


def entry_of(school: LogBuilder, type_: EntryType, envelope: Envelope) -> Entry:
    """Build the next log entry, in a later term."""
    last, payload = school.entries[-1], encode_payload(envelope.raw, [])
    fields = (last.index + 1, last.term + 1, type_, last.timestamp + 1, payload)
    return Entry(*fields, entry_head(last.head, *fields))


def signed(
    school: LogBuilder, command: SchoolRecovery | PersonAdd, key: SigningKey | None = None
) -> Envelope:
    return Envelope(1, bytes(16), 0, command.KIND, command.body()).sign(
        school.genesis.cluster_id, key or school.admin_keys.signing
    )


def test_recovery_starts_an_epoch_with_a_single_voter(replica: LedgerReplica) -> None:
    school, ledger = LogBuilder(), replica.ledger
    replica.apply(school.entries)
    entry = entry_of(school, EntryType.RESTART, signed(school, recovery_command(school)))
    (outcome,) = ledger.apply([entry])
    assert (outcome.code, ledger.epoch, ledger.voters) == (0, 2, (3,))
    assert ledger.configuration_of(entry) == Configuration.of([Server(3, INCARNATION)])
    assert [(record.number, record.active, record.storage_node) for record in ledger.machines()] == [
        (2, False, False),
        (3, True, True),
    ]
    ledger.reload()
    assert (ledger.epoch, ledger.voters) == (2, (3,))


def test_recovery_as_an_ordinary_command_is_rejected(replica: LedgerReplica) -> None:
    """Otherwise a command signed for a drill could be replayed against the live school."""
    school, ledger = LogBuilder(), replica.ledger
    replica.apply(school.entries)
    (outcome,) = ledger.apply([entry_of(school, EntryType.COMMAND, signed(school, recovery_command(school)))])
    assert outcome.code == Outcome.INVALID
    assert outcome.final
    assert (ledger.epoch, ledger.voters, ledger.halt_reason) == (1, (2,), None)


@pytest.mark.parametrize(
    "make",
    [
        lambda school: signed(school, recovery_command(school), MACHINE),
        lambda school: signed(school, recovery_command(school, epoch=999)),
        lambda school: signed(school, recovery_command(school, machine=4)),
        lambda school: signed(school, PersonAdd("Bo", "bo", Role.STUDENT, MACHINE.public)),
    ],
    ids=["not the administrator's", "an epoch too far", "another number", "another command"],
)
def test_invalid_recovery_entry_halts_the_ledger(
    replica: LedgerReplica, make: Callable[[LogBuilder], Envelope]
) -> None:
    school, ledger = LogBuilder(), replica.ledger
    replica.apply(school.entries)
    assert not ledger.apply([entry_of(school, EntryType.RESTART, make(school))])
    assert ledger.halt_reason is not None
    assert (ledger.epoch, ledger.applied) == (1, school.entries[-1].index)


def test_voter_rejects_recovery_entry_from_a_leader() -> None:
    school = LogBuilder()
    entry = entry_of(school, EntryType.RESTART, signed(school, recovery_command(school)))
    result = check_configurations([entry], Configuration((), ()), FakeRegistry(99, {1, 2, 3}, {1, 2, 3}))
    assert result is not None
    assert result.keep == 0
    assert result.reason is not None
    assert "starts a new epoch" in result.reason


def test_epoch_notice_needs_an_active_administrators_signature(
    replica: LedgerReplica, tmp_path: Path
) -> None:
    school = LogBuilder()
    boss = school.add_person("boss", Role.ADMINISTRATOR, 3)
    replica.apply(school.entries)
    alarms = AlarmRegistry()
    command = recovery_command(school, author=3, epoch=3, machine=9)
    past = school.sign(boss, structs.replace(command, epoch=2))
    epoch_id = envelope_hash(past.raw)[:16]
    lifecycle = Lifecycle(MachineState.MEMBER)
    notifier = make_notifier(
        ClusterInfo(school.cluster_id, 2, 2, {}, epoch_id), replica, alarms, lifecycle, tmp_path
    )

    def notify(envelope: Envelope) -> None:
        announce(notifier, school, envelope)

    machines = school.sign(school.author(2, school.machine_keys), command)
    dismissed = school.sign(boss, command)
    with pytest.raises(PeerError):
        notify(machines)
    notify(past)  # it started the current epoch
    school.execute(school.admin, PersonSetActive(3, False))
    replica.apply(school.entries)
    with pytest.raises(PeerError):
        notify(dismissed)
    assert (len(alarms), lifecycle.state) == (0, MachineState.MEMBER)
    notify(school.sign(school.admin, recovery_command(school, epoch=3, machine=9)))
    assert lifecycle.state is MachineState.LEFT_BEHIND
    assert Alarm.RECOVERED_ELSEWHERE in alarms
    notify(school.sign(school.admin, recovery_command(school, epoch=2, machine=8)))
    assert Alarm.EPOCH_CONFLICT in alarms, "competing recoveries are detected"


def first_epoch(school: LogBuilder) -> ClusterInfo:
    """Return machine 2's cluster settings in the first epoch."""
    return ClusterInfo(school.cluster_id, 1, 2, {})


@pytest.mark.parametrize(
    "reason", ["newer work", "going back", "a workstation's proof", "a removed machine's proof"]
)
def test_machine_keeps_its_records_until_someone_confirms(
    replica: LedgerReplica, reason: str, tmp_path: Path
) -> None:
    school = LogBuilder()
    workstation = school.add_machine("Lab-5", 4)
    school.execute(school.admin, MachineUpdate(4, None, False, None, False))
    school.execute(school.admin, PersonAdd("Bo", "bo", Role.STUDENT, SigningKey.generate().public))
    replica.apply(school.entries)
    if reason == "newer work":
        school.entries.pop()
    command = structs.replace(
        recovery_command(school, machine=9), retained_machines=(4,), goes_back=reason == "going back"
    )
    keys = {"a workstation's proof": workstation.key, "a removed machine's proof": school.machine_keys}
    alarms = AlarmRegistry()
    lifecycle = Lifecycle(MachineState.MEMBER)
    notifier = make_notifier(ClusterInfo(school.cluster_id, 1, 4, {}), replica, alarms, lifecycle, tmp_path)
    announce(notifier, school, school.sign(school.admin, command), keys.get(reason, MACHINE))
    (active,) = alarms
    assert "repaired on “New” on 2023-11-14, but this computer may have newer records" in active.message
    assert lifecycle.state is MachineState.MEMBER


@pytest.mark.parametrize("is_storage_node", [True, False])
def test_a_machine_remembers_that_it_was_left_out(
    replica: LedgerReplica, tmp_path: Path, is_storage_node: bool
) -> None:
    school = LogBuilder()
    school.add_machine("Lab-5", 4)
    school.execute(school.admin, MachineUpdate(4, None, is_storage_node, None, False))
    replica.apply(school.entries)
    cluster = ClusterInfo(school.cluster_id, 1, 4, {})

    def boot(info: ClusterInfo = cluster) -> tuple[EpochNotifier, AlarmRegistry]:
        alarms = AlarmRegistry()
        return make_notifier(info, replica, alarms, Lifecycle(MachineState.MEMBER), tmp_path), alarms

    notifier, alarms = boot()
    announce(notifier, school, school.sign(school.admin, recovery_command(school, machine=9)))
    assert Alarm.RECOVERED_ELSEWHERE in alarms
    notifier, alarms = boot()
    assert Alarm.RECOVERED_ELSEWHERE in alarms
    notifier, alarms = boot(ClusterInfo(school.cluster_id, 1, 5, {}))
    assert not alarms, "an administrator has added it to the same school again"
    notifier, alarms = boot(ClusterInfo(school.cluster_id, 2, 4, {}, bytes([1]) * 16))
    assert not alarms, "it has since joined the repaired school"


def test_a_warning_ends_when_a_storage_node_has_dismissed_its_own(
    replica: LedgerReplica, tmp_path: Path
) -> None:
    school = LogBuilder()
    for number in (4, 6):
        school.add_machine(f"Lab-{number}", number)
        school.execute(school.admin, MachineUpdate(number, None, False, None, False))
    replica.apply(school.entries)
    cluster = ClusterInfo(school.cluster_id, 1, 4, {})

    def boot() -> tuple[EpochNotifier, AlarmRegistry]:
        alarms = AlarmRegistry()
        return make_notifier(cluster, replica, alarms, Lifecycle(MachineState.MEMBER), tmp_path), alarms

    def warns_after(machine: int, *reported: Alarm) -> bool:
        notifier, alarms = boot()
        report: Any = SimpleNamespace(status=SimpleNamespace(storage_alarms=reported))
        notifier.left_out.follow_storage_nodes({machine: report})
        return bool(alarms)

    announce(boot()[0], school, school.sign(school.admin, recovery_command(school, machine=9)))
    assert warns_after(2), "the notice may not have reached that storage node"
    assert warns_after(2, Alarm.NEWER_RECORDS)
    assert warns_after(6, Alarm.NEWER_RECORDS)
    assert warns_after(6), "a workstation does not decide for others"
    assert not warns_after(2, Alarm.DISK_LOW)
    assert not boot()[1]


@async_test
async def test_notices_repeat_and_survive_errors(replica: LedgerReplica) -> None:
    timeouts = Timeouts(epoch_notice_interval_s=0.0, epoch_notice_poll_s=0.0)
    school, notified, rounds = LogBuilder(), list[int](), list[int]()
    school.add_machine("B", 4)
    school.add_machine("C", 6)
    replica.apply(school.entries)
    replica.ledger.apply(
        [entry_of(school, EntryType.RESTART, signed(school, recovery_command(school, machine=7)))]
    )
    transport: Any = SimpleNamespace(
        on_request=lambda request_type, handler: None,
        last_header=lambda machine: None,
        authenticator=SimpleNamespace(last_hosts={}),
    )

    def entry(index: int) -> Entry:
        rounds.append(index)
        if len(rounds) == 1:
            raise OSError("the disk fails")
        return school.entries[1]

    numbers = {record.curve_public: record.number for record in replica.ledger.machines()}

    async def send(curve_public: bytes, *_args: object) -> None:
        notified.append(numbers[curve_public])
        if notified[-1] == 4:
            raise ValueError("no address")

    host: Any = SimpleNamespace(
        is_leader=True, entry=entry, ledger=replica.ledger, transport=transport, timeouts=timeouts
    )
    me: Any = SimpleNamespace(
        folder=Path(),
        cluster=ClusterInfo(school.cluster_id, 2, 7, {}),
        identity=SimpleNamespace(signing=MACHINE),
    )
    sender: Any = SimpleNamespace(send=send)
    notifier = EpochNotifier(me, host, sender, Lifecycle(MachineState.MEMBER), cast(Any, None))

    notifier.start()
    await eventually(lambda: len(notified) >= 6)
    await notifier.close()
    assert notified[:6] == [2, 4, 6, 2, 4, 6]
    assert len(rounds) >= 3


@async_test
async def test_included_machine_follows_into_the_new_epoch(tmp_path: Path, replica: LedgerReplica) -> None:
    school = LogBuilder()
    replica.apply(school.entries)
    command = school.sign(
        school.admin, structs.replace(recovery_command(school, machine=9), retained_machines=(2,))
    )

    lifecycle = Lifecycle(MachineState.MEMBER)
    notifier = make_notifier(first_epoch(school), replica, AlarmRegistry(), lifecycle, tmp_path)
    announce(notifier, school, command)
    assert lifecycle.state is MachineState.REBUILDING
    pending = cluster_file.load_cluster_info(tmp_path / archive.RESYNC_FOLDER)
    assert pending is not None
    assert (pending.epoch, pending.machine, pending.epoch_id) == (2, 2, envelope_hash(command.raw)[:16])
    assert [(number, peer.host) for number, peer in pending.peers.items()] == [(9, "10.0.0.9")]


def test_other_payloads_do_not_parse_as_recovery() -> None:
    school = LogBuilder()
    other = signed(school, PersonAdd("Bo", "bo", Role.STUDENT, MACHINE.public))
    for payload in (b"", b"\x90", encode_payload(other.raw, []), school.entries[-1].payload):
        with pytest.raises(RecoveryEntryError):
            parse_recovery_entry(payload)


@pytest.mark.parametrize("crash_point", ["nothing", "before marker removal", "after clean-up"])
def test_resync_keeps_identity_and_outbox_despite_crashes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, crash_point: str
) -> None:
    school = ClusterInfo(bytes(32), 2, 2, {}, bytes([1]) * 16)
    for name in (identity.KEY_FILE, outbox_db.FILE_NAME):
        (tmp_path / name).write_bytes(b"mine")
    archive.schedule_resync(tmp_path, school)

    def crash(*_args: object, **_kwargs: object) -> None:
        raise KeyboardInterrupt

    remove = shutil.rmtree

    def remove_then_crash(path: Path, **_kwargs: object) -> None:
        remove(path)
        raise KeyboardInterrupt

    patches: dict[str, list[tuple[Any, str, Any]]] = {
        "nothing": [],
        "before marker removal": [(Path, "unlink", crash)],
        "after clean-up": [(shutil, "rmtree", remove_then_crash)],
    }
    crashes = patches[crash_point]
    with monkeypatch.context() as patched:
        for target, name, replacement in crashes:
            patched.setattr(target, name, replacement)
        with pytest.raises(KeyboardInterrupt) if crashes else contextlib.nullcontext():
            archive.archive_if_scheduled(tmp_path)
    archive.archive_if_scheduled(tmp_path)
    assert cluster_file.load_cluster_info(tmp_path) == school
    for name in (identity.KEY_FILE, outbox_db.FILE_NAME):
        assert (tmp_path / name).read_bytes() == b"mine"


@pytest.mark.parametrize("epoch", [1, 2], ids=["rebuilt", "into a later epoch"])
def test_resync_keeps_the_known_peers(tmp_path: Path, epoch: int) -> None:
    """Otherwise a rebuilt first machine, which booted without peers, could reach nobody."""
    passed, moved, added = (Peer(b"key", f"10.0.0.{octet}", 1, 2) for octet in (1, 2, 3))
    cluster_file.save_cluster_info(tmp_path, ClusterInfo(bytes(32), 1, 2, {4: moved, 6: added}))
    school = ClusterInfo(bytes(32), epoch, 2, {4: passed})
    archive.schedule_resync(tmp_path, school)
    archive.archive_if_scheduled(tmp_path)
    expected = passed if epoch > 1 else moved  # within an epoch, the passed address is the older one
    assert cluster_file.load_cluster_info(tmp_path) == replace(school, peers={4: expected, 6: added})


def test_stale_resync_folder_does_not_affect_a_rejoin(tmp_path: Path) -> None:
    (tmp_path / identity.KEY_FILE).write_bytes(b"mine")
    archive.schedule_resync(tmp_path, ClusterInfo(bytes(32), 2, 2, {}))
    (tmp_path / archive.MARKER_FILE).unlink()
    archive.schedule_rejoin(tmp_path)
    archive.archive_if_scheduled(tmp_path)
    assert not (tmp_path / identity.KEY_FILE).exists()
    assert cluster_file.load_cluster_info(tmp_path) is None
