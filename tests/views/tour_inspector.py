"""Runs the screenshot tour, and collects the problems of each scene instead of photographing it."""

from collections.abc import Iterator
from pathlib import Path

from PySide6.QtCore import QCoreApplication, QEvent, QSize
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QAbstractScrollArea, QDialog, QWidget

from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.reading_order import tab_order
from tests.screens import capture
from tests.views.accessibility import apply_layouts, find_accessibility_problems, find_clipped_widgets
from tests.views.barrier import LAYOUT_DEPTH
from tests.views.camera import Camera
from tests.views.clipping import find_clipped_text, find_sideways_scrolling
from tests.views.school import NARROW_SIZE, SHORT_SIZE

TOUR_TIMEOUT_S = 1500.0  # three times what the tour takes on a busy computer; each wait has its own limit


class Inspector(Camera):
    """A camera that checks each scene's widgets instead of saving a screenshot."""

    def __init__(self, size: tuple[int, int] = SHORT_SIZE) -> None:
        super().__init__(Path(), [], size)
        self.problems: dict[str, str] = {}  # problem -> first scene that has it
        self.visited: set[str] = set()

    def find_problems(self, root: QWidget) -> list[str]:
        return [*find_accessibility_problems(root), *self._find_focus_escapes(root)]

    def capture(self, name: str, widget: QWidget, dialog: QDialog | None = None) -> None:
        if isinstance(widget, AppWindow) and widget.shell is not None:
            self.visited.add(widget.shell.page.objectName().removeprefix("page."))
        root = dialog if dialog is not None else widget
        if not root.isVisible():
            return
        for problem in self.find_problems(root):
            self.problems.setdefault(problem, name)
        if dialog is not None and (dialog.width() > widget.width() or dialog.height() > widget.height()):
            self.problems[f"{dialog.size()} is larger than the window"] = name

    def _find_focus_escapes(self, root: QWidget) -> Iterator[str]:
        """Report widgets that let the focus leave the page or dialog when they are hidden or disabled."""
        page = root.shell.page if isinstance(root, AppWindow) and root.shell is not None else root
        before = root.focusWidget()
        for widget in list(tab_order(page, None)):
            for switch in (widget.setVisible, widget.setEnabled):
                widget.setFocus()
                if root.focusWidget() is not widget:
                    continue  # The widget forwards its focus.
                switch(False)
                focused = root.focusWidget()
                if focused is not None and focused is not page and not page.isAncestorOf(focused):
                    yield f"focus escapes from {widget.objectName()} to {focused.objectName()}"
                switch(True)
        if before is not None:
            before.setFocus()

    def _resize(self, window: QWidget, dialog: QDialog | None, size: QSize) -> None:
        window.resize(size)
        self._deliver_resize(window)
        if isinstance(dialog, Dialog):
            dialog.fit_to_content()
            self._deliver_resize(dialog)

    def _deliver_resize(self, window: QWidget) -> None:
        """Do what the event loop would, without running the app's tasks in the middle of a scene."""
        QCoreApplication.sendEvent(window, QResizeEvent(window.size(), QSize()))
        for _pass in range(LAYOUT_DEPTH):  # Content that rewraps asks for further layouts.
            apply_layouts()
            for area in window.findChildren(QAbstractScrollArea):  # They queue updates of their scroll bars.
                QCoreApplication.sendPostedEvents(area, QEvent.Type.MetaCall)


class SmallScreenInspector(Inspector):
    """Also checks the layout of each scene at 1366x768 with 150% scaling, and at 1024x768."""

    def capture(self, name: str, widget: QWidget, dialog: QDialog | None = None) -> None:
        super().capture(name, widget, dialog)
        root = dialog if dialog is not None else widget
        for width, height in (SHORT_SIZE, NARROW_SIZE):  # in this order, because dialogs never narrow
            self._resize(widget, dialog, QSize(width, height))
            for problem in (
                find_clipped_text(root) + find_clipped_widgets(root) + find_sideways_scrolling(root)
            ):
                self.problems.setdefault(f"at {width}x{height}, {problem}", name)
        self._resize(widget, None, QSize(*self.size))


def format_problems(inspector: Inspector) -> str:
    return "\n".join(f"{name}: {problem}" for problem, name in inspector.problems.items())


async def run_tour(inspector: Inspector, school: DemoSchool, folder: Path) -> None:
    """Visit every page and dialog in the screenshot tour."""
    await capture.capture_sign_in(inspector, school)
    await capture.capture_student(inspector, school)
    await capture.add_assistant(school)
    await capture.capture_instructor(inspector, school)
    await capture.capture_assistant(inspector, school)
    await capture.capture_administrator(inspector, school, folder)
    await capture.capture_demo_launcher(inspector, school)
    await capture.capture_attempt(inspector, school)
    await capture.quiz_result_screens(inspector, school)
    await capture.returned_script_screens(inspector, school)
    await capture.paper_scoring_screens(inspector, school)
    await capture.discussion_screens(inspector, school)
    await capture.script_grading_screens(inspector, school)
    await capture.report_card_screens(inspector, school)
    await capture.paper_printing_screens(inspector, school)
    await capture.paper_pile_screens(inspector, school)
