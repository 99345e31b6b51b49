"""Which changes are held, and how a decision about them or about rejected work is undone."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.attendance.attendance import LessonChange
from lms_desktop.school.audit import held_changes
from lms_desktop.school.audit.decisions import DecisionUndo, list_decisions
from lms_desktop.school.audit.held_changes import HeldChangesDecide, list_held_changes
from lms_desktop.school.audit.rejections import SubmissionDismiss, list_rejected_work, record_rejection
from lms_desktop.school.courses.courses import CourseArchive
from lms_desktop.school.grading.grades import GradeDraft
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetActive
from lms_desktop.school.records import RecordSave
from lms_desktop.school.submissions.submissions import SubmissionAccept
from tests.school.world import ADMIN, Classroom, apply, bank_comment, fake_encrypted_item


@pytest.fixture
def room(classroom: Classroom) -> Classroom:
    classroom.world.accept(ADMIN, CourseArchive(classroom.course, True))
    return classroom


def reject_grade(room: Classroom, author: int, *, replaces: int | None = None) -> int:
    grade = GradeDraft(room.assignment, room.ann, replaces, None, fake_encrypted_item())
    return room.world.reject_and_record(author, grade)


def count_held(room: Classroom) -> int:
    return len(list_held_changes(room.world.db, room.instructor))


def test_dismissed_work_can_be_accepted_after_an_undo(room: Classroom) -> None:
    world = room.world
    work = world.reject_and_record(room.ann, world.make_submission(room.assignment))
    world.accept(ADMIN, CourseArchive(room.course, False))
    world.accept(room.instructor, SubmissionDismiss(work))
    world.reject(room.instructor, SubmissionAccept(room.assignment, work))
    (row,) = list_decisions(world.db, room.course)
    world.accept(room.instructor, DecisionUndo(room.course, row.decision))
    assert list_rejected_work(world.db, room.instructor)
    assert not list_decisions(world.db, room.course)
    assert count_held(room) == 0
    world.accept(room.instructor, SubmissionAccept(room.assignment, work))


def test_an_undo_does_not_hold_accepted_work_with_the_same_id(classroom: Classroom) -> None:
    """A command that an old key signed does not use up its ID."""
    world = classroom.world
    work = world.make_submission(classroom.assignment)
    unkept = replace(work, details=fake_encrypted_item())
    forged = world.apply(classroom.ann, unkept)
    result = replace(forged.result, code=Outcome.BAD_SIGNATURE)
    record_rejection(world.db, unkept.KIND, unkept.body(), forged.context, result)
    world.accept(classroom.instructor, SubmissionDismiss(forged.context.record_id))
    world.index += 1
    context = replace(forged.context, index=world.index)
    assert apply(world.db, work.KIND, work.body(), context).code == Outcome.ACCEPTED
    (row,) = list_decisions(world.db, classroom.course)
    world.accept(classroom.instructor, DecisionUndo(classroom.course, row.decision))
    assert world.db.execute("SELECT held FROM school_submissions").fetchall() == [(0,)]


@pytest.mark.parametrize("is_accepted", [True, False])
def test_only_the_courses_instructors_decide_and_undo(room: Classroom, is_accepted: bool) -> None:
    world = room.world
    elsewhere = world.add_course(room.other_instructor)
    first, second = (reject_grade(room, room.instructor) for _grade in range(2))
    world.accept(room.other_instructor, HeldChangesDecide(elsewhere, (first,), is_accepted))
    assert count_held(room) == 2
    for changes in ((first,), (first, second)):
        world.accept(room.instructor, HeldChangesDecide(room.course, changes, is_accepted))
    row, _later = list_decisions(world.db, room.course)
    world.accept(room.other_instructor, DecisionUndo(elsewhere, row.decision))
    assert count_held(room) == 0
    world.accept(room.instructor, DecisionUndo(room.course, row.decision))
    assert count_held(room) == 1


def test_other_records_invalid_grades_and_strangers_grades_are_not_held(room: Classroom) -> None:
    world = room.world
    world.reject_and_record(room.instructor, bank_comment(room.course, None, fake_encrypted_item()))
    world.accept(ADMIN, PersonSetActive(room.other_instructor, False))
    reject_grade(room, room.other_instructor)
    world.accept(ADMIN, CourseArchive(room.course, False))
    reject_grade(room, room.instructor, replaces=404)
    assert count_held(room) == 0


def test_the_limit_counts_one_authors_undecided_changes(
    room: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_changes, "MAX_HELD_CHANGES", 1)
    first, _second = (reject_grade(room, room.instructor) for _grade in range(2))
    room.world.accept(room.instructor, HeldChangesDecide(room.course, (first,), False))
    assert count_held(room) == 0
    reject_grade(room, room.instructor)
    assert count_held(room) == 1


def test_each_author_has_a_limit_in_each_of_their_courses(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_changes, "MAX_HELD_CHANGES", 1)
    world = classroom.world
    assistant = classroom.other_instructor
    second = world.add_course(classroom.instructor)
    world.add_group(classroom.instructor, classroom.course, [assistant], classroom.ann)
    for author in (assistant, classroom.instructor):
        world.accept(ADMIN, PersonSetActive(author, False))
        for course_id in (second, classroom.course):
            world.reject_and_record(author, bank_comment(course_id, None, fake_encrypted_item()))
    monkeypatch.undo()  # The same constant limits the list.
    held = [row.course for row in list_held_changes(world.db, classroom.instructor)]
    assert held == [classroom.course, second, classroom.course]


def test_attendance_can_be_accepted_but_an_unknown_record_cannot() -> None:
    assert held_changes.is_grading_or_attendance(RecordSave.KIND, LessonChange.TYPE)
    assert not held_changes.is_grading_or_attendance(RecordSave.KIND, "unknown")
