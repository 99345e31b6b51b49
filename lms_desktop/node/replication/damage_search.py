"""Looks for damaged pages in a running node's `ledger.db`, once per boot.

Most tables are keyed by random IDs, so SQLite's `quick_check` visits their pages in random order. That takes
under a second in the cache, and minutes on a hard disk. A database that `database.read_ahead` has cached is
therefore checked in one step, and a larger one a table at a time, with long rests. The order of the tables is
random, so that a computer that is never on for a whole pass still reaches all of them.
"""

import asyncio
import contextlib
import random
import sqlite3
import time
from pathlib import Path
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.machine.runtime import seconds_to_next_tick
from lms_desktop.node.storage import database
from lms_desktop.system import filesystem

REST_FACTOR: Final = 20
"""The pause after a step, as a multiple of its duration. The search gets at most 5% of the disk's time."""
MAX_BUSY_ROUNDS: Final = 30
"""A step that is due waits this long for an idle round, so that a busy node still finds its damage."""
INTERRUPT_INTERVAL_S: Final = 0.05


async def search_for_damage(host: RaftHost) -> str:
    """Return a description of the first damage that is found. This never returns if there is none.

    When a query has met a damaged page, the whole database is checked at once.
    """
    path = host.storage.path
    steps = await asyncio.to_thread(_plan_steps, path, is_from_snapshot=host.storage.snapshot_index > 0)
    rest_until = 0.0
    busy_rounds = 0
    while True:
        activity = host.activity_count
        await asyncio.sleep(seconds_to_next_tick(host.timeouts.maintenance_interval_s))
        started_at = time.monotonic()
        if host.health.suspects_damage:
            host.health.suspects_damage = False
            steps = [None]
        elif not steps or started_at < rest_until:
            continue
        elif host.activity_count != activity and busy_rounds < MAX_BUSY_ROUNDS:
            busy_rounds += 1
            continue
        busy_rounds = 0
        problem = await find_database_corruption(path, steps.pop())
        if problem is not None:
            return problem
        finished_at = time.monotonic()
        rest_until = finished_at + REST_FACTOR * (finished_at - started_at)


def _plan_steps(path: Path, *, is_from_snapshot: bool) -> list[str | None]:
    """Return the tables to check, where None stands for the whole database."""
    if is_from_snapshot:  # The database was written today, from verified chunks.
        return []
    if database.fits_in_memory(path):
        return [None]
    try:
        with contextlib.closing(database.connect_reader(path)) as db:
            tables = [name for (name,) in db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")]
    except sqlite3.DatabaseError:
        return [None]
    random.shuffle(tables)
    return tables


async def find_database_corruption(path: Path, table: str | None = None) -> str | None:
    """Run SQLite's `quick_check` on a thread, for one table and its indexes or else for the whole database.

    Returns:
        A description of the first problem, or None if there is none or the database cannot be opened.
    """
    try:
        db = _connect(path)
    except sqlite3.OperationalError:
        return None
    with contextlib.closing(db):
        check = asyncio.get_running_loop().run_in_executor(None, _describe_corruption, db, table)
        try:
            return await asyncio.shield(check)
        finally:
            # SQLite 3.40 calls no progress handler during the check, and forgets an early interrupt.
            while not check.done():
                db.interrupt()
                await asyncio.wait([check], timeout=INTERRUPT_INTERVAL_S)


def _connect(path: Path) -> sqlite3.Connection:
    return sqlite3.connect(f"{filesystem.sqlite_uri(path)}?mode=ro", uri=True, check_same_thread=False)


def _describe_corruption(db: sqlite3.Connection, table: str | None) -> str | None:
    try:
        database.quick_check(db, table)
    except sqlite3.DatabaseError as error:
        return str(error) if database.is_corruption(error) else None
    return None
