"""Loads and saves how a quiz's results are released."""

from lms_desktop.client.records import load_record, save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.quizzes.quiz_records import QuizReleaseState
from lms_desktop.school.quizzes.quizzes import QuizRow


async def load_release_state(session: Session, quiz: QuizRow) -> QuizReleaseState:
    """Return a quiz's state. Raises like `load_record`."""
    if not quiz.kind.has_attempts or quiz.settings.practice:
        return QuizReleaseState()
    record = await load_record(
        session, QuizReleaseState, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
    )
    return QuizReleaseState() if record is None else record.content


async def save_release_state(session: Session, quiz: QuizRow, state: QuizReleaseState) -> WriteResult:
    """Replace a quiz's state. Raises like `save_record`."""
    return await save_record(
        session, state, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
    )
