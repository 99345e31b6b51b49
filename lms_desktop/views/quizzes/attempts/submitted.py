"""What a student sees after submitting a quiz: the confirmation, and then their score."""

from lms_desktop.client.grading.student.own_grades import describe_late_deduction, format_released_grade
from lms_desktop.client.quizzes.attempt import QuizAttempt
from lms_desktop.client.quizzes.review import describe_held_answers
from lms_desktop.client.submissions.student_assignment import (
    ReleasedGrade,
    load_assignment_details,
    mark_grade_seen,
)
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import (
    EmptyState,
    button,
    hbox,
    label,
    relabel,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.screen_reader import announce


class SubmittedPanel(EmptyState):
    """Confirms that an attempt is submitted, and shows its score as soon as that is released."""

    def __init__(self, context: PageContext, attempt: QuizAttempt) -> None:
        self._context = context
        self._attempt = attempt
        self._end_reason: str | None = None
        self._grade: ReleasedGrade | None = None
        self._held_note = ""
        self._score = label("", "display")
        self._score.setObjectName("attempt.score")
        self._review = button(
            _("Review answers"), "attempt.review", kind="primary", on_click=lambda: self._open("quiz_review")
        )
        self._leave = button("", "attempt.done", kind="primary", on_click=lambda: self._open("assignment"))
        actions = vbox(hbox(None, self._score, None), hbox(None, self._review, self._leave, None), gap=16)
        super().__init__("check-circle", _("Quiz submitted"), " ", wrap_layout(actions))

    def _open(self, page: str) -> None:
        quiz = self._attempt.quiz
        self._context.navigate(Route(page, quiz.assignment, quiz.title))

    async def load_score(self) -> None:
        """Show the released grade, unless it was given before this attempt."""
        session = self._context.session
        quiz = self._attempt.quiz
        if self._attempt.row.submission is None or quiz.settings.practice:
            return
        grade = (await load_assignment_details(session, assignment=quiz.assignment)).grade
        is_current = grade is not None and grade.is_readable and not grade.is_for_earlier_version
        self._held_note = await describe_held_answers(session, quiz)
        self._grade = grade if is_current else None
        shown = self._score.text()
        self.show_submission()
        if is_current and self._score.text() != shown:
            announce(self, _("Your score: {score}").format(score=self._score.text()))
            self._context.run_in_background(mark_grade_seen(session, assignment=quiz.assignment))

    def show_submission(self) -> None:
        """Show the attempt's current state."""
        attempt = self._attempt
        if self._end_reason is None:
            self._end_reason = _describe_end(attempt)
        is_received = attempt.row.submission is not None
        if is_received:
            self.set_heading("check-circle", _("Quiz submitted"))
        else:
            self.set_heading("clock", _("Saved on this computer"))
        self.message.setText(" ".join(filter(None, (self._end_reason, *self._list_notes()))))
        self._score.setText(format_released_grade(self._grade) if self._grade else "")
        self._score.setVisible(self._grade is not None)
        can_review = self._grade is not None or (is_received and attempt.quiz.settings.practice)
        self._review.setVisible(can_review)
        relabel(self._leave, _("View &receipt") if is_received else _("Back to the quiz"))
        restyle(self._leave, kind="" if can_review else "primary")

    def _list_notes(self) -> list[str]:
        attempt = self._attempt
        if attempt.row.submission is None:
            return [_("Your answers will be sent when enough computers are online. Leave this one on.")]
        notes = [_("Your answers have been received.")]
        if self._grade is not None:
            if attempt.row.number > 1 and attempt.quiz.settings.counted_attempt == "highest":
                notes.append(_("This is the score of your best attempt."))
            notes.append(self._held_note)
            notes.append(describe_late_deduction(self._grade))
        elif not attempt.quiz.settings.practice:
            notes.append(_("Your score will appear here when your instructor releases it."))
        return notes


def _describe_end(attempt: QuizAttempt) -> str:
    if attempt.remaining_ms != 0:
        return ""
    return _("Time is up.") if attempt.row.ended is None else _("Your instructor ended this quiz.")
