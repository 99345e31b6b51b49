"""Returns a submission to its student for revision."""

from lms_desktop.client.courses.extensions import set_resubmission
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.grade_drafts import save_grade_content
from lms_desktop.client.grading.grade_revisions import find_grade_conflict
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import ReleasePreview, preview_release, release_grades
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.quizzes.proctoring import grant_attempt
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import has_passed
from lms_desktop.school.outcomes import Outcome, outcome_message
from lms_desktop.school.quizzes.quizzes import QuizRow, get_quiz


async def return_for_resubmission(
    session: Session, *, row: GradingRow, grade: GradeContent, due_ms: int
) -> None:
    """Release one student's `grade`, then ask them to resubmit (instructors). It is safe to repeat.

    In a quiz, they get one more attempt, and their results omit the answer key until they have used it.

    Args:
        due_ms: The student's new due date, in ms UTC. If it is later than the current one, they get an
            extension, which also reopens a closed assignment for them.

    Raises:
        InvalidInputError: The student could not resubmit by then, the grade cannot be released, or there is
            no quorum.
    """
    if not row.kind.can_resubmit:
        raise InvalidInputError(outcome_message(Outcome.NOTHING_TO_SUBMIT))
    now = await session.now_ms()
    assignment = row.assignment
    if has_passed(due_ms, max(now, row.due)):
        raise InvalidInputError(_("Choose a future date that is not before the student's current due date."))
    until_ms = due_ms if due_ms > row.due else None
    if row.is_inactive or not (until_ms or row.accepts_submissions(now)):
        raise InvalidInputError(
            _("The assignment is closed."), hint=_("Reopen it, or grant the student an extension.")
        )
    if not (await session.status()).quorum:
        raise _offline_error()
    await save_grade_content(session, assignment=assignment, row=row, content=grade)
    if await find_grade_conflict(session, assignment=assignment, student=row.student):
        raise InvalidInputError(
            _("A colleague has just changed this grade."), hint=_("Review it and try again.")
        )
    for quiz in await session.query(get_quiz, assignment):
        await _prepare_retake(session, quiz, row.student)
    preview = await preview_release(session, assignment=assignment)
    for line in (line for line in preview.lines if line.row.student == row.student):
        if line.will_release:
            await release_grades(session, preview=ReleasePreview(assignment, (line,)))
        elif line.row.released is None or line.row.has_unreleased_changes:
            raise InvalidInputError(_("The grade cannot be released: {reason}.").format(reason=line.reason))
    await set_resubmission(
        session,
        assignment=assignment,
        student=row.student,
        submission=row.current_submission,
        until_ms=until_ms,
    )


async def withdraw_resubmission(session: Session, *, row: GradingRow) -> None:
    """Withdraw a request to resubmit, and any quiz attempt it granted. Raises like `set_resubmission`."""
    for quiz in await session.query(get_quiz, row.assignment):
        await grant_attempt(session, quiz, row.student, granted=False)
    await set_resubmission(session, assignment=row.assignment, student=row.student, submission=None)


async def _prepare_retake(session: Session, quiz: QuizRow, student: int) -> None:
    """Grant a student another attempt, and save their results again without the answer key.

    Releasing the grade would otherwise show them the correct answers before the retake.
    """
    scorer = QuizScorer(session, quiz.assignment, students={student})
    for history in (await scorer.load()).histories.get(student, ()):
        if history.error is not None:
            raise history.error
    if (await grant_attempt(session, quiz, student)).is_pending or not await scorer.score():
        raise _offline_error()


def _offline_error() -> InvalidInputError:
    return InvalidInputError(
        _("Work cannot be returned while the school network is unavailable."),
        hint=_("Wait a moment and try again."),
    )
