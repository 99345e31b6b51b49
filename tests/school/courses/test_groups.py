"""Course groups: a teaching assistant sees and grades only their own group."""

from collections.abc import Iterator

import pytest

from lms_desktop.school import limits
from lms_desktop.school.courses import courses
from lms_desktop.school.courses.courses import (
    CourseSetGroup,
    CourseSetStaff,
    CourseUnenrol,
    GroupKeyGeneration,
)
from lms_desktop.school.encrypted_items import WrappedKey, list_staff_item_keys
from lms_desktop.school.grading import rewrap
from lms_desktop.school.grading.grades import GradeDraft, GradeRelease, GradeWrappedKey
from lms_desktop.school.grading.rewrap import GroupRewrap, ItemWrappedKey
from lms_desktop.school.messages import threads
from lms_desktop.school.messages.threads import ThreadPost
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetRole, Role
from lms_desktop.school.submissions import submission_status, submissions
from lms_desktop.school.tutor import tutor
from tests.school.world import ADMIN, DAY, START, Classroom, fake_encrypted_item, make_generation


class GroupedClassroom(Classroom):
    """A classroom in which Ann is in a group with a teaching assistant and Bo is in none."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.assistant = self.world.add_person("tom", Role.INSTRUCTOR, "Tom Assist")
        self.group = self.world.add_group(self.instructor, self.course, [self.assistant], self.ann)

    def make_group_update(
        self, *students: int, number: int = 2, assistants: tuple[int, ...] = ()
    ) -> CourseSetGroup:
        return CourseSetGroup(
            self.course, self.group, "Monday", students, make_generation(*assistants, number=number)
        )


@pytest.fixture
def school() -> GroupedClassroom:
    return GroupedClassroom()


def visible_students(school: GroupedClassroom, person: int) -> Iterator[list[str]]:
    """Yield the student names that each query shows to a staff member."""
    db, course = school.world.db, school.course
    for student in (school.ann, school.bo):
        school.world.accept(
            student, school.world.make_exchange(course, conversation=student.to_bytes(16, "big"))
        )
        school.world.add_thread(student, course)
    yield [row.name for row in submission_status.list_assignment_statuses(db, school.assignment, person)]
    yield [row.name for row in submission_status.list_missing_submissions(db, person, START + 5 * DAY)]
    yield [row.name for row in submission_status.list_course_progress(db, course, person)]
    yield sorted(row.name for row in threads.list_threads(db, course, person))
    yield sorted(row.name for row in tutor.list_course_exchanges(db, course, person, 0))


def test_assistant_sees_own_group_and_instructor_sees_all(school: GroupedClassroom) -> None:
    everybody = ["Ann Lee", "Bo Chan"]
    assert list(visible_students(school, school.assistant)) == [["Ann Lee"]] * 5
    assert list(visible_students(school, school.instructor))[:3] == [everybody] * 3
    db = school.world.db
    for person, count in ((school.assistant, 1), (school.instructor, 2), (school.other_instructor, 0)):
        assert [row.enrolled for row in submission_status.list_grading_summaries(db, person)] == [count] * (
            count > 0
        )
        assert threads.get_message_counts(db, person)[0].unanswered == 2 * count
    (row,) = courses.list_courses(db, school.assistant)
    assert (row.is_staff, row.is_assistant, row.teaches) == (False, True, True)


def test_assistant_grades_and_replies_only_in_own_group(school: GroupedClassroom) -> None:
    world, assistant, assignment = school.world, school.assistant, school.assignment
    grade = world.draft_grade(assistant, assignment, school.ann)
    bo_grade = world.draft_grade(school.instructor, assignment, school.bo)
    assert (
        world.reject(assistant, GradeDraft(assignment, school.bo, bo_grade, None, fake_encrypted_item()))
        is Outcome.NOT_STAFF
    )
    both = tuple(GradeWrappedKey(grade_id, WrappedKey(1, b"student")) for grade_id in (grade, bo_grade))
    assert world.reject(assistant, GradeRelease(assignment, both)) is Outcome.NOT_STAFF
    world.release_grades(assistant, assignment, grade)
    ann_thread, other = (world.add_thread(student, school.course) for student in (school.ann, school.bo))
    world.accept(assistant, ThreadPost(ann_thread, fake_encrypted_item(student=1, group=school.group)))
    assert world.reject(assistant, ThreadPost(other, fake_encrypted_item(student=1))) is Outcome.NOT_STAFF


def test_staff_key_follows_student_group(school: GroupedClassroom) -> None:
    db = school.world.db

    def key(student: int) -> tuple[int | None, int]:
        (row,) = courses.get_staff_key(db, school.course, student)
        return row.group, row.generation

    assert [key(school.ann), key(school.bo), key(0)] == [(school.group, 1), (None, 1), (None, 1)]
    school.world.accept(
        school.instructor, school.make_group_update(school.bo, assistants=(school.assistant,))
    )
    assert [key(school.ann), key(school.bo)] == [(None, 1), (school.group, 2)]
    assert courses.get_staff_key(db, 12_345, school.ann) == []


def test_former_group_key_is_accepted_but_foreign_group_is_not(
    school: GroupedClassroom,
) -> None:
    """The student may not have synced the group change yet."""
    world = school.world
    world.accept(school.instructor, school.make_group_update())
    world.accept(
        school.ann,
        ThreadPost(
            world.add_thread(school.ann, school.course), fake_encrypted_item(student=1, group=school.group)
        ),
    )
    art = world.add_course(school.other_instructor, school.ann, title="Art")
    question = world.add_thread(school.ann, art)
    foreign = ThreadPost(question, fake_encrypted_item(student=1, group=school.group))
    assert world.reject(school.ann, foreign) is Outcome.WRONG_GENERATION


def test_staff_change_must_rotate_every_group_key(school: GroupedClassroom) -> None:
    world, instructor, other, assistant = (
        school.world,
        school.instructor,
        school.other_instructor,
        school.assistant,
    )
    new = make_generation(other, number=2)
    rotated = GroupKeyGeneration(school.group, make_generation(assistant, number=2, parent_generation=2))
    assert world.reject(instructor, CourseSetStaff(school.course, new)) is Outcome.WRONG_GENERATION
    with_old_parent = GroupKeyGeneration(school.group, make_generation(assistant, number=2))
    for wrong in ((with_old_parent,), (rotated, rotated)):
        assert world.reject(instructor, CourseSetStaff(school.course, new, wrong)) is Outcome.WRONG_GENERATION
    on_both = GroupKeyGeneration(
        school.group, make_generation(assistant, other, number=2, parent_generation=2)
    )
    assert world.reject(instructor, CourseSetStaff(school.course, new, (on_both,))) is Outcome.STAFF_MISMATCH
    world.accept(instructor, CourseSetStaff(school.course, new, (rotated,)))
    (key,) = courses.get_staff_key(world.db, school.course, school.ann)
    assert (key.group, key.generation) == (school.group, 2)
    world.draft_grade(assistant, school.assignment, school.ann)


def test_removed_assistant_loses_access(school: GroupedClassroom) -> None:
    world = school.world
    world.accept(school.instructor, school.make_group_update(school.ann))
    draft = GradeDraft(school.assignment, school.ann, None, None, fake_encrypted_item())
    assert world.reject(school.assistant, draft) is Outcome.NOT_STAFF
    assert courses.list_courses(world.db, school.assistant) == []
    assert submission_status.list_grading_summaries(world.db, school.assistant) == []


def test_student_is_in_at_most_one_group_while_enrolled(school: GroupedClassroom) -> None:
    world = school.world

    def groups() -> dict[str, int]:
        return {row.name: row.group for row in courses.list_members(world.db, school.course) if not row.staff}

    second = world.add_group(school.instructor, school.course, [], school.ann, school.bo)
    assert groups() == {"Ann Lee": second, "Bo Chan": second}
    world.accept(school.instructor, CourseUnenrol(school.course, (school.ann,)))
    absent = CourseSetGroup(school.course, second, "Monday", (school.ann,), make_generation(number=2))
    assert world.reject(school.instructor, absent) is Outcome.NOT_A_STUDENT
    assert groups() == {"Bo Chan": second}


def test_empty_group_does_not_count_towards_limit(school: GroupedClassroom) -> None:
    world, instructor, course = school.world, school.instructor, school.course
    for _ in range(limits.MAX_GROUPS - 1):
        world.add_group(instructor, course, [school.assistant])
    extra_group = CourseSetGroup(course, None, "Friday", (), make_generation(school.assistant))
    assert world.reject(instructor, extra_group) is Outcome.TOO_MANY_GROUPS
    world.accept(instructor, school.make_group_update())
    assert school.group not in [row.group for row in courses.list_groups(world.db, course)]
    world.accept(instructor, extra_group)


def test_assistants_cannot_be_students_or_course_staff(school: GroupedClassroom) -> None:
    world, instructor = school.world, school.instructor
    for assistants, outcome in (
        ((school.bo,), Outcome.WRONG_ROLE),
        ((instructor,), Outcome.STAFF_MISMATCH),
        ((school.assistant, school.assistant), Outcome.DUPLICATE),
    ):
        assert world.reject(instructor, school.make_group_update(assistants=assistants)) is outcome
    assert world.reject(instructor, school.make_group_update(number=3)) is Outcome.WRONG_GENERATION
    assert world.reject(ADMIN, PersonSetRole(school.assistant, Role.STUDENT)) is Outcome.ON_STAFF


def test_earlier_items_can_be_rewrapped_for_group(school: GroupedClassroom) -> None:
    world, ann = school.world, school.ann
    items = {
        world.add_thread(ann, school.course),
        world.accept(ann, world.make_exchange(school.course)),
        world.accept(ann, world.make_submission(school.assignment)),
        world.draft_grade(school.instructor, school.assignment, ann),
    }
    other = world.add_thread(school.bo, school.course)

    def outside() -> set[int]:
        rows = rewrap.list_items_outside_group(world.db, school.course, ann, school.group)
        (student,) = rewrap.list_grouped_students(world.db, school.course)
        assert (student.student, student.group, student.items) == (ann, school.group, len(rows))
        return {row.item for row in rows}

    def make_rewrap(*items: int, key: int = 1) -> GroupRewrap:
        wrapped_keys = tuple(ItemWrappedKey(item, WrappedKey(key, b"for the group")) for item in items)
        return GroupRewrap(school.course, ann, school.group, wrapped_keys)

    assert outside() == items
    assert world.reject(school.instructor, make_rewrap(*items, other)) is Outcome.UNKNOWN_ITEM
    assert world.reject(school.instructor, make_rewrap(*items, key=2)) is Outcome.WRONG_GENERATION
    world.accept(school.instructor, make_rewrap(*items))
    assert outside() == set()
    (row,) = submissions.list_submission_versions(world.db, school.assignment, ann)
    keys = {key.group: key.wrapped_key for key in list_staff_item_keys(world.db, (row.submission,))}
    assert keys == {None: b"staff", school.group: b"for the group"}
    assert row.student_wrapped_key == b"student"
