"""Going back to a date discards the keys that a student has had since, but not her unsubmitted work."""

from pathlib import Path

import pytest

from lms_desktop.client.autosaves.synced_autosaves import TYPED_ANSWER_TOPIC
from lms_desktop.client.errors import SignInError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.passphrases.passphrases import open_earlier_keys, recover_earlier_work
from lms_desktop.client.recovery.unsent_work import UnsentWork
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.protocol.latest_values import GetValues, ReadValues
from lms_desktop.protocol.local import ListArchivedKeys
from tests.e2e.lab import Classroom, sign_in
from tests.support.async_tests import async_test
from tests.support.courses.workspaces import contents, save
from tests.support.people.accounts import sign_in_again
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, mark_time
from tests.support.recovery.going_back import go_back, reinvite_mia
from tests.support.recovery.saved_work import erase, open_answer, open_workspace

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


@async_test
async def test_she_is_asked_to_unlock_her_later_drafts_without_her_local_files(classroom, tmp_path):
    room = classroom
    first_passphrase = room.passphrase("mia")
    discarded = await undo_a_reset(room, tmp_path)
    student = await continue_elsewhere(room, tmp_path / "elsewhere")
    unsent = UnsentWork(student)
    (item,) = [item for item in await unsent.load() if item.is_locked]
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
async def test_locked_drafts_do_not_make_later_backups_incomplete(classroom, tmp_path):
    await undo_a_reset(classroom, tmp_path)
    completed = await back_up(await sign_in(classroom.school, "ines"), tmp_path)
    assert completed.contents.missing == 0


@async_test
async def test_the_other_storage_computers_get_the_drafts_of_the_backup_too(lab, tmp_path):
    lab.students[0] = await sign_in(lab.school, "mia")
    await undo_a_reset(lab, tmp_path)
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
