"""The lists that cannot decrypt scripts notice when one changes after it was graded."""

import asyncio

import pytest

from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.courses.submission_list import load_submission_list
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.paper import arranging
from lms_desktop.school.submissions.submission_status import list_grading_summaries
from lms_desktop.school.submissions.work_status import WorkState
from lms_desktop.views.gradebook.grid import cell_appearance
from tests.e2e.lab import Classroom
from tests.e2e.paper.grading_room import GradingRoom
from tests.support.async_tests import async_test
from tests.support.paper import script_grading
from tests.support.paper.piles import read_as

CHANGED = WorkState.SCRIPT_CHANGED


@pytest.fixture
def room(classroom: Classroom) -> GradingRoom:
    asyncio.run(script_grading.put_on_paper(classroom.instructor, classroom.assignment))
    return GradingRoom(classroom)


async def listed(room: GradingRoom) -> tuple[WorkState, str, int]:
    """Return Mia's state in the student list, her cell in the gradebook and the dashboard's count."""
    teacher = room.teacher
    await settle_outbox(teacher)
    students = await load_submission_list(teacher, assignment=room.assignment)
    (status,) = [status for status in students.statuses if status.student == room.mia]
    assert status.has_script_change == (await room.row()).is_script_changed
    book = await load_gradebook(teacher, course=room.course, student=room.mia)
    (summary,) = await teacher.query(list_grading_summaries, teacher.person.number)
    return students.state(status), cell_appearance(book.items[0], book.lines[0].cells[0])[0], summary.to_grade


@async_test
async def test_a_released_script_stays_changed_until_it_is_released_again(room: GradingRoom) -> None:
    await room.confirm_both()
    await room.grade()
    await room.grade(student=room.yusuf)
    await room.release()
    assert await listed(room) == (WorkState.GRADED, "15", 0)
    pile, (rescan,) = await room.scan(read_as(1, 2), file="rescan.pdf")
    pile = await arranging.choose_scan(room.teacher, pile, rescan)
    await arranging.confirm_scripts(room.teacher, pile)
    assert await listed(room) == (CHANGED, "15 (changed)", 1)
    await room.grade(1600)  # Scoring a quiz and editing a rubric save drafts too.
    assert await listed(room) == (CHANGED, "16 (changed)", 1)
    await room.release()
    assert await listed(room) == (WorkState.GRADED, "16", 0)


@pytest.mark.parametrize("is_released", [False, True])
@async_test
async def test_a_grade_whose_script_was_discarded_needs_a_check(room: GradingRoom, is_released: bool) -> None:
    pile, pages = await room.confirm_both()
    await room.grade()
    await room.grade(student=room.yusuf)
    if is_released:
        await room.release()
    await arranging.discard_pages(room.teacher, pile, pages[:2])
    assert await listed(room) == (CHANGED, "15 (changed)", 1)
    await room.grade(0)
    if is_released:
        await room.release()
    assert await listed(room) == (
        WorkState.GRADED if is_released else WorkState.DRAFT,
        "0",
        0,
    )
