"""Syncs and checkpoints the write-ahead log (WAL) of `ledger.db` on a thread.

With `synchronous=NORMAL`, SQLite's COMMIT appends to the WAL without syncing it. Syncing that file afterwards
gives the durability of `synchronous=FULL` (https://www.sqlite.org/pragma.html#pragma_synchronous).

A failed fsync is never retried. Linux marks the unwritten pages as clean, so a second call would succeed
without saving them (Rebello et al., "Can Applications Recover from fsync Failures?", 2020).
"""

import os
import sqlite3
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Final

from lms_desktop.node.errors import DiskFailedError
from lms_desktop.node.storage.database import checkpoint_wal
from lms_desktop.system import filesystem

CHECKPOINT_BYTES: Final = 16 << 20
"""A larger WAL is copied into the database, and then reused from its start."""


class WalSyncer:
    """Runs one sync at a time for the open database at `path`. Call all methods from the same thread."""

    def __init__(self, path: Path) -> None:
        self._path = path
        # The file stays open, because a descriptor may miss write errors from before it was opened.
        self._wal = filesystem.retry_if_locked(path.with_name(path.name + "-wal").open, "r+b", 0)
        self._worker = ThreadPoolExecutor(1, "wal-sync")
        self._latest: Future[bool] | None = None

    def start(self, *, force_checkpoint: bool) -> Future[bool]:
        """Start a sync. The future tells whether the WAL was also checkpointed, or has `DiskFailedError`."""
        self._latest = self._worker.submit(self._sync, force_checkpoint)
        return self._latest

    def wait(self) -> None:
        """Block until the latest sync has finished. Raises `DiskFailedError` if it failed."""
        if self._latest is not None:
            self._latest.result()

    def close(self) -> None:
        """Wait for the thread, and close the file so that SQLite can delete it."""
        self._worker.shutdown()
        self._wal.close()

    def _sync(self, force_checkpoint: bool) -> bool:
        try:
            filesystem.fsync_data(self._wal)
            is_due = force_checkpoint or self._wal.seek(0, os.SEEK_END) > CHECKPOINT_BYTES
            return is_due and self._checkpoint()
        except (OSError, sqlite3.OperationalError) as error:
            raise DiskFailedError(self._path.parent, error) from error

    def _checkpoint(self) -> bool:
        with closing(sqlite3.connect(self._path, isolation_level=None)) as db:
            db.execute("PRAGMA synchronous=FULL")
            return checkpoint_wal(db)
