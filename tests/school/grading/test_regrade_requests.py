"""The rules for regrade requests."""

from msgspec.structs import replace

from lms_desktop.school.courses.assignments import AssignmentEdit, SubmissionType, get_assignment
from lms_desktop.school.courses.work_kinds import PAPER_WINDOW_DAYS
from lms_desktop.school.grading.regrade_requests import (
    RegradeReply,
    RegradeRequest,
    RegradeWindowSet,
    list_open_regrade_requests,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.records import OwnRecordSave, RecordDelete, RecordSave
from tests.school.world import DAY, Classroom, fake_encrypted_item


def test_request_needs_a_released_grade_and_an_open_window(classroom: Classroom) -> None:
    world, ann, staff, assignment = classroom.world, classroom.ann, classroom.instructor, classroom.assignment
    fields = (classroom.course, assignment, ann, 1, None, fake_encrypted_item(student=1))
    request = OwnRecordSave(RegradeRequest.TYPE, *fields)
    assert world.reject(ann, request) is Outcome.REGRADES_CLOSED
    world.accept(staff, RegradeWindowSet(assignment, world.now + DAY))
    assert world.reject(ann, request) is Outcome.NOT_RELEASED
    world.release_grades(staff, assignment, world.draft_grade(staff, assignment, ann))
    item = world.accept(ann, request)
    assert world.reject(ann, request) is Outcome.ALREADY_EXISTS
    assert world.reject(ann, OwnRecordSave(RegradeReply.TYPE, *fields)) is Outcome.NOT_STAFF
    assert world.reject(ann, RecordDelete(classroom.course, (item,))) is Outcome.NOT_STAFF
    world.now += DAY
    assert world.reject(ann, replace(request, slot=2)) is Outcome.REGRADES_CLOSED
    assert [row.item for row in list_open_regrade_requests(world.db, staff)] == [item]
    world.accept(staff, RecordSave(RegradeReply.TYPE, *fields))
    assert list_open_regrade_requests(world.db, staff) == []


def test_work_on_paper_accepts_requests_for_days_after_each_release_until_staff_say_otherwise(
    classroom: Classroom,
) -> None:
    world = classroom.world
    staff = classroom.instructor
    assignment = classroom.assignment
    (row,) = get_assignment(world.db, assignment)
    on_paper = replace(row.content, submission_type=SubmissionType.PAPER)
    world.accept(staff, AssignmentEdit(assignment, row.revision, on_paper))

    def request(student: int, slot: int) -> OwnRecordSave:
        item = fake_encrypted_item(student=1)
        return OwnRecordSave(RegradeRequest.TYPE, classroom.course, assignment, student, slot, None, item)

    def release(student: int) -> None:
        world.release_grades(staff, assignment, world.draft_grade(staff, assignment, student))

    ann = classroom.ann
    bo = classroom.bo
    assert world.reject(ann, request(ann, 1)) is Outcome.NOT_RELEASED
    release(ann)
    assert world.reject(bo, request(ann, 1)) is Outcome.NOT_OWNER
    world.now += (PAPER_WINDOW_DAYS - 1) * DAY
    world.accept(ann, request(ann, 1))
    release(bo)
    world.now += 2 * DAY
    assert world.reject(ann, request(ann, 2)) is Outcome.REGRADES_CLOSED
    world.accept(bo, request(bo, 1))

    assert world.reject(staff, RegradeWindowSet(assignment, world.now + DAY, days=1)) is Outcome.INVALID
    world.accept(staff, RegradeWindowSet(assignment, None, days=30))
    world.accept(ann, request(ann, 2))
    world.accept(staff, RegradeWindowSet(assignment, None))
    assert world.reject(bo, request(bo, 2)) is Outcome.REGRADES_CLOSED
