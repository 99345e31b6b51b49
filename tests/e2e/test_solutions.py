"""Solutions, drafts and tutor settings stay in force through editing, republishing and course copies."""

import asyncio
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.client.courses import copy, course, drafts, materials, solutions
from lms_desktop.client.questions import tutor_settings
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material, Solutions
from lms_desktop.school.overrides import Allowance
from lms_desktop.school.tutor import TutorMode
from tests.e2e.lab import DAY_MS, Classroom, only_file

SECRET = "The answer to task 1 is forty-two."


async def add_solutions(room: Classroom, folder: Path) -> None:
    (folder / "answers.txt").write_text(SECRET, "utf-8")
    content = Material("Answers", solutions=Solutions(room.assignment))
    await course.add_material(
        room.instructor, course=room.course, content=content, paths=[folder / "answers.txt"]
    )


async def publish_drafts(room: Classroom, number: int) -> course.CourseDetails:
    for draft in await drafts.drafts(room.instructor, course=number):
        await drafts.publish(room.instructor, course=number, content=draft.content, draft=draft)
    return await course.course_page(room.instructor, course=number)


async def switch_tutor_off(room: Classroom, ends_ms: int | None = None) -> None:
    _, setting = await tutor_settings.settings(room.instructor, course=room.course)
    await tutor_settings.set_tutor(room.instructor, setting=setting, mode=TutorMode.OFF, ends_ms=ends_ms)


async def unpublish_assignment(room: Classroom) -> None:
    row = await course.assignment_row(room.instructor, room.assignment)
    await drafts.take_back(room.instructor, course=room.course, thing=room.assignment, content=row.content)


async def copy_course(room: Classroom, plan: copy.CopyPreview | None = None) -> course.CourseDetails:
    plan = plan or await copy.preview(room.instructor, course=room.course, days=364)
    number, batch = await copy.copy_course(room.instructor, plan=plan, content=Course("Next year", "T-2", ""))
    assert (batch.refused, batch.waiting) == ((), 0)
    return await course.course_page(room.instructor, course=number)


def is_on_disk(room: Classroom) -> bool:
    seat = room.school.seats[0]
    seat.stop()
    return any(SECRET.encode() in path.read_bytes() for path in seat.data.rglob("*") if path.is_file())


def test_unreleased_solutions_are_never_stored_in_plaintext(room: Classroom, tmp_path: Path) -> None:
    asyncio.run(add_solutions(room, tmp_path))
    assert len(asyncio.run(copy_course(room)).drafts) == 1
    assert not is_on_disk(room)
    asyncio.run(room.school.seats[0].restart())
    asyncio.run(publish_drafts(room, room.course))
    assert is_on_disk(room)


def test_marking_a_published_page_as_solutions_hides_it_and_encrypts_the_edit(room: Classroom) -> None:
    async def scenario() -> None:
        page = Material("Answers", text="Coming soon")
        number = (await course.add_material(room.instructor, course=room.course, content=page)).made
        await course.open_material(room.students[0], material=number)
        edited = replace(page, text=SECRET, solutions=Solutions(room.assignment))
        await course.edit_material(room.instructor, material=number, replaces=number, content=edited)
        assert (await course.course_page(room.students[0], course=room.course)).materials == ()
        assert [draft.content for draft in await drafts.drafts(room.instructor, course=room.course)] == [
            edited
        ]

    asyncio.run(scenario())
    assert not is_on_disk(room)


def test_the_last_deadline_includes_extensions_except_those_of_exempt_students(room: Classroom) -> None:
    row = asyncio.run(course.assignment_row(room.instructor, room.assignment))
    due = row.content.due
    allowances = (
        Allowance(row.assignment, 1, due + 2, False),
        Allowance(row.assignment, 2, due + 1, False),
        Allowance(row.assignment, 3, due + 9, True),
        Allowance(row.assignment + 1, 1, due + 9, False),
    )
    assert solutions.last_deadlines([row], allowances) == {row.stable_id: due + 2}


def test_republishing_keeps_the_tutor_setting_and_the_link_from_solutions(room: Classroom) -> None:
    async def scenario() -> None:
        await switch_tutor_off(room)
        await unpublish_assignment(room)
        (draft,) = await drafts.drafts(room.instructor, course=room.course)
        await drafts.keep(room.instructor, course=room.course, content=draft.content, draft=draft)
        (row,) = (await publish_drafts(room, room.course)).assignments
        assert row.stable_id == room.assignment != row.assignment
        _, setting = await tutor_settings.settings(room.instructor, course=room.course)
        assert setting.mode is TutorMode.OFF

    asyncio.run(scenario())


def test_a_copy_hides_released_solutions_and_keeps_their_section(room: Classroom, tmp_path: Path) -> None:
    async def scenario() -> None:
        await add_solutions(room, tmp_path)
        await publish_drafts(room, room.course)
        await materials.begin_section(room.instructor, course=room.course, title="Week 2")
        copied = await copy_course(room)
        assert copied.materials == ()
        (material,) = (await publish_drafts(room, copied.row.course)).materials
        assert material.content.solutions == Solutions(copied.assignments[0].stable_id)
        assert material.place < copied.sections[0].place

    asyncio.run(scenario())


def test_a_copy_keeps_drafts_with_their_files_and_tutor_settings(room: Classroom, tmp_path: Path) -> None:
    async def scenario() -> None:
        tomorrow = await room.instructor.now_ms() + DAY_MS
        await switch_tutor_off(room, ends_ms=tomorrow)
        await add_solutions(room, tmp_path)
        await unpublish_assignment(room)
        copied = await copy_course(room)
        assert (copied.assignments, copied.materials) == ((), ())
        (material,) = (await publish_drafts(room, copied.row.course)).materials
        files = await course.open_material(room.instructor, material=material.material)
        assert await only_file(files) == SECRET.encode()
        _, setting = await tutor_settings.settings(room.instructor, course=copied.row.course)
        assert (setting.mode, setting.ends) == (
            TutorMode.OFF,
            copy.shift(tomorrow, 364, room.instructor.zone)[0],
        )

    asyncio.run(scenario())


def test_a_copy_schedules_what_was_published_during_the_term(room: Classroom) -> None:
    async def scenario() -> None:
        staff = room.instructor
        number = (
            await course.add_material(staff, course=room.course, content=Material("Week 9", text="."))
        ).made
        published = (await course.material_row(staff, number)).published
        copied = await copy_course(room, await copy.preview(staff, course=room.course, days=364, setup_ms=0))
        assert (len(copied.assignments), copied.materials) == (1, ())
        assert [draft.row.planned for draft in copied.drafts] == [copy.shift(published, 364, staff.zone)[0]]
        assert (await copy.preview(staff, course=room.course, days=364, setup_ms=None)).draft_count == 0

    asyncio.run(scenario())


def test_a_copy_hides_items_whose_new_publication_time_has_passed(room: Classroom) -> None:
    async def scenario() -> None:
        staff, test = room.instructor, Material("Final test", text=".")
        await course.add_material(staff, course=room.course, content=test)
        await drafts.keep(staff, course=room.course, content=test, at=await staff.now_ms() + DAY_MS)
        copied = await copy_course(room, await copy.preview(staff, course=room.course, days=-7, setup_ms=0))
        assert copied.materials == ()
        assert [draft.row.planned for draft in copied.drafts] == [None, None]

    asyncio.run(scenario())


def test_unpublished_solutions_are_closed_to_the_tutor_again(room: Classroom, tmp_path: Path) -> None:
    async def scenario() -> None:
        staff = room.instructor
        await add_solutions(room, tmp_path)
        (draft,) = await drafts.drafts(staff, course=room.course)
        opened = replace(draft.content, solutions=Solutions(room.assignment, opened=True))
        sent = await drafts.publish(staff, course=room.course, content=opened, draft=draft)
        await drafts.take_back(staff, course=room.course, thing=sent.made, content=opened)
        (material,) = (await publish_drafts(room, room.course)).materials
        assert material.content.solutions == Solutions(room.assignment, opened=False)

    asyncio.run(scenario())


def test_undoing_a_publication_keeps_the_uploaded_files(room: Classroom, tmp_path: Path) -> None:
    async def scenario() -> None:
        staff, paths = room.instructor, [tmp_path / "answers.txt"]
        sent = await course.add_material(staff, course=room.course, content=Material("Oops"), paths=paths)
        await drafts.undo_publish(staff, course=room.course, sent=sent, kind=Material)
        (material,) = (await publish_drafts(room, room.course)).materials
        assert (
            await only_file(await course.open_material(staff, material=material.material)) == SECRET.encode()
        )

    (tmp_path / "answers.txt").write_text(SECRET, "utf-8")
    asyncio.run(scenario())
