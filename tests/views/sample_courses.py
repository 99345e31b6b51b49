"""Finds the demo's course, or creates a course or assignment, for the user of a window."""

from collections.abc import Sequence
from pathlib import Path

from lms_desktop.client.courses import course
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.signin import signin
from lms_desktop.demo.school import due_in_days
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.people.people import Role, list_people
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor
from tests.views.school import get_demo_person

DAY_MS = 24 * 60 * 60 * 1000


def new_course(actor: Actor, title: str) -> int:
    """Create a course with one assignment and three students, open its page and return its id."""
    session = actor.window.session
    course_id = actor.run(courses_api.create_course(session, Course(title, "T-1", ""))).record_id
    available = actor.run(courses_api.list_students(session, course=course_id))
    students = tuple(entry.person for entry in available if entry.username in ("mia", "yusuf", "zofia"))
    actor.run(courses_api.enrol(session, course=course_id, students=students))
    now = actor.run(session.now_ms())
    actor.run(
        courses_api.add_assignment(
            session,
            course=course_id,
            content=Assignment("Essay & notes", "", None, now + 7 * DAY_MS, session.zone, 1000),
        )
    )
    actor.window.shell.navigate(Route("course", course_id, title))
    actor.settle()
    return course_id


def load_course(actor: Actor) -> courses_api.CourseDetails:
    """Return the demo's course "Introduction to Algorithms"."""
    cards = actor.run(courses_api.list_courses(actor.window.session))
    card = next(card for card in cards if card.content.title == "Introduction to Algorithms")
    return actor.run(courses_api.load_course_details(actor.window.session, course=card.course))


def list_students(teacher: Actor) -> list[int]:
    people = teacher.run(teacher.window.session.query(list_people))
    return [row.person for row in people if row.role is Role.STUDENT]


def create_class(teacher: Actor, *students: int) -> int:
    session = teacher.window.session
    home: int = teacher.run(course.create_course(session, Course("Space", "S", ""))).record_id
    teacher.run(course.enrol(session, course=home, students=students))
    return home


def publish(actor: Actor, paths: Sequence[Path] = ()) -> int:
    """Have the instructor publish the assignment "Planets" in his first course, and return its ID."""

    async def add() -> int:
        machine, passphrase = actor.school.node("A"), get_demo_person(actor.school, "omar").passphrase
        omar = await signin.sign_in(
            machine.link, username="omar", passphrase=passphrase, user_data=machine.user_data
        )
        course = (await courses_api.list_courses(omar))[0].course
        content = Assignment("Planets", "Name three.", None, due_in_days(5, "17:00"), omar.zone, 1000)
        sent = await courses_api.add_assignment(omar, course=course, content=content, paths=paths)
        omar.sign_out()
        return sent.record_id

    return actor.run(add())
