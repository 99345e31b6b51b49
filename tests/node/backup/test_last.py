"""The school's last backup: every machine comes to know of it, and keeps it while it is off."""

import asyncio
import sqlite3
import time
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

import pytest

from lms_desktop.node.backup import last as module
from lms_desktop.node.backup.last import LastBackup, load, save
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.local import SchoolBackup
from lms_desktop.protocol.peers import BackupDone, CompareBackups
from lms_desktop.school import rulebook
from tests.node.stations import Station, stations, until

NAMES = {1: "A", 2: "B", 3: "C"}
DAY = 86_400_000


def now_ms() -> int:
    return time.time_ns() // 1_000_000


TABLES: list[sqlite3.Connection] = []


@pytest.fixture(autouse=True)
def close_tables() -> Iterator[None]:
    """Python warns of those that are left open (3.13)."""
    yield
    while TABLES:
        TABLES.pop().close()


def school_of(names: Mapping[int, str], keepers: Collection[int]) -> sqlite3.Connection:
    """The tables of a school with these machines."""
    db = sqlite3.connect(":memory:")
    TABLES.append(db)
    rulebook.create(db)
    for number, name in names.items():
        db.execute(
            "INSERT INTO school_machines VALUES "
            "(?, ?, ?, '', 1, 1, x'', x'', 1, 0, ?, 0, NULL, 0, NULL, NULL)",
            (number, name, bytes([number]), number in keepers),
        )
    return db


def remembering(folder: Path, station: Station) -> LastBackup:
    folder.mkdir(exist_ok=True)
    links, db = station.links, school_of(NAMES, keepers=(1,))
    links.online = lambda: list(links.peers)  # type: ignore[method-assign]  # before they said a word
    return LastBackup(folder, station.number, db, links, now_ms)


def test_every_machine_learns_of_a_backup_by_a_keeper_and_knows_it_when_it_is_on_again(
    tmp_path: Path,
) -> None:
    timeouts = Timeouts(backup_sync_interval_ms=50)
    made = BackupDone(now_ms() - 5, 2)

    async def run() -> None:
        async with stations(*NAMES, timeouts=timeouts) as machines:
            a, b, c = (remembering(tmp_path / str(each.number), each) for each in machines)
            save(tmp_path / "2", made)  # as `lms-desktop admin backup` does

            def all_know() -> bool:
                for each in (a, b, c):
                    each.tick()
                return a.known == b.known == c.known == made

            await until(all_know)
            assert c.summary() == SchoolBackup("B", made.ms)
            for each in (a, b, c):
                await each.close()
            assert remembering(tmp_path / "3", machines[2]).known == made

    asyncio.run(run())


def test_a_machine_speaks_for_itself_a_keeper_for_all_and_nobody_of_the_future(tmp_path: Path) -> None:
    async def run() -> None:
        async with stations(*NAMES) as (a, b, c):
            told = remembering(tmp_path, a)
            now = now_ms()

            async def tell(machine: Station, maker: int, ms: int) -> BackupDone:
                await machine.links.request(1, CompareBackups(BackupDone(ms, maker)), 60.0)
                return told.known

            assert await tell(c, 2, now - DAY) == BackupDone(), "no keeper speaks for another"
            assert await tell(c, 3, now - DAY) == BackupDone(now - DAY, 3)
            assert await tell(b, 2, now - 2 * DAY) == BackupDone(now - DAY, 3), "an older one is no news"
            with pytest.raises(PeerError):
                await tell(b, 2, now + DAY)
            assert told.known == BackupDone(now - DAY, 3)

    asyncio.run(run())


def test_an_administrator_is_asked_for_backups_once_there_are_none_for_two_days(tmp_path: Path) -> None:
    async def run() -> None:
        async with stations(1, 3) as (first, other):
            assert remembering(tmp_path, first).is_missing(), (
                "the first keeper asks where there never was one"
            )
            assert not remembering(tmp_path, other).is_missing()
            now = [3 * DAY]
            save(tmp_path, BackupDone(now[0] - 2 * DAY - 1, 2))
            db = school_of(NAMES, keepers=(1,))
            told = LastBackup(tmp_path, 3, db, other.links, lambda: now[0])
            assert not told.is_missing(), "what was due while all were off is being made"
            now[0] += module.SETTLED_MS + 1
            assert told.is_missing()
            save(tmp_path, BackupDone(now[0], 2))
            assert not LastBackup(tmp_path, 3, db, other.links, lambda: now[0]).is_missing()

    asyncio.run(run())


def test_a_backup_of_a_clock_that_was_ahead_does_not_silence_the_alarm_for_years(tmp_path: Path) -> None:
    async def run() -> None:
        async with stations(1) as (first,):
            save(tmp_path, BackupDone(now_ms() + 1000 * DAY, 2))
            told = remembering(tmp_path, first)
            told.look()
            assert told.known == BackupDone()
            assert told.is_missing()
            save(tmp_path, made := BackupDone(now_ms(), 1))
            told.look()
            assert told.known == made

    asyncio.run(run())


def test_a_backup_that_cannot_be_remembered_was_made_all_the_same(tmp_path: Path) -> None:
    save(tmp_path / "gone", BackupDone(1, 2))
    assert load(tmp_path / "gone") == BackupDone()
