"""Submissions, downloads and autosaves of six students, through one limited link to the storage nodes.

`wire_x` is the time divided by what the files' own bytes need at the link's rate. `bytes_x` is what crossed
the link in both directions, with headers and all other traffic, divided by the files' size. A run that
reaches its time limit counts as that long, and `unfinished` says how many students were still waiting.

Needs root, `ip`, `iptables`, `nsenter` and `tc`.
"""

import asyncio
import os
import statistics
import tempfile
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value
from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Session
from tests.e2e.lab import submit_file
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.machines.network import REQUIREMENTS, Shape, can_use_namespaces
from tests.support.machines.two_rooms import TwoRoomSchool, read_material, two_room_school
from tests.support.polling import eventually

CLASSROOM = "PQRSTU"
MB = 1_000_000
LIMIT_S = 75.0
QUICK_LIMIT_S = 18.0
IDLE_S = 20.0
"""Long enough to include the keepalive probes of every connection."""
AUTOSAVE_BYTES = 2_000
AUTOSAVE_INTERVAL_S = 0.25
AUTOSAVE_WAIT_S = 10.0


@dataclass(frozen=True, slots=True)
class Run:
    """A link, and the size of each student's file in bytes."""

    name: str
    shape: Shape
    size: int


SUBMISSIONS = (
    Run("submit_100mbit", Shape(100), 5 * MB),
    Run("submit_20mbit", Shape(20), 5 * MB),
    Run("submit_2mbit", Shape(2), MB),
    Run("submit_2mbit_lossy", Shape(2, loss=0.01), MB),
    Run("submit_256kbit", Shape(0.256), MB // 10),
)
QUICK_SUBMISSIONS = (
    Run("submit_100mbit", Shape(100), 5 * MB),
    Run("submit_20mbit", Shape(20), 2 * MB),
    Run("submit_2mbit", Shape(2), MB // 3),
)
DOWNLOAD = Run("open_20mbit", Shape(20), 5 * MB)
AUTOSAVE = Run("autosave_2mbit", Shape(2), 2 * MB)


def measure(quick: bool) -> Mapping[str, float]:
    """Return the time and bytes of each run, the latency of autosaves, and the traffic of an idle class."""
    if not can_use_namespaces():
        raise RuntimeError(f"this benchmark {REQUIREMENTS}")
    use_kdf(derive_quickly)  # Signing in is not measured.
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        return asyncio.run(_measure(Path(folder), quick))


async def _measure(folder: Path, quick: bool) -> dict[str, float]:
    async with two_room_school(folder, classroom=CLASSROOM, students=len(CLASSROOM)) as school:
        lesson = Lesson(school, await school.seat(CLASSROOM), QUICK_LIMIT_S if quick else LIMIT_S)
        metrics = await lesson.download(DOWNLOAD)
        for run in QUICK_SUBMISSIONS if quick else SUBMISSIONS:
            metrics |= await lesson.submit(run)
        metrics |= await lesson.autosave(AUTOSAVE)
        metrics |= await lesson.idle()
    return metrics


@dataclass(frozen=True, slots=True)
class Lesson:
    """The students at their computers. Each measurement starts and ends with nothing left to send."""

    school: TwoRoomSchool
    students: Sequence[Session]
    limit_s: float

    async def submit(self, run: Run) -> dict[str, float]:
        """All students submit at once. The time runs until the last submission is accepted."""
        paths = {student: self.school.random_file(run.size) for student in self.students}

        async def submit(student: Session) -> bool:
            item = await submit_file(student, self.school.lab.assignment, paths[student])
            return item.state.is_settled

        return await self._time(run, submit, run.size * len(self.students))

    async def download(self, run: Run) -> dict[str, float]:
        """All students open the same file at once. The ratios are to one copy of it."""
        path = self.school.random_file(run.size)
        material = await self.school.publish(path)

        async def read(student: Session) -> bool:
            return await read_material(student, material) == path.read_bytes()

        return await self._time(run, read, run.size)

    async def autosave(self, run: Run) -> dict[str, float]:
        """One student autosaves, first on an idle link and then while submitting a file."""
        student = self.students[0]
        writer = ValueWriter(session=student, topic="bench", subject=self.school.lab.assignment, ttl_s=3600)
        self.school.network.shape(self.school.network.uplink, run.shape)
        idle_ms = [await _autosave_ms(writer) for _ in range(5)]
        busy_ms = []
        path = self.school.random_file(run.size)
        upload = asyncio.create_task(submit_file(student, self.school.lab.assignment, path))
        deadline = time.monotonic() + run.shape.wire_s(run.size)
        while time.monotonic() < deadline:
            busy_ms.append(await _autosave_ms(writer))
        await self._drain()
        await upload
        return {
            f"{run.name}_idle_median_ms": statistics.median(idle_ms),
            f"{run.name}_busy_median_ms": statistics.median(busy_ms),
            f"{run.name}_busy_max_ms": max(busy_ms),
        }

    async def idle(self) -> dict[str, float]:
        """Measure the traffic of one computer on which nothing happens, in both directions together."""
        uplink = self.school.network.uplink
        before = uplink.carried_bytes()
        await asyncio.sleep(IDLE_S)
        bits = 8 * (uplink.carried_bytes() - before)
        return {"idle_computer_kbit_per_s": bits / 1000 / IDLE_S / len(self.students)}

    async def _time(
        self, run: Run, work: Callable[[Session], Awaitable[bool]], size: int
    ) -> dict[str, float]:
        async def finishes(student: Session) -> bool:
            try:
                return await asyncio.wait_for(work(student), self.limit_s)
            except ClientError, TimeoutError:
                return False

        uplink = self.school.network.uplink
        self.school.network.shape(uplink, run.shape)
        before = uplink.carried_bytes()
        started_at = time.monotonic()
        finished = await asyncio.gather(*map(finishes, self.students))
        seconds = time.monotonic() - started_at if all(finished) else self.limit_s
        if all(finished):
            await self._drain()  # Further copies may cross the link after a submission is accepted.
        carried = uplink.carried_bytes() - before
        await self._drain()
        return {
            f"{run.name}_s": seconds,
            f"{run.name}_wire_x": seconds / run.shape.wire_s(size),
            f"{run.name}_bytes_x": carried / size,
            f"{run.name}_unfinished": finished.count(False),
        }

    async def _drain(self) -> None:
        """Remove the limit, and wait until all that the students wrote is durable."""

        async def is_drained() -> bool:
            return not any([(await student.status()).unsynced for student in self.students])

        self.school.network.heal()
        await eventually(is_drained, "empty outboxes")


async def _autosave_ms(writer: ValueWriter) -> float:
    """Return how long an autosave takes to become durable, or `AUTOSAVE_WAIT_S` if it takes longer."""
    await asyncio.sleep(AUTOSAVE_INTERVAL_S)
    value = await writer.sign(os.urandom(AUTOSAVE_BYTES))
    started_at = time.monotonic()
    await put_value(writer.session, value, wait_s=AUTOSAVE_WAIT_S)
    return 1000 * (time.monotonic() - started_at)
