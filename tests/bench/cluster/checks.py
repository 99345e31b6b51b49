"""The cost of the recurring checks: how they slow a write, and how fast a removal verifies the files.

Three storage nodes check their files and tables all at once, which is the worst case. Rounds with and without
the checks alternate, and each starts the nodes anew.
"""

import asyncio
import os
import statistics
import tempfile
import time
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

from lms_desktop.client.machines import machines
from lms_desktop.client.machines.file_verification import require_files_elsewhere
from lms_desktop.demo.school import DemoSchool
from lms_desktop.node.checks.state import FILE
from lms_desktop.protocol.local import GetCheckState
from lms_desktop.school.machines.lifecycle import Void
from tests.e2e.lab import Classroom, create_classroom, new_assignment, submit_file
from tests.node.launcher import node_command
from tests.support.polling import eventually
from tests.support.recovery.drills import settle

FILE_BYTES = 2_000_000
WRITES = 60
WRITE_INTERVAL_S = 0.02


def measure(quick: bool) -> Mapping[str, float]:
    with (
        tempfile.TemporaryDirectory() as folder,
        closing(
            DemoSchool(Path(folder), ("A", "B", "C"), command=node_command(tutor_worker=False))
        ) as school,
    ):
        return asyncio.run(_measure(school, files=20 if quick else 200, rounds=3 if quick else 7))


async def _measure(school: DemoSchool, *, files: int, rounds: int) -> Mapping[str, float]:
    room = await create_classroom(school, students=1)
    path = school.folder / "work.bin"
    for number in range(files):
        if number % 10 == 0:
            assignment = await new_assignment(room)
        path.write_bytes(os.urandom(FILE_BYTES))
        await submit_file(room.students[0], assignment, path)
    verified_s = await _time_verification(room)
    idle: list[float] = []
    checking: list[float] = []
    for _round in range(rounds):
        idle += await _time_writes(room, is_checking=False)
        checking += await _time_writes(room, is_checking=True)
    return {
        "write_ms": 1000 * statistics.median(idle),
        "write_during_checks_ms": 1000 * statistics.median(checking),
        "write_during_checks_ratio": statistics.median(checking) / statistics.median(idle),
        "verification_mb_per_s": files * FILE_BYTES / 1e6 / verified_s,
    }


async def _time_verification(room: Classroom) -> float:
    async def load_when_copied() -> machines.MachinesOverview | None:
        overview = await machines.load_overview(room.admin, include_tutors=False)
        return overview if all(row.has_all_files for row in overview.members) else None

    overview = await eventually(load_when_copied)
    started_at = time.perf_counter()
    await require_files_elsewhere(room.admin, overview, overview.members[-1:], lambda _done, _total: None)
    return time.perf_counter() - started_at


async def _time_writes(room: Classroom, *, is_checking: bool) -> list[float]:
    """Return the seconds until each write had committed. It stops once the checks have ended."""
    nodes = room.school.nodes
    for node in nodes:
        node.stop()
        (node.data / FILE).unlink(missing_ok=True)
        node.command = node_command(tutor_worker=False, check_at_once=is_checking)
    await asyncio.gather(*(node.restart() for node in nodes))
    await settle(*nodes)
    await room.admin.send(Void(), label="")
    times = []
    for _write in range(WRITES):
        await asyncio.sleep(WRITE_INTERVAL_S)
        state = await nodes[0].link.call(GetCheckState())
        if state.contents_ms and state.tables_ms:
            break
        started_at = time.perf_counter()
        await room.admin.send(Void(), label="")
        times.append(time.perf_counter() - started_at)
    return times
