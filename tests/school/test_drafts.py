"""Drafts: kept, changed by two at once, published by staff or when their time has come, and taken back."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import announcements, assignments, limits, materials
from lms_desktop.school.announcements import Announcement, AnnouncementPublish, AnnouncementSeen
from lms_desktop.school.assignments import Assignment, AssignmentPublish
from lms_desktop.school.courses import CourseArchive, CourseStaff
from lms_desktop.school.drafts import DraftDrop, DraftKeep, FromDraft, Plan, drafts, due_drafts, proof
from lms_desktop.school.ledger import Purge, content
from lms_desktop.school.materials import Material, MaterialPublish, MaterialRead
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people import PersonSetActive
from lms_desktop.school.sealed import Slot
from lms_desktop.school.submissions import SubmissionWithdraw
from lms_desktop.school.tutor import TutorMode, TutorSet
from tests.school.test_purge import replayed
from tests.school.world import (
    ADMIN,
    DAY,
    HOUR,
    MACHINE_A,
    START,
    ZONE,
    Class,
    files,
    generation,
    sealed,
    seed,
)

ESSAY = Assignment("Essay 2", "Write.", None, START + 3 * DAY, ZONE, 1_000)
NONCE = seed("nonce")


def keep(class_: Class, replaces: int | None = None, plan: Plan | None = None) -> int:
    """The teacher keeps a draft."""
    return class_.world.do(class_.teacher, DraftKeep(class_.course, replaces, sealed(), plan))


def kept(class_: Class) -> list[int]:
    """The course's drafts."""
    return [row.draft for row in drafts(class_.world.db, class_.course)]


def planned(class_: Class, after: int = HOUR, what: Assignment = ESSAY) -> tuple[int, AssignmentPublish]:
    """The teacher plans an assignment; what a keeper says when its time has come."""
    said = proof(AssignmentPublish.KIND, what, NONCE)
    draft = keep(class_, plan=Plan(class_.world.now + after, said, (Slot(MACHINE_A, b"key"),)))
    return draft, AssignmentPublish(class_.course, what, FromDraft(draft, NONCE))


def test_two_who_change_the_same_draft_lose_nothing(class_: Class) -> None:
    first = keep(class_)
    second = keep(class_, first)
    third = keep(class_, first, Plan(START + DAY, seed("proof"), ()))
    rows = drafts(class_.world.db, class_.course)
    assert [(row.draft, row.conflicting, row.planned) for row in rows] == [
        (second, False, None),
        (third, True, None),  # both planned, the class would see two
    ]


def test_staff_replace_and_delete_no_draft_of_another_course(class_: Class) -> None:
    world, stranger = class_.world, class_.other_teacher
    draft = keep(class_)
    elsewhere = world.course(stranger)
    world.do(stranger, DraftKeep(elsewhere, draft, sealed()))
    assert world.refusal(stranger, DraftDrop(draft)) is Outcome.NOT_STAFF
    assert kept(class_) == [draft]


def test_a_draft_is_published_once(class_: Class) -> None:
    world = class_.world
    draft = keep(class_)
    publish = AssignmentPublish(class_.course, ESSAY, FromDraft(draft, NONCE))
    made = world.do(class_.teacher, publish)
    assert kept(class_) == []
    assert assignments.assignment(world.db, made)[0].content == ESSAY
    assert world.refusal(class_.teacher, publish) is Outcome.UNKNOWN_DRAFT
    assert world.refusal(class_.teacher, DraftDrop(draft)) is Outcome.UNKNOWN_DRAFT


def test_what_is_planned_appears_at_its_time_and_not_before(class_: Class) -> None:
    world = class_.world
    draft, publish = planned(class_)
    assert due_drafts(world.db, world.now) == []
    assert world.refusal(MACHINE_A, publish) is Outcome.TOO_EARLY
    world.now += HOUR
    assert [row.draft for row in due_drafts(world.db, world.now)] == [draft]
    world.do(MACHINE_A, publish)
    (row,) = assignments.assignment(world.db, draft)
    assert (row.content, row.published) == (ESSAY, world.now)
    assert kept(class_) == []
    sentence = "The machine A published the assignment “Essay 2” in “History”, as Tess Teacher had planned."
    assert world.audit(1)[0].sentence == sentence
    assert world.refusal(MACHINE_A, publish) is Outcome.UNKNOWN_DRAFT, "two keepers did it at once"


@pytest.mark.parametrize("gone", ["off the staff", "switched off"])
def test_what_is_planned_appears_though_its_author_has_left(class_: Class, gone: str) -> None:
    world = class_.world
    draft, publish = planned(class_)
    staff = generation(class_.teacher, class_.other_teacher, number=2)
    world.do(class_.teacher, CourseStaff(class_.course, staff))
    world.do(class_.other_teacher, CourseStaff(class_.course, generation(class_.other_teacher, number=3)))
    if gone == "switched off":
        world.do(ADMIN, PersonSetActive(class_.teacher, False))
    world.now += HOUR
    world.do(MACHINE_A, publish)
    assert assignments.assignment(world.db, draft)[0].content == ESSAY


def test_a_machine_publishes_nothing_but_what_is_planned(class_: Class) -> None:
    """Neither other words, nor another kind, nor what staff changed or deleted since."""
    world, course = class_.world, class_.course
    draft, publish = planned(class_)
    world.now += HOUR
    came = FromDraft(draft, NONCE)
    for wrong, why in (
        (replace(publish, draft=None), Outcome.WRONG_AUTHOR),
        (replace(publish, content=replace(ESSAY, due=START)), Outcome.NOT_PLANNED),
        (replace(publish, draft=FromDraft(draft, seed("another"))), Outcome.NOT_PLANNED),
        (replace(publish, draft=FromDraft(keep(class_), NONCE)), Outcome.NOT_PLANNED),
        (AnnouncementPublish(course, Announcement("Essay 2", "Write."), came), Outcome.NOT_PLANNED),
        (AnnouncementPublish(None, Announcement("Essay 2", "Write."), came), Outcome.UNKNOWN_PERSON),
    ):
        assert world.refusal(MACHINE_A, wrong) is why
    world.do(ADMIN, CourseArchive(course, True))
    assert due_drafts(world.db, world.now) == []
    assert world.refusal(MACHINE_A, publish) is Outcome.COURSE_ARCHIVED
    world.do(ADMIN, CourseArchive(course, False))
    keep(class_, draft)
    assert world.refusal(MACHINE_A, publish) is Outcome.UNKNOWN_DRAFT


def test_what_nobody_worked_on_becomes_a_draft_again(class_: Class) -> None:
    world, course = class_.world, class_.course
    essay = world.do(class_.teacher, AssignmentPublish(course, ESSAY))
    world.do(class_.teacher, TutorSet(course, essay, None, TutorMode.OFF, None, None, None, ""))
    notes = world.do(class_.teacher, MaterialPublish(course, Material("Notes", files())))
    told = world.do(class_.teacher, AnnouncementPublish(course, Announcement("No class", "")))
    world.do(class_.ann, AnnouncementSeen(told))
    again = [keep(class_, thing) for thing in (essay, notes, told)]
    assert kept(class_) == again
    assert not any(row.conflicting for row in drafts(world.db, course))
    assert [row.assignment for row in assignments.assignments(world.db, course)] == [class_.assignment]
    assert materials.materials(world.db, course, class_.ann) == []
    assert materials.material_manifests(world.db) == [], "no machine keeps its file"
    assert announcements.announcements(world.db, class_.teacher, course) == []
    sentence = "Tess Teacher took back “No class” in “History”: it is a draft again."
    assert world.audit(1)[0].sentence == sentence
    assert world.refusal(class_.ann, world.submission(essay)) is Outcome.UNKNOWN_ASSIGNMENT


def test_what_was_worked_on_or_read_is_not_taken_back(class_: Class) -> None:
    world, course, teacher = class_.world, class_.course, class_.teacher
    touched, asked, graded = (world.assignment(teacher, course) for _ in range(3))
    notes = world.material(teacher, course)
    world.do(class_.ann, SubmissionWithdraw(world.do(class_.ann, world.submission(touched))))
    world.do(class_.ann, world.exchange(course, asked))
    world.draft(teacher, graded, class_.bo)
    world.do(class_.ann, MaterialRead(notes, notes))
    for thing in (touched, asked, graded, notes):
        assert world.refusal(teacher, DraftKeep(course, thing, sealed())) is Outcome.WORKED_ON


def test_a_draft_is_for_staff_alone_and_a_full_course_takes_changes_only(class_: Class) -> None:
    world, teacher, course = class_.world, class_.teacher, class_.course
    assert world.refusal(teacher, DraftKeep(course, None, sealed(student=1))) is Outcome.FOR_STAFF_ONLY
    first = keep(class_)
    for _ in range(limits.DRAFTS - 1):
        keep(class_)
    assert world.refusal(teacher, DraftKeep(course, None, sealed())) is Outcome.TOO_MANY_DRAFTS
    keep(class_, first)


def test_erased_drafts_and_what_came_of_them_replay_the_same(class_: Class) -> None:
    world = class_.world
    _draft, publish = planned(class_)
    at = world.index
    world.now += HOUR
    world.do(MACHINE_A, publish)
    entries = (at, world.index)
    assert {row.position for row in content(world.db, class_.teacher)} >= set(entries)
    world.do(ADMIN, Purge((at,), "Asked for"))
    assert replayed(world, {at}).tables() == world.tables(), "it is proven by what an erasure leaves"
    world.do(ADMIN, Purge((entries[1],), "Asked for"))
    assert replayed(world, entries).tables() == world.tables()
    assert "Essay 2" not in repr(world.tables())


def test_an_erased_plan_is_never_published(class_: Class) -> None:
    world = class_.world
    planned(class_)
    world.do(ADMIN, Purge((world.index,), "Asked for"))
    assert due_drafts(world.db, START + DAY) == []
