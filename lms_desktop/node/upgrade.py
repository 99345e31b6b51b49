"""Brings a data directory up to this release, before the node talks to apps or peers.

Each database runs the migrations that it lacks. If the derived tables still have another schema, they are
rebuilt from the log, and must reach the state digest that they had. Nothing is committed until all of that
has succeeded, so a power cut, a full disk or a failure leaves the data as the previous release wrote it.

See docs/design/updates.md#migrating-the-databases.
"""

import asyncio
import logging
import shutil
import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

from lms_desktop import __version__
from lms_desktop.errors import Text, translatable
from lms_desktop.node.blobs import small_objects
from lms_desktop.node.consensus.apply_queue import ApplyQueue
from lms_desktop.node.errors import DataVersionError, DiskFullError, NodeError, corruption_error
from lms_desktop.node.latest_values import store as value_store
from lms_desktop.node.ledger import tables
from lms_desktop.node.ledger.integrity import first_corrupt_index
from lms_desktop.node.ledger.ledger import EntryOutcome, Ledger
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.outbox.hinted_handoff import HANDOFF_DIR
from lms_desktop.node.outbox.orphan_reader import may_have_orphans
from lms_desktop.node.recovery.archive import archive_folders
from lms_desktop.node.recovery.installation import STAGING_FOLDER
from lms_desktop.node.snapshots.migration import migrate_snapshot
from lms_desktop.node.snapshots.producer import last_snapshot_point, stage_snapshot
from lms_desktop.node.storage import database, migrations
from lms_desktop.node.storage.log_storage import CACHE_KIB, LEDGER_FILE, LogStorage, disk_full_error
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.node.transport.cluster_file import load_cluster_info
from lms_desktop.protocol.consensus import Entry
from lms_desktop.school.machines.lifecycle import is_rules_version_unsupported
from lms_desktop.system import filesystem

STORES: Final[dict[str, Sequence[str]]] = {
    LEDGER_FILE: database.MIGRATIONS,
    outbox_db.FILE_NAME: outbox_db.MIGRATIONS,
    f"{HANDOFF_DIR}/{outbox_db.FILE_NAME}": outbox_db.MIGRATIONS,
    value_store.FILE_PATTERN: value_store.MIGRATIONS,
    f"blobs/{small_objects.DATABASE_FILE}": small_objects.MIGRATIONS,
}
"""The migrations of each database, by glob pattern. The ledger's version also covers the plain files."""
_DAMAGED_LOG: Final = translatable(
    "this computer's copy is damaged or incomplete, and must be repaired first"
)
_CHANGED_RULES: Final = translatable("it would change the school's records")
NO_SNAPSHOTS: Final = 1 << 62
"""A snapshot interval that no log reaches."""
_MIN_FREE_BYTES: Final = 1 << 20
"""The free space below which an update of the data is refused.

SQLite may then be unable to create its shared-memory files, which it reports as an I/O error.
"""
_log = logging.getLogger(__name__)


def check_versions(folder: Path) -> bool:
    """Return whether a stopped node's data has yet to be updated for this release. Writes nothing.

    Unreadable databases are skipped. They are checked again when they are opened for use.

    Raises:
        DataVersionError: The data is too new or too old for this release.
    """
    is_pending = bool(list(_outdated_stores(folder)))
    path = folder / LEDGER_FILE
    with suppress(OSError, sqlite3.Error, UnicodeError), migrations.connect_read_only(path) as db:
        if replay_target(db) is not None:
            if is_rules_version_unsupported(db):
                raise migrations.too_new_error(db, path)
            is_pending |= not tables.are_current(db)
    return is_pending


def require_current(folder: Path) -> None:
    """Raise `DataVersionError` unless this release can query the data without starting a node."""
    if check_versions(folder):
        raise DataVersionError(
            translatable("This computer's data has not been updated for this version yet."),
            hint=translatable("Start the background service."),
        )


def _outdated_stores(folder: Path) -> Iterator[tuple[Path, Sequence[str]]]:
    for pattern, scripts in STORES.items():
        for path in folder.glob(pattern):
            version = 0
            with suppress(OSError, sqlite3.Error, UnicodeError), migrations.connect_read_only(path) as db:
                version = migrations.check_version(db, path, scripts)
            if 0 < version < len(scripts):
                yield path, scripts


def replay_target(db: sqlite3.Connection) -> tuple[int, bytes] | None:
    """Return the applied index and its digest. None for a new ledger, or one that began with a snapshot."""
    if "ledger_state" not in tables.table_names(db):
        return None
    target: tuple[int, bytes] | None = db.execute(
        "SELECT applied, digest FROM ledger_state WHERE applied AND NOT EXISTS (SELECT 1 FROM raft_snapshot)"
    ).fetchone()
    return target


async def open_storage(
    folder: Path, snapshot_interval: int, on_progress: Callable[[int], None]
) -> LogStorage:
    """Update a data directory that has passed `check_versions`, and open its log. Cancelling undoes it.

    Args:
        snapshot_interval: Log entries between snapshots.
        on_progress: Is given each new percentage of a replay.

    Raises:
        DataVersionError: A migration failed, or the replay did not reproduce the ledger.
        DiskFullError: There is not enough space.
    """
    if shutil.disk_usage(folder).free < _MIN_FREE_BYTES and check_versions(folder):
        raise _no_space_error(folder)
    try:
        with ExitStack() as stack, ExitStack() as on_failure:
            others: dict[Path, sqlite3.Connection] = {}
            old_ledger = None
            outdated = list(_outdated_stores(folder))
            for path, scripts in outdated:
                if path.name == LEDGER_FILE:
                    old_ledger = _copy_schema(path, stack)
                else:
                    others[path] = stack.enter_context(closing(sqlite3.connect(path)))
                    _migrate_unless_corrupt(others[path], path, scripts, _last_program(folder))
            storage = LogStorage.open(folder)
            on_failure.callback(storage.db.close)  # rolls back, unlike `storage.close`
            if outdated:
                _require_space_to_commit(folder, {storage.path: storage.db, **others})
            are_tables_current = tables.are_current(storage.db)
            if not are_tables_current and (target := replay_target(storage.db)):
                await replay(storage, *target, snapshot_interval, on_progress)
            migrations.record_program(storage.db)
            storage.commit()
            for db in others.values():
                db.commit()
            if old_ledger is not None and are_tables_current:
                migrate_snapshot(folder, old_ledger)
            on_failure.pop_all()
            return storage
    except (DiskFullError, sqlite3.OperationalError) as error:
        is_full = isinstance(error, DiskFullError) or error.sqlite_errorcode == sqlite3.SQLITE_FULL
        if is_full and check_versions(folder):
            raise _no_space_error(folder) from error
        raise


def _require_space_to_commit(folder: Path, databases: Mapping[Path, sqlite3.Connection]) -> None:
    """Raise `DiskFullError` unless the open transactions can all be committed and checkpointed.

    SQLite reports success even if the checkpoint after a commit fills the disk. The previous release would
    then refuse the ledger, and this one would have no room to commit the other databases or to start.
    """
    needed = _MIN_FREE_BYTES
    for path, db in databases.items():
        if db.in_transaction:
            needed += _space_to_commit(path, db)
    if shutil.disk_usage(folder).free < needed:
        raise disk_full_error(folder / LEDGER_FILE)


def _space_to_commit(path: Path, db: sqlite3.Connection) -> int:
    """Return an upper bound for the bytes that a commit and its checkpoint add to a database's files."""
    (size,) = db.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size").fetchone()
    growth = max(size - path.stat().st_size, 0)
    cached = min(size, CACHE_KIB << 10)  # The other changes are already in the write-ahead log.
    return int(growth + cached)


def _copy_schema(path: Path, stack: ExitStack) -> sqlite3.Connection | None:
    """Return an `empty_copy` that closes with `stack`, or None if the database is damaged."""
    with suppress(sqlite3.Error, UnicodeError), migrations.connect_read_only(path) as db:
        return stack.enter_context(closing(migrations.empty_copy(db)))
    return None


async def update_staged_repair(folder: Path, on_progress: Callable[[int], None]) -> None:
    """Update a repair that another release confirmed but did not install. Raises like `open_storage`.

    Installing it needs its tables, to tell which unsynced work to keep.
    """
    staging = folder / STAGING_FOLDER
    if load_cluster_info(staging) and filesystem.exists(staging / LEDGER_FILE) and check_versions(staging):
        (await open_storage(staging, NO_SNAPSHOTS, on_progress)).close()


async def update_archives(folder: Path, on_progress: Callable[[int], None]) -> None:
    """Update the data folders that disaster recoveries archived, so that lost commands stay readable.

    Call this at every start. An archive whose update fails is left as it is. If this release cannot replay an
    archive, only the next release tries again.
    """
    for archive in archive_folders(folder):
        refused = archive / f"refused-by-{__version__}"
        try:
            cluster = load_cluster_info(folder)
            if cluster is None or not may_have_orphans(archive, cluster):
                continue
            if filesystem.exists(refused) or not check_versions(archive):
                continue
            if filesystem.exists(archive / LEDGER_FILE):
                (await open_storage(archive, NO_SNAPSHOTS, on_progress)).close()
            else:
                for path in archive.rglob(outbox_db.FILE_NAME):
                    outbox_db.connect(path).close()
        except (NodeError, OSError, sqlite3.Error) as error:
            _log.warning("could not update %s: %s", archive.name, error)
            if isinstance(error, DataVersionError):
                with suppress(OSError):
                    refused.touch()


def _last_program(folder: Path) -> str | None:
    """Return the release that last opened the data, or None if the ledger is unreadable.

    The other databases name the release that last migrated them, which may be too old for the ledger.
    """
    path = folder / LEDGER_FILE
    with suppress(OSError, sqlite3.Error, UnicodeError), migrations.connect_read_only(path) as db:
        return migrations.read_program(db)
    return None


def _migrate_unless_corrupt(
    db: sqlite3.Connection, path: Path, scripts: Sequence[str], previous_program: str | None
) -> None:
    try:
        db.executescript("PRAGMA synchronous=FULL; PRAGMA secure_delete=ON")
        migrations.migrate(db, path, scripts, previous_program)
    except sqlite3.DatabaseError as error:
        if not database.is_corruption(error):
            raise
        # The component that owns this database will quarantine it and raise an alarm.
        db.rollback()


async def replay(
    storage: LogStorage,
    applied: int,
    digest: bytes | None,
    snapshot_interval: int,
    on_progress: Callable[[int], None],
) -> None:
    """Recreate the derived tables up to `applied`, and commit if they have the `digest`, where it is known.

    The other arguments and the errors are those of `open_storage`.
    """
    db = storage.db
    path = storage.path
    if shutil.disk_usage(path.parent).free < _space_needed(path.parent):
        raise disk_full_error(path)
    _log.info("replaying %d entries for version %s", applied, __version__)
    storage.set_bulk_cache(True)
    try:
        snapshot_index = last_snapshot_point(db, applied, snapshot_interval)
        with closing(Ledger(db, storage)) as ledger, ExitStack() as stack:
            ledger.ends_batch = lambda outcome: outcome.index == snapshot_index
            for outcomes in apply_log(storage, ledger, applied, on_progress):
                if outcomes and ledger.applied == snapshot_index:
                    stack.enter_context(stage_snapshot(storage, ledger))
                await asyncio.sleep(0)
            if ledger.applied < applied:
                raise migrations.update_failed_error(db, path, _stop_reason(storage, ledger))
            if digest not in (None, ledger.digest):
                raise migrations.update_failed_error(db, path, _CHANGED_RULES)
            migrations.record_program(db)
            storage.commit()
    except (SegmentCorruptError, sqlite3.DatabaseError) as error:
        if isinstance(error, sqlite3.DatabaseError) and not database.is_corruption(error):
            raise
        raise migrations.update_failed_error(db, path, _DAMAGED_LOG) from error
    storage.set_bulk_cache(False)
    storage.shrink_wal()


def apply_log(
    storage: LogStorage, ledger: Ledger, last: int, on_progress: Callable[[int], None]
) -> Iterator[Sequence[EntryOutcome]]:
    """Apply the entries up to index `last`, and yield each batch's outcomes. End early if the ledger stops.

    Raises:
        SegmentCorruptError, sqlite3.DatabaseError: An entry cannot be read, or the disk is full.
    """
    queue = ApplyQueue(partial(_read_entries, storage), ledger.prepare)
    reported = 0
    while ledger.applied < last:
        outcomes = ledger.apply(queue.next_batch(ledger.applied, last))
        if not outcomes and not (ledger.blocked_index and ledger.is_scanning_for_purge):
            return
        percent = 100 * ledger.applied // last
        if percent != reported:
            reported = percent
            on_progress(percent)
        yield outcomes


def _read_entries(storage: LogStorage, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
    entries = storage.entries(lo, hi, max_bytes)
    if not entries or entries[-1].index != lo + len(entries) - 1:
        raise corruption_error(f"an entry after {lo - 1} is missing")
    return entries


def _stop_reason(storage: LogStorage, ledger: Ledger) -> Text:
    index = ledger.applied + 1
    return (
        _DAMAGED_LOG if ledger.blocked_index or first_corrupt_index(storage, index, index) else _CHANGED_RULES
    )


def _space_needed(folder: Path) -> int:
    """Estimate the free bytes needed to migrate or rebuild the ledger's tables.

    The write-ahead log holds a second copy of the tables until the transaction commits.
    """
    return (folder / LEDGER_FILE).stat().st_size * 5 // 4


def _no_space_error(folder: Path) -> DiskFullError:
    with migrations.connect_read_only(folder / LEDGER_FILE) as db:
        return DiskFullError(
            translatable("There is not enough disk space to update this computer's data"),
            location=str(folder),
            hint=translatable(
                "No data was lost. Free up {size} MB and try again, or use version {version}.",
                size=(_space_needed(folder) + _MIN_FREE_BYTES) // 1_000_000 + 1,
                version=migrations.read_program(db),
            ),
        )
