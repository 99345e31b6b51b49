"""An attempt's question overview, and the texts of its timer, save indicator and notices."""

from collections.abc import Callable
from functools import partial
from itertools import accumulate

from PySide6.QtGui import QIcon

from lms_desktop.client.quizzes.attempt import AttemptState, QuizAttempt
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.widgets.common import Card, button, label, restyle
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.layouts import MasonryLayout

BUTTON_WIDTH = 56


class QuestionOverview(Card):
    """A button per item that shows whether it is answered or flagged. `titles` has the items' headings."""

    def __init__(self, attempt: QuizAttempt, on_select: Callable[[int], None]) -> None:
        self._attempt = attempt
        counts = accumulate(int(bool(prompt.fields)) for prompt in attempt.prompts)
        numbers = [
            count if prompt.fields else 0 for count, prompt in zip(counts, attempt.prompts, strict=True)
        ]
        self.titles = [
            _("Question {number} of {total}").format(number=number, total=max(numbers))
            if number
            else _("Information")
            for number in numbers
        ]
        self._buttons = [
            button(
                str(number or ""),
                f"attempt.question.{position}",
                kind="question",
                on_click=partial(on_select, position),
            )
            for position, number in enumerate(numbers)
        ]
        self._states: list[object] = [None] * len(numbers)
        self._progress = label("", "muted")
        grid = MasonryLayout(*self._buttons, min_width=BUTTON_WIDTH, gap=6, column_gap=6)
        super().__init__(label(_("Questions"), "section"), self._progress, grid, gap=12)

    def refresh(self) -> None:
        """Update the buttons whose state has changed."""
        attempt = self._attempt
        partly = self._attempt.partly_answered
        unreadable = attempt.unreadable
        complete = attempt.responses.keys() - partly - unreadable
        self._progress.setText(
            _("{answered} of {total} answered").format(
                answered=attempt.answered_count, total=len(attempt.questions)
            )
        )
        for position, (prompt, target) in enumerate(zip(attempt.prompts, self._buttons, strict=True)):
            marks = (
                (prompt.item in attempt.quiz.withdrawn, "minus", "muted", _("withdrawn")),
                (prompt.item in unreadable, "alert", "danger", _("cannot be read")),
                (prompt.item in attempt.flagged, "flag", "warning", _("flagged")),
                (prompt.item in partly, "edit", "warning", _("partly answered")),
                (prompt.item in complete, "check", "accent", _("answered")),
                (not prompt.fields, "info", "muted", ""),
            )
            active = [mark[1:] for mark in marks if mark[0]]
            is_current = position == attempt.page
            if self._states[position] != (active, is_current):
                self._states[position] = active, is_current
                target.setIcon(icon(*active[0][:2]) if active else QIcon())
                name = ", ".join([self.titles[position], *(text for _icon, _tone, text in active if text)])
                target.setAccessibleName(name)
                target.setToolTip(name)
                restyle(target, answered=prompt.item in complete, current=is_current)


def format_countdown(remaining_ms: int) -> str:
    """Format the time left, such as "4:05 left" or "1:04:05 left"."""
    minutes, seconds = divmod(-(-remaining_ms // 1000), 60)
    span = f"{minutes // 60}:{minutes % 60:02}:{seconds:02}" if minutes >= 60 else f"{minutes}:{seconds:02}"
    return _("{span} left").format(span=span)


def save_status(attempt: QuizAttempt) -> tuple[str, str]:
    """Return the save indicator's text and tone."""
    ack = attempt.ack
    if attempt.error is not None and not (attempt.is_saved and ack is not None and ack.durable):
        return _("Not saved"), "danger"
    if ack is None or not attempt.is_saved:
        return _("Saving ..."), ""
    if ack.durable:
        return _("Saved"), "success"
    return (_("Saved on this computer only") if ack.copies < 2 else _("Saved, still syncing")), "warning"


def notice_for(attempt: QuizAttempt) -> tuple[str, str]:
    """Return the text and tone of the banner above the question. The text may be empty."""
    if attempt.state is AttemptState.TAKEN_OVER:
        return _("You opened this quiz on another computer. Your answers from both are kept."), "warning"
    if attempt.error is not None:
        return str(attempt.error), "danger"
    if attempt.state is AttemptState.EXPIRED:
        return _(
            "Time is up. If you were interrupted, ask your instructor for more time before you submit."
        ), "warning"
    if attempt.has_unreachable_uploads:
        return _(
            "A file that you attached on another computer cannot be reached. "
            "Remove it and attach it again, or tell your instructor."
        ), "warning"
    if attempt.is_autosave_missing:
        return _(
            "Your latest answers may be missing because a computer is off or a backup was restored. "
            "Tell your instructor, check your answers and files, and keep working."
        ), "warning"
    if attempt.ack is not None and attempt.ack.copies < 2 and not attempt.ack.durable:
        return _(
            "Your latest answers are only on this computer. Keep working, and do not turn it off."
        ), "warning"
    if attempt.is_editable and (minutes := attempt.row.added_minutes + attempt.row.refunded_minutes):
        return ngettext(
            "Your instructor gave you {n} more minute. The timer includes it.",
            "Your instructor gave you {n} more minutes. The timer includes them.",
            minutes,
        ).format(n=minutes), "accent"
    return "", "accent"
