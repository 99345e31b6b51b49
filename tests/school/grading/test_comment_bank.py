"""The comment bank that a course's staff share."""

from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.courses.courses import CourseArchive
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.records import RecordDelete, list_records
from tests.school.world import ADMIN, Classroom, bank_comment, fake_encrypted_item


def save_comment(classroom: Classroom, slot: int = 0) -> int:
    return classroom.world.accept(
        classroom.instructor, bank_comment(classroom.course, None, fake_encrypted_item(), slot)
    )


def test_comment_must_be_staff_only_and_within_size_limit(classroom: Classroom) -> None:
    world, instructor, course = classroom.world, classroom.instructor, classroom.course
    for_a_student = bank_comment(course, None, fake_encrypted_item(student=1))
    assert world.reject(instructor, for_a_student) is Outcome.FOR_STAFF_ONLY
    long = replace(fake_encrypted_item(), ciphertext=bytes(limits.MAX_COMMENT_BYTES + 1))
    assert world.reject(instructor, bank_comment(course, None, long)) is Outcome.INVALID
    later = bank_comment(course, None, fake_encrypted_item(generation=2))
    assert world.reject(instructor, later) is Outcome.WRONG_GENERATION
    comment = save_comment(classroom)
    world.accept(ADMIN, CourseArchive(course, True))
    assert (
        world.reject(instructor, bank_comment(course, None, fake_encrypted_item())) is Outcome.COURSE_ARCHIVED
    )
    assert world.reject(instructor, RecordDelete(course, (comment,))) is Outcome.COURSE_ARCHIVED


def test_full_bank_allows_edits_but_no_new_comments(classroom: Classroom) -> None:
    for slot in range(limits.MAX_COMMENTS):
        save_comment(classroom, slot)
    more = bank_comment(classroom.course, None, fake_encrypted_item(), limits.MAX_COMMENTS)
    assert classroom.world.reject(classroom.instructor, more) is Outcome.TOO_MANY_RECORDS
    save_comment(classroom)
    assert len(list_records(classroom.world.db, "comment", 0, classroom.course)) == limits.MAX_COMMENTS
