"""Setting a quiz on paper and printing it, its student list, and what a student sees."""

from typing import Any

from PySide6.QtWidgets import QAbstractButton, QComboBox

from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.paper.scripts import set_absent
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.people.people import Role, list_people
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.support.paper.paper_quizzes import publish_test
from tests.support.paper.scripts import give_script
from tests.support.quizzes.quiz_items import ITEMS
from tests.views.barrier import wait_for_render, wait_until_shown
from tests.views.camera import Camera, find_loaded_dialog
from tests.views.school import current_page, open_session, open_window, sign_in


async def paper_printing_screens(camera: Camera, school: DemoSchool) -> None:
    """Capture them in a course of their own."""
    omar = await open_session(school, "omar")
    students = [
        row.person for row in await omar.query(list_people) if row.role is Role.STUDENT and row.active
    ]
    course = (await create_course(omar, Course("General science", "SCI", ""))).record_id
    await enrol(omar, course=course, students=tuple(students))
    quiz = (await publish_test(omar, course, kinds=tuple(ITEMS)[:8])).record

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    await camera.capture_page("paper-quiz", window, Route("coursework", quiz))
    page: Any = current_page(window)
    await _print_dialog_screens(camera, window)
    await give_script(omar, course=course, assignment=quiz, student=students[0])
    await set_absent(omar, course=course, assignment=quiz, student=students[1], is_absent=True)
    for name, tab in (("paper-students", Tab.SUBMISSIONS), ("paper-quiz-settings", Tab.SETTINGS)):
        page.tabs.setCurrentIndex(tab)
        await wait_for_render(window)
        camera.capture(name, window)
    await window.shutdown()

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "mia")
    await camera.capture_page("paper-quiz-student", window, Route("assignment", quiz, "General science"))
    await window.shutdown()
    omar.sign_out()


async def _print_dialog_screens(camera: Camera, window: AppWindow) -> None:
    async def capture(name: str) -> Any:
        await wait_until_shown(lambda: find_loaded_dialog(window, "print_test") is not None)
        dialog = find_loaded_dialog(window, "print_test")
        await wait_for_render(window)
        camera.capture(name, window, dialog)
        return dialog

    window.findChildren(QAbstractButton, "coursework.print")[0].click()
    dialog = await capture("paper-print")
    dialog.findChild(QComboBox, "print_test.audience").setCurrentIndex(1)
    dialog.findChild(QAbstractButton, "print_test.answer_sheet").click()
    await capture("paper-print-answer-sheets")
    dialog.reject()
