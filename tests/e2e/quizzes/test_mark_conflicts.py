"""Two graders who mark one answer without seeing each other's mark."""

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.client.gradebook.replaced_versions import load_replaced_versions, restore_version
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release
from tests.support.async_tests import async_test
from tests.support.paper.quiz_scripts import find_answer, publish_on_paper, scan_script
from tests.support.people.staff import add_co_teacher
from tests.support.quizzes.quiz_items import sample_quiz


async def open_script(room, kind):
    """Return two graders' scorers, and the attempt that both have on their screens."""
    await add_co_teacher(room)
    student = room.students[0].person.number
    quiz = await publish_on_paper(room.instructor, room.course, sample_quiz(kind))
    await scan_script(room.instructor, quiz, student, {})
    first = QuizScorer(room.instructor, quiz.assignment)
    return first, QuizScorer(room.admin, quiz.assignment), (await first.load()).counted(student)


async def mark(session, scorer, attempt, points, comment=""):
    sent = await scorer.save_mark(attempt, attempt.responses[0].response, ResponseMark(points, comment))
    await session.wait_for_outcome(sent.item, "")


async def conflicts(room, scorer):
    await scorer.score()
    preview = await preview_release(room.instructor, assignment=(await scorer.load()).quiz.assignment)
    return [line.row.name for line in preview.lines if line.has_conflict]


@async_test
async def test_a_replaced_mark_is_a_conflict_until_it_is_restored(classroom):
    first, second, shown = await open_script(classroom, "essay")
    await mark(classroom.instructor, first, shown, 200, "Well argued.")
    await mark(classroom.admin, second, shown, 50)
    assert await conflicts(classroom, first) == ["Mia Larsen"]

    (version,) = await load_replaced_versions(classroom.instructor)
    await restore_version(classroom.instructor, version)

    assert await conflicts(classroom, first) == []
    assert (await first.load()).counted(shown.source.student).total == 200


@async_test
async def test_own_corrections_and_marks_that_were_seen_are_no_conflict(classroom):
    first, second, shown = await open_script(classroom, "essay")
    for points in (50, 100, 200):
        await mark(classroom.instructor, first, shown, points)
    await mark(classroom.admin, second, (await second.load()).counted(shown.source.student), 150)
    assert await conflicts(classroom, first) == []
    assert await load_replaced_versions(classroom.instructor) == []


@async_test
async def test_two_readings_of_one_row_of_bubbles_are_a_conflict(classroom):
    first, second, shown = await open_script(classroom, "single_choice")
    (bubbles,) = (await find_answer(first, shown.source.student, "single_choice")).bubbles
    for session, scorer, position in ((classroom.instructor, first, 0), (classroom.admin, second, 1)):
        sent = await scorer.save_decision(shown, bubbles.decide([position]))
        await session.wait_for_outcome(sent.item, "")
    assert await conflicts(classroom, first) == ["Mia Larsen"]
    (version,) = await load_replaced_versions(classroom.instructor)
    assert [(each.current, each.held) for each in version.describe(None)] == [("B", "A")]
