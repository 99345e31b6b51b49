"""Assignments with nothing to submit, in the rules and the queries."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.courses.assignments import Assignment, AssignmentEdit, SubmissionType
from lms_desktop.school.deadlines import NO_DUE_DATE, end_of_minute
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions.submission_status import (
    list_late_submissions,
    list_missing_submissions,
    list_outstanding_assignments,
    list_student_progress,
)
from lms_desktop.school.submissions.submissions import (
    SubmissionAccept,
    SubmissionWithdraw,
    list_submission_versions,
)
from tests.school.sample_assignments import DUE, Dated
from tests.school.world import DAY, START, ZONE, Classroom

ESSAY = Assignment("Chapter 3", "", None, DUE, ZONE, 1_000)
READING = replace(ESSAY, submission_type=SubmissionType.NONE)


@pytest.mark.parametrize(
    ("due", "now", "is_listed"),
    [(DUE, end_of_minute(DUE) - 1, True), (DUE, end_of_minute(DUE), False), (NO_DUE_DATE, START, False)],
)
def test_it_is_on_the_to_do_list_until_its_date(
    classroom: Classroom, due: int, now: int, is_listed: bool
) -> None:
    reading = Dated(classroom, replace(READING, due=due))
    listed = {row.assignment for row in list_outstanding_assignments(reading.world.db, reading.ann, now)}
    assert (reading.id in listed) == is_listed


def test_it_is_never_missing_or_counted_as_unsubmitted(classroom: Classroom) -> None:
    db = classroom.world.db
    progress = list_student_progress(db, classroom.ann)
    reading = Dated(classroom, READING)
    assert list_student_progress(db, classroom.ann) == progress
    essay = Dated(classroom, ESSAY)
    missing = {row.assignment for row in list_missing_submissions(db, classroom.instructor, DUE + DAY)}
    assert missing & {essay.id, reading.id} == {essay.id}
    assert not reading.status().status_at(DUE + DAY).is_missing
    assert not reading.status().accepts_submissions(START)


def test_work_that_waited_offline_is_rejected_but_kept_for_staff(classroom: Classroom) -> None:
    item = Dated(classroom, ESSAY)
    waiting = item.work(START)
    item.world.accept(item.instructor, AssignmentEdit(item.id, item.id, READING))
    held = item.world.reject_and_record(item.ann, waiting)
    assert item.world.log[-1].result.code == Outcome.NOTHING_TO_SUBMIT
    assert item.status().held == held
    assert item.status().submission is None
    item.world.accept(item.instructor, SubmissionAccept(item.id, held))
    assert item.status().submission == held


def test_staff_cannot_collect_work_for_it(classroom: Classroom) -> None:
    item = Dated(classroom, READING)
    collected = replace(item.work(START), collected_from=item.ann)
    assert item.world.apply(item.instructor, collected).result.code == Outcome.NOTHING_TO_SUBMIT


def test_earlier_work_stays_and_is_late_only_while_work_is_expected(classroom: Classroom) -> None:
    item = Dated(classroom, ESSAY)
    world = item.world
    item.go_to(DUE + DAY)
    submission = world.accept(item.ann, item.work(DUE + DAY))

    def lateness() -> list[bool]:
        (version,) = list_submission_versions(world.db, item.id, item.ann)
        assert version.is_current
        return [
            version.is_late,
            item.status().is_late,
            bool(list_late_submissions(world.db, item.instructor)),
        ]

    revision = world.accept(item.instructor, AssignmentEdit(item.id, item.id, READING))
    assert lateness() == [False] * 3
    assert world.apply(item.ann, SubmissionWithdraw(submission)).result.code == Outcome.NOTHING_TO_SUBMIT
    world.accept(item.instructor, AssignmentEdit(item.id, revision, ESSAY))
    assert lateness() == [True] * 3
