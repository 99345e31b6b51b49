"""Sends the correct answers of quizzes that have closed. See `quiz_end`."""

from contextlib import suppress

from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.quizzes.quiz_end import can_still_be_taken
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import AssignmentRow, list_assignments
from lms_desktop.school.courses.courses import list_courses
from lms_desktop.school.quizzes.quiz_records import QuizReleaseState
from lms_desktop.school.years import CURRENT_COURSES


async def send_held_answers(session: Session) -> None:
    """Score an instructor's quizzes that have closed while their answers were held. That ends the hold.

    A closing date raises no event, so call it periodically. It is safe to run on two computers.
    """
    if not session.supports(QuizReleaseState):
        return
    for course in await session.query(list_courses, session.person.number, scope=CURRENT_COURSES):
        if not course.is_staff or course.archived:
            continue
        for row in await _list_closed_with_hold(session, course.course):
            with suppress(CannotDecryptError):  # It is left to a colleague, and must not hold up the others.
                grading_list = await load_grading_list(session, assignment=row.assignment)
                if not await can_still_be_taken(session, grading_list):
                    await QuizScorer(session, row.assignment).score()


async def _list_closed_with_hold(session: Session, course_id: int) -> list[AssignmentRow]:
    records = await load_records(session, QuizReleaseState, course=course_id, skip_locked=True)
    held = {record.row.assignment for record in records if record.content.holds_answers}
    if not held:
        return []
    now = await session.now_ms()
    return [
        row
        for row in await session.query(list_assignments, course_id)
        if row.stable_id in held and row.quiz and not row.archived and row.availability.has_closed(now)
    ]
