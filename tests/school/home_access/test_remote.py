"""What a student may see through the gateway."""

from collections.abc import Iterator
from unittest.mock import patch

import pytest

from lms_desktop.school.courses.courses import CourseUnenrol
from lms_desktop.school.home_access.gateway import run_remote_query
from lms_desktop.school.queries import QUERIES, Row, query
from lms_desktop.school.remote import Remote, Scope, Viewer
from lms_desktop.school.schema import Database
from lms_desktop.school.submissions.submissions import SubmissionRow, list_submissions_by_id
from lms_desktop.wire import decode, encode
from tests.school.world import Classroom


def test_a_former_student_sees_only_the_assignments_that_they_submitted(classroom: Classroom) -> None:
    world, ann = classroom.world, classroom.ann
    other = world.add_assignment(classroom.instructor, classroom.course)
    world.accept(ann, world.make_submission(classroom.assignment))
    both = (classroom.assignment, other)
    assert all(map(Viewer(world.db, ann, now=0).sees_assignment, both))
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (ann,)))
    assert set(filter(Viewer(world.db, ann, now=0).sees_assignment, both)) == {classroom.assignment}


class WorkRow(Row):
    student: int
    course: int
    assignment: int


class RenamedRow(Row):
    student_id: int
    course_id: int
    assignment_id: int


def echo_work(db: Database, work: WorkRow) -> list[WorkRow]:
    return [work]


def list_renamed(db: Database, course_id: int, assignment_id: int) -> list[RenamedRow]:
    return []


def list_by_arguments(db: Database, course: int, assignment: int) -> list[RenamedRow]:
    return [RenamedRow(0, course, assignment)]


@pytest.fixture(autouse=True)
def restore_queries() -> Iterator[None]:
    with patch.dict(QUERIES):
        yield


def is_answered(classroom: Classroom, name: str, *arguments: object) -> bool:
    return bool(run_remote_query(classroom.world.db, classroom.ann, (), 0, name, encode(arguments)))


def test_a_policy_must_declare_a_scope() -> None:
    with pytest.raises(TypeError, match="rows"):
        Remote("student")  # type: ignore[call-arg]


@pytest.mark.parametrize(
    ("policy", "message"),
    [
        (Remote(rows=Scope.STUDENT), "rows of list_renamed have no 'student'"),
        (Remote(rows=Scope.COURSE), "rows of list_renamed have no 'course'"),
        (Remote(rows=Scope.ASSIGNMENT), "rows of list_renamed have no 'assignment'"),
        (Remote(rows=Scope.NONE, blank={"course": 0}), "no 'course' to blank"),
        (Remote(rows=Scope.NONE, arguments=Scope.COURSE), "arguments of list_renamed have no 'course'"),
        (Remote("student", rows=Scope.NONE), "no 'student' to identify the caller"),
    ],
)
def test_renaming_what_a_policy_checks_is_refused(policy: Remote, message: str) -> None:
    with pytest.raises(TypeError, match=message):
        query(remote=policy)(list_renamed)
    assert "list_renamed" not in QUERIES


@pytest.mark.parametrize(
    ("scope", "omitted"),
    [
        (Scope.COURSE | Scope.ASSIGNMENT, "STUDENT"),
        (Scope.STUDENT | Scope.ASSIGNMENT, "COURSE"),
        (Scope.STUDENT | Scope.COURSE, "ASSIGNMENT"),
        (Scope.ANY_COURSE, "STUDENT"),
    ],
)
def test_a_scope_that_omits_a_row_field_is_refused(scope: Scope, omitted: str) -> None:
    with pytest.raises(TypeError, match=f"add Scope.{omitted}"):
        query(remote=Remote(rows=scope))(echo_work)


def test_a_scope_that_omits_an_argument_is_refused() -> None:
    with pytest.raises(TypeError, match="arguments of list_by_arguments have 'course'"):
        query(remote=Remote(rows=Scope.NONE))(list_by_arguments)


@pytest.mark.parametrize(
    ("scope", "expected"),
    [
        (Scope.OWN_WORK, {"own", "school-wide"}),
        (Scope.STUDENT | Scope.ANY_COURSE, {"own", "school-wide", "other course", "other assignment"}),
    ],
)
def test_rows_outside_the_scope_are_dropped(classroom: Classroom, scope: Scope, expected: set[str]) -> None:
    query(remote=Remote(rows=scope))(echo_work)
    rows = {
        "own": WorkRow(classroom.ann, classroom.course, classroom.assignment),
        "school-wide": WorkRow(0, 0, 0),
        "other student": WorkRow(classroom.ann + 1, classroom.course, classroom.assignment),
        "other course": WorkRow(classroom.ann, classroom.course + 1, 0),
        "other assignment": WorkRow(classroom.ann, classroom.course, classroom.assignment + 1),
    }
    assert {name for name, row in rows.items() if is_answered(classroom, "echo_work", row)} == expected


def test_arguments_outside_the_scope_return_no_rows(classroom: Classroom) -> None:
    query(remote=Remote(rows=Scope.NONE, arguments=Scope.COURSE | Scope.ASSIGNMENT))(list_by_arguments)
    assert is_answered(classroom, "list_by_arguments", classroom.course, classroom.assignment)
    assert not is_answered(classroom, "list_by_arguments", classroom.course + 1, 0)
    assert not is_answered(classroom, "list_by_arguments", classroom.course, classroom.assignment + 1)


def test_the_key_that_is_wrapped_for_staff_is_blanked(classroom: Classroom) -> None:
    world = classroom.world
    submissions = (world.accept(classroom.ann, world.make_submission(classroom.assignment)),)
    (at_school,) = list_submissions_by_id(world.db, submissions)
    (at_home,) = run_remote_query(
        world.db, classroom.ann, (), 0, "list_submissions_by_id", encode((submissions,))
    )
    assert at_school.staff_wrapped_key
    assert decode(SubmissionRow, at_home.encoded).staff_wrapped_key == b""
