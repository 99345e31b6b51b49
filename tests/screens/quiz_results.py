"""Screenshots of running, grading and reviewing a quiz. They add assignments, so they are taken last."""

from PySide6.QtWidgets import QPushButton

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.proctoring import start_sitting
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.views.coursework.page import CourseworkPage
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.support.small_school.quizzes import seed_quizzes
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page, open_session, open_window, sign_in


async def quiz_result_screens(camera: Camera, school: DemoSchool) -> None:
    omar, *students = [await open_session(school, name) for name in ("omar", "yusuf", "zofia")]
    course = next(row.course for row in await list_courses(omar) if "Algorithms" in row.content.title)
    exam, quiz = await seed_quizzes(omar, students, course, due_in_days(6, "17:00"))
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    await start_sitting(omar, await load_quiz(omar, exam), [student.person.number for student in students])
    attempts = [await start_attempt(student, exam) for student in students]
    attempts[1].set_away(True)
    for attempt in attempts:
        await attempt.tick()
    await camera.capture_page("quiz-monitor", window, Route("coursework", exam, "Quiz"))
    (add_time,) = window.findChildren(QPushButton, "monitor.add_time")
    add_time.click()
    await camera.capture_open_dialog("quiz-add-time", window, "add_time")
    await camera.capture_page("quiz-grading", window, Route("grading", quiz, "Quiz"))
    for attempt in attempts:
        await attempt.submit()
    await camera.capture_page("quiz-submitted", window, Route("coursework", quiz, "Quiz"))
    page = current_page(window)
    assert isinstance(page, CourseworkPage)
    await _mark_essays(omar, quiz)
    for tab, name in (
        (Tab.RESULTS, "quiz-analysis"),
        (Tab.QUESTIONS, "quiz-published-questions"),
        (Tab.SETTINGS, "quiz-settings"),
    ):
        page.tabs.setCurrentIndex(tab)
        await wait_for_render(window)
        camera.capture(name, window)
    await camera.capture_page("quiz-question", window, Route("quiz_question", quiz, "Quiz", 0))
    await release_grades(omar, preview=await preview_release(omar, assignment=quiz))
    await wait_for_render(window)
    await window.shutdown()
    window.close()
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "zofia")
    await camera.capture_page("quiz-grade", window, Route("assignment", quiz, "Quiz"))
    await camera.capture_page("quiz-review", window, Route("quiz_review", quiz, "Quiz"))
    await camera.capture_page("practice", window, Route("practice", course, "Introduction to Algorithms"))
    await _capture_hints(camera, window, course)
    await window.shutdown()
    window.close()


async def _capture_hints(camera: Camera, window: AppWindow, course: int) -> None:
    route = Route("practice", course, "Introduction to Algorithms", "guided")
    await camera.capture_page("practice-question", window, route)
    for name in ("practice.check", "hints.next"):
        control = window.findChild(QPushButton, name)
        assert control is not None
        control.click()
        await wait_for_render(window)
    camera.capture("practice-hints", window)


async def _mark_essays(instructor: Session, quiz: int) -> None:
    scorer = QuizScorer(instructor, quiz)
    for attempt in (await scorer.load()).all_counted().values():
        for scored in attempt.responses:
            if scored.is_manual:
                await scorer.save_mark(attempt, scored.response, ResponseMark(50, "What does sorting cost?"))
