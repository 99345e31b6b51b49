"""Checks on every scene of the screenshot tour, which must include every page.

One pass checks accessibility, and resizes each scene to both small screens to check that no text is cut off
and nothing scrolls sideways.
"""

from pathlib import Path

import pytest
from PySide6.QtWidgets import QDialog, QWidget

from lms_desktop.client.session import Role
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.shell import PAGES
from lms_desktop.views.shell.window import AppWindow
from tests.screens import capture
from tests.views.accessibility import find_clipped_widgets, find_elided_titles
from tests.views.camera import Camera
from tests.views.clipping import find_sideways_scrolling
from tests.views.runner import Runner
from tests.views.tour_inspector import (
    TOUR_TIMEOUT_S,
    Inspector,
    SmallScreenInspector,
    format_problems,
    run_tour,
)

TINY = (683, 384)  # 1366x768 at 200 %
LARGE = (1920, 1080)

pytestmark = pytest.mark.timeout(TOUR_TIMEOUT_S + 300)  # includes starting the school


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


@pytest.mark.slow
@pytest.mark.usefixtures("cluster", "tutor_host")
def test_every_scene_is_accessible_and_fits(school: DemoSchool, run: Runner, tmp_path: Path) -> None:
    inspector = SmallScreenInspector()
    run(run_tour(inspector, school, tmp_path), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)
    assert set(PAGES) == inspector.visited, "a page is missing from the screenshot tour"


@pytest.mark.slow
@pytest.mark.usefixtures("cluster", "tutor_host")
def test_no_title_is_elided_in_large_window(school: DemoSchool, run: Runner, tmp_path: Path) -> None:
    inspector = ElisionInspector(LARGE)
    run(run_tour(inspector, school, tmp_path), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_the_tour_without_a_quorum_finds_everything_that_it_saved(school: DemoSchool, run: Runner) -> None:
    inspector = SmallScreenInspector()
    run(capture.after_school_screens(inspector, school), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_the_pages_of_every_role_open_without_a_quorum(school: DemoSchool, run: Runner) -> None:
    inspector = ElisionInspector(LARGE)
    run(capture.after_school_screens(inspector, school, is_full=True), timeout_s=TOUR_TIMEOUT_S)
    assert not inspector.problems, format_problems(inspector)
    need_files = {"attachments", "revision", "returned", "version", "script"}
    need_student_work = {"assignment", "code", "attempt", "quiz_review", "quiz_question", "review_posts"}
    need_programs = {"code_copy", "new_program"}
    need_terms = {"term_grades", "report_cards", "report_card"}
    assert set(PAGES) - inspector.visited == need_files | need_student_work | need_programs | need_terms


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


@pytest.mark.slow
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
