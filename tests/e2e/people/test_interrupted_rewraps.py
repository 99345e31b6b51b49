"""Adding a student's new key survives a crash, a lost quorum and a full disk, and harms no earlier key."""

from functools import partial
from unittest.mock import patch

import pytest

from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.school.grading.grades import list_assignment_grades
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import paste, release
from tests.support.people.accounts import reset
from tests.support.polling import eventually


async def reset_graded_student(room: Classroom) -> Session:
    await paste(room, "18")
    await release(room, room.assignment)
    return await room.school.first_sign_in(room.school.nodes[0], await reset(room.admin, "mia"))


async def can_open_grade(room: Classroom, student: Session) -> bool:
    """Also check that the instructor can, whatever has happened."""
    (grade,) = await room.instructor.query(list_assignment_grades, room.assignment)
    assert (await room.instructor.decryptor.decrypt_as_staff(grade, GradeContent)).points == 1800
    try:
        return student.decryptor.decrypt_as_student(grade, GradeContent).points == 1800
    except CannotDecryptError:
        return False


@async_test
async def test_a_key_that_the_full_disk_refused_is_added_by_the_next_run(classroom: Classroom) -> None:
    mia = await reset_graded_student(classroom)
    rewrapper = Rewrapper(classroom.instructor)
    full = NodeRequestError("disk_full", "The disk is full.")
    with patch.object(classroom.instructor, "enqueue", side_effect=full) as enqueue:
        await rewrapper.run()
    assert enqueue.called
    assert not await can_open_grade(classroom, mia)
    await rewrapper.run()
    assert await can_open_grade(classroom, mia)


@pytest.mark.slow
@async_test
async def test_a_key_waits_for_a_quorum_is_queued_once_and_survives_a_crash(lab: Classroom) -> None:
    mia = await reset_graded_student(lab)
    local, *others = lab.school.nodes
    for node in others:
        node.kill()

    async def has_no_quorum() -> bool:
        return not (await local.status()).quorum

    await eventually(has_no_quorum)
    rewrapper = Rewrapper(lab.instructor)
    await rewrapper.run()
    await rewrapper.run()
    assert len(await lab.instructor.uncommitted_ids()) == 1
    assert not await can_open_grade(lab, mia)

    local.kill()
    for node in lab.school.nodes:
        await node.restart()
    await eventually(partial(can_open_grade, lab, mia))
