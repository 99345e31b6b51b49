"""The rules for regrade requests."""

from msgspec.structs import replace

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
