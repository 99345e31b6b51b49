"""What the dashboards list, and how they tell courses apart."""

from unittest.mock import patch

from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses import course
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.student.own_grades import load_own_grades, status_badge
from lms_desktop.client.overview import dashboard
from lms_desktop.client.overview.inbox import InboxItem, InboxKind
from lms_desktop.client.people import people
from lms_desktop.client.session import Role
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY
from lms_desktop.views.screen.page import InboxEntry
from lms_desktop.views.widgets.icons import IconTile
from lms_desktop.views.widgets.lists import ListCard
from lms_desktop.views.widgets.theme import course_role
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.actor import Actor
from tests.views.school import open_session


def card_of(actor: Actor, row_name: str) -> str:
    """Return the heading of the card that has this row."""
    row = actor.find(row_name)
    (card,) = (card for card in actor.page.findChildren(ListCard) if card.isAncestorOf(row))
    return actor.visible_text(card).splitlines()[0]


def test_overdue_work_is_apart_and_each_row_has_its_course(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    mia = open_app("B").sign_in("mia")
    home = mia.run(course.list_courses(mia.window.session))[0]

    def add(days: int) -> int:
        content = Assignment(f"Essay {days}", "", None, now_ms() + days * DAY, staff.zone, 1000)
        return omar.run(course.add_assignment(staff, course=home.course, content=content)).record_id

    overdue = add(-2)
    coming = add(2)
    omar.settle()
    mia.settle()
    assert card_of(mia, f"dashboard.due.{overdue}") == "Overdue"
    assert card_of(mia, f"dashboard.due.{coming}") == "Next 7 days"
    assert card_of(omar, f"dashboard.grade.{overdue}") == "Past assignments"
    assert " overdue" in omar.visible_text(omar.find(f"dashboard.grade.{overdue}"))
    assert card_of(omar, f"dashboard.grade.{coming}") == "Upcoming"
    assert "overdue" not in omar.visible_text(omar.find(f"dashboard.grade.{coming}"))
    for actor, name in ((mia, f"due.{overdue}"), (omar, f"grade.{overdue}"), (omar, f"grade.{coming}")):
        row = actor.find(f"dashboard.{name}")
        assert home.content.title in actor.visible_text(row)
        assert row.findChild(IconTile)._role == course_role(home.course, home.content.colour)


def test_practice_quiz_is_offered_but_never_owed(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    mia = open_app("B").sign_in("mia")
    student = mia.window.session
    home = mia.run(course.list_courses(student))[0].course
    before = mia.run(dashboard.load_student_overview(student))
    key = sample_quiz("short_answer", settings=QuizSettings(practice=True))
    quiz = omar.run(open_exam(staff, home, key=key)).assignment
    mia.settle()
    assert card_of(mia, f"dashboard.practice.{quiz}") == "Practice"

    row = omar.run(course.get_assignment(staff, quiz))
    content = replace(row.content, due=now_ms() - DAY)
    omar.run(course.edit_assignment(staff, assignment=quiz, replaces=row.revision, content=content))
    after = mia.run(dashboard.load_student_overview(student))
    assert (after.due, after.progress) == (before.due, before.progress)
    missing = omar.run(dashboard.load_instructor_overview(staff)).missing
    assert quiz not in {status.assignment for status in missing}
    (entry,) = (entry for entry in mia.run(load_own_grades(student)) if entry.assignment == quiz)
    assert status_badge(entry) == ("Practice", "")


def test_a_tutor_who_sets_no_work_is_not_told_to_create_a_course(open_app) -> None:
    helen = open_app("A")
    school = helen.school
    ines = helen.run(open_session(school, "ines"))
    person = people.NewPerson("helen", "Helen Berg", Role.INSTRUCTOR)
    invitation = helen.run(people.add_person(ines, person=person))
    helen.run(school.first_sign_in(school.nodes[0], invitation)).sign_out()
    staff = helen.sign_in("helen").window.session
    assert "Create a course" in helen.visible_text()

    group = helen.run(course.create_course(staff, Course("Form 8B", "", ""))).record_id
    mia = helen.run(open_session(school, "mia")).person.number
    helen.run(course.enrol(staff, course=group, students=(mia,)))
    helen.settle()
    assert "Create a course" not in helen.visible_text()
    assert "Nothing to grade" in helen.visible_text()


def test_a_new_notification_is_shown_without_loading_the_dashboard_again(open_app) -> None:
    mia = open_app("A").sign_in("mia")
    mia.settle()
    item = InboxItem(InboxKind.MESSAGE, (InboxKind.MESSAGE, 1), "Omar sent you a message", "Algorithms")
    with patch.object(dashboard, "load_student_overview", wraps=dashboard.load_student_overview) as load:
        mia.page.set_inbox([InboxEntry(item, "New", "accent", is_notification=True)])
        mia.wait_for_text(item.title)
    load.assert_not_called()
