"""Going back to a date discards the keys that a student has had since, but not her unsubmitted answer."""

from pathlib import Path

import pytest

from lms_desktop.client.errors import SignInError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.passphrases.passphrases import open_earlier_keys, recover_earlier_work
from lms_desktop.protocol.local import ListArchivedKeys
from tests.e2e.lab import Classroom, sign_in
from tests.support.async_tests import async_test
from tests.support.people.accounts import sign_in_again
from tests.support.recovery.backups import back_up, mark_time
from tests.support.recovery.going_back import go_back, reinvite_mia
from tests.support.recovery.saved_work import erase, open_answer


@async_test
async def test_a_passphrase_that_a_repair_discarded_opens_her_answer_but_not_the_school(
    classroom: Classroom, tmp_path: Path
) -> None:
    room = classroom
    await open_answer(room, room.students[0], "Before the backup.")
    await back_up(room.admin, tmp_path)
    until_ms = await mark_time(room.admin)
    student = await reinvite_mia(room)
    discarded = room.passphrase("mia")
    await Rewrapper(room.instructor).run()
    await open_answer(room, student, "Before the backup. After the reset.")
    await go_back(room, tmp_path, until_ms)

    student = await reinvite_mia(room)
    assert (await open_answer(room, student)).answer.text == ""
    assert await recover_earlier_work(student, await open_earlier_keys(student, discarded))
    answer = await open_answer(room, student)
    assert answer.answer.text == "Before the backup. After the reset."
    await answer.sync(10)
    assert answer.is_synced

    with pytest.raises(SignInError):
        await sign_in_again(student, discarded)
    with pytest.raises(SignInError, match="did not open"):
        await open_earlier_keys(student, "wrong")
    assert await student.link.call(ListArchivedKeys(room.students[1].person.number)) == ()
    await erase(await sign_in(room.school, "ines"), student)
    assert await student.link.call(ListArchivedKeys(student.person.number)) == ()
