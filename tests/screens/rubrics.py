"""Screenshots of the rubric editor and of a regrade request from both sides."""

from typing import Any

from PySide6.QtWidgets import QLineEdit

from lms_desktop.client.grading import regrade_requests
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.grading.regrade_requests import RegradeSettingsDialog
from lms_desktop.views.grading.rubric_editor import RubricDialog
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.submissions.rubric_card import RegradeRequestDialog
from tests.views.barrier import wait_for_render, wait_until_shown
from tests.views.camera import Camera
from tests.views.school import current_page, open_session


async def rubric_screens(camera: Camera, school: DemoSchool, window: AppWindow) -> None:
    """Capture them on the grading page of the demo's graded assignment, which must be open."""
    page: Any = current_page(window)
    assignment, mia = page.assignment_id, await open_session(school, "mia")
    grade = (await load_assignment_details(mia, assignment=assignment)).grade
    assert grade is not None
    await camera.capture_dialog("regrade-request", window, RegradeRequestDialog(window, page.context, grade))
    await regrade_requests.request_regrade(
        mia,
        course=grade.row.course,
        assignment=assignment,
        subject=regrade_requests.list_subjects(grade.content)[1],
        text="I explain it in the last line.",
    )
    await wait_for_render(window)
    page.list.select(mia.person.number)
    await wait_until_shown(lambda: page.form.open_request is not None)
    await wait_for_render(window)
    camera.capture("grading-rubric", window)
    page.form.reply_button.click()
    await camera.capture_open_dialog("regrade-reply", window, "regrade_reply")
    grading_list = await load_grading_list(page.session, assignment=assignment)
    await camera.capture_dialog(
        "regrade-settings", window, RegradeSettingsDialog(window, page.context, grading_list)
    )
    dialog = RubricDialog(window, page.context, grading_list, grading_list.rubric)
    dialog.open()
    dialog.findChildren(QLineEdit, "rubric.2.1.points")[0].setText("-1")
    await wait_for_render(window)
    camera.capture("rubric-editor", window, dialog)
    dialog.cancel_button.click()
    for thread in grading_list.regrades.open_threads(
        mia.person.number
    ):  # so that the next tour can ask again
        await regrade_requests.reply_to_request(page.session, thread, "The last line only restates it.")
    mia.sign_out()
