"""Deletes this machine's copies of the files that have moved to a year archive.

Nothing else deletes them, because garbage collection still sees their references. A sweep runs after the list
of freed files changes and after every start, so a machine that was off or lost power needs no saved state.

A node does not rely on the list alone. It keeps a file that has any use which is not archivable, so neither a
late dispute nor a modified app can delete work that is still needed.

See docs/design/files.md#year-archives.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Callable
from typing import Final, Protocol

from lms_desktop.errors import translatable
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import NodeError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.protocol.local import YEAR_ARCHIVED
from lms_desktop.school.year_archives import has_freed_files, is_freed
from lms_desktop.school.year_files import iter_needed_files

BATCH_SIZE: Final = 128
"""Files per step. Small transactions let submissions through, and fit on a nearly full disk."""
QUIET_PERIOD_S: Final = 0.5
"""A year is freed by many commands. A sweep waits for a pause between them."""
RETRY_INTERVAL_S: Final = 30.0
_log = logging.getLogger(__name__)


class FileInYearArchiveError(NodeError):
    """An app asked for a file that has been freed."""

    code = YEAR_ARCHIVED

    def __init__(self, year_name: str) -> None:
        super().__init__(
            translatable("This file has been moved to the year archive {year}", year=year_name),
            hint=translatable("Ask an administrator to attach that archive."),
        )


class SweepPolicy(Protocol):
    """What the sweeper needs to know about the cluster. See `BlobPolicy`."""

    def is_settled(self) -> bool: ...
    def referenced(self) -> set[bytes] | None: ...


class FreedFileSweeper:
    """The background task that deletes freed files. Create it on the event loop.

    Args:
        undelivered: Returns the blobs that this machine may still have to send, or None if not known yet.
        rescan: Tells the reconciler that the required blobs have changed.
        has_waited: Returns whether this machine itself has counted the waiting periods. See `WaitCounter`.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        store: BlobStore,
        policy: SweepPolicy,
        undelivered: Callable[[], set[bytes] | None],
        rescan: Callable[[], None],
        has_waited: Callable[[], bool],
    ) -> None:
        self._db = db
        self._store = store
        self._policy = policy
        self._undelivered = undelivered
        self._rescan = rescan
        self._has_waited = has_waited
        self._spared: set[bytes] = set()
        self._deleting = asyncio.Lock()
        self._list_changed = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start the task with a first sweep."""
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        """Stop the task. The next start finishes its work."""
        await cancel_and_wait(self._task)

    def on_list_changed(self, *, has_grown: bool) -> None:
        """Schedule a sweep after files were freed or attached. Freeing ends the effect of `spare`."""
        if has_grown:
            self._spared.clear()
        self._list_changed.set()

    async def spare(self, manifest: bytes) -> None:
        """Keep a file that an app is about to store. An archive's files arrive before they are attached."""
        if is_freed(self._db, manifest):
            async with self._deleting:
                self._spared.add(manifest)

    async def _run(self) -> None:
        while True:
            if self._list_changed.is_set():
                while self._list_changed.is_set():
                    self._list_changed.clear()
                    await asyncio.sleep(QUIET_PERIOD_S)
                self._rescan()
            try:
                is_done = await self.sweep()
            except NodeError, OSError, sqlite3.Error:
                _log.exception("could not delete the files of a year archive; will retry")
                await asyncio.sleep(RETRY_INTERVAL_S)
                continue
            if is_done:
                await self._list_changed.wait()
            else:
                await asyncio.sleep(QUIET_PERIOD_S)

    async def sweep(self) -> bool:
        """Delete the freed files. Return False if that has to wait until this machine has caught up."""
        if not has_freed_files(self._db):
            return True
        if not self._policy.is_settled() or (undelivered := self._undelivered()) is None:
            return False
        files = await self._without_needed(await self._list_freed() - undelivered)
        if not files or not self._has_waited():  # Checked last, because another wait may just have ended.
            return True
        referenced = self._policy.referenced()
        if referenced is None:
            return False
        shared_chunks = await asyncio.to_thread(self._store.chunks_of, referenced - files)
        freed_bytes = 0
        for batch in _batches(sorted(files)):
            async with self._deleting:
                still_freed = {file for file in batch if is_freed(self._db, file)} - self._spared
                freed_bytes += await asyncio.to_thread(self._store.delete_except, still_freed, shared_chunks)
        _log.info("deleted %d bytes of files that are in a year archive", freed_bytes)
        return True

    async def _list_freed(self) -> set[bytes]:
        freed: set[bytes] = set()
        for batch in _batches(await asyncio.to_thread(self._store.small_object_hashes)):
            freed.update(digest for digest in batch if is_freed(self._db, digest))
            await asyncio.sleep(0)
        return freed

    async def _without_needed(self, files: set[bytes]) -> set[bytes]:
        unneeded = set(files)
        for needed in iter_needed_files(self._db):
            unneeded.difference_update(needed)
            if not unneeded:
                break
            await asyncio.sleep(0)
        return unneeded


def _batches(hashes: list[bytes]) -> list[list[bytes]]:
    return [hashes[start : start + BATCH_SIZE] for start in range(0, len(hashes), BATCH_SIZE)]
