"""Background blob maintenance: prefetching, repair and garbage collection.

Downloads run in four separate queues: submissions and other blobs, each for first attempts and for retries.
Blobs that nobody can deliver therefore cannot starve the rest.
"""

import asyncio
import contextlib
import logging
import math
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain

from lms_desktop.node.blobs.store import BlobStore, InvalidBlobError, UnreadableManifestsError
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.errors import NodeError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.peer_selector import PeerSupplier
from lms_desktop.trust.manifest import Manifest

FETCHES_PER_QUEUE = 2
QUEUE_BATCH_SIZE = 32
MAX_BACKOFF_FACTOR = 32
OVERDUE_AFTER_INTERVALS = 2
REINDEX_DELAY_S = 30.0
CHECK_BATCH_SIZE = 256
"""Blobs looked up on disk in one step. After a restart, a storage node looks up all of them."""
_log = logging.getLogger(__name__)


@dataclass(slots=True)
class Allowance:
    """The total size in bytes that the command at log `index` declared for its blobs.

    Quotas count the declared size, so blobs that exceed it are not downloaded.
    """

    manifests: Sequence[bytes]
    index: int
    size: int
    spent: dict[bytes, int] | None = None
    """The actual size of each of the blobs whose manifest is stored. Loaded at the first download."""


@dataclass(slots=True)
class _MissingBlob:
    index: int = 0
    """The log index of its submission, or 0 for other blobs."""
    allowances: list[Allowance] = field(default_factory=list)
    is_looked_up: bool = False
    failures: int = 0
    first_failed_at: float = math.inf
    retry_at: float = 0.0
    is_overdue: bool = False

    @property
    def is_replica(self) -> bool:
        """Whether this machine must store the blob as a storage node, as opposed to just caching it."""
        return bool(self.index or self.allowances)


@dataclass(frozen=True, slots=True)
class RequiredBlobs:
    """The blobs that this machine must store.

    Attributes:
        materials: The manifest hashes of the course files to prefetch. Others are fetched when opened.
        submissions: On storage nodes, (manifest hash, log index) of the submissions after the requested
            index, in log order.
        allowances: On storage nodes, the declared sizes of all blobs after that index. These include linked
            blobs, to which nobody attests.
    """

    materials: Sequence[bytes]
    submissions: Sequence[tuple[bytes, int]]
    allowances: Sequence[Allowance] = ()


class BlobReconciler:
    """Downloads the blobs that this machine must store and deletes unreferenced ones.

    Args:
        required: Returns the required blobs, listing only submissions after the given log index.
        referenced: Returns every manifest that the ledger or outbox references, or None while the ledger is
            catching up. These are never deleted.
        sources: Returns the machines to download from.
        autosaved: Returns the blobs of the stored autosaves, or None if that is not known yet. They arrive
            with their autosaves, and are downloaded here only after `report_lost`.
    """

    def __init__(
        self,
        store: BlobStore,
        swarm: Swarm,
        required: Callable[[int], RequiredBlobs],
        referenced: Callable[[], Collection[bytes] | None],
        sources: PeerSupplier,
        autosaved: Callable[[], set[bytes] | None] = set,
    ) -> None:
        self._store = store
        self._swarm = swarm
        self._timeouts = swarm.timeouts
        self._required = required
        self._referenced = referenced
        self._sources = sources
        self._autosaved = autosaved
        self._lost_autosaves: set[bytes] = set()
        self._complete: set[bytes] = set()
        self._missing: dict[bytes, _MissingBlob] = {}
        self._materials: dict[bytes, None] = {}
        self._queues: dict[tuple[bool, bool], asyncio.Task[None]] = {}
        self._online: set[int] = set()
        self._scanned_index = 0
        self._must_rescan = False
        self._next_prune = 0.0
        self.overdue: set[bytes] = set()
        """The required blobs whose download has been failing for a while."""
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
        await cancel_and_wait(*self._tasks, *self._queues.values())

    def wake(self) -> None:
        """Check for missing blobs now. Call this when the ledger references new ones."""
        self._wakeup.set()

    def rescan(self) -> None:
        """Forget what is required and stored. Call this after an eviction or a change of role."""
        self._must_rescan = True
        self._scanned_at = (-1, 0)

    def discard(self, digests: Collection[bytes]) -> None:
        """Stop tracking the blobs with these manifest hashes."""
        for digest in digests:
            self._complete.discard(digest)
            self._missing.pop(digest, None)

    def allowances(self, digest: bytes) -> Sequence[Allowance]:
        """Return the sizes that commands declared for a blob that this storage node lacks."""
        return self._missing[digest].allowances if digest in self._missing else ()

    def look_up(self, digest: bytes) -> None:
        """Look on disk again for a missing blob. Call this after it has arrived in another way."""
        if digest in self._missing:
            self._missing[digest].is_looked_up = False
            self.wake()

    def autosaved_blobs(self) -> set[bytes]:
        """Return the manifest hashes of the blobs that the stored autosaves refer to."""
        return self._autosaved() or set()

    def tracked_blobs(self) -> set[bytes]:
        """Return the manifest hashes of all blobs that this machine should have."""
        return self._complete.union(self._missing, self.autosaved_blobs())

    def report_lost(self, digests: Collection[bytes]) -> None:
        """Download these blobs again, as far as they are needed. A check found them incomplete or damaged."""
        self._lost_autosaves |= self.autosaved_blobs().intersection(digests)
        if not self._complete.isdisjoint(digests):
            self._loss_count = -1  # The next scan looks up every blob, because others may have gone too.
        self._scanned_at = (-1, 0)
        self.wake()

    @property
    def missing_count(self) -> int:
        """The number of required blobs that are not known to be stored completely."""
        return len(self._missing)

    def complete_index(self, applied: int) -> int:
        """Return the log index, at most `applied`, up to which every submission is stored locally.

        While other blobs, such as a workspace's files, are missing and not yet overdue, the result is at most
        ``applied - 1``. The node then shows as incomplete, but an undeliverable file cannot keep it from
        voting.
        """
        if (applied, self._store.loss_count) != self._scanned_at:  # called every second, even when idle
            self._scan()
            self._scanned_at = applied, self._store.loss_count
        missing = self._missing.values()
        is_copying = any(blob.allowances and not blob.is_overdue for blob in missing)
        return min((blob.index - 1 for blob in missing if blob.index), default=applied - is_copying)

    def _scan(self) -> None:
        """Pick up newly required blobs, or rescan all of them after a file was lost."""
        if self._must_rescan or self._store.loss_count != self._loss_count:
            self._restart_scan()
        required = self._required(self._scanned_index)
        if self._lost_autosaves:
            self._lost_autosaves &= self.autosaved_blobs() - self._complete
        self._replace_materials(chain(required.materials, self._lost_autosaves))
        for digest, index in required.submissions:
            self._scanned_index = index
            if digest not in self._complete:
                blob = self._missing.setdefault(digest, _MissingBlob())
                blob.index = blob.index or index
        for allowance in required.allowances:
            self._scanned_index = max(self._scanned_index, allowance.index)
            for digest in set(allowance.manifests) - self._complete:
                self._missing.setdefault(digest, _MissingBlob()).allowances.append(allowance)

    def _restart_scan(self) -> None:
        if self._must_rescan:
            self._missing.clear()
        self._must_rescan = False
        self._loss_count = self._store.loss_count
        self._complete.clear()
        self._scanned_index = 0
        for blob in self._missing.values():
            blob.allowances.clear()

    def _replace_materials(self, materials: Iterable[bytes]) -> None:
        """Require these course files, and stop fetching those that nothing requires any longer."""
        previous = self._materials
        self._materials = dict.fromkeys(materials)
        dropped = previous.keys() - self._materials.keys()
        for digest in dropped & self._missing.keys():
            if not self._missing[digest].allowances:
                del self._missing[digest]
        for digest in self._materials.keys() - self._complete:
            self._missing.setdefault(digest, _MissingBlob())

    async def _fetch_loop(self) -> None:
        while True:
            self._wakeup.clear()
            try:
                self._scan()
                await self._find_stored()
                self._prune_missing()
                self._start_queues()
            except Exception:  # the loop must survive, or downloads would stop for good
                _log.exception("could not check for missing blobs")
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._timeouts.blob_retry_interval_s):
                    await self._wakeup.wait()

    def _prune_missing(self) -> None:
        """Give up on missing blobs that are no longer referenced, such as those of drafts.

        A node that is catching up sees such references long after every peer deleted the blob.
        """
        is_due = time.monotonic() >= self._next_prune and self._pruned_at != self._scanned_at
        if is_due and any(blob.failures for blob in self._missing.values()):
            self._next_prune = time.monotonic() + self._timeouts.blob_retry_interval_s
            referenced = self._referenced()
            if referenced is not None:
                self._pruned_at = self._scanned_at
                self.discard(self._missing.keys() - set(referenced))

    async def _find_stored(self) -> None:
        """Mark the blobs that are already on disk as complete, without starting a transfer for each."""
        unchecked = [digest for digest, blob in self._missing.items() if not blob.is_looked_up]
        for start in range(0, len(unchecked), CHECK_BATCH_SIZE):
            batch = unchecked[start : start + CHECK_BATCH_SIZE]
            loss_count = self._store.loss_count
            stored = await asyncio.to_thread(self._store.complete_blobs, batch)
            for digest in self._missing.keys() & batch:
                if digest in stored and loss_count == self._store.loss_count:
                    self._mark_complete(digest)
                else:
                    self._missing[digest].is_looked_up = True

    def _mark_complete(self, digest: bytes) -> None:
        self.discard((digest,))
        self._complete.add(digest)

    def _start_queues(self) -> None:
        """Give each idle queue a batch. A peer that comes online ends every backoff."""
        now = time.monotonic()
        online = set(self._sources())
        has_new_peer = not online <= self._online
        self._online = online
        cutoff = now - OVERDUE_AFTER_INTERVALS * self._timeouts.blob_retry_interval_s
        for blob in self._missing.values():
            blob.is_overdue = blob.first_failed_at <= cutoff
        self.overdue = {digest for digest, blob in self._missing.items() if blob.is_overdue}
        due: dict[tuple[bool, bool], list[bytes]] = {}
        for digest in dict.fromkeys(
            chain(filter(self._missing.__contains__, self._materials), self._missing)
        ):
            blob = self._missing[digest]
            if has_new_peer:
                blob.retry_at = 0
            if blob.is_looked_up and blob.retry_at <= now:
                due.setdefault((blob.index > 0, blob.failures > 0), []).append(digest)
        for queue in due.keys() - self._queues.keys():
            batch = sorted(due[queue], key=lambda digest: self._missing[digest].failures)[:QUEUE_BATCH_SIZE]
            self._queues[queue] = asyncio.create_task(self._run_queue(queue, iter(batch)))

    async def _run_queue(self, queue: tuple[bool, bool], batch: Iterator[bytes]) -> None:
        async def work() -> None:
            for digest in batch:
                if digest in self._missing:
                    await self._fetch_blob(digest, self._missing[digest])

        await asyncio.gather(*(work() for _ in range(FETCHES_PER_QUEUE)))
        del self._queues[queue]
        self.wake()

    async def _fetch_blob(self, digest: bytes, blob: _MissingBlob) -> None:
        try:
            if blob.allowances:
                await self.check_size(digest, blob.allowances)
            essential = digest not in self._materials
            transfer = self._swarm.start(
                digest, self._sources, essential=essential, wait=False, is_prefetch=not blob.is_replica
            )
            await asyncio.shield(transfer.task)
        except Exception as error:
            if not blob.failures:
                blob.first_failed_at = time.monotonic()
                is_unexpected = not isinstance(error, NodeError)
                _log.info("could not download blob %s: %s", digest.hex()[:16], error, exc_info=is_unexpected)
            if isinstance(error, InvalidBlobError):
                blob.index = 0  # no storage node accepts it, so this one is not behind
            factor = min(2**blob.failures, MAX_BACKOFF_FACTOR)
            blob.retry_at = time.monotonic() + factor * self._timeouts.blob_retry_interval_s
            blob.failures += 1
        else:
            self._mark_complete(digest)

    async def check_size(self, digest: bytes, allowances: Sequence[Allowance]) -> None:
        """Raise `InvalidBlobError` unless the blob fits in the size that some command declared for it."""
        size = Manifest.decode(await self._swarm.fetch_manifest(digest, self._sources)).total_size
        for allowance in allowances:
            if allowance.spent is None:
                others = set(allowance.manifests) - {digest}
                stored = await asyncio.to_thread(self._sizes, others) if others else {}
                allowance.spent = stored | (allowance.spent or {})
            allowance.spent[digest] = size
            if sum(allowance.spent.values()) <= allowance.size:
                return
        raise InvalidBlobError

    def _sizes(self, digests: Collection[bytes]) -> dict[bytes, int]:
        return {
            digest: manifest.total_size for digest in digests if (manifest := self._store.manifest(digest))
        }

    async def _gc_loop(self) -> None:
        await asyncio.sleep(min(REINDEX_DELAY_S, self._timeouts.blob_gc_interval_s))
        await asyncio.to_thread(self._store.reindex)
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
            except NodeError, OSError:
                _log.exception("blob garbage collection failed")

    async def _repair_manifests(self, digests: Collection[bytes]) -> None:
        """Download unreadable manifests, required or not, because they block garbage collection."""
        for digest in digests:
            with contextlib.suppress(NodeError):
                await self._swarm.fetch_manifest(digest, self._sources)
