"""Screenshots of grading and releasing scripts. They add an assignment on paper."""

from typing import Any

from PySide6.QtWidgets import QAbstractButton

from lms_desktop.client.courses.course import add_assignment, list_courses
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.paper.scripts import set_absent
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.deadlines import DAY
from lms_desktop.views.screen.page import Route
from tests.support.paper.script_grading import annotate, grade, release_all
from tests.support.paper.scripts import give_script, written_page_jpeg
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page, open_session, open_window, sign_in

ANSWERS = (
    "1. Compare the middle item with the target.\n\n2. Each step halves the list.",
    "3. The list must be sorted.",
)


async def script_grading_screens(camera: Camera, school: DemoSchool) -> None:
    omar = await open_session(school, "omar")
    course = (await list_courses(omar))[0].course
    due = await omar.now_ms() + DAY
    content = Assignment("Search test", "", None, due, omar.zone, 2000, submission_type=SubmissionType.PAPER)
    assignment = (await add_assignment(omar, course=course, content=content)).record_id
    first, second, third, *_others = (await load_grading_list(omar, assignment=assignment)).rows
    pages = [written_page_jpeg(text) for text in ANSWERS]
    scripts = {}
    for student in (first.student, second.student):
        scripts[student] = await give_script(
            omar, course=course, assignment=assignment, student=student, pages=pages
        )
        for page in scripts[student].pages:
            await annotate(omar, assignment, student, page.id, "Say why the search must end.")
    await set_absent(omar, course=course, assignment=assignment, student=third.student, is_absent=True)
    await grade(omar, assignment, second.student, 1400)
    await release_all(omar, assignment)
    await grade(omar, assignment, first.student, 1750)
    kept = scripts[second.student].pages[:1]
    await give_script(omar, course=course, assignment=assignment, student=second.student, pages=kept)

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    await camera.capture_page(
        "grading-script", window, Route("grading", assignment, content.title, first.student)
    )
    grading: Any = current_page(window)
    grading.list.select(second.student)
    await wait_for_render(window)
    camera.capture("grading-script-changed", window)
    grading.findChild(QAbstractButton, "annotations.view_strays").click()
    await camera.capture_open_dialog("grading-script-strays", window, "strays")
    grading.release()
    await camera.capture_open_dialog("grading-script-release", window, "release")
    await window.shutdown()
    window.close()
