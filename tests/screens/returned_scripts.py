"""Screenshots of a quiz on paper that is returned to a student. They add an assignment."""

from PySide6.QtWidgets import QPushButton

from lms_desktop.client.courses.course import list_courses
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.screen.page import Route
from tests.support.paper.returned_scripts import return_quiz
from tests.views.camera import Camera
from tests.views.school import open_session, open_window, sign_in


async def returned_script_screens(camera: Camera, school: DemoSchool) -> None:
    omar = await open_session(school, "omar")
    zofia = await open_session(school, "zofia")
    course = next(row.course for row in await list_courses(omar) if "Algorithms" in row.content.title)
    quiz = await return_quiz(omar, course, zofia.person.number)
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "zofia")
    await camera.capture_page("paper-grade", window, Route("assignment", quiz.assignment, quiz.title))
    await camera.capture_page("paper-own-answers", window, Route("quiz_review", quiz.assignment, quiz.title))
    (request,) = window.findChildren(QPushButton, "quiz_review.regrade.1")
    request.click()
    await camera.capture_open_dialog("paper-regrade-request", window, "regrade_request")
    await camera.capture_page("paper-script", window, Route("script", quiz.assignment, quiz.title, 0))
    await window.shutdown()
    window.close()
