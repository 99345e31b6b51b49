"""Who may read for a repair and finish one, and power cuts while it is installed."""

import itertools
import shutil
import threading
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from lms_desktop.client.machines.repair_summary import RepairSummary
from lms_desktop.node.consensus.leadership import LeaderTracker
from lms_desktop.node.errors import PeerError
from lms_desktop.node.latest_values.store import ValueQuota, read_snapshot
from lms_desktop.node.ledger.erasure import PurgeLookahead
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.identity import start_boot
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock, Listeners
from lms_desktop.node.recovery import installation
from lms_desktop.node.recovery.archive import create_archive_folder
from lms_desktop.node.recovery.pool import Pool, RepairError
from lms_desktop.node.recovery.repair import RepairService, RepairSite
from lms_desktop.node.recovery.sources import DataFolderSource, authorise_reader
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.node.transport.cluster_file import (
    ClusterInfo,
    LocalMachine,
    load_cluster_info,
    save_cluster_info,
)
from lms_desktop.protocol import repair
from lms_desktop.protocol.latest_values import MAX_BATCH_VALUES, ValueTimes
from lms_desktop.protocol.repair import KeySignature
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.machines.lifecycle import SchoolRecovery
from lms_desktop.school.machines.machines import MachineRegistration
from lms_desktop.school.people.people import PersonSetActive, Role
from lms_desktop.school.people.recovery_kit import INITIAL_KIT_STATE, KitReplace
from lms_desktop.school.rules import PrincipalKind
from lms_desktop.system import filesystem
from lms_desktop.trust import statements
from lms_desktop.trust.envelope import ErasedPayload, erase_payload, is_erased
from lms_desktop.trust.keyring import RECOVERY_BYTES, RecoveryKey, kit_id
from lms_desktop.trust.latest_value import LatestValue
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import encode
from tests.node.log_builder import Author, LedgerReplica, LogBuilder
from tests.support.async_tests import async_test
from tests.support.polling import eventually

TOKEN = bytes(32)


async def repair_as(
    folder: Path,
    school: LogBuilder,
    username: str,
    author: Author,
    member: Any = None,
    approved: bytes = TOKEN,
    **fields: Any,
) -> repair.RepairPlan:
    """Commit a repair that continues the whole log of `school`. The author approves the token `approved`."""
    identity = start_boot(folder)
    site = RepairSite(folder, identity, identity.describe("New", "10.0.0.9", 1, 2), member)
    service = RepairService(lambda _school: site, lambda: None)
    last = school.entries[-1]
    try:
        await service.handle(repair.StartRepair(TOKEN, school.cluster_id))
        await service.handle(repair.AddEntries(TOKEN, tuple(school.entries)))
        await service.handle(
            repair.AddBackupSeal(TOKEN, repair.LogSeal(last.index, last.head, school.machine_keys.public))
        )
        await service.handle(repair.ListHistories(TOKEN, ()))
        plan: repair.RepairPlan = await service.handle(repair.PlanRepair(TOKEN, last.head, None, username))
        command = SchoolRecovery(
            plan.epoch, plan.machine, MachineRegistration.from_machine(plan.info), plan.proofs[0][1], **fields
        )
        statement = statements.repair_approval_statement(school.cluster_id, approved, plan.info, last.head)
        approval = KeySignature(author.key.public, statement.sign(author.key))
        await service.handle(repair.ApproveRepair(TOKEN, approval, school.sign(author, command).raw))
        await service.handle(repair.FinishRepair(TOKEN))
    finally:
        await service.close()
    return plan


def member_of(school: LogBuilder) -> SimpleNamespace:
    replica = LedgerReplica()
    replica.apply(school.entries)
    return SimpleNamespace(
        cluster=ClusterInfo(school.cluster_id, 1, 2, {}),
        host=SimpleNamespace(applied=replica.ledger.applied, ledger=replica.ledger),
        gossip=SimpleNamespace(verified_indexes=dict),
    )


@pytest.mark.parametrize("attack", ["dismissed", "instructor", "replayed"])
@async_test
async def test_only_a_current_administrator_can_finish(tmp_path: Path, attack: str) -> None:
    school = LogBuilder()
    boss = school.add_person("boss", Role.INSTRUCTOR if attack == "instructor" else Role.ADMINISTRATOR, 3)
    member = None
    if attack == "dismissed":
        school.execute(school.admin, PersonSetActive(3, False))
        member = member_of(school)
        school.entries.pop()
    with pytest.raises(RepairError, match="needs the recovery kit"):
        await repair_as(tmp_path, school, "boss", boss, member, b"x" * 32 if attack == "replayed" else TOKEN)
    assert not (tmp_path / installation.STAGING_FOLDER).exists()


@async_test
async def test_a_repair_that_its_app_abandoned_leaves_no_copy_of_the_data(tmp_path: Path) -> None:
    identity = start_boot(tmp_path)
    site = RepairSite(tmp_path, identity, identity.describe())
    service = RepairService(lambda _school: site, lambda: None, max_duration_s=0.01)
    await service.handle(repair.StartRepair(TOKEN, bytes(32)))
    await eventually(lambda: not (tmp_path / installation.STAGING_FOLDER).exists())
    with pytest.raises(RepairError, match="interrupted"):
        await service.handle(repair.ListHistories(TOKEN, ()))


def test_an_outsider_cannot_read_even_with_a_members_request_to_another_machine(tmp_path: Path) -> None:
    school = LogBuilder()
    replica = LedgerReplica()
    replica.apply(school.entries)
    me = LocalMachine(tmp_path, start_boot(tmp_path), ClusterInfo(school.cluster_id, 1, 4, {}))

    def read(key: SigningKey, target: bytes) -> None:
        reader = statements.repair_read_statement(school.cluster_id, target).sign(key)
        grant = statements.repair_grant_statement(school.cluster_id, key.public).sign(key)
        request = repair.GetOffer(KeySignature(key.public, reader), KeySignature(key.public, grant))
        authorise_reader(replica.ledger.db, me, request)

    read(school.machine_keys, me.identity.curve.public)
    with pytest.raises(PeerError):
        read(school.machine_keys, bytes(32))
    with pytest.raises(PeerError):
        read(SigningKey.generate(), me.identity.curve.public)


@async_test
async def test_an_old_announcement_does_not_show_that_the_school_is_working(tmp_path: Path) -> None:
    raft = Mock(leader=None, configuration=SimpleNamespace(voters=()))
    leadership = LeaderTracker(raft, Clock(lambda: 0, lambda: 0), Listeners())
    leadership.record_announcement(1, ())
    host = Mock(alarms=AlarmRegistry(), leadership=leadership, leader=leadership.leader)
    me = LocalMachine(tmp_path, start_boot(tmp_path), ClusterInfo(bytes(32), 1, 4, {}))
    source = DataFolderSource(me, host, Mock(latest=None))
    request = repair.GetOffer(KeySignature(bytes(32), bytes(64)), None)
    assert host.leader == 1
    host.transport.is_online.return_value = True
    assert (await source.answer(request)).is_working

    host.transport.is_online.return_value = False
    assert not (await source.answer(request)).is_working

    leadership.record_leader_contact()
    assert (await source.answer(request)).is_working


class PowerCutError(Exception):
    pass


async def install_until(folder: Path, step: int) -> bool:
    """Cut the power before that rename or deletion. Return whether the installation finished first."""
    steps = itertools.count()

    def interruptible(operation: Any) -> Any:
        def run(*arguments: Any, **options: Any) -> Any:
            if next(steps) >= step:
                raise PowerCutError
            return operation(*arguments, **options)

        return run

    with pytest.MonkeyPatch.context() as patch, suppress(PowerCutError):
        for name in ("replace", "remove", "remove_folder"):
            patch.setattr(filesystem, name, interruptible(getattr(filesystem, name)))
        await installation.install(folder, SYSTEM_CLOCK)
        return True
    return False


@async_test
async def test_the_next_boot_finishes_after_a_power_cut_at_any_step(tmp_path: Path) -> None:
    school = LogBuilder()
    original = tmp_path / "original"
    original.mkdir()
    old_files = (LEDGER_FILE, f"{LEDGER_FILE}-wal")
    for name in old_files:
        (original / name).write_text("old")
    save_cluster_info(original, ClusterInfo(school.cluster_id, 1, 2, {}))
    await repair_as(original, school, "boss", school.add_person("boss", Role.ADMINISTRATOR, 3))
    for step in itertools.count():
        folder = shutil.copytree(original, tmp_path / str(step))
        is_finished = await install_until(folder, step)
        await installation.install(folder, SYSTEM_CLOCK)
        cluster = load_cluster_info(folder)
        assert cluster is not None
        assert cluster.epoch == 2
        with closing(LogStorage.open(folder)) as log:
            assert log.last_index == len(school.entries) + 1
        (archive,) = folder.glob("before-*")
        assert [(archive / name).read_text() for name in old_files] == ["old", "old"]
        if is_finished:
            break
    assert step > 5


@async_test
async def test_autosaves_that_together_exceed_a_quota_do_not_prevent_the_boot(tmp_path: Path) -> None:
    school = LogBuilder()
    boss = school.add_person("boss", Role.ADMINISTRATOR, 3)
    await repair_as(tmp_path, school, "boss", boss)
    now_ms = SYSTEM_CLOCK.utc_ms()
    count = ValueQuota().author_values + 1
    values = [LatestValue("text", subject, 3, b"", 0, 1, now_ms, 3600, b"x") for subject in range(count)]
    timed = [(value.sign(school.cluster_id, boss.key).raw, ValueTimes(now_ms, now_ms)) for value in values]
    for start in range(0, count, MAX_BATCH_VALUES):
        work = repair.AddSavedWork(TOKEN, encode(timed[start : start + MAX_BATCH_VALUES]), False)
        installation.stage_saved_work(tmp_path / installation.STAGING_FOLDER, work)
    await installation.install(tmp_path, SYSTEM_CLOCK)
    assert len(list(read_snapshot(tmp_path, school.cluster_id))) == count


@async_test
async def test_the_summary_names_a_kit_whose_cancellation_may_be_lost(tmp_path: Path) -> None:
    school = LogBuilder()
    boss = school.add_person("boss", Role.ADMINISTRATOR, 3)
    kit = RecoveryKey(b"k" * RECOVERY_BYTES)
    keys = kit.encryption.public, kit.signing.public
    statement = statements.kit_replacement_statement(school.cluster_id, INITIAL_KIT_STATE, 3, *keys)
    school.execute(boss, KitReplace(INITIAL_KIT_STATE, *keys, statement.sign(kit.signing), None))
    plan = await repair_as(tmp_path, school, "boss", boss)
    assert kit_id(kit.encryption.public) in " ".join(RepairSummary(plan, (), ()).describe())


@pytest.mark.parametrize("is_same_school", [True, False])
@async_test
async def test_archives_reveal_neither_erased_entries_nor_another_school(
    tmp_path: Path, is_same_school: bool
) -> None:
    school = LogBuilder()
    course, _key = school.create_course(school.admin, [])
    school.publish_material(school.admin, course, "Private")
    archive = create_archive_folder(tmp_path)
    save_cluster_info(archive, ClusterInfo(school.cluster_id if is_same_school else bytes(32), 1, 4, {}))
    with closing(LogStorage.open(archive)) as log:
        log.write(None, None, school.entries)
    school.execute(school.admin, Purge((len(school.entries),), "Asked"))
    replica = LedgerReplica()
    replica.apply(school.entries)
    me = LocalMachine(tmp_path, start_boot(tmp_path), ClusterInfo(school.cluster_id, 2, 4, {}))
    host = Mock(ledger=replica.ledger, entry=replica.entry)
    DataFolderSource(me, host, Mock())
    _type, answer_peer = host.transport.on_request.call_args.args
    statement = statements.repair_read_statement(school.cluster_id, me.identity.curve.public)
    reader = KeySignature(school.machine_keys.public, statement.sign(school.machine_keys))
    entries = await answer_peer(None, repair.ReadLogCopy(reader, None, 0, 1))
    assert bool(entries) == is_same_school
    assert not any(b"Private" in entry.payload for entry in entries)


def forge_administrator(school: LogBuilder) -> Author:
    """Add an administrator who purges the command that added them, so that it needs no signature."""
    index = len(school.entries) + 1
    forger = school.add_person("forger", Role.ADMINISTRATOR, 3)
    school.execute(forger, Purge((index,), "Forged"))
    replica = LedgerReplica()
    replica.apply(school.entries)
    school.entries[index - 1] = replica.log[index]
    assert is_erased(school.entries[index - 1].payload)
    return forger


@async_test
async def test_an_administrator_from_a_forged_tombstone_cannot_take_over_a_computer(tmp_path: Path) -> None:
    school = LogBuilder()
    member = member_of(school)
    school.admin = forge_administrator(school)
    boss = school.add_person("boss", Role.ADMINISTRATOR, 5)
    with pytest.raises(RepairError, match="needs the recovery kit"):
        await repair_as(tmp_path, school, "boss", boss, member)


@pytest.fixture
def school() -> LogBuilder:
    return LogBuilder()


@pytest.fixture
def pool(tmp_path: Path, school: LogBuilder) -> Iterator[Pool]:
    with closing(Pool(tmp_path, school.cluster_id, threading.Event())) as pool:
        yield pool


def test_a_forged_storage_computer_cannot_hide_the_true_history(school: LogBuilder, pool: Pool) -> None:
    def seal(key: SigningKey) -> repair.LogSeal:
        return repair.LogSeal(len(school.entries), school.entries[-1].head, key.public)

    genuine = seal(school.machine_keys)
    school.admin = forge_administrator(school)
    machine = school.add_machine("Forged", 6)
    pool.add_entries(school.entries)
    histories = pool.list_histories([genuine, seal(machine.key)], ())
    assert [history.is_from_storage for history in histories] == [True, True]
    assert len(pool.list_histories([genuine, seal(school.machine_keys)], ())) == 1


def test_a_later_source_cannot_alter_a_tombstone(school: LogBuilder, pool: Pool) -> None:
    forge_administrator(school)
    (entry,) = (each for each in school.entries if is_erased(each.payload))
    erased = ErasedPayload.parse(entry.payload)
    assert erased is not None
    pool.add_entries(school.entries)
    pool.add_entries([replace(entry, payload=encode(replace(erased, effects=bytes(32))))])
    assert pool.replay(school.entries[-1].head) is None
    assert pool.storage.entry(entry.index) == entry


@pytest.mark.parametrize("flaw", ["", "no purge", "no tombstone", "forged", "instructor", "other entry"])
def test_a_lost_erasure_needs_an_administrators_purge_and_its_tombstone(
    school: LogBuilder, pool: Pool, flaw: str
) -> None:
    teacher = school.add_person("omar", Role.INSTRUCTOR, 3)
    course, _key = school.create_course(teacher, [])
    school.publish_material(teacher, course, "Private")
    index = len(school.entries)
    pool.add_entries(school.entries)
    pool.replay(school.entries[-1].head)
    purge = Purge((index,), "Asked", person=teacher.number)
    school.execute(school.admin, purge)
    replica = LedgerReplica()
    replica.apply(school.entries)
    erased = school.entries[index - 1] if flaw == "no tombstone" else replica.log[index]
    if flaw == "other entry":
        erased = replace(erased, timestamp=erased.timestamp + 1)
    signers = {"forged": school.author(school.admin.number, teacher.key), "instructor": teacher}
    school.execute(signers.get(flaw, school.admin), purge)
    pool.unproven.add([erased] if flaw == "no purge" else [erased, school.entries[-1]], 0)
    erasures = pool.unproven.erasures()
    assert erasures.entries == (() if flaw else (index,))
    assert erasures.people == (() if flaw else (teacher.number,))
    assert erasures.unconfirmed == (flaw in ("no purge", "forged", "instructor"))


@pytest.mark.parametrize("field", ["erased_entries", "erased_people"])
@async_test
async def test_a_repair_erases_nothing_that_its_sources_did_not(
    tmp_path: Path, school: LogBuilder, field: str
) -> None:
    boss = school.add_person("boss", Role.ADMINISTRATOR, 3)
    with pytest.raises(RepairError, match="has changed"):
        await repair_as(tmp_path, school, "boss", boss, None, TOKEN, **{field: (3,)})


@pytest.mark.parametrize("with_drafts", [True, False])
def test_a_replay_accepts_the_automatic_purge_of_an_erased_items_drafts(
    school: LogBuilder, with_drafts: bool
) -> None:
    course, _key = school.create_course(school.admin, [])
    for title in ("Draft", "Item"):
        school.publish_material(school.admin, course, title)
    draft, item = school.entries[-2:]
    school.execute(school.admin, Purge((item.index,), "Asked", with_drafts=with_drafts))
    school.execute(school.author(2, school.machine_keys), Purge((draft.index,), "Automatic"))
    replica = LedgerReplica()
    replica.apply(school.entries)
    kinds = {school.admin.number: PrincipalKind.PERSON, 2: PrincipalKind.MACHINE}
    lookahead = PurgeLookahead(replica, kinds.__getitem__, replica.ledger.outcome_at)
    assert lookahead.is_purged(draft.index, erase_payload(draft.payload, 0, bytes(32), None)) == with_drafts
