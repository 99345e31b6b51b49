"""One laptop that stays switched off keeps a school on an earlier rules version."""

import asyncio
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest
from msgspec.structs import replace

from lms_desktop import wire
from lms_desktop.client.courses import announcements, course, drafts, extensions, published_files
from lms_desktop.client.courses.published_files import clean_published_files
from lms_desktop.client.courses.scheduled_files import clean_scheduled_files
from lms_desktop.client.errors import FeatureUnavailableError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.machines.updates import load_update_progress, upgrade_rules_version
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.unread_assignments import mark_assignment_seen
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import AssignmentSeen
from lms_desktop.school.courses.materials import Material, MaterialRow, list_materials
from tests.documents import office_files
from tests.e2e.lab import HOUR_MS, Classroom, create_classroom, new_assignment, submit_file
from tests.e2e.laptop import Laptop, create_laptop_node, join_laptop
from tests.node.launcher import node_command
from tests.support.async_tests import async_test
from tests.support.courses.earlier_uploads import read_drafts, upload_half_cleaned
from tests.support.grades.gradebook import paste, percents, release
from tests.support.inbox import load_inbox
from tests.support.polling import eventually
from tests.support.quizzes.scheduled_quizzes import SLOT, write_quiz
from tests.upgrade.lab import wait_until_held_back_by


async def update_all_but_the_laptop(laptop: Laptop) -> None:
    room = laptop.classroom
    laptop.node.stop()
    (storage,) = room.school.nodes
    storage.stop()
    storage.command = node_command()
    await storage.restart()
    await wait_for_voters((storage,))
    await wait_until_held_back_by(room.admin, laptop.node.name)


@pytest.fixture
def room(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Classroom]:
    """A school that its laptop keeps on the rules version that is the test's parameter."""
    with closing(DemoSchool(tmp_path, ("A",), command=node_command(rules_version=request.param))) as school:
        with patch.object(wire, "RULES_VERSION", request.param):
            room = asyncio.run(create_classroom(school))
        with closing(create_laptop_node(school)) as node:
            asyncio.run(join_laptop(node, school, room.admin))
            asyncio.run(update_all_but_the_laptop(Laptop(room, node)))
            yield room


async def read_everything(room: Classroom) -> None:
    student = room.students[0]
    details = await load_assignment_details(student, assignment=room.assignment)
    await mark_assignment_seen(student, details.deadline.status)
    await announcements.publish(room.instructor, course=room.course, content=Announcement("Trip", "Friday."))
    for row in await announcements.list_announcements(student, room.course):
        await announcements.mark_seen(student, row)


async def submit_and_grade(room: Classroom) -> None:
    essay = room.school.folder / "essay.txt"
    essay.write_text("An essay.")
    await submit_file(room.students[0], room.assignment, essay)
    await paste(room, "18")
    await release(room, room.assignment)
    assert await percents(room) == [9000]


async def schedule_quiz(room: Classroom) -> None:
    bank, draft = await write_quiz(room)
    await publish_quiz_draft(bank, SLOT, draft, publish_at=await bank.session.now_ms() + HOUR_MS)


async def close_assignment(room: Classroom) -> None:
    await extensions.close_assignment(room.instructor, assignment=await new_assignment(room))


@pytest.mark.parametrize("room", [wire.RULES_VERSION - 1], indirect=True)
@async_test
async def test_a_lesson_needs_nothing_of_the_newest_version(room: Classroom) -> None:
    await read_everything(room)

    async def is_quiet() -> bool:
        return not await load_inbox(room.students[0])

    await eventually(is_quiet)
    for action in (submit_and_grade, schedule_quiz, close_assignment):
        await action(room)
    assert (await load_update_progress(room.admin)).rules_version == wire.RULES_VERSION - 1


@pytest.mark.parametrize("room", [1], indirect=True)
@async_test
async def test_a_newer_option_names_the_laptop_and_works_after_enable_now(room: Classroom) -> None:
    student = room.students[0]
    await read_everything(room)
    assert AssignmentSeen.KIND not in [item.kind for item in await student.outbox()]
    await submit_and_grade(room)
    for action in (schedule_quiz, close_assignment):
        with pytest.raises(FeatureUnavailableError, match=r"(?s)needs updating on: laptop\..*Enable now"):
            await action(room)

    await upgrade_rules_version(room.admin)
    assert (await load_update_progress(room.admin)).rules_version == wire.RULES_VERSION
    for action in (schedule_quiz, close_assignment):
        await action(room)


@pytest.mark.parametrize("room", [3], indirect=True)
@async_test
async def test_files_that_were_scheduled_before_the_update_lose_their_hidden_content(room, tmp_path):
    teacher = room.instructor
    publish_at = await teacher.now_ms() + HOUR_MS
    for name, data in (("deck.pptx", office_files.pptx()), ("marks.xlsx", office_files.xlsx())):
        (tmp_path / name).write_bytes(data)
        files = await drafts.validate_files([tmp_path / name])
        with patch.object(drafts, "find_files_to_clean", AsyncMock(return_value=[])):  # as in 0.5.0
            content = Material(name)
            await drafts.save_draft(
                teacher, course=room.course, content=content, files=files, publish_at=publish_at
            )
    await upgrade_rules_version(room.admin)

    cancelled, cleaned = [warning async for warning in clean_scheduled_files(teacher)]
    assert cancelled.startswith("“marks.xlsx” is no longer scheduled.")
    assert "hidden content of their files: deck.pptx. " in cleaned
    (scheduled,) = [
        each for each in await drafts.list_drafts(teacher, course=room.course) if each.row.scheduled_at
    ]
    assert (scheduled.content.title, scheduled.row.scheduled_at) == ("deck.pptx", publish_at)
    stored = drafts.get_draft_files(teacher, scheduled)
    parts = office_files.unzipped(await stored.read(stored.files[0]))
    assert not any(office_files.SECRET.encode() in part for part in parts.values())
    assert [warning async for warning in clean_scheduled_files(teacher)] == []


@pytest.mark.parametrize("room", [2], indirect=True)
@async_test
async def test_hidden_content_that_is_due_before_an_instructor_signs_in_is_held_back(room, tmp_path):
    teacher = room.instructor
    overdue = await teacher.now_ms() - HOUR_MS
    contents = {
        "deck.pptx": office_files.pptx(),
        "marks.xlsx": office_files.xlsx(),
        "table.xlsx": office_files.workbook_of(office_files.TABLE),
    }
    (tmp_path / "about.txt").write_text("This file comes first.")
    for name, data in contents.items():
        (tmp_path / name).write_bytes(data)
        files = await drafts.validate_files([tmp_path / "about.txt", tmp_path / name])
        with patch.object(drafts, "find_files_to_clean", AsyncMock(return_value=[])):  # as in 0.5.0
            await drafts.save_draft(
                teacher, course=room.course, content=Material(name), files=files, publish_at=overdue
            )

    async def published() -> dict[str, MaterialRow]:
        rows = await teacher.query(list_materials, room.course, teacher.person.number)
        return {row.content.title: row for row in rows if row.content.title in contents}

    await eventually(published)  # The node takes the drafts in order, so it has seen them all.
    for _sign_in in range(2):
        await drafts.publish_overdue(teacher, course=room.course)
    assert (await published()).keys() == {"table.xlsx"}

    cancelled, cleaned = [warning async for warning in clean_scheduled_files(teacher)]
    assert cancelled.startswith("“marks.xlsx” is no longer scheduled.")
    assert "hidden content of their files: deck.pptx. " in cleaned

    async def has_deck() -> bool:
        return "deck.pptx" in await published()

    await eventually(has_deck)
    files = (await published())["deck.pptx"].content.files
    stored = StoredFiles(teacher.link, files.manifest, None, files.files, ())
    parts = office_files.unzipped(await stored.read(stored.files[1]))
    assert not any(office_files.SECRET.encode() in part for part in parts.values())


@pytest.mark.parametrize("room", [3], indirect=True)
@async_test
async def test_files_that_were_published_before_the_update_lose_their_hidden_content(room, tmp_path):
    teacher, student = room.instructor, room.students[0]
    contents = {
        "deck.pptx": office_files.pptx(),
        "marks.xlsx": office_files.xlsx(),
        "sheet.docx": office_files.docx(),
        "chosen.pptx": office_files.zipped({**office_files.unzipped(office_files.pptx()), "other": b""}),
    }
    for name, data in contents.items():
        (tmp_path / name).write_bytes(data)
    deck, marks, sheet, chosen = [(await drafts.validate_files([tmp_path / name]))[0] for name in contents]

    async def publish(content, *files, unchanged=()) -> int:
        sent = await drafts.publish(
            teacher, course=room.course, content=content, files=files, unchanged=unchanged
        )
        return sent.record_id

    async def read(stored: StoredFiles) -> list[bytes]:
        return [await stored.read(file) for file in stored.files]

    def has_secret(data: bytes) -> bool:
        return any(office_files.SECRET.encode() in part for part in office_files.unzipped(data).values())

    with_notes = await publish(Material("With notes"), chosen, unchanged={chosen.file.sha256})
    with patch.object(drafts, "find_files_to_clean", AsyncMock(return_value=[])):  # It found nothing.
        lecture = await publish(Material("Lecture"), deck, marks)
        homework = await publish((await course.get_assignment(teacher, room.assignment)).content, sheet)
    await upgrade_rules_version(room.admin)
    row = await course.get_material(teacher, lecture)
    renamed = replace(row.content, title="Lecture 1")
    await course.edit_material(teacher, material=lecture, replaces=row.revision, content=renamed)

    cleaned, uncleaned = [warning async for warning in clean_published_files(teacher)]
    assert "Lecture 1" in cleaned
    assert "cannot be left out: Lecture 1." in uncleaned
    slides, workbook = await read(await course.open_material(student, material=lecture))
    (document,) = await read(await course.open_assignment(student, assignment=homework))
    assert not has_secret(slides)
    assert not has_secret(document)
    assert workbook == contents["marks.xlsx"]
    assert await read(await course.open_material(student, material=with_notes)) == [contents["chosen.pptx"]]
    originals = [
        drafts.get_draft_files(teacher, each)
        for each in await drafts.list_drafts(teacher, course=room.course)
    ]
    assert {(await read(each))[0] for each in originals} == {contents["deck.pptx"], contents["sheet.docx"]}
    assert [warning async for warning in clean_published_files(teacher)] == []


@pytest.mark.parametrize("room", [3], indirect=True)
@async_test
async def test_interrupted_cleaning_keeps_the_original_and_is_still_reported(room, tmp_path):
    teacher = room.instructor
    versions = await upload_half_cleaned(drafts.publish, teacher, room.course, "Lecture", tmp_path)
    await upgrade_rules_version(room.admin)
    for step in ("send_edit", "save_checked"):
        with (
            patch.object(published_files, step, AsyncMock(side_effect=asyncio.CancelledError)),
            pytest.raises(asyncio.CancelledError),
        ):
            _unseen = [warning async for warning in clean_published_files(teacher)]

    (warning,) = [warning async for warning in clean_published_files(teacher)]
    assert "Lecture" in warning
    assert sorted(await read_drafts(teacher, room.course)) == sorted(versions)
    assert [warning async for warning in clean_published_files(teacher)] == []
