"""Screenshots of the test editor, the editor on a copy and the autograder."""

from typing import Any

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.programming.copies import StudentSubmission
from lms_desktop.demo.content.programming import SAMPLE_SUITE
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.views.programming.autograde_dialog import AutogradeDialog
from lms_desktop.views.programming.copy_route import copy_route
from lms_desktop.views.programming.suite_editor import SuiteDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.notifications import ToastArea
from tests.e2e.lab import submit_file
from tests.support.courses.course_items import archive_assignment
from tests.support.small_school.programming import seed_programming
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page, open_session


async def programming_screens(camera: Camera, school: DemoSchool, window: AppWindow) -> None:
    """Capture them over a grading page, which must be open, and leave it."""
    page: Any = current_page(window)
    course = (await get_assignment(page.session, page.assignment_id)).course
    students = [await open_session(school, name) for name in ("mia", "yusuf", "zofia")]
    assignment = await seed_programming(page.session, students, course, NO_DUE_DATE, submit_file)
    await wait_for_render(window, index=(await school.nodes[0].status()).commit)
    grading_list = await load_grading_list(page.session, assignment=assignment)
    capture, suite = camera.capture_dialog, SAMPLE_SUITE
    await capture("python-tests", window, SuiteDialog(page, grading_list.row, suite))
    await capture("python-autograde", window, AutogradeDialog(page, grading_list, suite))
    faulty = next(row for row in grading_list.rows if row.student == students[0].person.number)
    route = copy_route(StudentSubmission(faulty.current_version), "test")
    window.findChild(ToastArea).clear()  # of the earlier scenes
    await camera.capture_page("python-results", window, route)
    await camera.capture_page("new-program", window, Route("new_program", course))
    await archive_assignment(page.session, assignment=assignment)
    for student in students:
        student.sign_out()
