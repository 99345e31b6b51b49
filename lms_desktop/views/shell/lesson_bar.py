"""Watches for a student's lesson, and shows its bar below every page."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from PySide6.QtWidgets import QApplication, QWidget
from shiboken6 import isValid

from lms_desktop.client.errors import ClientError
from lms_desktop.client.lessons.steps import STEP_CHANGES, LessonStep, load_own_step
from lms_desktop.client.session import Role
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.page import Page, PageContext
from lms_desktop.views.widgets.common import vbox
from lms_desktop.views.widgets.tasks import DeadlineTimer, ReloadTimer, TaskScope

if TYPE_CHECKING:
    from lms_desktop.views.lessons.student_bar import LessonBar


class LessonBarSlot(QWidget):
    """Holds the `LessonBar`. Without a lesson it has no bar and no running timer: only events wake it."""

    def __init__(self, context: PageContext, current_page: Callable[[], Page | None]) -> None:
        super().__init__()
        self._current_page = current_page
        self.hand_course: int | None = None
        """The course whose Raise hand is in the bar."""
        self._context = context
        self.tasks = TaskScope(context.messages)
        self.bar: LessonBar | None = None
        self._step = LessonStep()
        self._is_in_exam = False
        self._is_busy = False
        self._earlier_focus: QWidget | None = None
        self._reload = ReloadTimer(self, self.tasks, "step", self._start_load, 0)
        self._expiry = DeadlineTimer(self, self.refresh)
        self.setLayout(vbox())

    def refresh(self) -> None:
        """Load the lesson's step soon."""
        if self._context.session.person.role is Role.STUDENT:
            self._reload.schedule()

    def on_changes(self, changes: ChangeSet) -> None:
        """Refresh if the changes can start a lesson, or alter the one that is shown."""
        areas = Changes.LESSON | Changes.COURSES
        if self._step.expires_at is not None:
            areas = STEP_CHANGES | Changes.QUIZZES  # An exam may have begun.
        if changes.areas & areas:
            self.refresh()

    def restrict(self, *, is_in_exam: bool, is_busy: bool) -> None:
        """Keep the bar away during an exam, and all but its hand during a quiz attempt."""
        if (is_in_exam, is_busy) != (self._is_in_exam, self._is_busy):
            self._is_in_exam = is_in_exam
            self._is_busy = is_busy
            self.update_visibility()
            self.refresh()

    def stop(self) -> None:
        """Forget the step and the student's answer, until the next `refresh`."""
        self._reload.stop()
        self.tasks.cancel()
        self._show(LessonStep())
        if self.bar is not None:
            self.bar.hand.stop()

    def toggle_focus(self) -> None:
        """Move the focus into the bar, or back to where it was."""
        if self.bar is None or not self.bar.isVisible():
            return
        focused = self.window().focusWidget()
        if focused is None or not self.isAncestorOf(focused):
            self._earlier_focus = focused
            self.bar.focus_first()
        elif self._earlier_focus is not None and isValid(self._earlier_focus):
            self._earlier_focus.setFocus()

    def _start_load(self) -> None:
        # Reconnecting loads it again.
        self.tasks.start(self._load(), key="step", on_error=lambda error: isinstance(error, ClientError))

    async def _load(self) -> None:
        self._show(await load_own_step(self._context.session))

    def _show(self, step: LessonStep) -> None:
        is_new_poll = step.poll is not None and step.poll.is_open and step.poll != self._step.poll
        self._step = step
        self._expiry.stop()
        if step.expires_at is not None:
            self._expiry.set_deadline(step.expires_at)
            if self.bar is None:
                from lms_desktop.views.lessons.student_bar import LessonBar  # not needed at sign-in

                self.bar = LessonBar(self._context, self._find_assignment)
                self.bar.hand.changed.connect(self._on_hand)
                self.layout().addWidget(self.bar)
        if self.bar is not None:
            self.bar.show_step(step)
            self.update_visibility()
        if is_new_poll and not (self._is_in_exam or self._is_busy):
            QApplication.alert(self.window())  # The student may be working in another program.

    def update_visibility(self) -> None:
        """Show the bar if it has anything to offer, and tell the page if the hand has moved in or out."""
        if self.bar is None:
            return
        self.bar.set_quiet(self._is_busy)
        self.bar.setVisible(not (self._is_in_exam or self.bar.is_empty))
        course = None if self._is_in_exam else self.bar.hand.course
        if course != self.hand_course:
            self.hand_course = course
            self._update_page()

    def _on_hand(self) -> None:
        self.update_visibility()
        self._update_page()

    def _update_page(self) -> None:
        page = self._current_page()
        if page is not None and not self._context.session.locked:
            page.on_hand_changed()

    def _find_assignment(self) -> int | None:
        page = self._current_page()
        return None if page is None else page.assignment_id
