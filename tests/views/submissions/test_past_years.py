"""My work and search show finished years only on request."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from PySide6.QtCore import Qt

from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.demo.school import ADMINISTRATOR, INSTRUCTOR, DemoSchool
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.grading.rewrap import list_due_past_rewraps
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import create_classroom, sign_in
from tests.support.grades.terms import define_terms
from tests.support.people.accounts import reset
from tests.views.actor import Actor
from tests.views.runner import Runner


@pytest.fixture
def school(run: Runner, tmp_path: Path) -> Iterator[DemoSchool]:
    """A school with one course and one assignment, and no calendar yet."""
    with closing(DemoSchool(tmp_path, ("A",))) as school:
        run(create_classroom(school))
        yield school


def test_a_reset_student_opens_a_finished_year(
    school: DemoSchool, run: Runner, open_app: Callable[..., Actor]
) -> None:
    admin = run(sign_in(school, ADMINISTRATOR.username))
    teacher = run(sign_in(school, INSTRUCTOR.username))
    run(define_terms(admin))
    (year,) = run(load_years(admin))
    run(finish_year(admin, year.id))
    school.people.pop()  # Mia's old passphrase
    student = run(school.first_sign_in(school.nodes[0], run(reset(admin, "mia"))))
    art = run(create_course(teacher, Course("Art", "", ""))).record_id
    run(enrol(teacher, course=art, students=(student.person.number,)))

    mia = open_app("A").sign_in("mia")
    shell = mia.window.shell
    assert shell is not None
    assert shell.sidebar.has_route(Route("courses"))
    shell.navigate(Route("grades"))
    mia.wait_for_text("No assignments yet")
    assert not run(teacher.query(list_due_past_rewraps, teacher.person.number, 0))

    mia.find("grades.year").setCurrentIndex(1)
    mia.wait_until(lambda: mia.page.table.selected_row())
    mia.settle()
    assert run(teacher.query(list_due_past_rewraps, teacher.person.number, 0))

    title = mia.page.table.selected_row().title
    shell.show_palette()
    mia.find("palette.query").setText(title)
    results = mia.find("palette.results")
    mia.settle()
    assert not results.findItems(title, Qt.MatchFlag.MatchStartsWith)
    mia.find("palette.finished_years").setChecked(True)
    mia.wait_until(lambda: results.findItems(title, Qt.MatchFlag.MatchStartsWith))
