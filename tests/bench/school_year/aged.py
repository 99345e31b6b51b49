"""What a school's age costs: disk space, daily screens, joining and updating.

Two schools have the same class, teacher and yearly work. One is at the end of its first year, and the other
at the end of its fifth. A build without school years archives each year's courses instead of finishing it,
and keeps their files. The clock is not moved, so all work is recent and none is overdue.

Metrics:
    storage_mb: The allocated size of the older school's data folder, after archiving its finished years.
    storage_unarchived_mb: The same before archiving.
    join_ms: CPU time of a new workstation, from the start of its process until it has applied the log.
    update_ms: CPU time of that workstation's update to a release that indexes a table with a row per entry.
    replay_ms: CPU time of an update that must rebuild its tables from its log.
        All three are medians of `WORKSTATIONS` computers.
    *_year1_ms, *_year5_ms, *_growth: CPU time of app and node for a daily task in each school, and their
        ratio. See `aged_window.py`.
"""

import asyncio
import json
import sqlite3
import statistics
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from datetime import date
from pathlib import Path
from typing import NamedTuple

import msgspec

from lms_desktop.client.courses.years import finish_year, new_year, save_calendar
from lms_desktop.client.session import Session
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes, reserve_ports
from lms_desktop.node.storage import migrations
from lms_desktop.node.upgrade import check_versions, open_storage
from lms_desktop.school.deadlines import DAY
from tests.bench.school_year.builder import SNAPSHOT_INTERVAL, YearBuilder
from tests.bench.school_year.school import NODE_COMMAND, TIMEOUT_S, SchoolYear, cpu_ms, running_leader
from tests.e2e.lab import has_blob
from tests.support.recovery.year_archives import archive_year
from tests.support.updates.migrations import ledger_migrations

YEARS = 5
WORKSTATIONS = 3


class AgedSize(NamedTuple):
    """One year's work. Each submission has `padding` bytes besides its text."""

    students: int
    courses: int
    weeks: int
    padding: int = 198_000


FULL = AgedSize(students=12, courses=4, weeks=10)
QUICK = AgedSize(students=3, courses=1, weeks=2)


class AgedBuilder(YearBuilder):
    """Takes one class through consecutive school years, the last of which is the present one."""

    due_after_ms = DAY

    def __init__(self, folder: Path, year: SchoolYear, leader: DemoNode, size: AgedSize) -> None:
        super().__init__(folder, year, leader)
        self.submission_padding = size.padding
        self.year_ids: list[int] = []
        self.leader = leader
        self._size = size
        self._roster = [f"student{number}" for number in range(size.students)]

    def session(self, username: str) -> Session:
        return self._sessions[username]

    async def add_people(self) -> None:
        await self._found_school()
        for username in ("teacher", *self._roster):
            await self._add_person(username)

    async def teach_year(self, years_ago: int) -> None:
        """Finish the running year, if there is one, and teach the next."""
        await self._turn_year(date.today().year - years_ago)
        self._year.courses.clear()
        self._random.seed(1)  # The same students do the same work in every year.
        for number in range(self._size.courses):
            await self._add_course(number, "teacher", self._roster)
        for week in range(1, self._size.weeks + 1):
            for course in self._year.courses:
                await self.teach(course, week)
        (self._folder / SchoolYear.FILE).write_bytes(msgspec.json.encode(self._year))

    async def _turn_year(self, number: int) -> None:
        if self.year_ids:
            await finish_year(self.administrator, self.year_ids[-1])
        year = new_year(str(number), date(number, 1, 1), date(number, 12, 31))
        await save_calendar(self.administrator, [year])
        self.year_ids.append(year.id)


@asynccontextmanager
async def new_school(folder: Path, size: AgedSize) -> AsyncIterator[AgedBuilder]:
    """Run a school that has its people, but no year yet."""
    year = SchoolYear(reserve_ports(2))
    async with running_leader(folder, year) as leader:
        builder = AgedBuilder(folder, year, leader, size)
        await builder.add_people()
        yield builder


async def measure_ages(folder: Path, size: AgedSize) -> dict[str, float]:
    """Build both schools in `folder`, and return all metrics."""
    async with asyncio.timeout(2 * TIMEOUT_S), new_school(folder / "old", size) as old:
        for years_ago in reversed(range(YEARS)):
            await old.teach_year(years_ago)
        metrics = {"storage_unarchived_mb": _allocated_mb(old.leader.data)}
        await _archive_years(old, folder / "drives")
        metrics["storage_mb"] = _allocated_mb(old.leader.data)
        async with new_school(folder / "new", size) as new:
            await new.teach_year(0)
            arguments = map(str, (folder / "new", new.leader.pid, folder / "old", old.leader.pid))
            command = (sys.executable, "-m", f"{__name__}_window", *arguments)
            metrics |= json.loads(await asyncio.to_thread(subprocess.check_output, command))
        samples = [await _measure_workstation(old, folder, f"pc{number}") for number in range(WORKSTATIONS)]
    return metrics | {name: statistics.median(sample[name] for sample in samples) for name in samples[0]}


async def _archive_years(school: AgedBuilder, drives: Path) -> None:
    """Archive the finished years, and wait until the node has deleted their files."""
    freed: set[bytes] = set()
    for year_id in school.year_ids[:-1]:
        freed |= (await archive_year(school.administrator, year_id, drives)).files
    for manifest in freed:
        while has_blob(school.leader, manifest):  # noqa: ASYNC110
            await asyncio.sleep(0.5)


async def _measure_workstation(school: AgedBuilder, folder: Path, name: str) -> dict[str, float]:
    (node,) = create_demo_nodes(folder, (name,), command=(*NODE_COMMAND, "--laptop", "on"))
    with closing(node):
        await school.provision(node.data / PROVISIONING_FILE, guests=False)
        entries = (await school.leader.status()).applied
        await node.restart()
        while (await node.status()).applied <= entries:  # noqa: ASYNC110
            await asyncio.sleep(0.2)
        join_ms = cpu_ms(node.pid)
    with closing(sqlite3.connect(node.data / "ledger.db")) as db, db:
        assert not db.execute("SELECT code FROM ledger_outcomes WHERE code").fetchall()
        db.execute("CREATE TABLE school_of_another_release (id INTEGER)")
    percentages: list[int] = []
    started = cpu_ms(None)
    (await open_storage(node.data, SNAPSHOT_INTERVAL, percentages.append)).close()
    replay_ms = cpu_ms(None) - started
    assert 100 in percentages, "the log was not replayed"
    update_ms = await measure_update(node.data)
    return {"entries": entries, "join_ms": join_ms, "replay_ms": replay_ms, "update_ms": update_ms}


async def measure_update(data: Path) -> float:
    """Return `update_ms` for a stopped node's data folder, which this build cannot open afterwards."""
    with closing(sqlite3.connect(data / "ledger.db")) as db, db:
        (index,) = db.execute("SELECT sql FROM sqlite_master WHERE name = 'ledger_command_ids'").fetchone()
        db.execute("DROP INDEX ledger_command_ids")
    scripts = [migrations.DerivedScript(index)] if hasattr(migrations, "DerivedScript") else []
    with ledger_migrations(*scripts):
        started = cpu_ms(None)
        assert check_versions(data)
        (await open_storage(data, SNAPSHOT_INTERVAL, lambda _: None)).close()
        update_ms = cpu_ms(None) - started
        assert not check_versions(data)
    return update_ms


def _allocated_mb(folder: Path) -> float:
    """Return the disk space of a folder. A file that its node deletes meanwhile is skipped."""
    result = subprocess.run(("du", "-sk", str(folder)), capture_output=True, check=False)
    return int(result.stdout.split()[0]) * 1024 / 1e6
