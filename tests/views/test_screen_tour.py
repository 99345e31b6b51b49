"""Checks on every scene of the screenshot tour, which must include every page.

One pass checks accessibility on a small display at 200% scale, and enlarges each scene to 1366x768 to check
that no text is cut off and nothing scrolls sideways.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtCore import QCoreApplication, QEvent, QSize
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QAbstractScrollArea, QDialog, QWidget

from lms_desktop.client.session import Role
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.shell import PAGES
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.focus import tab_order
from tests.screens import capture
from tests.views.accessibility import (
    apply_layouts,
    find_accessibility_problems,
    find_clipped_widgets,
    find_elided_titles,
)
from tests.views.barrier import LAYOUT_DEPTH
from tests.views.camera import Camera
from tests.views.clipping import find_clipped_text, find_sideways_scrolling
from tests.views.runner import Runner

SMALL = (960, 540)  # 1920x1080 at 200 %
TINY = (683, 384)  # 1366x768 at 200 %
LAPTOP = QSize(1366, 768)
LARGE = (1920, 1080)
TOUR_TIMEOUT_S = 1500.0  # three times what the tour takes on a busy computer; each wait has its own limit

pytestmark = pytest.mark.timeout(TOUR_TIMEOUT_S + 300)  # includes starting the school


class Inspector(Camera):
    """A camera that checks each scene's widgets instead of saving a screenshot."""

    def __init__(self, size: tuple[int, int] = SMALL) -> None:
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


class LaptopInspector(Inspector):
    """Also checks the layout of each scene at 1366x768."""

    def capture(self, name: str, widget: QWidget, dialog: QDialog | None = None) -> None:
        super().capture(name, widget, dialog)
        root = dialog if dialog is not None else widget
        size = widget.size()
        self._resize(widget, dialog, LAPTOP)
        for problem in find_clipped_text(root) + find_clipped_widgets(root) + find_sideways_scrolling(root):
            self.problems.setdefault(f"at 1366x768, {problem}", name)
        self._resize(widget, dialog, size)


class ElisionInspector(Inspector):
    """Checks that no title is elided."""

    def find_problems(self, root: QWidget) -> list[str]:
        return find_elided_titles(root)


class SidewaysInspector(Inspector):
    """Checks that no page that a student sees scrolls sideways or cuts off a control."""

    def capture(self, name: str, widget: QWidget, dialog: QDialog | None = None) -> None:
        session = widget.session if isinstance(widget, AppWindow) else None
        if session is None or session.person.role is Role.STUDENT:
            super().capture(name, widget, dialog)

    def find_problems(self, root: QWidget) -> list[str]:
        return find_clipped_widgets(root) + find_sideways_scrolling(root)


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


@pytest.mark.usefixtures("cluster", "tutor_host")
def test_every_scene_is_accessible_and_fits(school: DemoSchool, run: Runner, tmp_path: Path) -> None:
    inspector = LaptopInspector()
    run(run_tour(inspector, school, tmp_path), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)
    assert set(PAGES) == inspector.visited, "a page is missing from the screenshot tour"


@pytest.mark.slow
@pytest.mark.usefixtures("cluster", "tutor_host")
def test_no_title_is_elided_in_large_window(school: DemoSchool, run: Runner, tmp_path: Path) -> None:
    inspector = ElisionInspector(LARGE)
    run(run_tour(inspector, school, tmp_path), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)


def test_tiny_window_scrolls_instead_of_clipping(school: DemoSchool, run: Runner) -> None:
    """Simulate a 1366x768 display at 200% scale."""
    inspector = Inspector()
    inspector.size = TINY

    async def visit_pages() -> None:
        window = capture.open_window(school, "C", inspector.size)
        await capture.sign_in(school, window, "omar")
        inspector.capture("instructor", window)
        await inspector.capture_page("courses", window, Route("courses"))
        window.shell.show_shortcuts()
        await inspector.capture_open_dialog("keyboard", window, "shortcuts")
        await window.shutdown()
        window.close()

    run(visit_pages(), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)


@pytest.mark.usefixtures("cluster", "tutor_host")
def test_no_student_page_scrolls_sideways_at_double_size(school: DemoSchool, run: Runner) -> None:
    inspector = SidewaysInspector(TINY)

    async def read_week(camera: Camera, school: DemoSchool) -> None:
        window = capture.open_window(school, "A", TINY)
        await capture.sign_in(school, window, "omar")
        await capture.plan_screens(camera, school, window)
        await window.shutdown()
        window.close()

    for tour in (capture.capture_student, read_week, capture.capture_attempt, capture.quiz_result_screens):
        run(tour(inspector, school), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)
