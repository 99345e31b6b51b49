"""Which outbox items are carried into a new epoch."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

import pytest

from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.outbox import epoch_migration, outbox_db
from lms_desktop.node.outbox.hinted_handoff import HANDOFF_DIR
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.recovery import archive
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.consensus import HardState
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.materials import MaterialRead
from lms_desktop.school.grading.grades import GradeSeen
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetActive, PersonSetRole, Role
from lms_desktop.school.schema import Command
from lms_desktop.system import filesystem
from tests.node.log_builder import Author, LedgerReplica, LogBuilder
from tests.node.outbox.items import DURABLE, PENDING, REJECTED, StateAndCode, fill_outbox
from tests.support.async_tests import async_test

STALE = (ItemState.REJECTED, Outcome.STALE_EPOCH)


def empty_ledger(_key: CommandKey) -> bool:
    """A `has_outcome` callback for a ledger that is not downloaded yet."""
    return False


async def read_states(folder: Path) -> dict[tuple[bytes, int], StateAndCode]:
    outbox = Outbox.open(folder)
    states = {
        (item.envelope.client_session, item.envelope.seq): (item.state, item.code)
        for item in outbox.items.values()
    }
    await outbox.close()
    return states


@async_test
async def test_submission_is_requeued_but_epoch_dependent_commands_are_not(tmp_path: Path) -> None:
    """Reused numbers could promote the wrong person or purge the wrong entry."""
    school = LogBuilder()
    alice = school.add_person("alice", Role.STUDENT, 3)
    course, key = school.create_course(school.admin, [alice])
    assignment = school.publish_assignment(school.admin, course)
    work = school.submission(alice, course, assignment, key, b"details", 2)
    client_sessions = [
        school.author(author.number, author.key) for author in (alice, *[school.admin] * 4, alice)
    ]
    items: list[tuple[Author, int, Command, StateAndCode]] = [
        (client_sessions[0], 0, work, DURABLE),
        (client_sessions[1], 0, PersonSetRole(4, Role.ADMINISTRATOR), DURABLE),
        (client_sessions[2], 0, PersonSetRole(4, Role.ADMINISTRATOR), PENDING),
        (client_sessions[3], 0, Purge((9,), "by mistake"), (ItemState.SENDING, None)),
        (client_sessions[4], 0, PersonSetActive(4, True), REJECTED),
        (client_sessions[5], 0, MaterialRead(7, 7), PENDING),
    ]
    (tmp_path / "archive").mkdir()
    await fill_outbox(tmp_path, school, items)
    before = await read_states(tmp_path)
    for _ in range(2):  # it is repeated after a crash
        epoch_migration.migrate_outbox(tmp_path, tmp_path / "archive", empty_ledger)
    keys = [(client_session.client_session, 0) for client_session in client_sessions]
    assert await read_states(tmp_path) == {
        keys[0]: PENDING,
        keys[2]: STALE,
        keys[3]: STALE,
        keys[4]: REJECTED,
        keys[5]: PENDING,
    }
    assert "Make it again if you still need it" in Outcome.STALE_EPOCH.message
    assert await read_states(tmp_path / "archive") == before


@async_test
async def test_rejected_submission_is_requeued_so_that_its_notice_returns(tmp_path: Path) -> None:
    school = LogBuilder()
    alice = school.add_person("alice", Role.STUDENT, 3)
    course, key = school.create_course(school.admin, [alice])
    work = school.submission(
        alice, course, school.publish_assignment(school.admin, course), key, b"details", 2
    )
    author = school.author(alice.number, alice.key)
    (tmp_path / "archive").mkdir()
    await fill_outbox(tmp_path, school, [(author, 0, work, REJECTED)])
    epoch_migration.migrate_outbox(tmp_path, tmp_path / "archive", empty_ledger)
    assert await read_states(tmp_path) == {(author.client_session, 0): PENDING}


@async_test
async def test_items_after_a_stale_item_are_stale(tmp_path: Path) -> None:
    school = LogBuilder()
    intact, broken, truncated = (school.author(1, school.admin.key) for _ in range(3))
    read_marker, admin_command = MaterialRead(7, 7), PersonSetActive(4, True)
    items: list[tuple[Author, int, Command, StateAndCode]] = [
        (intact, 0, read_marker, PENDING),
        (intact, 1, GradeSeen(8), PENDING),
        (broken, 0, read_marker, PENDING),
        (broken, 1, admin_command, PENDING),
        (broken, 2, read_marker, PENDING),
        (truncated, 3, read_marker, PENDING),  # its accepted predecessors may be lost
    ]
    (tmp_path / "archive").mkdir()
    await fill_outbox(tmp_path, school, items)
    epoch_migration.migrate_outbox(tmp_path, tmp_path / "archive", empty_ledger)
    assert await read_states(tmp_path) == {
        (intact.client_session, 0): PENDING,
        (intact.client_session, 1): PENDING,
        (broken.client_session, 0): PENDING,
        (broken.client_session, 1): STALE,
        (broken.client_session, 2): STALE,
        (truncated.client_session, 3): STALE,
    }


def test_lost_authors_command_is_rejected_after_number_reuse() -> None:
    school = LogBuilder()
    log_length, seq = len(school.entries), school.admin.seq
    lost = school.add_person("alice", Role.STUDENT, 3)
    del school.entries[log_length:]
    school.admin.seq = seq
    other = school.add_person("bo", Role.STUDENT, 3)
    school.commit(school.sign(lost, Void()))
    school.commit(school.sign(other, Void()))
    outcomes = LedgerReplica().apply(school.entries)[-2:]
    assert [outcome.code for outcome in outcomes] == [Outcome.BAD_SIGNATURE, Outcome.ACCEPTED]


@pytest.mark.parametrize(("epoch", "expected"), [(1, DURABLE), (2, PENDING)])
@async_test
async def test_resync_migrates_the_outbox_only_for_a_new_epoch(
    tmp_path: Path, epoch: int, expected: StateAndCode
) -> None:
    school, machine = LogBuilder(), ClusterInfo(bytes(32), 1, 2, {})
    author = school.author(1, school.admin.key)
    await fill_outbox(tmp_path, school, [(author, 0, Void(), DURABLE)])
    cluster_file.save_cluster_info(tmp_path, machine)
    archive.schedule_resync(tmp_path, replace(machine, epoch=epoch))
    archive.archive_if_scheduled(tmp_path)
    assert await read_states(tmp_path) == {(author.client_session, 0): expected}


@pytest.mark.parametrize("where", ["before a move", "after school.json moved"])
@async_test
async def test_migration_survives_a_crash_while_archiving(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    school, machine = LogBuilder(), ClusterInfo(bytes(32), 1, 2, {})
    author = school.author(1, school.admin.key)
    await fill_outbox(tmp_path, school, [(author, 0, Void(), DURABLE)])
    cluster_file.save_cluster_info(tmp_path, machine)
    archive.schedule_resync(tmp_path, replace(machine, epoch=2))

    def crash(*_args: object) -> None:
        raise KeyboardInterrupt

    target: tuple[Any, str] = (
        (filesystem, "replace") if where == "before a move" else (cluster_file, "save_cluster_info")
    )
    with monkeypatch.context() as patched:
        patched.setattr(*target, crash)
        with pytest.raises(KeyboardInterrupt):
            archive.archive_if_scheduled(tmp_path)
    archive.archive_if_scheduled(tmp_path)
    assert await read_states(tmp_path) == {(author.client_session, 0): PENDING}


@async_test
async def test_old_receipts_move_to_the_earlier_epoch_table(tmp_path: Path) -> None:
    """They prove lost work, but are not the resubmission's receipt. A purge erases them too."""
    school = LogBuilder()
    author = school.author(1, school.admin.key)
    key = (1, author.client_session, 0)
    await fill_outbox(tmp_path, school, [(author, 0, Void(), DURABLE)])
    (tmp_path / "archive").mkdir()
    for _ in range(2):
        epoch_migration.migrate_outbox(tmp_path, tmp_path / "archive", empty_ledger)
    outbox = Outbox.open(tmp_path)
    assert await outbox.receipt(key) is None
    assert await outbox.earlier_receipts(1, 0) == [b"of before"]
    assert await outbox.earlier_receipts(1, 1) == await outbox.earlier_receipts(3, 0) == []
    await outbox.erase({key})
    assert await outbox.earlier_receipts(1, 0) == []
    await outbox.close()


@async_test
async def test_handoff_outbox_is_migrated_too(tmp_path: Path) -> None:
    school, machine = LogBuilder(), ClusterInfo(bytes(32), 1, 2, {})
    authors = [school.author(1, school.admin.key) for _ in range(2)]
    (tmp_path / HANDOFF_DIR).mkdir()
    items = [(authors[0], 0, Void(), PENDING), (authors[1], 0, PersonSetRole(4, Role.ADMINISTRATOR), PENDING)]
    await fill_outbox(tmp_path / HANDOFF_DIR, school, items)
    cluster_file.save_cluster_info(tmp_path, machine)
    archive.schedule_resync(tmp_path, replace(machine, epoch=2))
    archive.archive_if_scheduled(tmp_path)
    expected = {(authors[0].client_session, 0): PENDING, (authors[1].client_session, 0): STALE}
    assert await read_states(tmp_path / HANDOFF_DIR) == expected


@async_test
async def test_recovering_machine_migrates_its_outbox(tmp_path: Path) -> None:
    """Committed commands keep their outcomes. The lost one shows that pending commands cannot be kept."""
    school = LogBuilder()
    lost, pending, known, after, held = (school.author(1, school.admin.key) for _ in range(5))
    admin_command = PersonSetActive(1, True)
    items: list[tuple[Author, int, Command, StateAndCode]] = [
        (lost, 0, Void(), DURABLE),
        (pending, 0, admin_command, PENDING),
        (known, 0, admin_command, PENDING),
        (after, 1, Void(), PENDING),
    ]
    await fill_outbox(tmp_path, school, items)
    (tmp_path / HANDOFF_DIR).mkdir()
    await fill_outbox(tmp_path / HANDOFF_DIR, school, [(held, 0, admin_command, PENDING)])
    school.commit(school.sign(known, admin_command))
    school.commit(school.sign(after, Void()))
    storage = LogStorage.open(tmp_path)
    storage.write(HardState(term=1, commit=1), None, school.entries)
    storage.commit()
    ledger = Ledger(storage.db, storage, pinned=school.cluster_id)
    ledger.apply(school.entries)
    previous = archive.create_archive_folder(tmp_path)
    archive.migrate_outboxes(
        tmp_path, previous, lambda key: ledger.outcome(*key) is not None, keeps_pending=True
    )
    ledger.close()
    storage.close()
    assert await read_states(tmp_path) == {
        (lost.client_session, 0): PENDING,
        (pending.client_session, 0): STALE,
        (known.client_session, 0): PENDING,
        (after.client_session, 1): PENDING,
    }
    assert await read_states(tmp_path / HANDOFF_DIR) == {(held.client_session, 0): STALE}
    (archive_folder,) = tmp_path.glob("before-*")
    assert (await read_states(archive_folder))[lost.client_session, 0] == DURABLE


@async_test
async def test_a_copy_that_a_power_cut_interrupted_is_made_again(tmp_path: Path) -> None:
    school = LogBuilder()
    author = school.author(school.admin.number, school.admin.key)
    await fill_outbox(tmp_path, school, [(author, 0, PersonSetActive(4, False), PENDING)])
    folder = archive.create_archive_folder(tmp_path)

    def cut_power(_sql: str, paths: tuple[str]) -> None:
        Path(paths[0]).write_bytes(b"SQLite format 3")
        raise OSError

    with patch.object(outbox_db, "connect", return_value=Mock(execute=cut_power)), suppress(OSError):
        epoch_migration.migrate_outbox(tmp_path, folder, empty_ledger)
    epoch_migration.migrate_outbox(tmp_path, folder, empty_ledger)
    assert list((await read_states(folder)).values()) == [PENDING]
