"""Exam mode: keeps a student's window full screen and on their attempt, on every computer."""

from collections.abc import Callable

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QDialog, QWidget

from lms_desktop.client.quizzes.attempt import find_running_exam
from lms_desktop.client.session import Role
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.dialogs import suspend_dialog


class ExamMode:
    """Keeps the window on a student's attempt while the ledger shows that they have an exam in progress.

    `on_change` is called when an exam begins or ends.
    """

    def __init__(self, shell: QWidget, context: PageContext, on_change: Callable[[], None]) -> None:
        self._shell = shell
        self._context = context
        self._on_change = on_change
        self._window_state: Qt.WindowState | None = None
        self.route: Route | None = None
        """The only page that may be shown, or None outside an exam."""

    def allows(self, route: Route) -> bool:
        """Return whether the student may open a page."""
        return self.route is None or (route.name, route.key) == (self.route.name, self.route.key)

    def refresh(self) -> None:
        """Check whether the user has an exam in progress."""
        if self._context.session.person.role is Role.STUDENT:
            self._context.run_in_background(self._load(), key="exam")

    def restore_window(self) -> None:
        """Leave full screen."""
        if self._window_state is not None:
            self._shell.window().setWindowState(self._window_state)
            self._window_state = None

    async def _load(self) -> None:
        attempt = await find_running_exam(self._context.session)
        route = None if attempt is None else Route("attempt", attempt.assignment)
        if route == self.route:
            return
        await self._context.session.wait_for_keys()
        self.route, window = route, self._shell.window()
        self.restore_window()
        if route is not None:
            for dialog in filter(QDialog.isVisible, window.findChildren(QDialog)):
                suspend_dialog(dialog)
            self._window_state = window.windowState() & ~Qt.WindowState.WindowFullScreen
            window.showFullScreen()
        self._on_change()
