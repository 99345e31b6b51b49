"""Rebuilds the only voter's damaged database from the log inside it.

`LogStorage.open` sets a damaged database aside and creates an empty one, which other machines fill from their
peers. The only voter has no peer to ask. Most of its database is derived from the log, so the damage has
usually missed the log. That is copied with the vote and the incarnation, and replayed, in one transaction.
After a power cut the new database is still empty, and the next boot starts again.

Nothing is rebuilt from a log that may be incomplete, because that would silently drop acknowledged work.

See docs/design/backup.md#repair.
"""

import logging
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from lms_desktop.node import upgrade
from lms_desktop.node.errors import DiskFullError, NodeError, corruption_error
from lms_desktop.node.ledger.integrity import first_corrupt_index
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.identity import read_last_boot
from lms_desktop.node.storage import database, migrations
from lms_desktop.node.storage.log_storage import LogStorage, disk_full_error
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, decode_configuration
from lms_desktop.system import filesystem
from lms_desktop.wire import InvalidDataError

_log = logging.getLogger(__name__)


async def rebuild_from_own_log(
    storage: LogStorage, snapshot_interval: int, on_progress: Callable[[int], None]
) -> bool:
    """Fill a new database from the one that it replaced, if that is safe. Return whether it was filled.

    Args:
        snapshot_interval: Log entries between snapshots.
        on_progress: Is given each new percentage of the replay.

    Raises:
        DiskFullError: There is not enough space. The next boot tries again.
    """
    if storage.incarnation is not None:
        return False
    for damaged in database.list_quarantined(storage.path):
        try:
            if not _copy_log(damaged, storage):
                continue
            await upgrade.replay(storage, storage.commit_index, None, snapshot_interval, on_progress)
        except DiskFullError as error:
            raise disk_full_error(storage.path) from error
        except (
            NodeError,
            SegmentCorruptError,
            InvalidDataError,
            sqlite3.DatabaseError,
            UnicodeError,
        ) as error:
            if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL:
                raise disk_full_error(storage.path) from error
            _log.error("could not rebuild the tables from %s: %s", damaged.name, error)
            continue
        finally:
            storage.rollback()
        _log.warning("rebuilt the damaged tables from the log")
        for suffix in ("", "-wal", "-shm"):  # Later erasures would not reach this copy.
            with suppress(OSError):
                filesystem.remove(damaged.with_name(damaged.name + suffix))
        return True
    return False


@contextmanager
def _open_log_tables(damaged: Path) -> Iterator[sqlite3.Connection]:
    """Yield the checked tables of the log in this release's schema. An update may have found the damage."""
    with migrations.connect_read_only(damaged) as source:
        if not 0 < migrations.read_version(source) < len(database.MIGRATIONS):
            database.check_log_tables(source)
            yield source
            return
        tables = [table for table in database.LOG_TABLES if migrations.has_table(source, table)]
        database.check_log_tables(source, tables)
        with closing(migrations.empty_copy(source)) as copy:
            for table in tables:
                database.copy_table(source, copy, table)
            migrations.migrate(copy, damaged, database.MIGRATIONS)
            yield copy


def _copy_log(damaged: Path, storage: LogStorage) -> bool:
    """Copy and check the log in the open transaction. Return whether it is the only voter's whole log."""
    if filesystem.exists(database.lost_transactions_marker(damaged)):
        return False
    with _open_log_tables(damaged) as source:
        (boot,) = source.execute("SELECT coalesce(max(boot), 0) FROM node_boot").fetchone()
        if boot < read_last_boot(damaged.parent):  # The machine has run on another database since.
            return False
        storage.copy_from(source)
    if not storage.last_index or storage.snapshot_index:
        return False
    if (
        storage.commit_index > storage.last_index
        or storage.segments.find_corrupt_metadata() is not None
        or first_corrupt_index(storage, storage.base.index + 1, storage.last_index) is not None
    ):
        raise corruption_error("the log is damaged too")
    with closing(Ledger(storage.db, storage)) as ledger:

        def configuration_of(entry: Entry) -> Configuration:
            if entry.type == EntryType.CONFIG:
                return decode_configuration(entry.payload)[0]
            return ledger.configuration_of(entry)

        _index, configuration = storage.load_raft_state(configuration_of).history[-1]
    return [voter.incarnation for voter in configuration.voters] == [storage.incarnation]
