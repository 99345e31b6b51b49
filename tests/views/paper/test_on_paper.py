"""Setting work on paper, and what students and staff then see, in real windows."""

from msgspec.structs import replace
from PySide6.QtWidgets import QAbstractButton

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses import course
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.tutor.record_answers import answer_from_records
from lms_desktop.protocol.tutor import RelevanceReason
from lms_desktop.school.courses.assignments import AssignmentRow, GradingType
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import MINUTE
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.support.paper_quizzes import publish_test
from tests.views.actor import Actor
from tests.views.coursework.pages import choose_submission_type, manage, open_coursework, open_new, switch_to
from tests.views.coursework.test_reading import shown


def create_class(teacher: Actor, *students: int) -> int:
    session = teacher.window.session
    home: int = teacher.run(course.create_course(session, Course("Space", "S", ""))).record_id
    teacher.run(course.enrol(session, course=home, students=students))
    return home


def assert_only_on_paper(teacher: Actor, student: Actor, row: AssignmentRow) -> None:
    """Check the student's screens before the due date, and after it."""
    assert "on paper" in shown(student, Route("student"))
    past = replace(row.content, due=now_ms() - 2 * MINUTE)
    teacher.run(
        course.edit_assignment(
            teacher.window.session, assignment=row.assignment, replaces=row.revision, content=past
        )
    )
    for route in (Route("course", row.course), Route("assignment", row.assignment)):
        text = shown(student, route)
        assert "on paper" in text
        for word in ("missing", "overdue", "late", "not submitted", "closed", "attempt"):
            assert word not in text
    buttons = [each.objectName() for each in student.page.findChildren(QAbstractButton) if each.isVisible()]
    ways_to_work = ("submission.", "workspace.submit", "workspace.open", "quiz.")
    assert not [name for name in buttons if name.startswith(ways_to_work)]
    answer = student.run(
        answer_from_records(
            student.window.session, course=row.course, assignment=row.assignment, reason=RelevanceReason.LATE
        )
    )
    assert answer.lines[0].startswith("You write this on paper")


def test_an_assignment_on_paper_stays_graded_and_cannot_be_submitted(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    mia = open_app("A").sign_in("mia")
    open_new(omar, create_class(omar, mia.window.session.person.number))
    omar.type("coursework.title", "Map test")
    choose_submission_type(omar, "Nothing (reading or an activity in class)")
    choose_submission_type(omar, "On paper")
    omar.press("coursework.ok")
    omar.wait_until(lambda: omar.page.work.row is not None)
    row = omar.page.work.row
    assert (row.content.is_on_paper, row.content.grading) == (True, GradingType.POINTS)
    assert_only_on_paper(omar, mia, row)


def test_a_quiz_that_is_edited_to_be_on_paper_warns_and_cannot_be_started(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    mia = open_app("A").sign_in("mia")
    home = create_class(omar, mia.window.session.person.number)
    settings = QuizSettings(attempts=2, minutes=5)
    work = omar.run(publish_test(omar.window.session, home, is_on_paper=False, settings=settings))
    open_coursework(omar, work.record, Tab.SETTINGS)
    assert not omar.find("coursework.medium").isEnabled()
    manage(omar, "unpublish")
    omar.wait_until(lambda: omar.page.work.row is None)
    switch_to(omar, Tab.SETTINGS)
    omar.find("coursework.medium").setCurrentText("On paper")
    omar.wait_for_text("could already read these questions")
    for setting in ("Time limit", "Attempts allowed", "Exam mode", "Practice quiz"):
        assert setting not in omar.visible_text(omar.page)
    omar.press("coursework.ok")
    omar.wait_until(lambda: omar.page.work.row is not None)
    row = omar.page.work.row
    assert (row.content.is_on_paper, row.quiz) == (True, QuizSettings())
    assert_only_on_paper(omar, mia, row)
