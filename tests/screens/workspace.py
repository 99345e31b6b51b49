"""Screenshots of a student's workspace and of the Lesson page."""

from PySide6.QtWidgets import QPushButton

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import choice_question
from lms_desktop.client.workspaces.presence import PresenceReporter
from lms_desktop.demo.content.programming import TITLE
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.views.lessons.tiles import ClassTiles
from lms_desktop.views.programming.task_view import ASSIGNMENT_DETAILS
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.submissions.workspace_dialogs import WorkspaceFilesDialog, WorkspaceHistoryDialog
from tests.e2e.lab import submit_file
from tests.support.courses.course_items import archive_assignment
from tests.support.courses.lessons import answer_poll, open_poll
from tests.support.small_school.programming import seed_programming, start_workspace
from tests.views.barrier import wait_for_render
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
    options = ("One", "All but one", "All of them")
    await teaching.ask(
        staff, course, choice_question("How many items must a search look at, at most?", options, 2)
    )
    for student, option in zip(students, (2, 2, 1), strict=True):
        await answer_poll(student, option)
        student.sign_out()
    await camera.capture_page("live-class", window, Route("live", course, item=assignment))
    for name, dialog_name in (("ask", "ask_room"), ("history", "poll_history")):
        window.findChild(QPushButton, f"live.{name}").click()
        await camera.capture_open_dialog(f"lesson-{name}", window, dialog_name)
    tiles = window.findChild(ClassTiles)
    tiles.opened.emit(next(tile for tile in tiles.tiles if tile.hand))
    await camera.capture_open_dialog("lesson-saved-work", window, "saved_work")
    (collect,) = window.findChildren(QPushButton, "live.collect")
    collect.click()
    await camera.capture_open_dialog("collect-work", window, "collect")
    student_window = open_window(school, "B")
    await sign_in(school, student_window, "mia")
    await camera.capture_page("lesson-bar", student_window, Route("course", course))
    await teaching.close_poll(staff, await open_poll(current_page(student_window).session))
    row = await get_assignment(staff, assignment)
    workspace, _reporter = current_page(student_window).context.workspaces.attend(row)
    await workspace.open()
    student_window.findChild(QPushButton, "lesson_bar.hand").click()  # lowers it
    await camera.capture_page(
        "workspace", student_window, Route("assignment", assignment, TITLE, ASSIGNMENT_DETAILS)
    )
    page = current_page(student_window)
    await camera.capture_dialog("workspace-files", student_window, WorkspaceFilesDialog(page, workspace))
    history = WorkspaceHistoryDialog(page, workspace, await workspace.history())
    await camera.capture_dialog("workspace-history", student_window, history)
    page.context.navigate(Route("code", assignment, TITLE))
    await wait_for_render(student_window)
    student_window.findChild(QPushButton, "code.test").click()
    await wait_for_render(student_window)
    camera.capture("code-editor", student_window)
    await student_window.shutdown()
    student_window.close()
    await archive_assignment(staff, assignment=assignment)
