"""What students and staff are told about grades and late work."""

import pytest

from lms_desktop.school.deadlines import DAY, MINUTE
from lms_desktop.school.submissions.submission_status import (
    list_gradebook_statuses,
    list_graded_assignments,
    list_late_assignment_submissions,
)
from tests.school.world import START, Classroom


@pytest.mark.parametrize("as_student", [False, True])
def test_only_staff_can_tell_that_a_draft_grade_exists(classroom: Classroom, as_student: bool) -> None:
    world, ann, essay = classroom.world, classroom.ann, classroom.assignment
    submission = world.accept(ann, world.make_submission(essay))
    world.draft_grade(classroom.instructor, essay, ann, submission=submission)
    (status,) = list_gradebook_statuses(world.db, (ann,), (essay,), (), as_student)
    assert (status.has_draft_grade, status.needs_grading) == (not as_student, as_student)


def test_most_recently_released_grade_comes_first(classroom: Classroom) -> None:
    world, staff = classroom.world, classroom.instructor
    second, third = (world.add_assignment(staff, classroom.course, title) for title in ("Map", "Song"))
    order = [second, classroom.assignment, third]
    for assignment in order:
        world.release_grades(staff, assignment, world.draft_grade(staff, assignment, classroom.ann))
    assert [row.assignment for row in list_graded_assignments(world.db, classroom.ann)] == order[::-1]


def test_work_in_the_due_minute_is_not_listed_as_late(classroom: Classroom) -> None:
    world, essay = classroom.world, classroom.assignment
    for student, delay in ((classroom.ann, MINUTE - 1), (classroom.bo, MINUTE)):
        time = START + 3 * DAY + delay
        world.now = time - MINUTE
        world.accept(student, world.make_submission(essay, queued_at=time))
    assert [
        row.student for row in list_late_assignment_submissions(world.db, essay, classroom.instructor)
    ] == [classroom.bo]
