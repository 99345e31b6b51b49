"""Deletes local copies of erased content: blobs, outbox items, receipts and the tutor's index.

Clean-up runs as soon as a purge is applied. The `erasures` table lists the remaining work, so it resumes
after a crash.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from lms_desktop.node.blobs.reconciler import BlobReconciler
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import NodeError
from lms_desktop.node.ledger.erasure import erased_command_ids, referenced_blobs
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.school.outcomes import Changes

RETRY_INTERVAL_S: Final = 10.0
"""The delay between passes, since downloads that were in flight may still complete."""
DOCUMENT_CHANGES: Final = Changes.MATERIALS | Changes.ASSIGNMENTS
_log = logging.getLogger(__name__)


class PurgeCleaner:
    """The background task that deletes copies of erased content. Create it on the event loop.

    Args:
        referenced: Returns the manifests still in use, or None while the ledger is catching up.
        cancel_item: Stops dispatching an outbox item.
        clear_documents: Deletes the tutor's copies of course documents.
    """

    def __init__(
        self,
        db: sqlite3.Connection,
        store: BlobStore,
        outbox: Outbox,
        reconciler: BlobReconciler,
        referenced: Callable[[], Collection[bytes] | None],
        cancel_item: Callable[[Item], None],
        clear_documents: Callable[[], Awaitable[None]],
    ) -> None:
        self._db = db
        self._store = store
        self._outbox = outbox
        self._reconciler = reconciler
        self._referenced = referenced
        self._cancel_item = cancel_item
        self._clear_documents = clear_documents
        self._wakeup = asyncio.Event()
        self._documents_dirty = True  # after a crash, the scope of the last purge is unknown
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start the task, beginning with any work left from the previous boot."""
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        """Stop the task. Unfinished work resumes at the next boot."""
        await cancel_and_wait(self._task)

    def on_purge(self, changes: Changes) -> None:
        """Schedule a clean-up for an applied purge that affected the areas in `changes`."""
        self._documents_dirty = self._documents_dirty or bool(changes & DOCUMENT_CHANGES)
        self._wakeup.set()

    def discard(self, manifests: Collection[bytes]) -> None:
        """Delete these blobs of waiting commands, unless they are in use.

        A command that reaches this machine already erased no longer names its blobs.
        """
        if manifests:
            sql = "INSERT INTO erasures SELECT min(0, coalesce(min(idx), 0)) - 1, ? FROM erasures"
            self._db.execute(sql, (b"".join(manifests),))
            self._wakeup.set()

    async def _run(self) -> None:
        while True:
            self._wakeup.clear()
            done = False
            try:
                done = await self._clean()
            except NodeError, OSError, sqlite3.Error:
                _log.exception("could not delete copies of erased content; will retry")
            if done:
                await self._wakeup.wait()
            else:
                await asyncio.sleep(RETRY_INTERVAL_S)

    async def _clean(self) -> bool:
        """Run one pass. Return True if nothing was left to delete."""
        if not self._db.execute("SELECT 1 FROM erasures").fetchone():
            return True
        command_ids = erased_command_ids(self._db, (item.envelope for item in self._outbox.items.values()))
        for key in command_ids & self._outbox.items.keys():
            self._cancel_item(self._outbox.items[key])
            self.discard(referenced_blobs(self._outbox.items[key].envelope))
        rows = self._db.execute("SELECT idx, manifest FROM erasures").fetchall()
        await self._outbox.erase(command_ids)
        if self._documents_dirty and any(index > 0 for index, _ in rows):
            self._documents_dirty = False
            try:
                await self._clear_documents()
            except OSError:
                self._documents_dirty = True
                raise
        referenced = self._referenced()
        if referenced is None:
            return False
        hashes = b"".join(manifests or b"" for _, manifests in rows)
        erased = {hashes[start : start + 32] for start in range(0, len(hashes), 32)} - set(referenced)
        self._reconciler.discard(erased)
        freed = await asyncio.to_thread(self._store.delete, erased, frozenset(referenced))
        if freed:
            _log.info("deleted %d bytes of erased blobs", freed)
            return False
        self._db.executemany("DELETE FROM erasures WHERE idx = ?", [(index,) for index, _ in rows])
        return True
