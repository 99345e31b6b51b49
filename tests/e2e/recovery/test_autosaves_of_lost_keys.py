"""Going back to a date discards the keys that a student has had since, but not her unsubmitted work."""

import sqlite3
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from lms_desktop.client.audit import erasure
from lms_desktop.client.autosaves.synced_autosaves import TYPED_ANSWER_TOPIC
from lms_desktop.client.errors import ClientError, SignInError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.passphrases.passphrases import open_earlier_keys, recover_earlier_work
from lms_desktop.client.people.access import load_dependencies
from lms_desktop.client.people.people import list_accounts
from lms_desktop.client.recovery.lost_autosaves import list_lost_autosaves
from lms_desktop.client.recovery.unsent_work import UnsentWork
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.node.latest_values.store import store_path
from lms_desktop.node.recovery.archive import archive_folders
from lms_desktop.node.recovery.expiry import expire_copies, read_erasures
from lms_desktop.node.storage.database import LEDGER_FILE, connect_reader
from lms_desktop.node.transport.cluster_file import load_cluster_info
from lms_desktop.protocol.latest_values import GetValues, ReadValues
from lms_desktop.protocol.local import ItemState, ListArchivedKeys
from tests.e2e.lab import Classroom, sign_in
from tests.support.async_tests import async_test
from tests.support.courses.workspaces import contents, save
from tests.support.grades.graders import submit_source
from tests.support.people.accounts import sign_in_again
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, mark_time
from tests.support.recovery.going_back import go_back, reinvite_mia
from tests.support.recovery.saved_work import Events, erase, open_answer, open_workspace

BEFORE = "Before the backup."
AFTER = "Before the backup. After the reset."


async def write_drafts(room: Classroom, student: Session, text: str) -> None:
    await open_answer(room, student, text)
    await save(await open_workspace(room, student), {"main.py": text})


async def read_drafts(room: Classroom, student: Session) -> tuple[str, dict[str, str]]:
    return (await open_answer(room, student)).answer.text, contents(await open_workspace(room, student))


async def undo_a_reset(room: Classroom, folder: Path) -> str:
    """Let Mia work before and after a reset, and go back to before it. Return her discarded passphrase."""
    await save(await open_workspace(room, room.students[0]), {"main.py": "A checkpoint."}, checkpoint=True)
    await write_drafts(room, room.students[0], BEFORE)
    await back_up(room.admin, folder)
    until_ms = await mark_time(room.admin)
    student = await reinvite_mia(room)
    await Rewrapper(room.instructor).run()
    await write_drafts(room, student, AFTER)
    await go_back(room, folder, until_ms)
    return room.passphrase("mia")


async def continue_elsewhere(room: Classroom, folder: Path) -> Session:
    """Invite Mia again, and sign her in without any of her local files."""
    link = (await reinvite_mia(room)).link
    await Rewrapper(await sign_in(room.school, "omar")).run()
    return await signin.sign_in(link, username="mia", passphrase=room.passphrase("mia"), user_data=folder)


@async_test
async def test_a_passphrase_that_a_repair_discarded_opens_her_answer_but_not_the_school(
    classroom: Classroom, tmp_path: Path
) -> None:
    room = classroom
    discarded = await undo_a_reset(room, tmp_path)

    student = await reinvite_mia(room)
    assert (await open_answer(room, student)).answer.text == ""
    assert await recover_earlier_work(student, await open_earlier_keys(student, discarded))
    answer = await open_answer(room, student)
    assert answer.answer.text == AFTER
    await answer.sync(10)
    assert answer.is_synced

    with pytest.raises(SignInError):
        await sign_in_again(student, discarded)
    with pytest.raises(SignInError, match="did not open"):
        await open_earlier_keys(student, "wrong")
    assert await student.link.call(ListArchivedKeys(room.students[1].person.number)) == ()
    await erase(await sign_in(room.school, "ines"), student)
    assert await student.link.call(ListArchivedKeys(student.person.number)) == ()


@pytest.mark.slow
@async_test
async def test_she_is_asked_to_unlock_her_later_drafts_without_her_local_files(classroom, tmp_path):
    room = classroom
    first_passphrase = room.passphrase("mia")
    discarded = await undo_a_reset(room, tmp_path)
    student = await continue_elsewhere(room, tmp_path / "elsewhere")
    unsent = UnsentWork(student)

    async def has_refused_checkpoint():
        return any(item.state is ItemState.REJECTED for item in await student.outbox())

    await eventually(has_refused_checkpoint)
    (item,) = await unsent.load()
    assert item.is_locked
    assert item.what in await unsent.load_warning()
    assert await UnsentWork(await sign_in(room.school, "yusuf")).load() == []

    assert not await recover_earlier_work(student, await open_earlier_keys(student, first_passphrase))
    assert await recover_earlier_work(student, await open_earlier_keys(student, discarded))
    assert await read_drafts(room, student) == (AFTER, {"main.py": AFTER})
    assert not any(item.is_locked for item in await unsent.load())


@async_test
async def test_unlocking_keeps_what_she_has_written_since_the_repair(classroom, tmp_path):
    room = classroom
    discarded = await undo_a_reset(room, tmp_path)
    student = await continue_elsewhere(room, tmp_path / "elsewhere")
    await write_drafts(room, student, "After the repair.")
    await recover_earlier_work(student, await open_earlier_keys(student, discarded))
    answer, files = await read_drafts(room, student)
    assert AFTER in answer
    assert "After the repair." in answer
    assert sorted(files.values()) == ["After the repair.", AFTER]


@async_test
async def test_without_that_passphrase_she_has_the_drafts_of_the_backup(classroom, tmp_path):
    """The reset may have been a thief's. The later drafts had freed the slots of the earlier ones."""
    await undo_a_reset(classroom, tmp_path)
    student = await continue_elsewhere(classroom, tmp_path / "elsewhere")
    assert await read_drafts(classroom, student) == (BEFORE, {"main.py": BEFORE})


@async_test
async def test_a_backup_restores_locked_drafts_that_she_unlocks_at_another_computer(classroom, tmp_path):
    room = classroom
    for drive in ("earlier", "later"):
        (tmp_path / drive).mkdir()
    discarded = await undo_a_reset(room, tmp_path / "earlier")
    await continue_elsewhere(room, tmp_path / "elsewhere")
    room.admin = await sign_in(room.school, "ines")
    with ExitStack() as cleanup:
        events = Events(room, tmp_path / "later", cleanup)
        await events.restore_from_backup()
        desk = await events.join(await sign_in(room.school, "ines", events.restored), "B")
        student = await sign_in(room.school, "mia", desk)

        await eventually(lambda: list_lost_autosaves(student))
        await recover_earlier_work(student, await open_earlier_keys(student, discarded))
        assert await read_drafts(room, student) == (AFTER, {"main.py": AFTER})


@pytest.mark.slow
@async_test
async def test_a_damaged_locked_draft_makes_a_backup_incomplete(classroom, tmp_path):
    room = classroom
    await undo_a_reset(room, tmp_path)
    student = await continue_elsewhere(room, tmp_path / "elsewhere")
    value = (await list_lost_autosaves(student))[0].received.value
    damaged = value.raw.replace(value.signature, bytes(len(value.signature)))
    with closing(sqlite3.connect(store_path(room.school.nodes[0].data, student.cluster_id))) as db, db:
        db.execute("UPDATE latest_values SET value = ? WHERE value = ?", (damaged, value.raw))

    assert (await back_up(await sign_in(room.school, "ines"), tmp_path)).contents.missing == 1


@async_test
async def test_only_the_keys_of_her_locked_draft_outlast_an_unrelated_erasure(classroom, tmp_path):
    room = classroom
    (node,) = room.school.nodes
    yusuf = room.students[1].person.number
    await submit_source(room.students[1], room.assignment, "essay.txt", "An essay")
    discarded = await undo_a_reset(room, tmp_path)
    admin = await sign_in(room.school, "ines")
    revoked = [row for row in await list_accounts(admin) if row.username == "mia"]
    assert (await load_dependencies(admin)).describe_reset(revoked) == [], "she cannot sign in first"
    assert [item.status for item in await UnsentWork(admin).load()] == ["Already repeated"]
    student = await continue_elsewhere(room, tmp_path / "elsewhere")

    async def discard_all(session):
        unsent = UnsentWork(session)
        await unsent.discard(await unsent.load())

    def expire():
        with closing(connect_reader(node.data / LEDGER_FILE)) as db:
            erasures = read_erasures(db)
        if erasures.last:
            expire_copies(node.data, load_cluster_info(node.data), 0, erasures)
        return erasures.last

    for username in ("ines", "omar"):
        await discard_all(await sign_in(room.school, username))
    content = await erasure.find_personal_content(admin, person=yusuf)
    await erasure.erase(admin, entries=content.own, reason="He has left", person=yusuf)
    await eventually(expire)
    kept = [path for archive in archive_folders(node.data) for path in archive.iterdir()]
    assert [path.name.partition("-")[0] for path in kept] == [str(student.person.number)]
    expire()
    assert await open_earlier_keys(student, discarded)
    assert await list_lost_autosaves(student)

    await discard_all(student)
    assert not await list_lost_autosaves(student)
    expire()
    assert archive_folders(node.data) == []


@pytest.mark.slow
@async_test
async def test_the_other_storage_computers_get_the_earlier_drafts_and_unlocking_needs_one(lab, tmp_path):
    lab.students[0] = await sign_in(lab.school, "mia")
    discarded = await undo_a_reset(lab, tmp_path)
    student = await continue_elsewhere(lab, tmp_path / "elsewhere")
    request = GetValues(TYPED_ANSWER_TOPIC, lab.assignment, student.person.number)

    async def stored_at(node):
        page = await node.link.call(ReadValues((await node.link.hello()).machine, request))
        return {raw for raw, _ages in page.values}

    async def are_alike():
        first, *others = [await stored_at(node) for node in lab.school.nodes]
        return len(first) == 2 and others == [first, first]

    await eventually(are_alike)
    assert await read_drafts(lab, student) == (BEFORE, {"main.py": BEFORE})

    for node in lab.school.nodes[1:]:
        node.kill()
    with pytest.raises(ClientError, match="unlocked, but it is saved on this computer only"):
        await recover_earlier_work(student, await open_earlier_keys(student, discarded))
