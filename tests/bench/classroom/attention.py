"""CPU time of "Needs attention" for six courses of 30 in week 10 (week 2 with `--quick`).

Each course has one graded assignment and five lessons with attendance a week. Times are those of the app and
its node together, as the medians of alternating runs that start with no grade decrypted. With `--folder`, the
school is built there once and reused.

Metrics:
    gradebooks_ms: Loading the six gradebooks with every total.
    attention_ms: The first report, including attendance.
    attention_ratio: The median of their ratios.
    submission_ms: Updating the report after one student's submission.
    flagged_students: How many students the report lists.
"""

import asyncio
import random
import statistics
import tempfile
import time
from collections.abc import Awaitable, Mapping
from datetime import timedelta
from pathlib import Path

import msgspec

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import load_register, school_today
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.students.attention import AttentionTracker
from lms_desktop.demo.nodes import DemoNode, reserve_ports
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.outcomes import Changes
from tests.bench.school_year.builder import CLASSES, YearBuilder, YearSize
from tests.bench.school_year.school import SchoolYear, cpu_ms, running_leader
from tests.support.courses.attendance import mark_lesson
from tests.support.fast_kdf import derive_quickly, use_kdf

CLASS_SIZE = 30
PAIRS = 25
SUBMISSIONS = 30


def measure(quick: bool, folder: Path | None = None) -> Mapping[str, float]:
    """Build or reuse a school and return all metrics."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
        folder = folder or Path(scratch)
        if not (folder / SchoolYear.FILE).exists():
            year = asyncio.run(_build(folder, weeks=2 if quick else 10))
            (folder / SchoolYear.FILE).write_bytes(msgspec.json.encode(year))
        return asyncio.run(_measure(folder, SchoolYear.load(folder)))


async def _sign_in(leader: DemoNode, year: SchoolYear) -> Session:
    return await signin.sign_in(
        leader.link, username="teacher", passphrase=year.passphrases["teacher"], user_data=leader.user_data
    )


async def _build(folder: Path, weeks: int) -> SchoolYear:
    year = SchoolYear(reserve_ports(2))
    async with running_leader(folder, year) as leader:
        builder = YearBuilder(folder, year, leader)
        await builder.create_school(YearSize(weeks, CLASS_SIZE, lecture_size=1))
        teacher = await _sign_in(leader, year)
        for course in year.courses[:CLASSES]:
            for week in range(1, weeks + 1):
                await builder.teach(course, week)
            await _take_attendance(teacher, course.course, weeks)
    return year


async def _take_attendance(teacher: Session, course: int, weeks: int) -> None:
    chance = random.Random(weeks)
    today = await school_today(teacher)
    students = [attendee.student for attendee in (await load_register(teacher, course=course)).attendees]
    for day in (today - timedelta(days) for days in range(7 * weeks)):
        if day.weekday() < 5:
            marks = {student: Mark.ABSENT if chance.random() < 0.05 else Mark.PRESENT for student in students}
            await mark_lesson(teacher, course, LessonKey(day), marks)


async def _time(leader: DemoNode, work: Awaitable[object]) -> float:
    before = 1000 * time.process_time() + cpu_ms(leader.pid)
    await work
    return 1000 * time.process_time() + cpu_ms(leader.pid) - before


async def _measure(folder: Path, year: SchoolYear) -> dict[str, float]:
    courses = [course.course for course in year.courses[:CLASSES]]
    async with running_leader(folder, year) as leader:
        teacher = await _sign_in(leader, year)

        async def load_gradebooks() -> None:
            for course in courses:
                await load_gradebook(teacher, course=course)

        tracker = AttentionTracker(teacher)
        report = await tracker.update()  # also warms up imports, keys and the database
        assert not report.unreadable
        students = [line.student for line in (await load_gradebook(teacher, course=courses[0])).lines]

        async def follow_submissions() -> None:
            for student in students[:SUBMISSIONS]:
                tracker.note_changes(ChangeSet([ChangeScope(Changes.SUBMISSIONS, courses[0], None, student)]))
                await tracker.update()

        pairs = [
            (await _time(leader, load_gradebooks()), await _time(leader, AttentionTracker(teacher).update()))
            for _pair in range(PAIRS)
        ]
        await tracker.update()  # a due date may have passed
        return {
            "gradebooks_ms": statistics.median(gradebooks for gradebooks, _attention in pairs),
            "attention_ms": statistics.median(attention for _gradebooks, attention in pairs),
            "attention_ratio": statistics.median(attention / gradebooks for gradebooks, attention in pairs),
            "submission_ms": await _time(leader, follow_submissions()) / SUBMISSIONS,
            "flagged_students": len(report.students),
        }
