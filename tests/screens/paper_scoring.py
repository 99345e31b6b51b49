"""Screenshots of checking unclear marks and grading by question. They add a quiz."""

from PySide6.QtWidgets import QAbstractButton

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.support.paper.quiz_scripts import publish_on_paper, scan_script
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import open_session, open_window, sign_in


async def paper_scoring_screens(camera: Camera, school: DemoSchool) -> None:
    omar = await open_session(school, "omar")
    course = next(row.course for row in await list_courses(omar) if "Algorithms" in row.content.title)
    quiz = await publish_on_paper(omar, course, sample_quiz("single_choice", "blanks", "essay"))
    for row in (await load_grading_list(omar, assignment=quiz.assignment)).rows[:2]:
        marked = {"single_choice": "Venus", "blanks": "gas"}
        await scan_script(omar, quiz, row.student, marked, unclear=["single_choice"])
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    for name, page in (
        ("paper-progress", "coursework"),
        ("paper-unclear-marks", "unclear_marks"),
        ("paper-written-answers", "written_answers"),
    ):
        await camera.capture_page(name, window, Route(page, quiz.assignment, quiz.title))
    await _click(window, "written.whole_page")
    camera.capture("paper-whole-page", window)
    await camera.capture_page("paper-answers", window, Route("grading", quiz.assignment, quiz.title))
    await _click(window, "grading.reading.1")
    await camera.capture_open_dialog("paper-reading", window, "reading")
    await window.shutdown()
    window.close()


async def _click(window: AppWindow, name: str) -> None:
    (control,) = window.findChildren(QAbstractButton, name)
    control.click()
    await wait_for_render(window)
