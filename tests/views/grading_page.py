"""Fixtures and steps for tests of the grading page.

Import the fixtures `grader`, `intervals`, `scenario` and `school` together. `intervals` and `school` override
those of `conftest.py`, so that windows open on the scenario's school and autosave quickly.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from lms_desktop.client.courses import staff
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role, Session
from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Route
from tests.client import pdfs
from tests.e2e.lab import Classroom, create_classroom, submit_file
from tests.support.polling import eventually
from tests.support.templates import Template, Templates
from tests.views.actor import Actor
from tests.views.runner import Runner
from tests.views.school import INTERVALS, open_session

QUICK_AUTOSAVE = replace(INTERVALS, grade_autosave_ms=150)


@dataclass
class GradingScenario:
    """A course with two instructors and three students, two of whom have submitted."""

    classroom: Classroom
    colleague: Session
    submitted_files: list[Path]


async def _build(school: DemoSchool) -> tuple[int, int]:
    classroom = await create_classroom(school, students=3)
    invitation = await people.add_person(
        classroom.admin, person=NewPerson("nora", "Nora Lind", Role.INSTRUCTOR)
    )
    colleague = await school.first_sign_in(school.nodes[0], invitation)
    both = (classroom.instructor.person.number, colleague.person.number)
    await staff.set_staff(classroom.instructor, course=classroom.course, people=both)
    for number, student in enumerate(classroom.students[:2]):
        await submit_file(student, classroom.assignment, pdfs.unique(school.folder, f"{number}.pdf", number))
    return classroom.course, classroom.assignment


GRADING = Template("grading-room", _build)


@pytest.fixture
def scenario(templates: Templates, run: Runner) -> Iterator[GradingScenario]:
    with templates.copy(GRADING, run=run) as (school, (course, assignment)):
        admin, instructor, colleague, *students = (
            run(open_session(school, username))
            for username in ("ines", "omar", "nora", "mia", "yusuf", "zofia")
        )
        classroom = Classroom(school, admin, instructor, students, course, assignment)
        yield GradingScenario(classroom, colleague, [school.folder / f"{number}.pdf" for number in range(2)])


@pytest.fixture
def school(scenario: GradingScenario) -> DemoSchool:
    return scenario.classroom.school


@pytest.fixture
def intervals() -> Intervals:
    return QUICK_AUTOSAVE


@pytest.fixture
def grader(open_app, scenario: GradingScenario, intervals: Intervals) -> Iterator[Actor]:
    """An instructor on the grading page of an assignment with two submissions."""
    instructor = open_app("A", intervals).sign_in(INSTRUCTOR.username)
    instructor.window.shell.navigate(Route("grading", scenario.classroom.assignment))
    instructor.settle()
    yield instructor
    instructor.settle()
    assert not [message.text for message in instructor.window.messages.history if message.tone == "danger"]


def committed_rows(actor: Actor, scenario: GradingScenario) -> list[GradingRow]:
    """Return the committed student rows, as read by another session."""
    return actor.run(_load_current_rows(actor, scenario))


async def _load_current_rows(actor: Actor, scenario: GradingScenario) -> list[GradingRow]:
    return await load_rows(scenario, actor.page._assignment)


async def load_rows(scenario: GradingScenario, assignment: int) -> list[GradingRow]:
    return list((await load_grading_list(scenario.classroom.instructor, assignment=assignment)).rows)


def points(students: list[GradingRow]) -> list[int | None]:
    return [row.saved_grade.points if row.saved_grade else None for row in students]


def wait_for_commit(
    actor: Actor, scenario: GradingScenario, condition: Callable[[list[GradingRow]], object]
) -> None:
    """Poll until the committed rows satisfy `condition`."""

    async def is_committed() -> object:
        return condition(await _load_current_rows(actor, scenario))

    actor.run(eventually(is_committed))


def select_student(actor: Actor, row: GradingRow) -> None:
    actor.page.list.select(row.student)
    actor.settle()


def release(actor: Actor) -> None:
    actor.press("grading.release")
    actor.press("release.ok")
    actor.wait_until_closed("release")
