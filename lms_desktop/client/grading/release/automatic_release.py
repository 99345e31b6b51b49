"""Releases a quiz's scores as they arrive, if its staff have chosen that."""

from enum import Enum, auto

from msgspec.structs import replace

from lms_desktop.client.audit.rejections import clear_notice, list_own_rejections
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.grading.release.grade_release import ReleasePreview, preview_release, release_grades
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.quizzes.release_state import load_release_state, save_release_state
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.grading.grades import GradeRelease
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.school.records import RecordShare


class ReleaseOutcome(Enum):
    """How an automatic release ended. `OVERTAKEN` means that another app was scoring or releasing too."""

    NOTHING_DUE = auto()
    RELEASED = auto()
    OVERTAKEN = auto()


async def set_automatic_release(session: Session, quiz: QuizRow, *, is_on: bool) -> WriteResult:
    """Choose whether scores are released as they arrive. Raises like `save_record`."""
    state = await load_release_state(session, quiz)
    return await save_release_state(session, quiz, replace(state, is_automatic=is_on))


async def release_arrived_scores(session: Session, results: QuizResults) -> ReleaseOutcome:
    """Release the first score of each new attempt. Call it with fresh results, after `QuizScorer.score`.

    Whatever a person should look at first is left for **Release**: a changed grade, a conflict, an answer to
    grade, an attempt that is late, unreadable or has two answers to a question, and results that would show
    the correct answers while the quiz can still be taken. So is an attempt that a grader has marked, adjusted
    or commented on, because that is saved while it is being typed.
    """
    if not results.release.is_automatic:
        return ReleaseOutcome.NOTHING_DUE
    marked = {student for student, _item, _slot in results.marks}
    rows = [row for row in results.active_rows if row.student not in marked]
    arrived = {row.student: row.grade for row in rows if _has_arrived(results, row)}
    if not arrived:
        return ReleaseOutcome.NOTHING_DUE
    preview = await preview_release(session, assignment=results.quiz.assignment)
    if _may_show_answers_early(results, preview):
        return ReleaseOutcome.NOTHING_DUE
    current = {line.row.student: line.row.grade for line in preview.lines}
    is_overtaken = any(current.get(student) != grade for student, grade in arrived.items())
    ready = {
        line.row.student
        for line in preview.lines
        if not line.reason and arrived.get(line.row.student) == line.row.grade
    }
    preview = preview.only_for(ready)
    if not preview.release_count:
        return ReleaseOutcome.OVERTAKEN if is_overtaken else ReleaseOutcome.NOTHING_DUE
    position = (await session.status()).applied
    try:
        await release_grades(session, preview=preview)
    except CommandRejectedError as error:
        if error.code not in (Outcome.NOT_CURRENT, Outcome.ALREADY_RELEASED):
            raise
        await _clear_notices(session, results.quiz.course, position)
        is_overtaken = True
    return ReleaseOutcome.OVERTAKEN if is_overtaken else ReleaseOutcome.RELEASED


def _may_show_answers_early(results: QuizResults, preview: ReleasePreview) -> bool:
    """An assistant sees only their groups, so their app cannot tell whether others can still take it."""
    if results.grading_list.course.is_staff:
        return preview.shows_answers_early
    return results.quiz.settings.show_answers and not preview.holds_answers


async def _clear_notices(session: Session, course_id: int, after: int) -> None:
    """Clear the notices of a release that lost a race after a log index. The user has nothing to redo."""
    for row in await list_own_rejections(session):
        is_release = row.kind in (GradeRelease.KIND, RecordShare.KIND)
        if is_release and row.course == course_id and row.position > after:
            await clear_notice(session, row.rejection)


def _has_arrived(results: QuizResults, row: GradingRow) -> bool:
    is_new = row.has_unreleased_changes and row.released_submission != row.current_submission
    if not is_new or row.has_autosave or row.is_outdated or row.is_partly_graded:
        return False
    if _is_edited(results, row):
        return False
    return all(
        history.submitted is not None
        and not (history.needs_choice or history.has_late_answers or history.is_start_missing)
        for history in results.histories[row.student]
    )


def _is_edited(results: QuizResults, row: GradingRow) -> bool:
    """Return whether a grader has put something into the draft that the student does not have yet."""
    attempt = results.counted(row.student)
    if attempt is None or attempt.total is None:  # Any points were entered by hand.
        return True
    return _added_by_hand(row.saved_grade) not in (_added_by_hand(row.released_grade), _added_by_hand(None))


def _added_by_hand(grade: GradeContent | None) -> tuple[object, ...]:
    grade = grade or GradeContent()
    return grade.feedback, grade.returned, grade.rubric.adjustment if grade.rubric else 0
