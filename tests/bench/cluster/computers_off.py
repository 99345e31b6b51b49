"""Working while one, and then two, of three storage computers are off.

Metrics:
    submission_s: With one off, the median time until a small submission is accepted.
    query_N_waiting_ms: With two off, the median time of a query while N of its user's marks wait to sync.
"""

import asyncio
import statistics
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.client.records import prepare_save
from lms_desktop.node.transport.peer_transport import ONLINE_TIMEOUT_MS
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.gradebook.gradebook import ManualGrade
from lms_desktop.school.records import RecordAddress
from tests.e2e.lab import Classroom, submit_file, temporary_classroom


def measure(quick: bool) -> Mapping[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        return asyncio.run(_measure(Path(folder), 3 if quick else 9))


async def _measure(folder: Path, repeats: int) -> Mapping[str, float]:
    async with temporary_classroom(folder / "school", ("A", "B", "C")) as room:
        await _switch_off(room, "B")
        durations = [await _time_submission(room, folder / f"{number}.txt") for number in range(repeats)]
        metrics = {"submission_s": statistics.median(durations)}
        await _switch_off(room, "C")
        for slots in (range(60), range(60, 600)):
            await _queue_marks(room, slots)
            durations = [await _time_query(room) for _repeat in range(3 * repeats)]
            metrics[f"query_{slots.stop}_waiting_ms"] = 1000 * statistics.median(durations)
    return metrics


async def _switch_off(room: Classroom, name: str) -> None:
    room.school.node(name).stop()
    await asyncio.sleep(ONLINE_TIMEOUT_MS / 1000)


async def _time_submission(room: Classroom, path: Path) -> float:
    await asyncio.to_thread(path.write_text, f"The answer in {path.name}", "utf-8")
    started_at = time.perf_counter()
    item = await submit_file(room.students[0], room.assignment, path)
    assert item.code == 0
    return time.perf_counter() - started_at


async def _queue_marks(room: Classroom, slots: range) -> None:
    teacher = room.instructor
    staff = await teacher.decryptor.staff_recipient(room.course)
    commands = []
    for slot in slots:
        address = RecordAddress(room.course, 0, room.students[0].person.number, slot + 1)
        build = await prepare_save(teacher, ManualGrade(100), address, None, release=False, staff=staff)
        commands.append((build, "Mark"))
    await teacher.send_batch(commands)


async def _time_query(room: Classroom) -> float:
    started_at = time.perf_counter()
    await room.instructor.query(get_assignment, room.assignment)
    return time.perf_counter() - started_at
