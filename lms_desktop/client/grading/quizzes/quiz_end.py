"""Decides when a quiz has ended, and holds its correct answers back until then.

Extensions and exemptions are encrypted, and a teaching assistant sees only some students. Apps that each
decided for themselves would disagree, and overwrite each other's results. The decision is therefore stored:
any grader's app may start the hold, but only an app that sees the whole class ends it.
"""

from msgspec.structs import replace

from lms_desktop.client.grading.grading_list import GradingList, GradingRow
from lms_desktop.client.quizzes.proctoring import GRACE_MS
from lms_desktop.client.quizzes.release_state import load_release_state, save_release_state
from lms_desktop.client.session import Session
from lms_desktop.school.quizzes.quiz_records import QuizReleaseState
from lms_desktop.school.quizzes.quizzes import QuizRow, list_attempts


async def can_still_be_taken(session: Session, grading_list: GradingList) -> bool:
    """Return whether a listed student is in the middle of a quiz on computers, or may yet start it."""
    settings = grading_list.row.quiz
    assert settings is not None
    now = await session.now_ms()
    working = {
        attempt.student
        for attempt in await session.query(list_attempts, grading_list.row.assignment)
        if attempt.submission is None and (attempt.ended is None or now < attempt.ended + GRACE_MS)
    }

    def may_start(row: GradingRow) -> bool:
        used = len({version.attempt for version in row.versions})
        is_expected = row.is_assigned and not row.exempt
        return is_expected and used < settings.attempts and not row.availability.has_closed(now)

    return any(row.student in working or may_start(row) for row in grading_list.rows if not row.is_inactive)


async def update_answer_hold(
    session: Session, quiz: QuizRow, grading_list: GradingList, *, sees_everyone: bool
) -> QuizReleaseState | None:
    """Start or end the hold if that is due, and return the state to score with.

    A hold never starts after results have been released, because it could not take their answers back.

    Returns:
        None if a change is waiting for a quorum.
    """
    if not quiz.kind.has_attempts or not session.supports(QuizReleaseState):
        return QuizReleaseState()
    is_open = await can_still_be_taken(session, grading_list)
    is_released = any(row.released and row.has_submitted for row in grading_list.rows)
    state = await load_release_state(session, quiz)
    if not grading_list.course.is_staff and state.answers == "never held":
        is_open = True  # An assistant's group may have finished before another has begun.
    if state.holds_answers and sees_everyone and not is_open:
        state = replace(state, answers="shown")
    elif not state.holds_answers and is_open and not is_released:
        state = replace(state, answers="held")
    else:
        return state
    return None if (await save_release_state(session, quiz, state)).is_pending else state
