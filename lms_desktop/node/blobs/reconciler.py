"""Background blob maintenance: prefetching, repair and garbage collection."""

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from itertools import islice

from lms_desktop.node.blobs.store import BlobStore, UnreadableManifestsError
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.errors import NodeError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.peer_selector import PeerSupplier

MAX_CONCURRENT_FETCHES = 2
CHECK_BATCH_SIZE = 256
"""Blobs looked up on disk in one step. After a restart, a storage node looks up all of them."""
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class RequiredBlobs:
    """The blobs that this machine must store.

    Attributes:
        materials: The manifest hashes of the course files to prefetch. Others are fetched when opened.
        submissions: On storage nodes, (manifest hash, log index) of the submissions after the requested
            index, in log order.
    """

    materials: Sequence[bytes]
    submissions: Sequence[tuple[bytes, int]]


class BlobReconciler:
    """Downloads the blobs that this machine must store and deletes unreferenced ones.

    Args:
        required: Returns the required blobs, listing only submissions after the given log index.
        referenced: Returns every manifest that the ledger or outbox references, or None while the ledger is
            catching up. These are never deleted.
        sources: Returns the machines to download from.
    """

    def __init__(
        self,
        store: BlobStore,
        swarm: Swarm,
        required: Callable[[int], RequiredBlobs],
        referenced: Callable[[], Collection[bytes] | None],
        sources: PeerSupplier,
    ) -> None:
        self._store = store
        self._swarm = swarm
        self._timeouts = swarm.timeouts
        self._required = required
        self._referenced = referenced
        self._sources = sources
        self._complete: set[bytes] = set()
        self._missing: dict[bytes, int] = {}  # manifest hash -> ledger index; 0 for materials
        self._absent: set[bytes] = set()  # the missing blobs that have been looked up on disk
        self._scanned_index = 0
        self._failed_at: dict[bytes, float] = {}
        self._loss_count = store.loss_count
        self._scanned_at = -1, 0  # (applied index, loss count) at the last scan
        self._pruned_at = -1, -1  # the same at the last `_prune_missing`
        self._wakeup = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        """Start the download and garbage collection tasks."""
        self._tasks = [asyncio.create_task(self._fetch_loop()), asyncio.create_task(self._gc_loop())]

    async def close(self) -> None:
        """Stop the background tasks."""
        await cancel_and_wait(*self._tasks)

    def wake(self) -> None:
        """Check for missing blobs now. Call this when the ledger references new ones."""
        self._wakeup.set()

    def discard(self, digests: Collection[bytes]) -> None:
        """Stop tracking the blobs with these manifest hashes."""
        for digest in digests:
            self._complete.discard(digest)
            self._absent.discard(digest)
            self._missing.pop(digest, None)
            self._failed_at.pop(digest, None)

    def has_blob(self, digest: bytes) -> bool:
        """Return whether the blob with this manifest hash is known to be stored completely."""
        return digest in self._complete

    def complete_index(self, applied: int) -> int:
        """Return the log index, at most `applied`, up to which every submission is stored locally."""
        if (applied, self._store.loss_count) != self._scanned_at:  # called every second, even when idle
            self._scan()
            self._scanned_at = applied, self._store.loss_count
        return min((index - 1 for index in self._missing.values() if index), default=applied)

    def _scan(self) -> None:
        """Pick up newly required blobs, or rescan all of them after a file was lost."""
        if self._store.loss_count != self._loss_count:
            self._loss_count = self._store.loss_count
            self._complete.clear()
            self._scanned_index = 0
        required = self._required(self._scanned_index)
        for digest in required.materials:
            if digest not in self._complete:
                self._missing.setdefault(digest, 0)
        for digest, index in required.submissions:
            self._scanned_index = index
            if digest not in self._complete:
                self._missing[digest] = index

    async def _fetch_loop(self) -> None:
        idle = False
        while True:
            self._wakeup.clear()
            try:
                if idle:
                    self._prune_missing()
                self._scan()
                await self._find_stored()
                due = self._next_batch()
                await asyncio.gather(*map(self._fetch_blob, due))
            except Exception:  # the loop must survive, or downloads would stop for good
                _log.exception("could not check for missing blobs")
                due = []
            idle = False
            if not due:
                try:
                    async with asyncio.timeout(self._timeouts.blob_retry_interval_s):
                        await self._wakeup.wait()
                except TimeoutError:
                    idle = True

    def _prune_missing(self) -> None:
        """Give up on missing blobs that are no longer referenced, such as those of drafts.

        A node that is catching up sees such references long after every peer deleted the blob.
        """
        if self._missing and self._pruned_at != self._scanned_at:
            referenced = self._referenced()
            if referenced is not None:
                self._pruned_at = self._scanned_at
                self.discard(self._missing.keys() - set(referenced))

    async def _find_stored(self) -> None:
        """Mark the blobs that are already on disk as complete, without starting a transfer for each."""
        if len(self._missing) == len(self._absent):
            return
        unchecked = [digest for digest in self._missing if digest not in self._absent]
        for start in range(0, len(unchecked), CHECK_BATCH_SIZE):
            batch, loss_count = unchecked[start : start + CHECK_BATCH_SIZE], self._store.loss_count
            stored = await asyncio.to_thread(self._store.complete_blobs, batch)
            for digest in self._missing.keys() & batch:
                if digest in stored and loss_count == self._store.loss_count:
                    self._mark_complete(digest)
                else:
                    self._absent.add(digest)

    def _mark_complete(self, digest: bytes) -> None:
        self.discard((digest,))
        self._complete.add(digest)

    def _next_batch(self) -> list[bytes]:
        """Return the next missing blobs to download, skipping those that failed recently."""
        now = time.monotonic()
        retry_s = self._timeouts.blob_retry_interval_s
        due = (digest for digest in self._missing if now - self._failed_at.get(digest, -retry_s) >= retry_s)
        return list(islice(due, MAX_CONCURRENT_FETCHES))

    async def _fetch_blob(self, digest: bytes) -> None:
        try:
            await self._swarm.fetch(digest, self._sources)
        except NodeError as error:
            if digest not in self._failed_at:
                _log.info("could not download blob %s: %s", digest.hex()[:16], error)
            self._failed_at[digest] = time.monotonic()
        else:
            self._mark_complete(digest)

    async def _gc_loop(self) -> None:
        while True:
            await asyncio.sleep(self._timeouts.blob_gc_interval_s)
            try:
                referenced = self._referenced()
                if referenced is not None:
                    freed = await asyncio.to_thread(self._store.collect_garbage, frozenset(referenced))
                    _log.info("deleted %d bytes of unreferenced blobs", freed)
            except UnreadableManifestsError as error:
                _log.error("%s", error)
                await self._repair_manifests(error.hashes)
            except (NodeError, OSError):
                _log.exception("blob garbage collection failed")

    async def _repair_manifests(self, digests: Collection[bytes]) -> None:
        """Download unreadable manifests, required or not, because they block garbage collection."""
        for digest in digests:
            with contextlib.suppress(NodeError):
                await self._swarm.fetch_manifest(digest, self._sources)
