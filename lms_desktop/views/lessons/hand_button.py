"""Raise hand, in the student's bar."""

import contextlib
from collections.abc import Callable

from PySide6.QtCore import QTimer, Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.lessons.hand import LessonHand
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import button, hbox, relabel
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import TaskScope


class HandButton(QWidget):
    """Raises and lowers the hand in the lesson's course. Emits `changed` when it may have come down.

    Args:
        current_assignment: Returns the ID of the assignment whose page is open.
    """

    changed = Signal()

    def __init__(self, context: PageContext, current_assignment: Callable[[], int | None]) -> None:
        super().__init__()
        self._context = context
        self._current_assignment = current_assignment
        self._tasks = TaskScope(context.messages)
        self._hand: LessonHand | None = None
        self._has_lesson = False
        self.button = button(_("Lower hand"), "lesson_bar.hand", icon_name="flag", on_click=self._toggle)
        self.button.setMinimumWidth(self.button.sizeHint().width())  # Neither label moves the options.
        self._timer = QTimer(self, interval=context.intervals.hand_poll_ms)
        self._timer.timeout.connect(lambda: self._tasks.start(self._report(), key="report"))
        self.setLayout(hbox(self.button))

    @property
    def course(self) -> int | None:
        """The course whose hand it offers, or None. A raised hand outlasts the lesson's step."""
        hand = self._hand
        if hand is None or not hand.is_available or not (self._has_lesson or hand.is_raised):
            return None
        return hand.course

    def follow(self, course: int | None) -> None:
        """Offer the hand in a lesson's course, or stop offering it if `course` is None."""
        self._has_lesson = course is not None
        if course is not None and (self._hand is None or self._hand.course != course):
            self._hand = LessonHand(self._context.session, self._context.workspaces, course)
        self.show_state()

    def stop(self) -> None:
        """Stop reporting the hand, until the next `follow`."""
        self._timer.stop()
        self._tasks.cancel()

    def show_state(self) -> None:
        """Show whether the hand is raised."""
        is_raised = self._hand is not None and self._hand.is_raised
        relabel(self.button, _("Lower hand") if is_raised else _("Raise hand"))
        if not is_raised:
            self._timer.stop()
        elif not self._timer.isActive():
            self._timer.start()

    def _toggle(self) -> None:
        async def toggle(hand: LessonHand) -> None:
            await hand.toggle(self._current_assignment())
            self.changed.emit()
            if hand.is_raised:
                announce(self, _("Your hand is raised. You are in the queue for help."))

        if self._hand is not None and not self._tasks.is_running("toggle"):
            self._tasks.start(toggle(self._hand), key="toggle")

    async def _report(self) -> None:
        if self._hand is not None:
            with contextlib.suppress(ClientError):  # The status bar reports a lost connection.
                await self._hand.report()
            if not self._hand.is_raised:
                self.changed.emit()
