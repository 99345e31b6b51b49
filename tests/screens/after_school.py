"""Screenshots of a teacher's pages without a quorum. Each must show what has just been saved."""

from PySide6.QtWidgets import QTableView

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.courses import announcements, drafts
from lms_desktop.client.courses.course import create_course, enrol, list_students
from lms_desktop.client.courses.placement import Placement, new_plan_id
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft, save_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool, due_in_days, wait_for_voters
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.status_bar import StatusMessage
from tests.support.courses.attendance import mark_lesson
from tests.views.barrier import wait_until_shown
from tests.views.camera import Camera
from tests.views.runner import visible_text
from tests.views.school import current_page, open_window, sign_in

WAITING = "Waiting to sync"
Scenes = list[tuple[str, Route, tuple[str, ...]]]
"""The name and route of each page, and the texts that it must show."""


async def after_school_screens(camera: Camera, school: DemoSchool, *, is_full: bool = False) -> None:
    """Switch off every computer but the teacher's, tour her work, and switch them on again.

    Args:
        is_full: Also visit her other pages, and then those of a student and an administrator.
    """
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    shell = window.shell
    assert shell is not None
    course_id = await _create_course(shell.session)
    for node in school.nodes[1:]:
        await school.kill(node)
    await wait_until_shown(shell.status_banner.text)

    scenes = await _write_lesson(shell.session, course_id) + await _write_quizzes(shell.session, course_id)
    titles = ("The water cycle", "Rain diary", "Clouds quiz", "Snow quiz")
    scenes.append(("plan", Route("course", course_id), (*titles, WAITING)))
    if is_full:
        scenes += await _other_teacher_scenes(shell.session, course_id)
    await _visit(camera, window, scenes)
    notices = [each for each in window.status_bar.findChildren(StatusMessage) if each.isVisible()]
    assert notices == [shell.status_banner], [each.text() for each in notices]

    await window.shutdown()
    window.close()
    if is_full:
        await _visit_as_others(camera, school, course_id)
    for node in school.nodes[1:]:
        await school.restart(node)
    await wait_for_voters(school.nodes)


async def _visit(camera: Camera, window: AppWindow, scenes: Scenes) -> None:
    missing = []
    for name, route, texts in scenes:
        await camera.capture_page(f"after-school-{name}", window, route)
        shown = _page_text(window).casefold()
        missing += [(name, text) for text in texts if text.casefold() not in shown]
        if name == "quiz":
            assert "not enough computers" not in shown, "the status bar already says so"
    assert not missing, missing
    assert not [message for message in window.messages.history if message.is_problem]


def _scene(route: Route, *texts: str) -> tuple[str, Route, tuple[str, ...]]:
    return route.name, route, texts


async def _other_teacher_scenes(session: Session, course_id: int) -> Scenes:
    items = {item.title: item for item in (await load_plan(session, course_id)).items}
    page = items["The water cycle"]
    diary_id = items["Rain diary"].record
    quiz_id = items["Clouds quiz"].record
    student_id = (await load_grading_list(session, assignment=diary_id)).rows[0].student
    forms = ("new_page", "new_assignment", "new_quiz", "new_discussion")
    general = ("instructor", "calendar", "courses", "attention", "staff_questions", "settings")
    return [
        _scene(Route("student_view", course_id), page.title),
        _scene(Route("edit_page", course_id, item=page.plan_id)),
        _scene(Route("read_status", page.record)),
        _scene(Route("assignment_preview", diary_id), "Rain diary"),
        _scene(Route("edit_coursework", diary_id), "Rain diary"),
        _scene(Route("course_grades", course_id, item=student_id), "Rain diary"),
        _scene(Route("student_page", student_id)),
        _scene(Route("scripts", diary_id)),
        _scene(Route("live", course_id, item=diary_id)),
        *(_scene(Route(name, quiz_id)) for name in ("written_answers", "unclear_marks")),
        *(_scene(Route(name, course_id)) for name in ("attendance", "tutor")),
        *(_scene(Route(name, course_id, item=Placement())) for name in forms),
        *(_scene(Route(name)) for name in general),
    ]


async def _visit_as_others(camera: Camera, school: DemoSchool, course_id: int) -> None:
    student = [Route(name) for name in ("student", "calendar", "grades", "questions")]
    student += [Route(name, course_id) for name in ("ask", "practice", "course")]
    office = ("administrator", "announcements", "people", "class_setup", "next_year", "transcripts")
    upkeep = ("machines", "audit", "backup", "school_settings")
    for username, routes in (("mia", student), ("ines", [Route(name) for name in office + upkeep])):
        window = open_window(school, "A", camera.size)
        await sign_in(school, window, username)
        for route in routes:
            await _visit(camera, window, [_scene(route)])
            assert "Rain diary" not in _page_text(window), "only its author sees a waiting change"
        await window.shutdown()
        window.close()


async def _create_course(session: Session) -> int:
    course_id = (await create_course(session, Course("Weather 6A", "WEA-6A", ""))).record_id
    students = await list_students(session, course=course_id)
    await enrol(session, course=course_id, students=tuple(row.person for row in students))
    return course_id


async def _write_lesson(session: Session, course_id: int) -> Scenes:
    page = await drafts.publish(session, course=course_id, content=Material("The water cycle", text="Rain."))
    await announcements.publish(session, course=course_id, content=Announcement("Bring a jar", ""))
    diary = Assignment("Rain diary", "", None, due_in_days(7, "17:00"), session.zone, 1000)
    assignment_id = (await drafts.publish(session, course=course_id, content=diary)).record_id
    row = (await load_grading_list(session, assignment=assignment_id)).rows[0]
    await save_grade_draft(session, assignment=assignment_id, row=row, points=725, feedback="")
    await mark_lesson(session, course_id, LessonKey(await school_today(session)), {row.student: Mark.LATE})
    return [
        ("page", Route("material", page.record_id, "", course_id), ("The water cycle",)),
        ("announcements", Route("course", course_id, item="announcements"), ("Bring a jar", WAITING)),
        ("assignment", Route("coursework", assignment_id), ("Rain diary", WAITING)),
        ("grading", Route("grading", assignment_id), ("7.25, waiting", "Draft saved on this computer")),
        ("gradebook", Route("gradebook", course_id), ("7.25", WAITING)),
        ("attendance", Route("lesson", course_id), ("sync",)),
    ]


async def _write_quizzes(session: Session, course_id: int) -> Scenes:
    bank = ItemBank(session, course_id)
    (question_id,), _sent = await bank.add([QuizItem(text="How do clouds form?", body=Essay())])
    plan = QuizPlan((FixedQuestion(question_id),))
    quiz_id = await publish_quiz_draft(bank, new_plan_id(), QuizDraft("Clouds quiz", plan=plan))
    await save_quiz_draft(bank, new_plan_id(), QuizDraft("Snow quiz", plan=plan))
    return [
        ("bank", Route("item_bank", course_id), ("How do clouds form?", WAITING)),
        ("quiz", Route("coursework", quiz_id), ("Clouds quiz", WAITING)),
    ]


def _page_text(window: AppWindow) -> str:
    """Return the text of the open page's labels and table cells."""
    page = current_page(window)
    texts = [visible_text(page)]
    for table in page.findChildren(QTableView):
        model = table.model()
        for row in range(model.rowCount()):
            texts += [str(model.index(row, column).data()) for column in range(model.columnCount())]
    return "\n".join(texts)
