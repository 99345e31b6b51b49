"""Builds the school of `school_year --disk`: a storage node, and a copy of its records one week earlier."""

import asyncio
import shutil
import sys
from pathlib import Path

import msgspec

from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, reserve_ports
from tests.bench.school_year.builder import CLASSES, YearBuilder, YearSize
from tests.bench.school_year.school import SchoolYear, running_leader

FULL = YearSize(weeks=40, class_size=140, lecture_size=400)
"""About 160,000 entries, of which the last week has 3%."""
QUICK = YearSize(weeks=4, class_size=5, lecture_size=5)
RESTART_WEEKS = 10
"""A restart renews the teacher's quota, which a year's grades within minutes would exceed."""
LAST_WEEK = "last-week"
"""The subfolder with the earlier copy of the data folder, without the submitted files."""


async def build_disk_school(folder: Path, size: YearSize) -> None:
    """Build the school and a provisioning file in `folder`. `SchoolYear.FILE` is written last."""
    year = SchoolYear(reserve_ports(2))
    async with running_leader(folder, year) as leader:
        builder = YearBuilder(folder, year, leader)
        await builder.create_school(size)
        await builder.provision(folder / PROVISIONING_FILE, guests=False)
        for week in range(1, size.weeks + 1):
            if week == size.weeks:
                await asyncio.to_thread(leader.stop)
                shutil.copytree(leader.data, folder / LAST_WEEK, ignore=shutil.ignore_patterns("blobs"))
                await _restart(leader)
            elif week % RESTART_WEEKS == 0:
                await _restart(leader)
            for course in year.courses[: CLASSES if week % 2 else None]:
                await builder.teach(course, week)
            print(f"week {week}: {(await leader.status()).applied} entries", file=sys.stderr)
    (folder / year.FILE).write_bytes(msgspec.json.encode(year))


async def _restart(leader: DemoNode) -> None:
    await asyncio.to_thread(leader.stop)
    await leader.restart()
    while not (await leader.status()).quorum:  # noqa: ASYNC110
        await asyncio.sleep(0.2)
