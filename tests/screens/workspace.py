"""Screenshots of a student's workspace and of the live class view."""

from PySide6.QtWidgets import QPushButton

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.workspaces.presence import PresenceReporter
from lms_desktop.demo.content.programming import TITLE
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.submissions.workspace_dialogs import WorkspaceFilesDialog, WorkspaceHistoryDialog
from tests.e2e.lab import submit_file
from tests.support.courses.course_items import archive_assignment
from tests.support.small_school.programming import seed_programming, start_workspace
from tests.views.camera import Camera
from tests.views.school import current_page, open_session, open_window, sign_in


async def workspace_screens(camera: Camera, school: DemoSchool, window: AppWindow, course: int) -> None:
    """Capture a lesson in a course that the user of `window` teaches."""
    staff = current_page(window).session
    students = [await open_session(school, name) for name in ("mia", "yusuf", "zofia")]
    assignment = await seed_programming(staff, students[1:2], course, due_in_days(2, "17:00"), submit_file)
    for student, passed in zip(students, (2, 3, 1), strict=True):
        reporter = PresenceReporter(await start_workspace(student, assignment))
        reporter.tests = passed, 3
        await reporter.report()
        await reporter.set_hand(passed < 3)
        student.sign_out()
    await camera.capture_page("live-class", window, Route("live", assignment, TITLE))
    (collect,) = window.findChildren(QPushButton, "live.collect")
    collect.click()
    await camera.capture_open_dialog("collect-work", window, "collect")
    student_window = open_window(school, "B")
    await sign_in(school, student_window, "mia")
    row = await get_assignment(staff, assignment)
    workspace, _reporter = current_page(student_window).context.workspaces.attend(row)
    await workspace.open()
    await camera.capture_page("workspace", student_window, Route("assignment", assignment, TITLE))
    page = current_page(student_window)
    await camera.capture_dialog("workspace-files", student_window, WorkspaceFilesDialog(page, workspace))
    history = WorkspaceHistoryDialog(page, workspace, await workspace.history())
    await camera.capture_dialog("workspace-history", student_window, history)
    await camera.capture_page("code-editor", student_window, Route("code", assignment, TITLE))
    await student_window.shutdown()
    student_window.close()
    await archive_assignment(staff, assignment=assignment)
