"""The rules that keep a scanned page with one student."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.audit.audit import list_erasable_entries
from lms_desktop.school.courses.assignments import AssignmentArchive, AssignmentEdit, AssignmentPublish
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.grading.offline import grading_file_sizes
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.placements import (
    MAX_EDITS_PER_COMMAND,
    MAX_PILE_PAGES,
    SCANNED_PAGE,
    SCRIPT,
    PageEdit,
    PageState,
    PileDelete,
    PileEdit,
    list_placements,
)
from lms_desktop.school.paper.scans import LostPage
from lms_desktop.school.people.erasures import scheduled_erasures
from lms_desktop.school.records import RecordDelete, RecordSave, linked_blob_manifests, list_records
from lms_desktop.school.schema import AttachedBlob
from lms_desktop.school.waits import WaitCancel, list_waits
from lms_desktop.school.year_files import list_file_uses
from tests.school.sample_assignments import ESSAY, PAPER
from tests.school.world import Classroom, fake_encrypted_item, seed


@pytest.fixture
def classroom(classroom: Classroom) -> Classroom:
    command = AssignmentPublish(classroom.course, PAPER)
    classroom.assignment = classroom.world.accept(classroom.instructor, command)
    return classroom


def scan(room: Classroom, page: int) -> RecordSave:
    blob = AttachedBlob(seed(f"page {page}"), 100)
    return RecordSave(
        SCANNED_PAGE, room.course, room.assignment, None, page, None, fake_encrypted_item(), blob
    )


def place(room: Classroom, *edits: PageEdit, is_import: bool = False) -> None:
    room.world.accept(room.instructor, PileEdit(room.assignment, edits, is_import))


def script(room: Classroom, student: int, *pages: int, is_released: bool = False) -> RecordSave:
    content = fake_encrypted_item(student=1) if is_released else fake_encrypted_item()
    return RecordSave(SCRIPT, room.course, room.assignment, student, 0, None, content, parts=pages)


def versions(room: Classroom) -> list[int]:
    return [row.item for row in list_records(room.world.db, SCRIPT, 0, room.course, history=True)]


def test_a_script_cannot_have_anothers_or_a_discarded_page(classroom: Classroom) -> None:
    ann = classroom.ann
    place(classroom, PageEdit(1, classroom.bo), PageEdit(2, ann, state=PageState.DISCARDED), PageEdit(3))
    place(classroom, PageEdit(4, ann, state=PageState.REPLACED))
    for page in (1, 2, 3, 4):
        assert (
            classroom.world.reject(classroom.instructor, script(classroom, ann, page)) is Outcome.PAGE_MOVED
        )


def test_a_move_deletes_the_versions_with_the_page_and_earlier_unreleased_ones(classroom: Classroom) -> None:
    ann = classroom.ann
    place(classroom, *(PageEdit(page, ann) for page in (1, 2, 3)))
    saves = (
        script(classroom, ann, 1, is_released=True),
        script(classroom, ann, 1, 2),
        script(classroom, ann, 1, 3),
        script(classroom, ann, 1),
    )
    released, *_others, newest = (classroom.world.accept(classroom.instructor, save) for save in saves)
    place(classroom, PageEdit(1, ann, rank=2), PageEdit(2, state=PageState.REPLACED))
    assert len(versions(classroom)) == 4
    place(classroom, PageEdit(3, classroom.bo))
    assert versions(classroom) == [released, newest]
    place(classroom, PageEdit(1, state=PageState.DISCARDED))
    assert versions(classroom) == []


def test_an_import_never_overrides_a_decision(classroom: Classroom) -> None:
    place(classroom, PageEdit(1, classroom.bo))
    place(classroom, PageEdit(1, classroom.ann), is_import=True)
    (row,) = list_placements(classroom.world.db, classroom.assignment)
    assert (row.student, row.is_stored) == (classroom.bo, False)


def test_pages_go_only_to_students_of_the_course(classroom: Classroom) -> None:
    command = PileEdit(classroom.assignment, (PageEdit(1, classroom.ann), PageEdit(2, classroom.outsider)))
    classroom.world.reject(classroom.instructor, command)
    assert list_placements(classroom.world.db, classroom.assignment) == []


def test_a_full_pile_takes_no_new_page_but_can_be_sorted(classroom: Classroom) -> None:
    for start in range(1, MAX_PILE_PAGES, MAX_EDITS_PER_COMMAND):
        place(classroom, *map(PageEdit, range(start, start + MAX_EDITS_PER_COMMAND)))
    command = PileEdit(classroom.assignment, (PageEdit(MAX_PILE_PAGES + 1),))
    assert classroom.world.reject(classroom.instructor, command) is Outcome.PILE_FULL
    place(classroom, PageEdit(1, classroom.ann), PageEdit(2, state=PageState.DISCARDED))
    classroom.world.accept(classroom.instructor, PileDelete(classroom.assignment, (2,)))
    classroom.world.accept(classroom.instructor, command)


def test_laptops_prefetch_the_pages_in_use_and_unreleased_ones_first(classroom: Classroom) -> None:
    world = classroom.world
    ann = classroom.ann
    place(classroom, PageEdit(1, classroom.bo), PageEdit(2, ann), PageEdit(3, ann, state=PageState.DISCARDED))
    for page in (1, 2, 3):
        world.accept(classroom.instructor, scan(classroom, page))
    world.accept(classroom.instructor, script(classroom, ann, 2, is_released=True))
    assert list(grading_file_sizes(world.db, classroom.instructor)) == [seed("page 1"), seed("page 2")]
    world.accept(classroom.instructor, AssignmentArchive(classroom.assignment, True))
    assert grading_file_sizes(world.db, classroom.instructor) == {}


def test_only_pages_out_of_use_are_deleted_and_only_an_import_brings_them_back(classroom: Classroom) -> None:
    world = classroom.world
    teacher = classroom.instructor
    place(classroom, PageEdit(1, classroom.ann, quarter_turns=1))
    world.accept(teacher, scan(classroom, 1))
    stored_at = world.index
    world.accept(teacher, script(classroom, classroom.ann, 1, is_released=True))
    delete = PileDelete(classroom.assignment, (1, 2))
    assert world.reject(teacher, delete) is Outcome.PAGE_IN_USE
    shortcut = PileEdit(classroom.assignment, (PageEdit(1, state=PageState.DELETED),))
    assert world.reject(teacher, shortcut) is Outcome.INVALID

    place(classroom, PageEdit(1, state=PageState.REPLACED))
    world.accept(teacher, delete)
    assert scheduled_erasures(world.db) == []
    world.pass_wait()
    assert (versions(classroom), scheduled_erasures(world.db)) == ([], [stored_at])
    assert list_placements(world.db, classroom.assignment) == []
    restore = PileEdit(classroom.assignment, (PageEdit(1, state=PageState.IN_USE),))
    assert world.reject(teacher, restore) is Outcome.PAGE_DELETED
    assert world.reject(teacher, scan(classroom, 1)) is Outcome.PAGE_DELETED
    assert world.reject(teacher, script(classroom, classroom.ann, 1)) is Outcome.PAGE_MOVED

    place(classroom, PageEdit(1), is_import=True)
    world.accept(teacher, scan(classroom, 1))
    (row,) = list_placements(world.db, classroom.assignment)
    assert (row.student, row.quarter_turns, row.state) == (0, 0, PageState.IN_USE)


@pytest.mark.parametrize("is_unpublished", [True, False])
def test_an_assignment_is_free_again_once_its_scans_are_deleted(
    classroom: Classroom, is_unpublished: bool
) -> None:
    world = classroom.world
    teacher = classroom.instructor
    assignment = classroom.assignment
    unpublish = DraftSave(classroom.course, assignment, fake_encrypted_item())
    change = unpublish if is_unpublished else AssignmentEdit(assignment, assignment, ESSAY)
    place(classroom, PageEdit(1, state=PageState.DISCARDED), PageEdit(2))  # Page 2's import has crashed.
    world.accept(teacher, scan(classroom, 1))
    world.accept(teacher, replace(script(classroom, classroom.ann), type=LostPage.TYPE))
    assert world.reject(teacher, change) is Outcome.HAS_SCANS
    world.accept(teacher, PileDelete(assignment, (1,)))
    world.accept(teacher, change)
    world.reject(teacher, scan(classroom, 2))
    world.reject(teacher, PileEdit(assignment, (PageEdit(3),), is_import=True))


def test_an_absence_that_waited_offline_does_not_replace_a_script(classroom: Classroom) -> None:
    place(classroom, PageEdit(1, classroom.ann))
    absence = script(classroom, classroom.ann)
    classroom.world.accept(classroom.instructor, absence)
    classroom.world.accept(classroom.instructor, script(classroom, classroom.ann, 1))
    assert classroom.world.reject(classroom.instructor, absence) is Outcome.SCRIPT_CONFIRMED


def test_the_courses_instructors_can_stop_the_erasure_of_deleted_scans(classroom: Classroom) -> None:
    world = classroom.world
    place(classroom, PageEdit(1, state=PageState.DISCARDED))
    world.accept(classroom.instructor, scan(classroom, 1))
    world.accept(classroom.instructor, PileDelete(classroom.assignment, (1,)))
    (wait,) = list_waits(world.db)
    world.reject(classroom.other_instructor, WaitCancel(wait.wait))
    world.accept(classroom.instructor, WaitCancel(wait.wait))
    assert "erasure of deleted scans" in world.audit(1)[0].message
    world.pass_wait()
    assert scheduled_erasures(world.db) == []


def test_a_students_erasure_finds_her_removed_and_deleted_scans(classroom: Classroom) -> None:
    world = classroom.world
    place(classroom, PageEdit(1, classroom.ann, state=PageState.DISCARDED))
    item = world.accept(classroom.instructor, scan(classroom, 1))
    stored_at = world.index
    for command in (RecordDelete(classroom.course, (item,)), PileDelete(classroom.assignment, (1,))):
        world.accept(classroom.instructor, command)
        assert stored_at in [row.position for row in list_erasable_entries(world.db, classroom.ann)]


def test_a_removed_script_keeps_its_images_until_one_of_its_pages_is_moved(classroom: Classroom) -> None:
    world = classroom.world
    place(classroom, PageEdit(1, classroom.ann))
    save = replace(script(classroom, classroom.ann, 1), linked_blobs=(seed("page 1"),))
    world.accept(
        classroom.instructor, RecordDelete(classroom.course, (world.accept(classroom.instructor, save),))
    )
    assert [use.manifest for use in list_file_uses(world.db, classroom.course)] == [seed("page 1")]
    place(classroom, PageEdit(1, classroom.bo))
    assert linked_blob_manifests(world.db) == []
