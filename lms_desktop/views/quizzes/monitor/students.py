"""A student's live status in a quiz."""

from dataclasses import dataclass

from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.overview.class_answers import AnswerSummary
from lms_desktop.client.quizzes.proctoring import LiveAttempt
from lms_desktop.client.submissions.status_labels import state_badge
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import MINUTE
from lms_desktop.school.submissions.work_status import WorkState


@dataclass(frozen=True, slots=True)
class MonitorRow:
    """A student with their latest attempt.

    Attributes:
        is_admitted: They may start.
        answers: Those of that attempt, or their first tries at a practice quiz.
        score: Like `points`, but with the maximum.
        practice_status: The (text, tone) of their status, if they have practised.
    """

    grading: GradingRow
    live: LiveAttempt | None
    is_admitted: bool
    computer: str
    points: str
    notes: str
    answers: tuple[AnswerSummary, ...] = ()
    score: str = ""
    practice_status: tuple[str, str] | None = None

    @property
    def is_open(self) -> bool:
        return self.live is not None and self.live.row.submission is None

    @property
    def is_reopened(self) -> bool:
        return self.live is not None and self.live.row.reopened_minutes is not None

    @property
    def is_submitted(self) -> bool:
        return self.live is not None and not self.is_open

    @property
    def is_running(self) -> bool:
        return (
            self.live is not None
            and self.is_open
            and self.live.row.ended is None
            and not self.live.is_start_missing
        )

    @property
    def is_disconnected(self) -> bool:
        return self.live is not None and self.is_open and not self.live.is_connected

    @property
    def status(self) -> tuple[str, str]:
        """The (text, tone) of the student's status label, such as "Not started" or "Submitted"."""
        live = self.live
        if self.is_reopened:
            return _("Reopened"), "accent"
        if live is None or not self.is_open:
            return self.practice_status or self._work_badge()
        if live.deadline is not None and live.now >= live.deadline:
            return _("Time is up"), "warning"
        if self.is_disconnected:
            return _("No contact"), "danger"
        return (
            (_("Left the window"), "warning")
            if live.presence and live.presence.is_away
            else (_("Working"), "accent")
        )

    def _work_badge(self) -> tuple[str, str]:
        """Return the status of a student who has no attempt in progress."""
        status = self.grading.status_at(now_ms())
        state = status.held or status.delivery
        submission = self.grading.current_version
        if self.is_submitted and not (status.is_received or status.held):
            state = WorkState.SUBMITTED  # Attempts are polled, so they can be ahead of the grading list.
        if state in (WorkState.NOT_SUBMITTED, WorkState.PRACTICE):
            return _("Not started") if self.is_admitted else _("Not admitted"), ""
        if state is WorkState.SUBMITTED and submission and submission.is_collected:
            return _("Collected"), "success"
        return state_badge(state, self.grading.kind)

    @property
    def progress(self) -> str:
        presence = self.live.presence if self.live and self.is_open else None
        return f"{presence.answered} / {presence.total}" if presence else ""

    @property
    def answered(self) -> int | None:
        return self.live.presence.answered if self.live and self.live.presence and self.is_open else None

    @property
    def remaining_ms(self) -> int | None:
        return (
            max(0, self.live.deadline - self.live.now)
            if self.live and self.live.deadline and self.is_open
            else None
        )

    @property
    def silent_ms(self) -> int | None:
        return self.live.silent_ms if self.live and self.is_open else None


def format_duration(ms: int | None) -> str:
    """Format as whole seconds or minutes, and None as ""."""
    if ms is None:
        return ""
    return _("{n} s").format(n=ms // 1000) if ms < MINUTE else _("{n} min").format(n=ms // MINUTE)
