"""Screenshots of a student taking an exam."""

from typing import Any

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.quizzes.proctoring import end_sitting
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.assignments import AssignmentArchive
from lms_desktop.views.screen.page import Route
from tests.support.quizzes.exams import open_exam, write_essay
from tests.views.barrier import wait_for_render, wait_until_shown
from tests.views.camera import Camera
from tests.views.school import current_page, open_session, open_window, sign_in


async def capture_attempt(camera: Camera, school: DemoSchool) -> None:
    """Publish, take and archive an exam."""
    staff, student = await open_session(school, "omar"), await open_session(school, "mia")
    quiz = await open_exam(staff, (await list_courses(student))[0].course, [student])
    window, route = open_window(school, "B", camera.size), Route("assignment", quiz.assignment)
    await sign_in(school, window, "mia")
    await camera.capture_page("exam-start", window, route)
    assert window.shell is not None
    window.shell.navigate(Route("attempt", quiz.assignment, item=1))
    await wait_for_render(window)
    window.showNormal()  # The virtual screen has another size.
    page: Any = current_page(window)
    attempt = page.view.attempt
    write_essay(attempt, "The Earth's axis is tilted.")
    attempt.set_flag(attempt.prompts[3].item, True)
    await attempt.save()
    page.view.show_question(1)
    await wait_for_render(window)
    camera.capture("exam-question", window)
    await end_sitting(staff, quiz, [student.person.number])
    await wait_until_shown(lambda: attempt.row.submission)
    await wait_for_render(window)
    await camera.capture_page("exam-receipt", window, route)
    await window.shutdown()
    window.close()
    await staff.send(AssignmentArchive(quiz.assignment, True), label=quiz.title)
