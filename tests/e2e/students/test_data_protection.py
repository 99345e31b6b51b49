"""Students' archives and the bulk erasure of leavers, on real nodes. The golden schools cover every type."""

import asyncio
import errno
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from lxml import html

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.audit.erasure import erase
from lms_desktop.client.audit.retention import ErasureInterruptedError, erase_leavers, load_overdue_leavers
from lms_desktop.client.courses import course, drafts, extensions
from lms_desktop.client.courses.images import store_image
from lms_desktop.client.errors import (
    FileWriteError,
    InvalidInputError,
    NodeRequestError,
    NodeUnreachableError,
)
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.offline import returned_files
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.messages.threads import ask_instructor
from lms_desktop.client.people import people
from lms_desktop.client.personal_data.export import export_student_data
from lms_desktop.protocol.latest_values import ListValueReplicas
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.audit.audit import list_erasable_entries
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.people.people import PersonSetActive
from tests.e2e.lab import Classroom, new_assignment, submit_file
from tests.support.async_tests import async_test
from tests.support.courses.attendance import mark_lesson
from tests.support.files.archives import export_archive
from tests.support.files.course_exports import png
from tests.support.people.leavers import leave, two_months_later
from tests.support.polling import eventually


async def hand_in(room: Classroom) -> list[int]:
    """Have each student submit and ask something, and return their numbers."""
    for index, student in enumerate(room.students):
        path = room.school.folder / f"مقال #{index}.txt"
        path.write_text(f"Essay {index}")
        await submit_file(student, room.assignment, path)
        await ask_instructor(student, course=room.course, text=f"<script>Question {index}</script>")
    return [student.person.number for student in room.students]


@async_test
async def test_each_role_exports_only_what_it_can_read(classroom: Classroom, tmp_path: Path) -> None:
    first, second = await hand_in(classroom)
    teacher = classroom.instructor
    work = classroom.assignment
    for row in (await load_grading_list(teacher, assignment=work)).rows:
        await save_grade_draft(teacher, assignment=work, row=row, points=100, feedback=f"Draft {row.student}")
        await extensions.set_exemption(
            teacher, assignment=work, students=[row.student], exempt=True, reason=f"Reason {row.student}"
        )
    lesson = LessonKey(await school_today(teacher))
    await mark_lesson(teacher, classroom.course, lesson, {first: Mark.ABSENT, second: Mark.EXCUSED})
    own = await export_archive(classroom.students[0], first, tmp_path)
    with pytest.raises(InvalidInputError):
        await export_archive(classroom.students[1], first, tmp_path)
    await course.unenrol(teacher, course=classroom.course, student=first)
    await people.set_active(classroom.admin, person=first, active=False)
    await course.archive_course(teacher, course=classroom.course)
    staff = await export_archive(teacher, first, tmp_path)
    admin = await export_archive(classroom.admin, first, tmp_path)

    def readers(text: str) -> list[bool]:
        return [text in archive for archive in (own, staff, admin)]

    for text in ("Essay 0", "<script>Question 0", f"Reason {first}"):
        assert readers(text) == [True, True, False], text
    for text in (f"Draft {first}", "Absent", "Not released"):
        assert readers(text) == [False, True, False], text
    classmate = classroom.students[1].person.name
    for text in ("Essay 1", "Question 1", f"Reason {second}", f"Draft {second}", "Excused", classmate):
        assert not any(readers(text)), text
    assert own.omissions == staff.omissions == []
    (omission,) = admin.omissions
    assert teacher.person.name in omission
    assert "deactivated the account" in admin


@async_test
async def test_what_cannot_be_read_is_listed(classroom: Classroom, tmp_path: Path) -> None:
    async def break_off(*_arguments: object) -> Any:
        yield b"Half a file"
        raise NodeRequestError("unavailable", "No computer has it.")

    first, _second = await hand_in(classroom)
    with patch.object(StoredFiles, "stream", break_off):
        archive = await export_archive(classroom.instructor, first, tmp_path)
    assert any("#0.txt: No computer has it." in omission for omission in archive.omissions)
    assert "Half a file" not in archive
    assert "Question 0" in archive

    await extensions.set_exemption(
        classroom.instructor, assignment=classroom.assignment, students=[first], exempt=True, reason="Ill"
    )
    account = next(row for row in await people.list_accounts(classroom.admin) if row.person == first)
    invitation = await people.reinvite(classroom.admin, person=account)
    reset = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    archive = await export_archive(reset, first, tmp_path)
    headings = [omission.split(" · ")[1].partition(":")[0] for omission in archive.omissions]
    assert headings == ["Submissions", "Messages", "Extensions and exemptions"]


@async_test
async def test_a_file_that_was_returned_by_mistake_is_left_out(classroom: Classroom, tmp_path: Path) -> None:
    first, _second = await hand_in(classroom)
    teacher = classroom.instructor
    work = classroom.assignment
    for text, is_released in (("Work of a classmate", True), ("Own work", True), ("Second look", False)):
        path = tmp_path / f"{text}.txt"
        path.write_text(text)
        rows = (await load_grading_list(teacher, assignment=work)).rows
        row = next(row for row in rows if row.student == first)
        files = await returned_files.upload_returned_files(
            teacher, assignment=work, row=row, files=await drafts.validate_files([path])
        )
        await save_grade_draft(teacher, assignment=work, row=row, points=100, feedback="", returned=files)
        if is_released:
            await release_grades(teacher, preview=await preview_release(teacher, assignment=work))
    for user in (classroom.students[0], teacher):
        archive = await export_archive(user, first, tmp_path)
        assert "Work of a classmate" not in archive
        assert "Own work" in archive
        assert ("Second look" in archive) == (user is teacher)
        (omission,) = archive.omissions
        assert "removed or replaced" in omission


@async_test
async def test_pages_are_formatted_safely_and_in_full(classroom: Classroom, tmp_path: Path) -> None:
    teacher = classroom.instructor
    student = classroom.students[0]
    image = await store_image(teacher, classroom.course, png())
    text = (
        f"**Leaves** need $a<b$ ![A leaf]({image}){{width=50}} [Next](item:5)\n\n"
        "![Web](https://example.org/a.png) ![Disk](../../a.png)\n\n<script>alert(1)</script>"
    )
    for source in (text, "- a\n" * 4100 + "- The end"):
        await drafts.publish(teacher, course=classroom.course, content=Material("Page", None, source))
    archive = await export_archive(student, student.person.number, tmp_path)
    page = html.fromstring(archive.files["index.html"].decode())
    assert page.xpath("//strong/text()") == ["Leaves"]
    assert page.xpath("//img/@alt") == ["A leaf"]
    assert "$a<b$" in archive.text
    assert "The end" in archive.text
    assert b"**Leaves**" in archive.files["data.json"]


@async_test
async def test_an_erased_material_does_not_hide_the_next(classroom: Classroom, tmp_path: Path) -> None:
    teacher = classroom.instructor
    student = classroom.students[0]
    await drafts.publish(teacher, course=classroom.course, content=Material("One", None, "Oversight"))
    entries = await teacher.query(list_erasable_entries, teacher.person.number)
    await erase(classroom.admin, entries=[max(row.position for row in entries)], reason="Private")
    await drafts.publish(teacher, course=classroom.course, content=Material("Two", None, "Second page"))
    archive = await export_archive(student, student.person.number, tmp_path)
    assert "Oversight" not in archive
    assert "Second page" in archive


@async_test
async def test_a_full_disk_or_cancelling_keeps_the_earlier_file(classroom: Classroom, tmp_path: Path) -> None:
    first, _second = await hand_in(classroom)
    student = classroom.students[0]
    path = tmp_path / "stick" / "data.zip"
    path.parent.mkdir()
    path.write_bytes(b"Earlier")
    full = patch.object(shutil, "copyfileobj", side_effect=OSError(errno.ENOSPC, "No space left on device"))
    with full, pytest.raises(FileWriteError, match="free up disk space"):
        await export_student_data(student, student=first, destination=path)
    assert [file.read_bytes() for file in path.parent.iterdir()] == [b"Earlier"]

    def cancel(_name: str) -> None:
        task.cancel()

    task = asyncio.create_task(
        export_student_data(student, student=first, destination=path, on_progress=cancel)
    )
    with pytest.raises(asyncio.CancelledError):
        await task
    assert [file.read_bytes() for file in path.parent.iterdir()] == [b"Earlier"]
    assert "Essay 0" in await export_archive(student, first, path.parent)


@async_test
async def test_an_interrupted_erasure_is_finished_by_repeating_it(
    classroom: Classroom, tmp_path: Path
) -> None:
    admin = classroom.admin
    students = await hand_in(classroom)
    await leave(admin, students)
    send = admin.send
    remaining = 0

    async def send_a_few(command: Any, **options: Any) -> Any:
        nonlocal remaining
        if not remaining:
            raise NodeUnreachableError("Stopped")
        remaining -= 1
        return await send(command, **options)

    with two_months_later(admin):
        for commands, finished in ((1, 0), (2, 0), (4, 1)):
            remaining = commands
            stopped = pytest.raises(ErasureInterruptedError, match=f"{finished} of 2")
            with patch.object(admin, "send", send_a_few), stopped:
                await erase_leavers(admin, await load_overdue_leavers(admin), reason="Left")
        assert await erase_leavers(admin, await load_overdue_leavers(admin), reason="Left") == []
        assert await load_overdue_leavers(admin) == []
    for index, student in enumerate(classroom.students):
        for user in (admin, classroom.instructor):
            archive = await export_archive(user, student.person.number, tmp_path)
            assert "Data erased" in archive
            for text in (student.person.name, f"Essay {index}", f"Question {index}"):
                assert text not in archive


@async_test
async def test_those_who_return_during_an_erasure_are_skipped(classroom: Classroom, tmp_path: Path) -> None:
    admin = classroom.admin
    students = await hand_in(classroom)
    await leave(admin, students)
    send = admin.send

    async def return_first(command: Any, **options: Any) -> Any:
        for student in students:
            await send(PersonSetActive(student, True), label="Return")
        return await send(command, **options)

    with two_months_later(admin), patch.object(admin, "send", return_first):
        leavers = await load_overdue_leavers(admin)
        assert await erase_leavers(admin, leavers, reason="Left") == leavers
    for index, student in enumerate(classroom.students):
        archive = await export_archive(student, student.person.number, tmp_path)
        assert f"Essay {index}" in archive
        assert f"Data about {student.person.name}" in archive


@async_test
async def test_without_a_quorum_exports_warn_and_erasures_wait(lab: Classroom, tmp_path: Path) -> None:
    admin = lab.admin
    (student,) = await hand_in(lab)
    await leave(admin, [student])

    async def has_quorum(expected: bool) -> bool:
        return (await admin.status()).quorum == expected

    for node in lab.school.nodes[1:]:
        node.stop()
    await eventually(lambda: has_quorum(False))
    with two_months_later(admin):
        leavers = await load_overdue_leavers(admin)
        with pytest.raises(ErasureInterruptedError, match="Turn on the storage computers"):
            await erase_leavers(admin, leavers, reason="Left")
        assert not await admin.uncommitted_ids()
        archive = await export_archive(lab.instructor, student, tmp_path)
        assert "Question 0" in archive
        assert "Recent changes may be missing" in archive.omissions[0]

        async def is_finished() -> bool:
            with suppress(ErasureInterruptedError, InvalidInputError):  # The election may take several tries.
                await erase_leavers(admin, leavers, reason="Left")
            return not await load_overdue_leavers(admin)

        for node in lab.school.nodes[1:]:
            await node.restart()
        await eventually(is_finished)


@async_test
async def test_cluster_time_that_ran_ahead_makes_nobody_overdue(classroom: Classroom) -> None:
    admin = classroom.admin
    await leave(admin, [classroom.students[0].person.number])
    with patch.object(admin, "now_ms", return_value=2 * await admin.now_ms()):
        assert await load_overdue_leavers(admin) == []


@async_test
async def test_an_export_does_not_wait_for_replicas_once_per_assignment(
    classroom: Classroom, tmp_path: Path
) -> None:
    mia = classroom.students[0]

    async def count_reads() -> int:
        with patch.object(mia.link, "call", wraps=mia.link.call) as call:
            assert (await export_archive(mia, mia.person.number, tmp_path)).omissions == []
        return sum(isinstance(each.args[0], ListValueReplicas) for each in call.call_args_list)

    before = await count_reads()
    for _number in range(3):
        await new_assignment(classroom)
    assert await count_reads() == before > 0
