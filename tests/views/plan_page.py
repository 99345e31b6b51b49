"""Opens the plan of a new course as its instructor, and fills it with pages and sections."""

import pytest

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor


@pytest.fixture
def omar(open_app) -> Actor:
    """The instructor's window on the plan of a new course in which every student is enrolled."""
    actor = open_app("A").sign_in("omar")
    session = actor.window.session
    course = actor.run(courses_api.create_course(session, Course("Science", "SCI", ""))).record_id
    students = actor.run(courses_api.list_students(session, course=course))
    actor.run(courses_api.enrol(session, course=course, students=tuple(row.person for row in students)))
    return visit(actor, course)


def visit(actor: Actor, course: int) -> Actor:
    actor.window.shell.navigate(Route("course", course))
    actor.settle()
    return actor


def fill(actor: Actor, titles: str, save=drafts.publish) -> None:
    """Append pages, and a section for each title in upper case."""
    for title in titles.split():
        content = Section(title) if title.isupper() else Material(title, text=f"About {title}")
        actor.run(save(actor.window.session, course=actor.page.course_id, content=content))
    actor.settle()
