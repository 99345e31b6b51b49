"""The part of a student's assignment page that starts a quiz and lists their attempts."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.quizzes.submitting import list_queued_attempts
from lms_desktop.client.quizzes.timing import load_extra_time
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.due_dates import StudentDeadline, explain_no_work
from lms_desktop.client.submissions.student_assignment import AssignmentDetails
from lms_desktop.client.tutor.practice_results import load_own_history
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.assignments import GradingType
from lms_desktop.school.quizzes.quiz_records import QuizReview
from lms_desktop.school.quizzes.quizzes import (
    AttemptRow,
    QuizRow,
    allowed_minutes,
    is_reopened,
    list_attempts,
)
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.submissions.receipt import ReceiptBox
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    button,
    clear_layout,
    hbox,
    label,
    list_row,
    pill,
    relabel,
    restyle,
    vbox,
)
from lms_desktop.views.widgets.icons import IconLabel


@dataclass(frozen=True, slots=True)
class _Attempts:
    """One student's attempts at a quiz.

    Attributes:
        is_open: Whether an attempt has been started and has no submission in the ledger.
        is_queued: Whether that attempt's submission is waiting in the outbox.
    """

    quiz: QuizRow
    student: int
    rows: Sequence[AttemptRow]
    is_open: bool
    is_queued: bool

    @property
    def used(self) -> int:
        return self.rows[-1].number if self.rows else 0

    @property
    def allowed(self) -> int:
        return max(self.used, self.quiz.allowed_attempts(self.student))

    @property
    def can_continue(self) -> bool:
        return self.is_open or is_reopened(self.rows)

    @property
    def is_finished(self) -> bool:
        """Whether every allowed attempt has been submitted."""
        return self.used == self.allowed and not self.can_continue

    @property
    def settings(self) -> QuizSettings:
        """The quiz settings that apply to the attempt that the student would continue or start."""
        if self.is_queued or not self.can_continue:
            return self.quiz.settings
        if self.is_open:
            return self.rows[-1].quiz
        return replace(self.quiz.settings, minutes=self.rows[-1].reopened_minutes)

    def describe_obstacle(self, deadline: StudentDeadline) -> str:
        """Say why the student cannot start or continue now, or return an empty string."""
        if self.is_queued:
            return _("Your answers will be sent when enough computers are online. Leave this one on.")
        if self.can_continue:
            return ""
        if self.used == self.allowed:
            return _("You have no attempts left.")
        if deadline.is_upcoming:
            return deadline.opening_text()
        if not deadline.accepts_submissions:
            return _("This quiz is closed.")
        if self.quiz.settings.exam_mode and self.student not in self.quiz.sitting:
            return _("Wait for your instructor to start this exam. If you arrived late, tell them.")
        return ""


class QuizPanel(Card):
    """Shows a quiz's conditions and its start button. Selecting an attempt shows it in `receipt`.

    Attributes:
        is_sending: Whether the latest attempt's submission is waiting in the outbox.
    """

    def __init__(self, context: PageContext, receipt: ReceiptBox) -> None:
        self._context = context
        self._receipt = receipt
        self.is_sending = False
        self._route = Route("")
        self._heading = label("", "section")
        self._score_note = label(
            _("Your score will appear here when your instructor releases it."), "large", wrap=True
        )
        self._facts = vbox()
        self._attempts = vbox(gap=0)
        self._notice = Banner()
        self._start = button("", "quiz.start", kind="primary", on_click=lambda: context.navigate(self._route))
        self._practice_route = Route("")
        self._practise = button(
            _("Start practice"), "quiz.practise", on_click=lambda: context.navigate(self._practice_route)
        )
        self._review = button(
            _("Review answers"),
            "quiz.review",
            on_click=lambda: context.navigate(Route("quiz_review", self._route.key, self._route.title)),
        )
        super().__init__(
            self._heading,
            self._score_note,
            self._facts,
            self._notice,
            hbox(self._practise, self._start, self._review, None),
            self._attempts,
            gap=12,
        )
        self.hide()

    async def load(self, details: AssignmentDetails) -> None:
        """Load the student's attempts and show the panel."""
        session = self._context.session
        student = session.person.number
        quiz = await load_quiz(session, details.row.assignment)
        rows = await session.query(list_attempts, quiz.assignment, student)
        extra = (await load_extra_time(session, quiz.course, student)).get(student, 0)
        reviews = await load_records(
            session,
            QuizReview,
            course=quiz.course,
            assignment=quiz.assignment,
            student=student,
            skip_locked=True,
        )
        open_attempts = {row.attempt for row in rows if row.submission is None}
        is_queued = bool(open_attempts & await list_queued_attempts(session))
        attempts = _Attempts(quiz, student, rows, is_open=bool(open_attempts), is_queued=is_queued)
        self.is_sending = is_queued
        settings = attempts.settings
        self._show_start(attempts, details.deadline)
        self._show_practice(quiz, details, has_attempt=attempts.can_continue)
        self._review.setVisible(bool(reviews) or (settings.practice and len(rows) > len(open_attempts)))
        self._heading.setText(
            _heading(settings) if quiz.kind.has_attempts else _(quiz.kind.wording.no_work_badge)
        )
        conditions = _conditions(settings, attempts.used, attempts.allowed, extra)
        if not quiz.kind.has_attempts:
            conditions = [("file", explain_no_work(quiz.kind))]
        elif settings.practice:
            conditions = await _practice_conditions(session, quiz)
        elif attempts.is_finished:
            conditions = []
        is_scored = not settings.practice and details.row.content.grading is not GradingType.UNGRADED
        is_submitted = details.current_version is not None and not attempts.can_continue
        self._score_note.setVisible(is_scored and is_submitted and details.grade is None)
        clear_layout(self._facts)
        for icon_name, text in conditions:
            self._facts.addLayout(hbox(IconLabel(icon_name, "muted", 18), label(text, wrap=True), stretch=1))
        self._show_attempts(rows, details)
        self.show()

    def _show_start(self, attempts: _Attempts, deadline: StudentDeadline) -> None:
        number = len(attempts.rows) + (not attempts.is_open)
        self._route = Route("attempt", attempts.quiz.assignment, deadline.status.course_title, number)
        if not attempts.quiz.kind.has_attempts:
            self._notice.set_message("")
            self._start.hide()
            return
        if attempts.settings.practice and not attempts.is_open:  # Only earlier releases started attempts.
            self._notice.set_message(_describe_closed_practice(deadline))
            self._start.hide()
            return
        obstacle = attempts.describe_obstacle(deadline)
        if is_reopened(attempts.rows):
            notice = _("Your instructor reopened your attempt. Your answers are kept.")
        elif obstacle or attempts.is_open:
            notice = obstacle
        else:
            notice = _dates_notice(deadline, attempts.settings)
        self._notice.set_message(notice)
        relabel(self._start, _("&Continue attempt") if attempts.can_continue else _("&Start attempt"))
        self._start.setVisible(not obstacle)

    def _show_attempts(self, rows: Sequence[AttemptRow], details: AssignmentDetails) -> None:
        clear_layout(self._attempts)
        versions = {version.submission: version for version in details.versions}
        submitted = {row.number: versions[row.submission] for row in rows if row.submission in versions}
        # An earlier attempt's receipt would read as if it covered the answers that are still waiting.
        shown = None if self.is_sending else details.current_version
        if list(submitted.values()) != [shown]:  # The receipt says all about a single one.
            for number, version in submitted.items():
                self._attempts.addWidget(self._attempt_row(number, version))
        self._receipt.show_version(shown)

    def _show_practice(self, quiz: QuizRow, details: AssignmentDetails, *, has_attempt: bool) -> None:
        """Offer practice with hints, as the primary action unless an attempt is in progress."""
        self._practice_route = Route(
            "practice", quiz.course, details.deadline.status.course_title, quiz.assignment
        )
        can_practise = quiz.settings.practice and details.row.availability.is_open(now_ms())
        is_primary = can_practise and not has_attempt
        self._practise.setVisible(can_practise)
        restyle(self._practise, kind="primary" if is_primary else "")
        restyle(self._start, kind="" if is_primary else "primary")

    def _attempt_row(self, number: int, version: SubmissionRow) -> QWidget:
        return list_row(
            f"quiz.attempt.{number}",
            _("Attempt {number}").format(number=number),
            format_datetime(version.timestamp, self._context.zone, now_ms()),
            leading=IconLabel("receipt", "accent", 22),
            trailing=(pill(_("Collected")),) if version.is_collected else (),
            on_click=partial(self._receipt.show_version, version),
        )


def _heading(settings: QuizSettings) -> str:
    if settings.exam_mode:
        return _("Exam")
    return _("Practice quiz") if settings.practice else _("Quiz")


def _describe_closed_practice(deadline: StudentDeadline) -> str:
    if deadline.is_upcoming:
        return deadline.opening_text()
    return "" if deadline.accepts_submissions else _("This quiz is closed.")


async def _practice_conditions(session: Session, quiz: QuizRow) -> list[tuple[str, str]]:
    conditions = [
        ("tutor", _("Each answer is checked at once. A question that you miss comes back.")),
        ("people", _("Your instructors can see which questions you got right the first time.")),
    ]
    tries = (await load_own_history(session, quiz.course)).first_tries(quiz.assignment)
    marked = [
        result.is_correct
        for item, result in tries.items()
        if not (result.is_self_marked or item in quiz.withdrawn)
    ]
    if marked:
        text = _("Right the first time: {count} of {total}").format(count=sum(marked), total=len(marked))
        conditions.append(("check-circle", text))
    return conditions


def _dates_notice(deadline: StudentDeadline, settings: QuizSettings) -> str:
    """Say that an attempt started now would be late, or by when it must be started."""
    if deadline.is_overdue and not (settings.practice or deadline.status.exempt):
        return deadline.late_policy_text()
    return deadline.closing_text()


def _conditions(settings: QuizSettings, used: int, allowed: int, extra_percent: int) -> list[tuple[str, str]]:
    """Return (icon name, text) of each thing that a student should know before starting."""
    limit = _("No time limit")
    if minutes := allowed_minutes(settings, extra_percent):
        limit = ngettext("Time limit: {n} minute", "Time limit: {n} minutes", minutes).format(n=minutes)
        if extra_percent:
            limit = _("{limit}, including your extra time").format(limit=limit)
    conditions = [
        ("clock", limit),
        ("history", _("Attempts used: {used} of {allowed}").format(used=used, allowed=allowed)),
        ("shield", _("Answers are saved as you work. If this computer fails, continue on another.")),
    ]
    if settings.exam_mode:
        text = _(
            "The exam fills the screen, and turns off the tutor and course materials until you submit. Your "
            "instructor can see when you leave the window. It cannot block other programs or devices."
        )
        conditions.append(("lock", text))
    return conditions
