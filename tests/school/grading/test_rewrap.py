"""After a passphrase reset, staff rewrap the student's own items for their new keys."""

from collections.abc import Iterable

import pytest
from msgspec.structs import replace

from lms_desktop.school.courses.courses import CourseArchive, CourseSetStaff, CourseUnenrol
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading import grades, rewrap
from lms_desktop.school.grading.grades import GradeCorrect
from lms_desktop.school.grading.rewrap import (
    ItemWrappedKey,
    PendingRewrapRow,
    StaleItemRow,
    StaleStudentRow,
    StudentRewrap,
)
from lms_desktop.school.messages.threads import ThreadPost
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonInvite, PersonSetRole, Role
from lms_desktop.school.submissions import submissions
from tests.school.first_week import reset_person_keys
from tests.school.world import ADMIN, Classroom, fake_encrypted_item, make_generation, signing_key_for

KINDS = ["post", "post", "question", "exchange", "grade", "submission"]


class SchoolAfterKeyReset(Classroom):
    """Ann has an item of each kind, and her keys have since been reset."""

    def __post_init__(self) -> None:
        super().__post_init__()
        world, instructor, ann, number = self.world, self.instructor, self.ann, self.assignment
        self.ann_submission = world.accept(ann, world.make_submission(number))
        self.grade = world.draft_grade(instructor, number, ann, submission=self.ann_submission)
        world.release_grades(instructor, number, self.grade)
        self.draft = world.draft_grade(
            instructor, number, ann, replaces=self.grade, submission=self.ann_submission
        )
        world.accept(ann, world.make_exchange(self.course, number))
        self.question = world.add_thread(ann, self.course)
        world.accept(instructor, ThreadPost(self.question, fake_encrypted_item(student=1)))
        world.accept(ann, ThreadPost(self.question, fake_encrypted_item(student=1)))
        self.bo_submission = world.accept(self.bo, world.make_submission(number))
        reset_person_keys(world, ann, "ann again")

    def rewrap_command(self, items: Iterable[int], key: int = 2) -> StudentRewrap:
        """Build a command that rewraps items for version `key` of Ann's keys."""
        wrapped_keys = tuple(ItemWrappedKey(item, WrappedKey(key, b"new")) for item in items)
        return StudentRewrap(self.course, self.ann, wrapped_keys)

    def stale(self) -> list[StaleItemRow]:
        """Return Ann's items that are still wrapped for an old key."""
        return rewrap.list_stale_items(self.world.db, self.course, self.ann)


@pytest.fixture
def school() -> SchoolAfterKeyReset:
    return SchoolAfterKeyReset()


def test_all_stale_items_are_listed_and_rewrapped(school: SchoolAfterKeyReset) -> None:
    world, db = school.world, school.world.db
    rows = school.stale()
    assert [row.kind for row in rows] == KINDS
    assert {(row.student_key, row.course, row.ciphertext) for row in rows} == {(1, school.course, b"")}
    (student,) = rewrap.list_stale_students(db, school.course)
    assert (student.student, student.name, student.items, student.key) == (school.ann, "Ann Lee", 6, 2)
    assert rewrap.list_pending_rewraps(db, school.ann) == [
        PendingRewrapRow(school.course, "History", 6, ("Tess Teacher",))
    ]
    world.accept(school.instructor, school.rewrap_command(row.item for row in rows))
    assert school.stale() == []
    assert rewrap.list_stale_students(db, school.course) == []
    assert rewrap.list_pending_rewraps(db, school.ann) == []
    (row,) = submissions.list_submission_versions(db, school.assignment, school.ann)
    assert (row.student_key, row.student_wrapped_key) == (2, b"new")
    (released,) = grades.list_released_grade_history(db, school.assignment, school.ann)
    assert (released.student_key, released.student_wrapped_key) == (2, b"new")
    assert world.audit(1)[0].message == ("Tess Teacher restored access to 6 items in “History” for Ann Lee.")


def test_partial_rewrap_leaves_the_rest_stale(school: SchoolAfterKeyReset) -> None:
    school.world.accept(school.instructor, school.rewrap_command([school.ann_submission, school.grade]))
    assert len(school.stale()) == 4
    assert rewrap.list_pending_rewraps(school.world.db, school.ann)[0].items == 4


def test_item_wrapped_for_the_current_key_is_not_overwritten(school: SchoolAfterKeyReset) -> None:
    school.world.accept(school.instructor, school.rewrap_command([school.ann_submission]))
    again = StudentRewrap(
        school.course,
        school.ann,
        (
            ItemWrappedKey(school.ann_submission, WrappedKey(2, b"other")),
            ItemWrappedKey(school.grade, WrappedKey(2, b"new")),
        ),
    )
    applied = school.world.apply(school.instructor, again)
    assert applied.result.effects == (school.course, school.ann, (school.grade,))
    (row,) = submissions.list_submission_versions(school.world.db, school.assignment, school.ann)
    assert row.student_wrapped_key == b"new"


def test_unreleased_grade_rejects_the_whole_command(school: SchoolAfterKeyReset) -> None:
    outcome = school.world.reject(
        school.instructor, school.rewrap_command([school.ann_submission, school.draft])
    )
    assert outcome is Outcome.NOT_RELEASED
    assert "grade" in [row.kind for row in school.stale()]


def test_unreleased_conflicting_correction_is_rejected(school: SchoolAfterKeyReset) -> None:
    world = school.world
    before = len(school.stale())
    content = fake_encrypted_item(student=1)
    conflicting = world.accept(
        school.instructor,
        GradeCorrect(school.assignment, school.ann, school.grade, school.ann_submission, content),
    )
    assert len(school.stale()) == before
    assert world.reject(school.instructor, school.rewrap_command([conflicting])) is Outcome.NOT_RELEASED


def test_foreign_or_unknown_item_rejects_the_whole_command(
    school: SchoolAfterKeyReset,
) -> None:
    world = school.world
    for item in (school.bo_submission, 12_345):
        assert (
            world.reject(school.instructor, school.rewrap_command([school.ann_submission, item]))
            is Outcome.UNKNOWN_ITEM
        )
    art = world.add_course(school.other_instructor, school.ann, title="Art")
    foreign = StudentRewrap(art, school.ann, (ItemWrappedKey(school.ann_submission, WrappedKey(2, b"new")),))
    assert world.reject(school.other_instructor, foreign) is Outcome.UNKNOWN_ITEM


def test_rewrap_requires_the_current_key_unique_items_and_a_known_person(school: SchoolAfterKeyReset) -> None:
    world = school.world
    for key in (1, 3):
        assert (
            world.reject(school.instructor, school.rewrap_command([school.ann_submission], key))
            is Outcome.WRONG_KEY
        )
    twice = school.rewrap_command([school.ann_submission, school.ann_submission])
    assert world.reject(school.instructor, twice) is Outcome.DUPLICATE
    unknown = StudentRewrap(
        school.course, 999, (ItemWrappedKey(school.ann_submission, WrappedKey(1, b"new")),)
    )
    assert world.reject(school.instructor, unknown) is Outcome.UNKNOWN_PERSON


def test_key_provenance_is_reported_for_additional_students(school: SchoolAfterKeyReset) -> None:
    """Needed for students who received an override before they had keys."""
    db, course = school.world.db, school.course
    students = (school.bo, school.outsider)
    assert [row.student for row in rewrap.list_stale_students(db, course, students)] == [
        school.ann,
        school.bo,
    ]
    bo = rewrap.list_stale_students(db, course, students)[1]
    assert (bo.items, bo.key, bo.inviter, bo.is_confirmed) == (0, 1, ADMIN, True)


def test_rewrap_works_for_an_unenrolled_student_in_an_archived_course(school: SchoolAfterKeyReset) -> None:
    world = school.world
    world.accept(school.instructor, CourseUnenrol(school.course, (school.ann,)))
    world.accept(ADMIN, CourseArchive(school.course, True))
    assert rewrap.list_stale_students(world.db, school.course)[0].student == school.ann
    assert rewrap.list_pending_rewraps(world.db, school.ann)[0].items == 6
    world.accept(school.instructor, school.rewrap_command(row.item for row in school.stale()))
    assert school.stale() == []


def test_new_submission_is_not_stale(school: SchoolAfterKeyReset) -> None:
    world = school.world
    items = len(school.stale())
    command = replace(
        world.make_submission(school.assignment, school.ann_submission),
        details=fake_encrypted_item(student=2),
    )
    new = world.accept(school.ann, command)
    assert new not in [row.item for row in school.stale()]
    assert len(school.stale()) == items


def reinvite(school: SchoolAfterKeyReset, inviter: int, name: str) -> StaleStudentRow:
    """Reset Ann's keys with an invitation from `inviter` and return her rewrap status."""
    world = school.world
    invitation, _ = world.apply(
        inviter, PersonInvite(school.ann, signing_key_for("invitation " + name).public)
    ).result.effects
    assert isinstance(invitation, int)
    world.accept(invitation, world.make_acceptance(school.ann, name))
    (row,) = rewrap.list_stale_students(world.db, school.course)
    return row


def test_inviter_of_the_current_keys_is_reported(school: SchoolAfterKeyReset) -> None:
    world, stranger = school.world, school.other_instructor
    (row,) = rewrap.list_stale_students(world.db, school.course)
    assert (row.inviter, row.inviter_name, row.is_confirmed) == (ADMIN, "Ada Admin", True)
    world.add_course(stranger, school.ann, title="Art")
    row = reinvite(school, stranger, "a stranger's")
    issued = world.now - 60_000
    assert (row.key, row.inviter, row.invited, row.is_confirmed) == (3, stranger, issued, False)
    row = reinvite(school, school.instructor, "her teacher's")
    assert (row.key, row.inviter, row.is_confirmed) == (4, school.instructor, True)


def test_only_current_staff_and_administrators_vouch_for_keys(school: SchoolAfterKeyReset) -> None:
    world, stranger = school.world, school.other_instructor
    world.add_course(stranger, school.ann, title="Art")
    reinvite(school, school.instructor, "her teacher's")
    world.accept(school.instructor, CourseSetStaff(school.course, make_generation(stranger, number=2)))
    (row,) = rewrap.list_stale_students(world.db, school.course)
    assert (row.inviter, row.is_confirmed) == (school.instructor, False)
    world.accept(ADMIN, PersonSetRole(school.instructor, Role.ADMINISTRATOR))
    (row,) = rewrap.list_stale_students(world.db, school.course)
    assert row.is_confirmed
