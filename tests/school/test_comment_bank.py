"""The comment bank that a course's staff share."""

from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.courses import CourseArchive, CourseSetStaff
from lms_desktop.school.grades import CommentDelete, CommentSave, list_comment_bank
from lms_desktop.school.outcomes import Changes, Outcome
from tests.school.world import ADMIN, Classroom, fake_encrypted_item, make_generation


def save_comment(classroom: Classroom, replaces: int | None = None) -> int:
    return classroom.world.accept(
        classroom.instructor, CommentSave(classroom.course, replaces, fake_encrypted_item())
    )


def comment_ids(classroom: Classroom) -> list[int]:
    return [row.comment for row in list_comment_bank(classroom.world.db, classroom.course)]


def test_all_staff_can_save_edit_and_delete_comments(classroom: Classroom) -> None:
    world = classroom.world
    first, second = save_comment(classroom), save_comment(classroom)
    (row, _) = list_comment_bank(world.db, classroom.course)
    assert (row.author_name, row.assignment, row.student_wrapped_key) == ("Tess Teacher", 0, None)
    world.accept(
        classroom.instructor,
        CourseSetStaff(
            classroom.course, make_generation(classroom.instructor, classroom.other_instructor, number=2)
        ),
    )
    command = CommentSave(classroom.course, first, fake_encrypted_item(generation=2))
    applied = world.apply(classroom.other_instructor, command)
    third = applied.context.record_id
    assert applied.result.effects == (third, classroom.course, first)
    assert applied.result.changes == Changes.GRADES | Changes.AUDIT
    assert comment_ids(classroom) == [second, third]
    world.accept(classroom.instructor, CommentDelete(third))
    assert comment_ids(classroom) == [second]
    assert world.reject(classroom.instructor, CommentDelete(third)) is Outcome.UNKNOWN_COMMENT


def test_concurrent_comment_edits_are_both_kept(classroom: Classroom) -> None:
    first = save_comment(classroom)
    second = save_comment(classroom, first)
    third = save_comment(classroom, first)
    assert comment_ids(classroom) == [second, third]


def test_comment_in_another_course_is_not_replaced(classroom: Classroom) -> None:
    world = classroom.world
    art = world.add_course(classroom.instructor, title="Art")
    first = save_comment(classroom)
    world.accept(classroom.instructor, CommentSave(art, first, fake_encrypted_item()))
    assert comment_ids(classroom) == [first]


def test_comment_must_be_staff_only_and_within_size_limit(classroom: Classroom) -> None:
    world, instructor, course = classroom.world, classroom.instructor, classroom.course
    for_a_student = CommentSave(course, None, fake_encrypted_item(student=1))
    assert world.reject(instructor, for_a_student) is Outcome.FOR_STAFF_ONLY
    long = replace(fake_encrypted_item(), ciphertext=bytes(limits.MAX_COMMENT_BYTES + 1))
    assert world.reject(instructor, CommentSave(course, None, long)) is Outcome.INVALID
    later = CommentSave(course, None, fake_encrypted_item(generation=2))
    assert world.reject(instructor, later) is Outcome.WRONG_GENERATION
    comment = save_comment(classroom)
    world.accept(ADMIN, CourseArchive(course, True))
    assert (
        world.reject(instructor, CommentSave(course, None, fake_encrypted_item())) is Outcome.COURSE_ARCHIVED
    )
    assert world.reject(instructor, CommentDelete(comment)) is Outcome.COURSE_ARCHIVED


def test_full_bank_allows_edits_but_no_new_comments(classroom: Classroom) -> None:
    first = save_comment(classroom)
    for _ in range(limits.MAX_COMMENTS - 1):
        save_comment(classroom)
    more = CommentSave(classroom.course, None, fake_encrypted_item())
    assert classroom.world.reject(classroom.instructor, more) is Outcome.TOO_MANY_COMMENTS
    save_comment(classroom, first)
    assert len(comment_ids(classroom)) == limits.MAX_COMMENTS
    assert "500 comments" in Outcome.TOO_MANY_COMMENTS.message
