"""Answers for the blobs of accepted commands until another storage node confirms that it has them.

The outbox replicates an item's own blob and keeps the item meanwhile. Every other blob that a command refers
to, such as a workspace's files, is fetched by the storage nodes after the command commits. It is marked in
the transaction that records the command's outcome. If a power cut loses that, the item is pending again, so
the work never stops counting as unsynced.
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Collection, Iterable
from typing import Final

from lms_desktop.node.blobs.push import BlobPusher
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger.erasure import referenced_blobs
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import UNCHECKED_BLOBS, Item
from lms_desktop.protocol.peers import GetChunkBitmap
from lms_desktop.school.records import linked_blob_sizes
from lms_desktop.school.year_archives import is_freed

RETRY_DELAYS_S: Final = (0.05, 0.1, 0.2, 0.5, 1.0, 1.0, 2.0)
REQUEST_TIMEOUT_S: Final = 3.0
PRUNE_INTERVAL_S: Final = 10.0
"""The shortest time between two listings of the ledger's blobs, which are slow in a large school."""
_log = logging.getLogger(__name__)


class UnconfirmedBlobs:
    """Asks the storage nodes for each marked blob, and pushes it if they cannot fetch it.

    Args:
        in_ledger: Returns the blobs that the ledger refers to.
        is_settled: Returns whether the ledger is complete enough to be trusted about that.
    """

    def __init__(
        self,
        host: RaftHost,
        outbox: Outbox,
        store: BlobStore,
        pusher: BlobPusher,
        in_ledger: Callable[[], Collection[bytes]],
        is_settled: Callable[[], bool],
    ) -> None:
        self._host = host
        self._outbox = outbox
        self._store = store
        self._pusher = pusher
        self._in_ledger = in_ledger
        self._is_settled = is_settled
        self._pruned_index = -1
        self._next_prune = 0.0
        self._added = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start confirming, beginning with the marks of earlier boots."""
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        """Stop. The marks stay on disk."""
        await cancel_and_wait(self._task)

    def count(self) -> int:
        """Count the commands that have an unconfirmed blob."""
        return len(set(self._marks().values()))

    def on_accepted(self, item: Item) -> None:
        """Mark the blobs of an item that the outbox does not replicate itself."""
        assert item.index is not None
        self.add(set(referenced_blobs(item.envelope)) - {item.manifest}, item.index)

    def add(self, digests: Iterable[bytes], index: int) -> None:
        """Mark blobs of the command at log `index`. They are saved with the outbox's next write."""
        if self._host.is_only_storage_node:
            return
        for digest in digests:
            self._outbox.mark_blob(digest, index)
            self._added.set()

    def _marks(self) -> dict[bytes, int]:
        marks = self._outbox.unconfirmed_blobs
        return {digest: index for digest, index in marks.items() if digest != UNCHECKED_BLOBS}

    async def _run(self) -> None:
        rounds = 0
        while True:
            self._added.clear()
            try:
                await self._confirm_marked(may_prune=rounds >= len(RETRY_DELAYS_S) - 1)
                if UNCHECKED_BLOBS in self._outbox.unconfirmed_blobs and self._is_settled():
                    await self._check_earlier_blobs()
            except Exception:  # The loop must survive, or the work would count as unsynced for good.
                _log.exception("could not confirm blobs; will retry")
            if self._outbox.unconfirmed_blobs:
                delay_s = RETRY_DELAYS_S[min(rounds, len(RETRY_DELAYS_S) - 1)]
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(delay_s):
                        await self._added.wait()
                rounds += 1
            else:
                rounds = 0
                await self._added.wait()

    async def _confirm_marked(self, *, may_prune: bool) -> None:
        marked = list(self._marks())
        if not marked:
            return
        # A blob without a manifest here came from elsewhere, or was erased. One that has only lost a chunk,
        # perhaps to a virus scanner, is still not synced.
        known = await asyncio.to_thread(lambda: set(filter(self._store.raw_manifest, marked)))
        lacking = set(marked) if self._store.is_damaged else known  # An unreadable file may only be locked.
        self._unmark(set(marked) - lacking)
        if self._host.is_only_storage_node:
            self._unmark(lacking)
            return
        for storage_node in self._confirmers():
            with contextlib.suppress(PeerError):
                for digest in [each for each in marked if each in lacking]:
                    if await self._confirm(storage_node, digest):
                        lacking.remove(digest)
                        self._unmark([digest])
        if lacking and may_prune:
            self._prune(lacking)

    def _confirmers(self) -> list[int]:
        """Return the other storage nodes to ask: those that are online, or all if none seems to be."""
        host = self._host
        others = [machine for machine in host.ledger.storage_nodes() if machine != host.machine]
        return list(filter(host.transport.is_online, others)) or others

    async def _confirm(self, storage_node: int, digest: bytes) -> bool:
        """Return whether a storage node has a blob, after pushing it if necessary. Raises `PeerError`."""
        if await self._is_stored_on(storage_node, digest):
            return True
        if not self._pusher.is_needed or not await self._pusher.push(storage_node, [digest]):
            return False
        return await self._is_stored_on(storage_node, digest)

    async def _is_stored_on(self, storage_node: int, digest: bytes) -> bool:
        """Return whether a storage node has every chunk. It checked their hashes as they arrived."""
        bitmap = await self._host.transport.request(storage_node, GetChunkBitmap(digest), REQUEST_TIMEOUT_S)
        manifest = await asyncio.to_thread(self._store.manifest, digest)
        if bitmap is None or manifest is None:
            return False
        return int.from_bytes(bitmap, "little") == (1 << len(manifest.hashes)) - 1

    def _prune(self, lacking: set[bytes]) -> None:
        """Forget blobs that no storage node will ever fetch, because their records were dropped or freed."""
        ledger = self._host.ledger
        if ledger.applied == self._pruned_index or time.monotonic() < self._next_prune:
            return
        if self._is_settled():
            self._pruned_index = ledger.applied
            self._next_prune = time.monotonic() + PRUNE_INTERVAL_S
            needed = self._in_ledger()
            self._unmark([each for each in lacking if each not in needed or is_freed(ledger.db, each)])

    def _unmark(self, digests: Iterable[bytes]) -> None:
        for digest in digests:
            self._outbox.unmark_blob(digest)

    async def _check_earlier_blobs(self) -> None:
        """Mark the linked blobs on this disk that no storage node has. See `UNCHECKED_BLOBS`.

        A storage node skips this, because the others fetch from it and report what they lack.
        """
        host = self._host
        if not host.ledger.is_storage_node(host.machine):
            stored = set(await asyncio.to_thread(self._store.small_object_hashes))
            links = linked_blob_sizes(host.ledger.db, 0) if stored else []
            indexes = {
                digest: index for digests, index, _size in links for digest in stored.intersection(digests)
            }
            lacking = await asyncio.to_thread(self._store.complete_blobs, indexes)
            has_answer = not lacking
            for storage_node in self._confirmers():
                with contextlib.suppress(PeerError):
                    lacking = {each for each in lacking if not await self._is_stored_on(storage_node, each)}
                    has_answer = True
            if not has_answer:
                return
            for digest in lacking:
                self.add([digest], indexes[digest])
        self._outbox.unmark_blob(UNCHECKED_BLOBS)
