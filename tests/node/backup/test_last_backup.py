"""The time of the latest backup spreads to every machine and persists across restarts."""

import time
from pathlib import Path

import pytest

from lms_desktop.node.backup import last_backup as module
from lms_desktop.node.backup.last_backup import LastBackupTracker, load, save
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.local import SchoolBackup
from lms_desktop.protocol.peers import BackupRecord, CompareBackups
from tests.node.backup.databases import close_connections, machines_db
from tests.node.endpoints import Endpoint, connected_endpoints
from tests.support.async_tests import async_test
from tests.support.polling import eventually

__all__ = ["close_connections"]


NAMES = {1: "A", 2: "B", 3: "C"}
DAY = 86_400_000


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def make_tracker(folder: Path, station: Endpoint) -> LastBackupTracker:
    folder.mkdir(exist_ok=True)
    transport, db = station.transport, machines_db(NAMES, storage_nodes=(1,))
    transport.online_peers = lambda: list(transport.peers)  # type: ignore[method-assign]  # skip gossip
    return LastBackupTracker(folder, station.number, db, transport, now_ms)


@async_test
async def test_latest_backup_propagates_and_persists(
    tmp_path: Path,
) -> None:
    timeouts = Timeouts(backup_sync_interval_ms=50)
    backup = BackupRecord(now_ms() - 5, 2)

    async with connected_endpoints(*NAMES, timeouts=timeouts) as machines:
        a, b, c = (make_tracker(tmp_path / str(member.number), member) for member in machines)
        save(tmp_path / "2", backup)  # as `lms-desktop admin backup` does

        def all_know() -> bool:
            for member in (a, b, c):
                member.tick()
            return a.latest == b.latest == c.latest == backup

        await eventually(all_know)
        assert c.summary() == SchoolBackup("B", backup.ms)
        for member in (a, b, c):
            await member.close()
        assert make_tracker(tmp_path / "3", machines[2]).latest == backup


@async_test
async def test_only_own_or_storage_node_reports_of_the_past_are_accepted(tmp_path: Path) -> None:
    async with connected_endpoints(*NAMES) as (a, b, c):
        tracker = make_tracker(tmp_path, a)
        now = now_ms()

        async def report(machine: Endpoint, maker: int, ms: int) -> BackupRecord:
            await machine.transport.request(1, CompareBackups(BackupRecord(ms, maker)), 60.0)
            return tracker.latest

        assert await report(c, 2, now - DAY) == BackupRecord(), (
            "only a storage node may report for another machine"
        )
        assert await report(c, 3, now - DAY) == BackupRecord(now - DAY, 3)
        assert await report(b, 2, now - 2 * DAY) == BackupRecord(now - DAY, 3), "an older backup is ignored"
        with pytest.raises(PeerError):
            await report(b, 2, now + DAY)
        assert tracker.latest == BackupRecord(now - DAY, 3)


@async_test
async def test_backup_is_reported_missing_after_two_days(tmp_path: Path) -> None:
    async with connected_endpoints(1, 3) as (first, other):
        assert make_tracker(tmp_path, first).is_overdue(), (
            "the first storage node warns if there has never been a backup"
        )
        assert not make_tracker(tmp_path, other).is_overdue()
        now = [3 * DAY]
        save(tmp_path, BackupRecord(now[0] - 2 * DAY - 1, 2))
        db = machines_db(NAMES, storage_nodes=(1,))
        tracker = LastBackupTracker(tmp_path, 3, db, other.transport, lambda: now[0])
        assert not tracker.is_overdue(), "an overdue backup gets a grace period after startup"
        now[0] += module.STARTUP_GRACE_MS + 1
        assert tracker.is_overdue()
        save(tmp_path, BackupRecord(now[0], 2))
        assert not LastBackupTracker(tmp_path, 3, db, other.transport, lambda: now[0]).is_overdue()


@async_test
async def test_future_dated_backup_does_not_suppress_the_warning(tmp_path: Path) -> None:
    async with connected_endpoints(1) as (first,):
        save(tmp_path, BackupRecord(now_ms() + 1000 * DAY, 2))
        tracker = make_tracker(tmp_path, first)
        tracker.reload()
        assert tracker.latest == BackupRecord()
        assert tracker.is_overdue()
        save(tmp_path, backup := BackupRecord(now_ms(), 1))
        tracker.reload()
        assert tracker.latest == backup


def test_failure_to_record_a_backup_is_ignored(tmp_path: Path) -> None:
    save(tmp_path / "gone", BackupRecord(1, 2))
    assert load(tmp_path / "gone") == BackupRecord()
