"""Draft grades, release and corrections."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.courses.assignments import AssignmentArchive
from lms_desktop.school.courses.courses import CourseUnenrol
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading import grades
from lms_desktop.school.grading.grades import (
    GradeCorrect,
    GradeDraft,
    GradeRelease,
    GradeSeen,
    GradeWrappedKey,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions import submission_status
from tests.school.world import Classroom, fake_encrypted_item


def _release(assignment: int, *drafts: int, key: int = 1) -> GradeRelease:
    return GradeRelease(
        assignment, tuple(GradeWrappedKey(grade, WrappedKey(key, b"student")) for grade in drafts)
    )


def test_draft_grade_is_hidden_from_student(classroom: Classroom) -> None:
    world = classroom.world
    submission = world.accept(classroom.ann, world.make_submission(classroom.assignment))
    grade = world.draft_grade(
        classroom.instructor, classroom.assignment, classroom.ann, submission=submission
    )
    (row,) = grades.list_grade_history(world.db, classroom.assignment, classroom.ann)
    assert (row.grade, row.student_wrapped_key, row.released, row.submission) == (
        grade,
        None,
        None,
        submission,
    )
    assert grades.list_released_grade_history(world.db, classroom.assignment, classroom.ann) == []
    assert grades.list_student_grades(world.db, classroom.ann) == []
    (student_status,) = submission_status.get_student_status(world.db, classroom.assignment, classroom.ann)
    assert (student_status.grade, student_status.graded_submission, student_status.released) == (
        None,
        None,
        None,
    )
    staff = submission_status.list_assignment_statuses(world.db, classroom.assignment, classroom.instructor)[
        0
    ]
    assert (staff.student, staff.has_draft_grade, staff.needs_grading) == (classroom.ann, True, False)


def test_declined_version_needs_no_grading_until_another_arrives(classroom: Classroom) -> None:
    world, assignment, ann = classroom.world, classroom.assignment, classroom.ann

    def waiting() -> tuple[int, bool]:
        (summary,) = submission_status.list_grading_summaries(world.db, classroom.instructor)
        status = submission_status.list_assignment_statuses(world.db, assignment, classroom.instructor)[0]
        return summary.to_grade, status.needs_grading

    first = world.accept(ann, world.make_submission(assignment))
    second = world.accept(ann, world.make_submission(assignment, replaces=first))
    grade = world.draft_grade(classroom.instructor, assignment, ann, submission=first)
    assert waiting() == (1, True)
    draft = GradeDraft(assignment, ann, grade, first, fake_encrypted_item(), declined=second)
    assert (
        world.reject(classroom.instructor, replace(draft, declined=assignment)) == Outcome.UNKNOWN_SUBMISSION
    )
    world.accept(classroom.instructor, draft)
    assert waiting() == (0, False)
    world.accept(ann, world.make_submission(assignment, replaces=second))
    assert waiting() == (1, True)


def test_release_gives_student_key_and_unread_badge(classroom: Classroom) -> None:
    world = classroom.world
    grade = world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)
    world.release_grades(classroom.instructor, classroom.assignment, grade)
    (row,) = grades.list_student_grades(world.db, classroom.ann)
    assert (row.grade, row.student_key, row.student_wrapped_key) == (grade, 1, b"student")
    assert (row.released, row.author) == (world.now, classroom.instructor)
    assert [
        item.has_unread_grade for item in submission_status.list_graded_assignments(world.db, classroom.ann)
    ] == [True]
    world.accept(classroom.ann, GradeSeen(grade))
    seen = world.now
    world.accept(classroom.ann, GradeSeen(grade))
    assert [
        item.has_unread_grade for item in submission_status.list_graded_assignments(world.db, classroom.ann)
    ] == [False]
    assert (
        submission_status.list_assignment_statuses(world.db, classroom.assignment, classroom.instructor)[
            0
        ].seen_at
        == seen
    )


def test_student_without_submission_can_be_graded(classroom: Classroom) -> None:
    world = classroom.world
    grade = world.draft_grade(classroom.instructor, classroom.assignment, classroom.bo)
    world.release_grades(classroom.instructor, classroom.assignment, grade)
    (status,) = submission_status.get_student_status(world.db, classroom.assignment, classroom.bo)
    assert (status.submission, status.released) == (None, grade)


def test_unenrolled_student_can_be_graded(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.ann,)))
    world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)


def test_archived_assignment_can_be_graded(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.instructor, AssignmentArchive(classroom.assignment, True))
    grade = world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)
    world.release_grades(classroom.instructor, classroom.assignment, grade)


def test_invalid_draft_grade_is_rejected(classroom: Classroom) -> None:
    world = classroom.world
    ann_submission = world.accept(classroom.ann, world.make_submission(classroom.assignment))
    draft = GradeDraft(classroom.assignment, classroom.bo, None, None, fake_encrypted_item())
    for wrong, outcome in (
        (replace(draft, student=classroom.outsider), Outcome.NOT_A_STUDENT),
        (replace(draft, student=classroom.instructor), Outcome.NOT_A_STUDENT),
        (replace(draft, assignment=classroom.course), Outcome.UNKNOWN_ASSIGNMENT),
        (replace(draft, submission=ann_submission), Outcome.UNKNOWN_SUBMISSION),
        (replace(draft, replaces=ann_submission), Outcome.UNKNOWN_GRADE),
        (replace(draft, content=fake_encrypted_item(student=1)), Outcome.DRAFT_FOR_STUDENT),
        (replace(draft, content=fake_encrypted_item(generation=2)), Outcome.WRONG_GENERATION),
    ):
        assert world.reject(classroom.instructor, wrong) is outcome


def test_concurrent_draft_grades_are_both_kept(classroom: Classroom) -> None:
    world = classroom.world
    first = world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)
    conflicting = world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)
    rows = grades.list_grade_history(world.db, classroom.assignment, classroom.ann)
    assert [(row.grade, row.conflicting) for row in rows] == [(conflicting, True), (first, False)]
    assert (
        world.reject(classroom.instructor, _release(classroom.assignment, conflicting)) is Outcome.NOT_CURRENT
    )
    current = world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann, replaces=first)
    assert world.reject(classroom.instructor, _release(classroom.assignment, first)) is Outcome.NOT_CURRENT
    world.release_grades(classroom.instructor, classroom.assignment, current)


def test_release_is_atomic(classroom: Classroom) -> None:
    world, number = classroom.world, classroom.assignment
    ann = world.draft_grade(classroom.instructor, number, classroom.ann)
    bo = world.draft_grade(classroom.instructor, number, classroom.bo)
    assert world.reject(classroom.instructor, _release(number, ann, 5)) is Outcome.UNKNOWN_GRADE
    assert world.reject(classroom.instructor, _release(number, ann, ann)) is Outcome.DUPLICATE
    assert world.reject(classroom.instructor, _release(number, ann, bo, key=2)) is Outcome.WRONG_KEY
    other = world.add_assignment(classroom.instructor, classroom.course, "Second")
    assert world.reject(classroom.instructor, _release(other, ann)) is Outcome.UNKNOWN_GRADE
    world.release_grades(classroom.instructor, number, ann)
    assert world.reject(classroom.instructor, _release(number, bo, ann)) is Outcome.ALREADY_RELEASED
    assert grades.list_student_grades(world.db, classroom.bo) == []


def test_correction_replaces_grade_and_keeps_history(classroom: Classroom) -> None:
    world, number = classroom.world, classroom.assignment
    first = world.draft_grade(classroom.instructor, number, classroom.ann)
    correct = GradeCorrect(number, classroom.ann, first, None, fake_encrypted_item(student=1))
    assert world.reject(classroom.instructor, correct) is Outcome.NOT_RELEASED
    world.release_grades(classroom.instructor, number, first)
    world.accept(classroom.ann, GradeSeen(first))
    second = world.accept(classroom.instructor, correct)
    (current,) = grades.list_student_grades(world.db, classroom.ann)
    assert (current.grade, current.replaces, current.correction) == (second, first, True)
    history = grades.list_released_grade_history(world.db, number, classroom.ann)
    assert [row.grade for row in history] == [second, first]
    assert [
        item.has_unread_grade for item in submission_status.list_graded_assignments(world.db, classroom.ann)
    ] == [True]


def test_stale_correction_is_stored_but_not_released(classroom: Classroom) -> None:
    world, number = classroom.world, classroom.assignment
    first = world.draft_grade(classroom.instructor, number, classroom.ann)
    world.release_grades(classroom.instructor, number, first)
    correct = GradeCorrect(number, classroom.ann, first, None, fake_encrypted_item(student=1))
    second = world.accept(classroom.instructor, correct)
    stale = world.accept(classroom.instructor, correct)
    assert [row.grade for row in grades.list_released_grade_history(world.db, number, classroom.ann)] == [
        second,
        first,
    ]
    row = grades.list_grade_history(world.db, number, classroom.ann)[0]
    assert (row.grade, row.conflicting, row.released) == (stale, True, None)
    assert row.student_wrapped_key is None


def test_invalid_correction_is_rejected(classroom: Classroom) -> None:
    world, number = classroom.world, classroom.assignment
    grade = world.draft_grade(classroom.instructor, number, classroom.ann)
    world.release_grades(classroom.instructor, number, grade)
    correct = GradeCorrect(number, classroom.ann, grade, None, fake_encrypted_item(student=1))
    for wrong, outcome in (
        (replace(correct, student=classroom.bo), Outcome.UNKNOWN_GRADE),
        (replace(correct, replaces=classroom.course), Outcome.UNKNOWN_GRADE),
        (replace(correct, student=classroom.outsider), Outcome.NOT_A_STUDENT),
        (replace(correct, submission=grade), Outcome.UNKNOWN_SUBMISSION),
        (replace(correct, content=fake_encrypted_item()), Outcome.WRONG_KEY),
        (replace(correct, content=fake_encrypted_item(student=2)), Outcome.WRONG_KEY),
        (replace(correct, assignment=classroom.course), Outcome.UNKNOWN_ASSIGNMENT),
    ):
        assert world.reject(classroom.instructor, wrong) is outcome


def test_student_sees_old_grade_until_new_draft_is_released(classroom: Classroom) -> None:
    world, number = classroom.world, classroom.assignment
    first = world.draft_grade(classroom.instructor, number, classroom.ann)
    world.release_grades(classroom.instructor, number, first)
    second = world.draft_grade(classroom.instructor, number, classroom.ann, replaces=first)
    assert [row.grade for row in grades.list_student_grades(world.db, classroom.ann)] == [first]
    assert submission_status.list_assignment_statuses(world.db, number, classroom.instructor)[
        0
    ].has_draft_grade
    world.release_grades(classroom.instructor, number, second)
    assert [row.grade for row in grades.list_student_grades(world.db, classroom.ann)] == [second]


def test_only_owner_can_mark_released_grade_seen(classroom: Classroom) -> None:
    world = classroom.world
    grade = world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)
    assert world.reject(classroom.ann, GradeSeen(grade)) is Outcome.NOT_RELEASED
    assert world.reject(classroom.bo, GradeSeen(grade)) is Outcome.NOT_OWNER
    assert world.reject(classroom.ann, GradeSeen(5)) is Outcome.UNKNOWN_GRADE


@pytest.mark.parametrize("order", [(1, 2, 3), (3, 2, 1), (2, 3, 1)])
def test_authors_last_correction_wins_in_any_order(classroom: Classroom, order: tuple[int, ...]) -> None:
    world, number = classroom.world, classroom.assignment
    first = world.draft_grade(classroom.instructor, number, classroom.ann)
    world.release_grades(classroom.instructor, number, first)
    correct = GradeCorrect(number, classroom.ann, first, None, fake_encrypted_item(student=1))
    sent = {time: world.accept(classroom.instructor, replace(correct, edited_at=time)) for time in order}
    assert [row.grade for row in grades.list_student_grades(world.db, classroom.ann)] == [sent[3]]
    assert grades.list_grade_conflicts(world.db, classroom.instructor) == []
