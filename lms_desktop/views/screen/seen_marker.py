"""Marks what a page shows as seen, but only once the user can have seen it."""

from collections.abc import Awaitable, Callable

from PySide6.QtCore import QEvent, QObject, QTimer

from lms_desktop.views.screen.page import Page

_APPEARANCE_EVENTS = (QEvent.Type.Show, QEvent.Type.WindowActivate)


class SeenMarker(QObject):
    """Holds back one write until its page is loaded and shown in the active window.

    Pages also reload while their window is minimised or covered. Marking a grade then would clear the
    student's notification, and tell the instructor that it was viewed.
    """

    def __init__(self, page: Page) -> None:
        super().__init__(page)
        self._page = page
        self._mark: Callable[[], Awaitable[None]] | None = None
        page.installEventFilter(self)
        page.loaded.connect(self._run_if_in_view)

    def mark_when_in_view(self, mark: Callable[[], Awaitable[None]] | None) -> None:
        """Run `mark` now or when the page comes into view, in place of any that waits. None cancels that."""
        self._mark = mark
        self._run_if_in_view()

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() in _APPEARANCE_EVENTS:
            QTimer.singleShot(0, self, self._run_if_in_view)  # once the window has its new state
        return False

    def _run_if_in_view(self) -> None:
        page = self._page
        is_in_view = page.isVisible() and page.isActiveWindow() and not page.window().isMinimized()
        if self._mark is not None and page.is_loaded and is_in_view:
            page.context.run_in_background(self._mark())
            self._mark = None
