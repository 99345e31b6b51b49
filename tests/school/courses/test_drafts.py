"""Saving, scheduling, publishing and unpublishing drafts."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.audit.audit import Purge, list_erasable_entries
from lms_desktop.school.courses import announcements, assignments, materials
from lms_desktop.school.courses.announcements import Announcement, AnnouncementPublish, AnnouncementSeen
from lms_desktop.school.courses.assignments import Assignment, AssignmentPublish
from lms_desktop.school.courses.courses import CourseArchive, CourseSetStaff
from lms_desktop.school.courses.drafts import (
    DraftDelete,
    DraftReference,
    DraftSave,
    PublishSchedule,
    list_drafts,
    list_due_drafts,
    list_removed_drafts,
    list_unpublished_revisions,
    schedule_commitment,
)
from lms_desktop.school.courses.materials import Material, MaterialPublish, MaterialRead
from lms_desktop.school.courses.overrides import list_override_ids
from lms_desktop.school.courses.sections import Section, SectionPublish, SectionRemove
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.messages.threads import ThreadCreate
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.erasures import scheduled_erasures
from lms_desktop.school.people.people import PersonSetActive
from lms_desktop.school.records import RecordSave
from lms_desktop.school.schema import Command
from lms_desktop.school.submissions.submissions import SubmissionWithdraw
from lms_desktop.school.tutor.tutor import TutorConfigure, TutorMode
from tests.school.courses.sample_drafts import ESSAY, NONCE, save_draft
from tests.school.sample_records import Mark, sample_types
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import (
    ADMIN,
    DAY,
    HOUR,
    MACHINE_A,
    START,
    Classroom,
    fake_encrypted_item,
    make_file_set,
    make_generation,
    make_override,
    seed,
)


def draft_ids(classroom: Classroom) -> list[int]:
    return [row.draft for row in list_drafts(classroom.world.db, classroom.course)]


def schedule_assignment(
    classroom: Classroom, after: int = HOUR, assignment: Assignment = ESSAY
) -> tuple[int, AssignmentPublish]:
    """Schedule an assignment and return (draft ID, the command that would publish it)."""
    commitment = schedule_commitment(AssignmentPublish.KIND, assignment, NONCE)
    draft = save_draft(
        classroom,
        schedule=PublishSchedule(classroom.world.now + after, commitment, (WrappedKey(MACHINE_A, b"key"),)),
    )
    return draft, AssignmentPublish(classroom.course, assignment, DraftReference(draft, NONCE, bytes(32)))


def test_concurrent_draft_edits_are_both_kept(classroom: Classroom) -> None:
    first = save_draft(classroom)
    second = save_draft(classroom, first)
    third = save_draft(classroom, first, PublishSchedule(START + DAY, seed("proof"), ()))
    rows = list_drafts(classroom.world.db, classroom.course)
    assert [(row.draft, row.conflicting, row.scheduled_at) for row in rows] == [
        (second, False, None),
        (third, True, None),  # unscheduled, or students would see both
    ]


def test_draft_in_another_course_cannot_be_replaced_or_deleted(classroom: Classroom) -> None:
    world, stranger = classroom.world, classroom.other_instructor
    draft = save_draft(classroom)
    other_course = world.add_course(stranger)
    world.accept(stranger, DraftSave(other_course, draft, fake_encrypted_item()))
    assert world.reject(stranger, DraftDelete(draft)) is Outcome.NOT_STAFF
    assert draft_ids(classroom) == [draft]


def test_draft_is_published_only_once(classroom: Classroom) -> None:
    world = classroom.world
    draft = save_draft(classroom)
    publish = AssignmentPublish(classroom.course, ESSAY, DraftReference(draft, NONCE, bytes(32)))
    published = world.accept(classroom.instructor, publish)
    assert draft_ids(classroom) == []
    assert assignments.get_assignment(world.db, published)[0].content == ESSAY
    assert world.reject(classroom.instructor, publish) is Outcome.UNKNOWN_DRAFT
    assert world.reject(classroom.instructor, DraftDelete(draft)) is Outcome.UNKNOWN_DRAFT


def test_scheduled_draft_cannot_be_published_early(classroom: Classroom) -> None:
    world = classroom.world
    draft, publish = schedule_assignment(classroom)
    assert list_due_drafts(world.db, world.now) == []
    assert world.reject(MACHINE_A, publish) is Outcome.TOO_EARLY
    world.now += HOUR
    assert [row.draft for row in list_due_drafts(world.db, world.now)] == [draft]
    world.accept(MACHINE_A, publish)
    (row,) = assignments.get_assignment(world.db, draft)
    assert (row.content, row.published) == (ESSAY, world.now)
    assert draft_ids(classroom) == []
    expected = "Computer A published the assignment “Essay 2” in “History”, as scheduled by Tess Teacher."
    assert world.audit(1)[0].message == expected
    assert world.reject(MACHINE_A, publish) is Outcome.UNKNOWN_DRAFT, "a second storage node loses the race"


@pytest.mark.parametrize("departure", ["removed from staff", "deactivated"])
def test_scheduled_draft_is_published_after_author_leaves(classroom: Classroom, departure: str) -> None:
    world = classroom.world
    draft, publish = schedule_assignment(classroom)
    staff = make_generation(classroom.instructor, classroom.other_instructor, number=2)
    world.accept(classroom.instructor, CourseSetStaff(classroom.course, staff))
    world.accept(
        classroom.other_instructor,
        CourseSetStaff(classroom.course, make_generation(classroom.other_instructor, number=3)),
    )
    if departure == "deactivated":
        world.accept(ADMIN, PersonSetActive(classroom.instructor, False))
    world.now += HOUR
    world.accept(MACHINE_A, publish)
    assert assignments.get_assignment(world.db, draft)[0].content == ESSAY


def test_machine_can_publish_only_the_scheduled_content(classroom: Classroom) -> None:
    world, course = classroom.world, classroom.course
    draft, publish = schedule_assignment(classroom)
    world.now += HOUR
    reference = DraftReference(draft, NONCE, bytes(32))
    for wrong, outcome in (
        (replace(publish, draft=None), Outcome.WRONG_AUTHOR),
        (replace(publish, content=replace(ESSAY, due=START)), Outcome.NOT_SCHEDULED),
        (replace(publish, draft=DraftReference(draft, seed("another"), bytes(32))), Outcome.NOT_SCHEDULED),
        (
            replace(publish, draft=DraftReference(save_draft(classroom), NONCE, bytes(32))),
            Outcome.NOT_SCHEDULED,
        ),
        (AnnouncementPublish(course, Announcement("Essay 2", "Write."), reference), Outcome.NOT_SCHEDULED),
        (AnnouncementPublish(None, Announcement("Essay 2", "Write."), reference), Outcome.UNKNOWN_PERSON),
    ):
        assert world.reject(MACHINE_A, wrong) is outcome
    world.accept(ADMIN, CourseArchive(course, True))
    assert list_due_drafts(world.db, world.now) == []
    assert world.reject(MACHINE_A, publish) is Outcome.COURSE_ARCHIVED
    world.accept(ADMIN, CourseArchive(course, False))
    save_draft(classroom, draft)
    assert world.reject(MACHINE_A, publish) is Outcome.UNKNOWN_DRAFT


def test_unpublishing_turns_item_into_draft(classroom: Classroom) -> None:
    world, course = classroom.world, classroom.course
    essay = world.accept(classroom.instructor, AssignmentPublish(course, ESSAY))
    world.accept(
        classroom.instructor, TutorConfigure(course, essay, None, TutorMode.OFF, None, None, None, "")
    )
    notes = world.accept(classroom.instructor, MaterialPublish(course, Material("Notes", make_file_set())))
    announcement = world.accept(
        classroom.instructor, AnnouncementPublish(course, Announcement("No class", ""))
    )
    world.accept(classroom.ann, AnnouncementSeen(announcement))
    new_drafts = [save_draft(classroom, item) for item in (essay, notes, announcement)]
    assert draft_ids(classroom) == new_drafts
    assert not any(row.conflicting for row in list_drafts(world.db, course))
    assert [row.assignment for row in assignments.list_assignments(world.db, course)] == [
        classroom.assignment
    ]
    assert materials.list_materials(world.db, course, classroom.ann) == []
    assert materials.material_manifests(world.db), "its blob stays, so that it can be restored"
    assert announcements.list_announcements(world.db, classroom.instructor, course) == []
    expected = "Tess Teacher unpublished “No class” in “History”."
    assert world.audit(1)[0].message == expected
    assert world.reject(classroom.ann, world.make_submission(essay)) is Outcome.UNKNOWN_ASSIGNMENT


def test_item_with_student_activity_cannot_be_unpublished(classroom: Classroom) -> None:
    world, course, instructor = classroom.world, classroom.course, classroom.instructor
    submitted, tutored, graded = (world.add_assignment(instructor, course) for _ in range(3))
    notes = world.add_material(instructor, course)
    world.accept(
        classroom.ann, SubmissionWithdraw(world.accept(classroom.ann, world.make_submission(submitted)))
    )
    world.accept(classroom.ann, world.make_exchange(course, tutored))
    world.draft_grade(instructor, graded, classroom.bo)
    world.accept(classroom.ann, MaterialRead(notes, notes))
    for item in (submitted, tutored, graded, notes):
        assert (
            world.reject(instructor, DraftSave(course, item, fake_encrypted_item()))
            is Outcome.HAS_STUDENT_ACTIVITY
        )


def test_drafts_are_staff_only_and_limited_per_course(classroom: Classroom) -> None:
    world, instructor, course = classroom.world, classroom.instructor, classroom.course
    assert (
        world.reject(instructor, DraftSave(course, None, fake_encrypted_item(student=1)))
        is Outcome.FOR_STAFF_ONLY
    )
    first = save_draft(classroom)
    for _ in range(limits.MAX_DRAFTS - 1):
        save_draft(classroom)
    assert world.reject(instructor, DraftSave(course, None, fake_encrypted_item())) is Outcome.TOO_MANY_DRAFTS
    save_draft(classroom, first)


def test_purged_scheduled_draft_replays_identically(classroom: Classroom) -> None:
    world = classroom.world
    _draft, publish = schedule_assignment(classroom)
    draft_index = world.index
    world.now += HOUR
    world.accept(MACHINE_A, publish)
    entries = (draft_index, world.index)
    assert {row.position for row in list_erasable_entries(world.db, classroom.instructor)} >= set(entries)
    world.accept(ADMIN, Purge((draft_index,), "Asked for"))
    assert replay_with_tombstones(world, {draft_index}).tables() == world.tables(), (
        "the commitment survives the purge"
    )
    world.accept(ADMIN, Purge((entries[1],), "Asked for"))
    assert replay_with_tombstones(world, entries).tables() == world.tables()
    assert "Essay 2" not in repr(world.tables())


def test_purged_draft_is_never_published(classroom: Classroom) -> None:
    world = classroom.world
    schedule_assignment(classroom)
    world.accept(ADMIN, Purge((world.index,), "Asked for"))
    assert list_due_drafts(world.db, START + DAY) == []


ACTIVITIES: dict[str, Callable[[Classroom], tuple[int, Command]]] = {
    "record": lambda room: (
        room.instructor,
        RecordSave(Mark.TYPE, room.course, room.assignment, room.ann, 0, None, fake_encrypted_item()),
    ),
    "extension": lambda room: (room.instructor, make_override(room.assignment, room.ann, START + 9 * DAY)),
    "question": lambda room: (
        room.ann,
        ThreadCreate(room.course, room.assignment, None, fake_encrypted_item(student=1)),
    ),
}


@pytest.mark.parametrize("activity", ACTIVITIES)
def test_unpublishing_never_orphans_data_about_a_student(classroom: Classroom, activity: str) -> None:
    with sample_types():
        classroom.world.accept(*ACTIVITIES[activity](classroom))
    unpublish = DraftSave(classroom.course, classroom.assignment, fake_encrypted_item())
    assert classroom.world.reject(classroom.instructor, unpublish) is Outcome.HAS_STUDENT_ACTIVITY


@pytest.mark.parametrize("is_scheduled", [False, True])
def test_erasing_an_item_erases_the_drafts_that_led_to_it(classroom: Classroom, is_scheduled: bool) -> None:
    world = classroom.world
    unrelated = save_draft(classroom)
    save_draft(classroom, unrelated)
    schedule = PublishSchedule(world.now, schedule_commitment(AssignmentPublish.KIND, ESSAY, NONCE), ())
    last = save_draft(classroom, save_draft(classroom, save_draft(classroom)), schedule)
    publish = AssignmentPublish(classroom.course, ESSAY, DraftReference(last, NONCE, bytes(32)))
    world.accept(MACHINE_A if is_scheduled else classroom.instructor, publish)
    entries = list(range(world.index - 3, world.index + 1))
    world.accept(ADMIN, Purge((entries[1],), "Asked for"))
    world.accept(ADMIN, Purge((entries[3],), "Asked for", with_drafts=True))
    assert scheduled_erasures(world.db) == [entries[0], entries[2]]
    world.accept(MACHINE_A, Purge((entries[0], entries[2]), "Scheduled"))
    assert [row.draft for row in list_removed_drafts(world.db, classroom.course)] == [unrelated]
    assert replay_with_tombstones(world, entries).tables() == world.tables()


@pytest.mark.parametrize("target", ["grade", "another course's draft"])
def test_a_false_source_is_not_erased_with_an_item(classroom: Classroom, target: str) -> None:
    world = classroom.world
    teacher = classroom.instructor
    if target == "grade":
        source = world.draft_grade(teacher, classroom.assignment, classroom.ann)
    else:
        source = world.accept(teacher, DraftSave(world.add_course(teacher), None, fake_encrypted_item()))
    draft = DraftReference(save_draft(classroom, source), NONCE, bytes(32))
    draft_index = world.index
    world.accept(teacher, AssignmentPublish(classroom.course, ESSAY, draft))
    world.accept(ADMIN, Purge((world.index,), "Asked for", with_drafts=True))
    assert scheduled_erasures(world.db) == [draft_index]


def test_a_false_source_does_not_lead_through_another_course(classroom: Classroom) -> None:
    world = classroom.world
    teacher = classroom.instructor
    other_course = world.add_course(teacher)
    first = world.accept(teacher, DraftSave(other_course, None, fake_encrypted_item()))
    second = world.accept(teacher, DraftSave(other_course, first, fake_encrypted_item()))
    draft = DraftReference(save_draft(classroom, second), NONCE, bytes(32))
    draft_index = world.index
    world.accept(teacher, AssignmentPublish(classroom.course, ESSAY, draft))
    world.accept(ADMIN, Purge((world.index,), "Asked for", with_drafts=True))
    assert scheduled_erasures(world.db) == [draft_index]


@pytest.mark.parametrize("is_scheduled", [False, True])
def test_a_published_draft_is_kept_unless_nodes_checked_its_content(
    classroom: Classroom, is_scheduled: bool
) -> None:
    world = classroom.world
    draft, publish = schedule_assignment(classroom, after=0)
    world.accept(MACHINE_A if is_scheduled else classroom.instructor, publish)
    kept = [row.draft for row in list_removed_drafts(world.db, classroom.course)]
    assert kept == ([] if is_scheduled else [draft])


def test_a_removed_section_can_be_restored(classroom: Classroom) -> None:
    world = classroom.world
    section = world.accept(
        classroom.instructor, SectionPublish(classroom.course, Section("Week 1"), plan_id=77)
    )
    world.accept(classroom.instructor, SectionRemove(section))
    assert [row.item_type for row in list_unpublished_revisions(world.db, classroom.course)] == ["section"]


def test_erasing_an_item_spares_its_drafts_unless_asked(classroom: Classroom) -> None:
    world = classroom.world
    genuine = DraftReference(save_draft(classroom), NONCE, bytes(32))
    world.accept(classroom.instructor, AssignmentPublish(classroom.course, ESSAY, genuine))
    world.accept(ADMIN, Purge((world.index,), "Posted by a thief"))
    assert scheduled_erasures(world.db) == []


@pytest.mark.parametrize("route", ["first draft", "unpublished item", "plan entry", "published plan entry"])
def test_extensions_return_with_a_deleted_item(classroom: Classroom, route: str) -> None:
    world = classroom.world
    teacher = classroom.instructor
    new_draft = DraftSave(classroom.course, None, fake_encrypted_item())

    def extended() -> set[int]:
        return {row.assignment for row in list_override_ids(world.db, teacher)}

    first = world.accept(teacher, replace(new_draft, plan_id=77))
    world.accept(teacher, make_override(first, classroom.ann))
    world.accept(teacher, replace(new_draft, restores=first))
    reference = DraftReference(first, NONCE, bytes(32))
    item = world.accept(teacher, AssignmentPublish(classroom.course, ESSAY, reference))
    world.accept(teacher, replace(new_draft, restores=first))
    assert extended() == {item}

    last = world.accept(teacher, replace(new_draft, replaces=item, plan_id=78))
    world.accept(teacher, DraftDelete(last))
    world.accept(teacher, replace(new_draft, course=world.add_course(teacher), restores=last))
    assert extended() == {last}
    world.accept(teacher, make_override(last, classroom.ann))  # Reissued, as after an erasure.
    commands = {
        "first draft": replace(new_draft, restores=first),
        "unpublished item": replace(new_draft, restores=item),
        "plan entry": replace(new_draft, plan_id=77),
        "published plan entry": AssignmentPublish(classroom.course, ESSAY, plan_id=77),
    }
    restored = world.accept(teacher, commands[route])
    assert extended() == {restored}
