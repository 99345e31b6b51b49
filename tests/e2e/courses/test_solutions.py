"""Solutions, drafts and tutor settings stay in force through editing, republishing and course copies."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import copy, course, drafts, extensions, materials
from lms_desktop.client.courses.dates import get_last_deadlines, shift_by_days
from lms_desktop.client.tutor import tutor_settings
from lms_desktop.school.courses.materials import Material, Solutions, list_materials
from lms_desktop.school.courses.overrides import Accommodation
from lms_desktop.school.deadlines import end_of_minute
from lms_desktop.school.tutor.tutor import TutorMode
from tests.e2e.courses.solutions import SECRET, add_solutions, copy_course, is_on_disk
from tests.e2e.lab import (
    DAY_MS,
    ONE_NODE,
    Classroom,
    copy_classroom,
    edit_from_revision,
    new_assignment,
    read_single_file,
)
from tests.node.launcher import node_command, set_clock
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material
from tests.support.polling import eventually
from tests.support.templates import Templates


async def publish_drafts(classroom: Classroom, number: int) -> course.CourseDetails:
    for draft in await drafts.list_drafts(classroom.instructor, course=number):
        await drafts.publish(classroom.instructor, course=number, content=draft.content, draft=draft)
    return await course.load_course_details(classroom.instructor, course=number)


async def switch_tutor_off(classroom: Classroom, ends_ms: int | None = None) -> None:
    _, setting = await tutor_settings.list_settings(classroom.instructor, course=classroom.course)
    await tutor_settings.update_setting(
        classroom.instructor, setting=setting, mode=TutorMode.OFF, ends_ms=ends_ms
    )


async def unpublish_assignment(classroom: Classroom) -> None:
    row = await course.get_assignment(classroom.instructor, classroom.assignment)
    await drafts.unpublish(
        classroom.instructor, course=classroom.course, item_id=classroom.assignment, content=row.content
    )


@async_test
async def test_unreleased_solutions_are_never_stored_in_plaintext(
    classroom: Classroom, tmp_path: Path
) -> None:
    await add_solutions(classroom, tmp_path)
    assert len((await copy_course(classroom)).drafts) == 1
    assert not is_on_disk(classroom)
    await classroom.school.nodes[0].restart()
    await publish_drafts(classroom, classroom.course)
    assert is_on_disk(classroom)


@async_test
async def test_marking_a_published_page_as_solutions_hides_it_and_encrypts_the_edit(
    classroom: Classroom,
) -> None:
    page = Material("Answered", text="Coming soon")
    number = (await add_material(classroom.instructor, course=classroom.course, content=page)).record_id
    await course.open_material(classroom.students[0], material=number)
    edited = replace(page, text=SECRET, solutions=Solutions(classroom.assignment))
    await course.edit_material(classroom.instructor, material=number, replaces=number, content=edited)
    assert (await course.load_course_details(classroom.students[0], course=classroom.course)).materials == ()
    assert [
        draft.content for draft in await drafts.list_drafts(classroom.instructor, course=classroom.course)
    ] == [edited]
    assert not is_on_disk(classroom)


@async_test
async def test_the_last_deadline_includes_extensions_except_those_of_exempt_students(
    classroom: Classroom,
) -> None:
    row = await course.get_assignment(classroom.instructor, classroom.assignment)
    due = row.content.due
    allowances = (
        Accommodation(row.assignment, 1, due + 2, False),
        Accommodation(row.assignment, 2, due + 1, False),
        Accommodation(row.assignment, 3, due + 9, True),
        Accommodation(row.assignment + 1, 1, due + 9, False),
    )
    assert get_last_deadlines([row], allowances) == {row.stable_id: due + 2}


@async_test
async def test_republishing_keeps_the_tutor_setting_and_the_link_from_solutions(classroom: Classroom) -> None:
    await switch_tutor_off(classroom)
    await unpublish_assignment(classroom)
    (draft,) = await drafts.list_drafts(classroom.instructor, course=classroom.course)
    await drafts.save_draft(classroom.instructor, course=classroom.course, content=draft.content, draft=draft)
    (row,) = (await publish_drafts(classroom, classroom.course)).assignments
    assert row.stable_id == classroom.assignment != row.assignment
    _, setting = await tutor_settings.list_settings(classroom.instructor, course=classroom.course)
    assert setting.mode is TutorMode.OFF


@async_test
async def test_a_copy_hides_released_solutions_and_keeps_their_section(
    classroom: Classroom, tmp_path: Path
) -> None:
    await add_solutions(classroom, tmp_path)
    await publish_drafts(classroom, classroom.course)
    await materials.add_section(classroom.instructor, course=classroom.course, title="Week 2")
    copied = await copy_course(classroom)
    assert copied.materials == ()
    (material,) = (await publish_drafts(classroom, copied.row.course)).materials
    assert material.content.solutions == Solutions(copied.assignments[0].stable_id)
    assert material.sort_order < copied.sections[0].sort_order


@async_test
async def test_a_copy_keeps_drafts_with_their_files_and_tutor_settings(
    classroom: Classroom, tmp_path: Path
) -> None:
    tomorrow = await classroom.instructor.now_ms() + DAY_MS
    await switch_tutor_off(classroom, ends_ms=tomorrow)
    await add_solutions(classroom, tmp_path)
    await unpublish_assignment(classroom)
    copied = await copy_course(classroom)
    assert (copied.assignments, copied.materials) == ((), ())
    (material,) = (await publish_drafts(classroom, copied.row.course)).materials
    files = await course.open_material(classroom.instructor, material=material.material)
    assert await read_single_file(files) == SECRET.encode()
    _, setting = await tutor_settings.list_settings(classroom.instructor, course=copied.row.course)
    assert (setting.mode, setting.ends) == (
        TutorMode.OFF,
        shift_by_days(tomorrow, 364, classroom.instructor.zone)[0],
    )


@async_test
async def test_a_copy_schedules_what_was_published_during_the_term(classroom: Classroom) -> None:
    staff = classroom.instructor
    number = (
        await add_material(staff, course=classroom.course, content=Material("Week 9", text="."))
    ).record_id
    published = (await course.get_material(staff, number)).published
    copied = await copy_course(
        classroom, await copy.preview_copy(staff, course=classroom.course, days=364, setup_ms=0)
    )
    assert (len(copied.assignments), copied.materials) == (1, ())
    assert [draft.row.scheduled_at for draft in copied.drafts] == [
        shift_by_days(published, 364, staff.zone)[0]
    ]
    assert (await copy.preview_copy(staff, course=classroom.course, days=364, setup_ms=None)).draft_count == 0


@async_test
async def test_a_copy_hides_items_whose_new_publication_time_has_passed(classroom: Classroom) -> None:
    staff, test = classroom.instructor, Material("Final test", text=".")
    await add_material(staff, course=classroom.course, content=test)
    await drafts.save_draft(
        staff, course=classroom.course, content=test, publish_at=await staff.now_ms() + DAY_MS
    )
    copied = await copy_course(
        classroom, await copy.preview_copy(staff, course=classroom.course, days=-7, setup_ms=0)
    )
    assert copied.materials == ()
    assert [draft.row.scheduled_at for draft in copied.drafts] == [None, None]


@async_test
async def test_unpublished_solutions_are_closed_to_the_tutor_again(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff = classroom.instructor
    await add_solutions(classroom, tmp_path)
    (draft,) = await drafts.list_drafts(staff, course=classroom.course)
    opened = replace(draft.content, solutions=Solutions(classroom.assignment, opened=True))
    sent = await drafts.publish(staff, course=classroom.course, content=opened, draft=draft)
    await drafts.unpublish(staff, course=classroom.course, item_id=sent.record_id, content=opened)
    (material,) = (await publish_drafts(classroom, classroom.course)).materials
    assert material.content.solutions == Solutions(classroom.assignment, opened=False)


@async_test
async def test_undoing_a_publication_keeps_the_uploaded_files(classroom: Classroom, tmp_path: Path) -> None:
    (tmp_path / "answers.txt").write_text(SECRET, "utf-8")
    staff, paths = classroom.instructor, [tmp_path / "answers.txt"]
    sent = await add_material(staff, course=classroom.course, content=Material("Oops"), paths=paths)
    await drafts.undo_publish(staff, course=classroom.course, sent=sent, kind=Material)
    (material,) = (await publish_drafts(classroom, classroom.course)).materials
    assert (
        await read_single_file(await course.open_material(staff, material=material.material))
        == SECRET.encode()
    )


@pytest.fixture
def room(templates: Templates, tmp_path: Path) -> Iterator[Classroom]:
    """A classroom whose time is set with the file "clock" in `tmp_path`."""
    set_clock(tmp_path / "clock", 0)
    with copy_classroom(
        templates, ONE_NODE, command=node_command(clock_file=str(tmp_path / "clock"))
    ) as room:
        yield room


@async_test
async def test_scheduled_solutions_wait_for_time_granted_later(room: Classroom, tmp_path: Path) -> None:
    clock = tmp_path / "clock"
    staff = room.instructor
    now = await staff.now_ms()
    work = {title: await new_assignment(room) for title in ("extended", "moved", "unchanged")}
    for title, assignment in work.items():
        content = Material(title, text=SECRET, solutions=Solutions(assignment))
        await drafts.save_draft(staff, course=room.course, content=content, publish_at=now + 2 * DAY_MS)
    later = now + 4 * DAY_MS
    students = [room.students[0].person.number]
    await extensions.grant_extension(
        staff, assignment=work["extended"], students=students, due_ms=later, reason=""
    )
    await edit_from_revision(staff, await course.get_assignment(staff, work["moved"]), "Moved", later)

    async def released() -> set[str]:
        rows = await staff.query(list_materials, room.course, staff.person.number)
        return {row.content.title for row in rows} & work.keys()

    set_clock(clock, 3 * DAY_MS)
    await eventually(released)  # The node takes the drafts in order, so it has seen them all.
    await drafts.publish_overdue(staff, course=room.course)
    assert await released() == {"unchanged"}
    waiting = await drafts.list_drafts(staff, course=room.course)
    assert [draft.row.scheduled_at for draft in waiting] == [end_of_minute(later)] * 2

    async def are_all_released() -> bool:
        return await released() == work.keys()

    set_clock(clock, 5 * DAY_MS)
    await eventually(are_all_released)
