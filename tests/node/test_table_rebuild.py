"""The only voter replays its own log after damage to its tables, but only if that log is whole."""

import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.node import service
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.identity import start_boot
from lms_desktop.node.storage import database
from lms_desktop.node.storage.compaction import compact, is_compaction_due
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.node.storage.migrations import DerivedScript
from lms_desktop.node.table_rebuild import rebuild_from_own_log
from lms_desktop.protocol.consensus import Configuration, EntryType, HardState, Server, encode_configuration
from lms_desktop.trust.genesis import FIRST_MACHINE, Genesis
from tests.node.log_builder import LogBuilder
from tests.node.storage.helpers import run_steps
from tests.support.async_tests import async_test
from tests.support.recovery.backups import lose_sector
from tests.support.updates.migrations import ledger_migrations


def store_school(folder: Path, *other_voters: Server) -> bytes:
    """Store a log with segments of 8 entries, and return its state digest."""
    school = LogBuilder()
    course, _key = school.create_course(school.admin, [])
    for number in range(32):
        school.publish_material(school.admin, course, f"Notes {number}")
    me = Server(FIRST_MACHINE, Genesis.parse(school.entries[0].payload).machine.incarnation)
    school.append(EntryType.CONFIG, encode_configuration(Configuration.of([me, *other_voters]), 1))
    with closing(LogStorage.open(folder, 8)) as log, closing(Ledger(log.db, log)) as ledger:
        log.set_incarnation(me.incarnation)
        log.db.execute("INSERT INTO node_boot VALUES (1, ?)", (start_boot(folder).boot,))
        log.write(HardState(term=7, commit=len(school.entries)), None, school.entries)
        ledger.apply(school.entries)
        while is_compaction_due(log, ledger.applied):
            run_steps(compact(log, ledger.configuration_of))
        assert log.base.index
        return ledger.digest


async def boot(folder: Path, on_progress: Callable[[int], None] = lambda percent: None) -> bytes | None:
    """Return the rebuilt state's digest, or None if the database stays empty and the damaged one is kept."""
    with closing(LogStorage.open(folder, 8)) as log:
        if not await rebuild_from_own_log(log, 1000, on_progress):
            assert (log.last_index, log.incarnation) == (0, None)
            assert database.list_quarantined(log.path)
            return None
        assert log.hard_state().term == 7
        assert not list(folder.glob("*damaged*"))
        return bytes(log.db.execute("SELECT digest FROM ledger_state").fetchone()[0])


@pytest.mark.parametrize("table", ["school_people", "ledger_state"])
@async_test
async def test_interrupted_rebuild_is_finished_by_the_next_boot(tmp_path: Path, table: str) -> None:
    digest = store_school(tmp_path)
    lose_sector(tmp_path, table)

    def interrupt(_percent: int) -> None:
        raise InterruptedError

    with pytest.raises(InterruptedError):
        await boot(tmp_path, interrupt)
    assert await boot(tmp_path) == digest


@pytest.mark.parametrize(
    "change",
    [
        "UPDATE raft_log SET timestamp = 0 WHERE idx = (SELECT max(idx) FROM raft_log)",
        "DELETE FROM raft_log WHERE idx = (SELECT max(idx) FROM raft_log)",
        "UPDATE raft_state SET hash = x''",
        "UPDATE raft_segments SET hash = x''",
        "UPDATE node_boot SET boot = boot - 1",
    ],
)
@async_test
async def test_damaged_or_stale_log_is_left_for_a_repair(tmp_path: Path, change: str) -> None:
    store_school(tmp_path)
    with closing(sqlite3.connect(tmp_path / LEDGER_FILE)) as db, db:
        db.execute(change)
    lose_sector(tmp_path, "school_people")
    assert await boot(tmp_path) is None


@async_test
async def test_log_that_lost_transactions_is_left_for_a_repair(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store_school(tmp_path)
    durable_frames = iter([5])
    monkeypatch.setattr(database, "_last_durable_frame", lambda _wal: next(durable_frames, 0))
    assert await boot(tmp_path) is None


@async_test
async def test_one_of_several_voters_downloads_the_log_instead(tmp_path: Path) -> None:
    store_school(tmp_path, Server(9, bytes(16)))
    lose_sector(tmp_path, "school_people")
    assert await boot(tmp_path) is None


@async_test
async def test_damage_that_stops_a_running_node_is_rebuilt_at_the_next_boot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    digest = store_school(tmp_path)
    lose_sector(tmp_path, "school_audit")
    monkeypatch.setattr(database, "STARTUP_CHECK_BYTES", 0)  # as in a large database
    log = LogStorage.open(tmp_path, 8)
    with pytest.raises(sqlite3.DatabaseError) as caught, closing(log):
        log.db.execute("SELECT * FROM school_audit").fetchall()
    assert await service._mark_ledger_if_damaged(tmp_path, caught.value)
    assert await boot(tmp_path) == digest


@async_test
async def test_damage_that_a_migration_finds_is_rebuilt_in_the_new_schema(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    digest = store_school(tmp_path)
    lose_sector(tmp_path, "school_people")
    monkeypatch.setattr(database, "LOG_TABLES", (*database.LOG_TABLES, "raft_leases"))
    with ledger_migrations(
        "CREATE TABLE raft_leases (machine INTEGER); ALTER TABLE raft_meta ADD COLUMN added INTEGER",
        DerivedScript("UPDATE school_people SET name = trim(name)"),
    ):
        assert await boot(tmp_path) == digest
