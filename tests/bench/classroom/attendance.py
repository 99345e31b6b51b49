"""The bytes that a year of attendance adds to a node's ledger, against one record per student and lesson.

A class of 30 has 180 lessons (20 with `--quick`), and every fifth is corrected afterwards. The baseline has
no corrections, and uses an existing per-student type of the smallest padded size. Both are measured in one
run as the growth of `ledger.db`, which has the log entries and the tables.
"""

import asyncio
import sqlite3
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import closing
from datetime import timedelta
from pathlib import Path

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import load_register, school_today
from lms_desktop.client.batch import BatchWrite, send_all
from lms_desktop.client.records import prepare_save
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.gradebook.gradebook import ManualGrade
from lms_desktop.school.records import RecordAddress
from tests.e2e.lab import Classroom, temporary_classroom
from tests.support.courses.attendance import enrol_class, mark_lesson

STUDENTS = 30


def measure(quick: bool) -> Mapping[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        return asyncio.run(_measure(Path(folder), 20 if quick else 180))


async def _measure(folder: Path, lessons: int) -> Mapping[str, float]:
    async with temporary_classroom(folder) as room:
        await enrol_class(room.admin, room.course, STUDENTS - 1)
        register = await load_register(room.instructor, course=room.course)
        students = [attendee.student for attendee in register.attendees]
        start = _ledger_bytes(room)
        await _save_per_lesson(room, students, lessons)
        middle = _ledger_bytes(room)
        await _save_per_student(room, students, lessons)
        end = _ledger_bytes(room)
    return {
        "per_lesson_kb": (middle - start) / 1000,
        "per_student_kb": (end - middle) / 1000,
        "size_ratio": (middle - start) / (end - middle),
    }


def _ledger_bytes(room: Classroom) -> int:
    path = room.school.nodes[0].data / "ledger.db"
    sql = """
        SELECT (page_count - freelist_count) * page_size
        FROM pragma_page_count, pragma_freelist_count, pragma_page_size"""
    with closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True)) as db:
        return int(db.execute(sql).fetchone()[0])


async def _save_per_lesson(room: Classroom, students: Sequence[int], lessons: int) -> None:
    today = await school_today(room.instructor)
    marks = dict.fromkeys(students, Mark.PRESENT) | dict.fromkeys(students[::10], Mark.ABSENT)
    for number in range(lessons):
        key = LessonKey(today - timedelta(number))
        await mark_lesson(room.instructor, room.course, key, marks)
        if number % 5 == 0:
            await mark_lesson(room.instructor, room.course, key, {students[0]: Mark.LATE})


async def _save_per_student(room: Classroom, students: Sequence[int], lessons: int) -> None:
    staff = await room.instructor.decryptor.staff_recipient(room.course)
    for slot in range(1_000, 1_000 + lessons):
        writes = []
        for student in students:
            address = RecordAddress(room.course, 0, student, slot)
            build = await prepare_save(
                room.instructor, ManualGrade(100), address, None, release=False, staff=staff
            )
            writes.append(BatchWrite(build, "", ""))
        batch = await send_all(room.instructor, writes)
        batch.raise_if_rejected()
        assert not batch.pending_count
