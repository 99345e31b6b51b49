"""Requests and serves single chunks, so that each crosses a slow link about once.

A holder is a machine that has a chunk. All nodes ask the same holder for a given chunk (rendezvous hashing,
Thaler and Ravishankar, 1998). The holder sends the chunk to the first node that asks. Later nodes get a
*referral*: a list of the nodes that asked before them. A node follows a referral only to a peer that it
measures to be nearby, and waits while that peer is still downloading. It abandons a peer that takes far
longer than another holder would.
"""

import asyncio
import contextlib
import time
from collections import OrderedDict, defaultdict
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from lms_desktop.node.blobs.peer_speeds import PeerSpeeds
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.peer_selector import INVALID_DATA_BACKOFF_S, PeerSelector
from lms_desktop.node.transport.peer_transport import PeerTransport, Sender
from lms_desktop.protocol.peers import (
    MAX_REFERRALS,
    ChunkPending,
    ChunkReferral,
    ProbeSpeed,
    RequestChunk,
)
from lms_desktop.trust.manifest import MAX_CHUNK_BYTES, chunk_hash

MAX_REQUESTS_PER_HOLDER: Final = 2
MAX_UPLOAD_SLOTS: Final = 4
SLOT_IDLE_S: Final = 0.5
PENDING_POLL_S: Final = 0.5
MAX_PENDING_S: Final = 60.0
"""How long to wait for a peer whose own download of the requested chunk makes no progress.

At 256 kbit/s, that download may be queued behind another chunk for 35 s.
"""
PATIENCE: Final = 8
"""A chunk request is abandoned once it has taken this many times as long as another peer would need."""
REFERRAL_TTL_S: Final = 600.0
MAX_REFERRED_CHUNKS: Final = 4_096


@dataclass(slots=True, eq=False)
class ChunkDownload:
    """One attempt to get a chunk, shared by everything on this machine that needs it.

    Attributes:
        peer: The machine that is being asked.
        done: The bytes that have arrived, here or at the peer that this machine waits for.
        task: Returns the verified chunk, or None if the attempt failed.
    """

    digest: bytes
    peer: int
    done: int = 0
    users: int = 0
    task: asyncio.Task[bytes | None] = field(init=False)

    def report(self, done: int) -> None:
        """Record progress. It never decreases, although a chunk may start again from another peer."""
        self.done = max(self.done, min(done, MAX_CHUNK_BYTES))


class RecentHolders:
    """The machines that lately asked this one for each chunk, or were seen to have it."""

    def __init__(self) -> None:
        self._by_chunk: OrderedDict[bytes, dict[int, float]] = OrderedDict()

    def add(self, digest: bytes, machine: int) -> None:
        """Record that a machine has or is downloading a chunk.

        A known machine keeps its place in the order.
        """
        holders = self._by_chunk.setdefault(digest, {})
        holders[machine] = time.monotonic()
        if len(holders) > 2 * MAX_REFERRALS:
            del holders[next(iter(holders))]
        self._by_chunk.move_to_end(digest)
        if len(self._by_chunk) > MAX_REFERRED_CHUNKS:
            self._by_chunk.popitem(last=False)

    def before(self, digest: bytes, machine: int) -> tuple[int, ...]:
        """Return the most recent machines that had or requested a chunk before `machine` did.

        Referring only to earlier machines keeps two of them from waiting for each other.
        """
        cutoff = time.monotonic() - REFERRAL_TTL_S
        earlier = []
        for holder, seen_at in self._by_chunk.get(digest, {}).items():
            if holder == machine:
                break
            if seen_at > cutoff:
                earlier.append(holder)
        return tuple(earlier[-MAX_REFERRALS:])


class ChunkExchange:
    """Downloads single chunks from peers, and serves peers' requests. Callers store what they download."""

    def __init__(
        self,
        store: BlobStore,
        transport: PeerTransport,
        selector: PeerSelector,
        storage_nodes: Callable[[], Collection[int]],
    ) -> None:
        self._store = store
        self._transport = transport
        self._selector = selector
        self.storage_nodes = storage_nodes
        self._speeds = PeerSpeeds(selector, transport.timeouts.blob_nearby_s)
        self._holders = RecentHolders()
        self._downloads: dict[bytes, ChunkDownload] = {}
        self._request_limits: defaultdict[int, asyncio.Semaphore] = defaultdict(
            partial(asyncio.Semaphore, MAX_REQUESTS_PER_HOLDER)
        )
        self._upload_slots: dict[int, float] = {}
        transport.on_request(RequestChunk, self._serve)
        transport.on_request(ProbeSpeed, lambda _sender, request: bytes(request.size))

    # --- Downloading ---

    def rank(self, digest: bytes, machines: Iterable[int], *, last: Collection[int] = ()) -> list[int]:
        """Sort the machines that have a chunk into the order in which to ask them.

        Storage nodes come first. Rendezvous hashing gives every requester the same order among equal
        candidates.

        Args:
            last: Machines to avoid, to save their bandwidth. Only peers that recently failed come after them.
        """
        storage_nodes = self.storage_nodes()

        def key(machine: int) -> tuple[bool, bool, bool, bytes]:
            weight = chunk_hash(digest + machine.to_bytes(8, "big"))
            return self._speeds.is_unusable(machine), machine in last, machine not in storage_nodes, weight

        return sorted(machines, key=key)

    def progress(self, digest: bytes) -> int:
        """Return the bytes of a chunk that are known to have arrived, or 0 unless it is being downloaded."""
        download = self._downloads.get(digest)
        return 0 if download is None else download.done

    @contextlib.asynccontextmanager
    async def download(self, digest: bytes, holders: Sequence[int]) -> AsyncIterator[bytes | None]:
        """Get a chunk through the first of `holders`, or join the attempt that is under way.

        Yields:
            The verified chunk, or None if the attempt failed. Peers can get it from memory until the block
            ends, so store the chunk before leaving the block.
        """
        download = self._downloads.get(digest)
        if download is None or (download.task.done() and download.task.result() is None):
            download = ChunkDownload(digest, holders[0])
            download.task = asyncio.create_task(self._download(download, holders))
            self._downloads[digest] = download
        download.users += 1
        try:
            yield await asyncio.shield(download.task)
        finally:
            download.users -= 1
            if not download.users:
                if self._downloads.get(digest) is download:
                    del self._downloads[digest]
                await cancel_and_wait(download.task)

    async def _download(self, download: ChunkDownload, holders: Sequence[int]) -> bytes | None:
        holder = holders[0]
        alternative = holders[1] if len(holders) > 1 else None
        async with self._request_limits[holder]:
            if (stored := await asyncio.to_thread(self._store.chunk, download.digest)) is not None:
                return stored
            # The holder may have failed while this request was waiting for its turn.
            if not self._selector.is_available(holder):
                return None
            response = await self._ask(download, holder, alternative, is_direct=False)
            if isinstance(response, ChunkReferral):
                response = await self._follow(download, response, holder)
                response = response or await self._ask(download, holder, alternative, is_direct=True)
        return response if isinstance(response, bytes) else None

    async def _follow(self, download: ChunkDownload, referral: ChunkReferral, holder: int) -> bytes | None:
        """Return the chunk from one of the referred peers, or None if no suitable one delivers it."""
        candidates = [machine for machine in referral.machines if machine in self._transport.peers]
        while (peer := await self._choose_referred(candidates)) is not None:
            asked_at = time.monotonic()
            response = await self._ask(download, peer, holder, is_direct=True)
            if isinstance(response, bytes):
                return response
            if time.monotonic() - asked_at > PENDING_POLL_S and not self._is_between_storage_nodes(peer):
                self._speeds.mark_unusable(peer)  # Otherwise every chunk would lose that time.
            candidates.remove(peer)
        return None

    async def _choose_referred(self, candidates: Sequence[int]) -> int | None:
        usable = [
            machine
            for machine in candidates
            if self._selector.is_available(machine) and not self._speeds.is_unusable(machine)
        ]
        storage_node = next(filter(self._is_between_storage_nodes, usable), None)
        return storage_node or await self._speeds.find_nearby(usable)

    async def _ask(
        self, download: ChunkDownload, peer: int, alternative: int | None, *, is_direct: bool
    ) -> bytes | ChunkReferral | None:
        """Ask one peer. Return None if it fails, or is much slower than `alternative` would be."""
        download.peer = peer
        request = asyncio.create_task(self._request(download, peer, is_direct=is_direct))
        tasks: list[asyncio.Task[object]] = [request]
        if alternative is not None:
            tasks.append(asyncio.create_task(self._wait_until_overdue(peer, alternative)))
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if request.done():
                return request.result()
            self._speeds.mark_unusable(peer)
            return None
        finally:
            await cancel_and_wait(*tasks)

    async def _wait_until_overdue(self, peer: int, alternative: int) -> None:
        """Return once `peer` has taken `PATIENCE` times as long as `alternative` would need for a chunk.

        A peer that is not a storage node is checked sooner, because it could stall every chunk until the
        first check.
        """
        timeouts = self._transport.timeouts
        is_trusted = peer in self.storage_nodes()
        interval_s = timeouts.blob_stall_timeout_s if is_trusted else timeouts.transfer_slow_after_s
        started_at = time.monotonic()
        while True:
            await asyncio.sleep(min(interval_s, timeouts.blob_stall_timeout_s))
            interval_s *= 2
            if await self._speeds.could_send_within(alternative, (time.monotonic() - started_at) / PATIENCE):
                return

    async def _request(
        self, download: ChunkDownload, peer: int, *, is_direct: bool
    ) -> bytes | ChunkReferral | None:
        request = RequestChunk(download.digest, is_direct, self._transport.is_reachable)
        try:
            response = await self._poll(download, peer, request)
        except PeerError:
            return None
        if isinstance(response, bytes) and await asyncio.to_thread(chunk_hash, response) != download.digest:
            self._selector.back_off(peer, INVALID_DATA_BACKOFF_S)
            return None
        return response

    async def _poll(
        self, download: ChunkDownload, peer: int, request: RequestChunk
    ) -> bytes | ChunkReferral | None:
        """Repeat a request while the peer's own download advances. Raises `PeerError`."""
        peer_done = 0
        advanced_at = time.monotonic()
        while time.monotonic() - advanced_at < MAX_PENDING_S:
            asked_at = time.monotonic()
            response = await self._selector.request(peer, request, download.report)
            if not isinstance(response, ChunkPending):
                return response
            if peer_done < response.done <= MAX_CHUNK_BYTES:
                peer_done = response.done
                advanced_at = time.monotonic()
                download.report(peer_done)
            # Limit the rate of polling, in case the peer answered immediately.
            await asyncio.sleep(asked_at + PENDING_POLL_S / 2 - time.monotonic())
        self._speeds.mark_unusable(peer)
        return None

    def _is_between_storage_nodes(self, peer: int) -> bool:
        storage_nodes = self.storage_nodes()
        return peer in storage_nodes and self._transport.header.machine in storage_nodes

    # --- Serving ---

    def add_holder(self, digest: bytes, machine: int) -> None:
        """Record that a machine has a chunk, so that later requesters can be referred to it.

        One storage node does not refer requesters to another, so that case is skipped.
        """
        if not self._is_between_storage_nodes(machine):
            self._holders.add(digest, machine)

    async def _serve(
        self, sender: Sender, request: RequestChunk
    ) -> bytes | ChunkReferral | ChunkPending | None:
        digest = request.digest
        download = self._downloads.get(digest)
        # Only referrals are ordered. Workstations that ask each other at random would wait in a circle.
        may_relay = request.is_direct or self._transport.header.machine in self.storage_nodes()
        is_coming = may_relay and download is not None and download.peer != sender.machine
        data = None if is_coming else await asyncio.to_thread(self._store.chunk, digest)
        if data is None and not is_coming:
            return None
        is_referred = not (request.is_direct or self._is_between_storage_nodes(sender.machine))
        earlier = self._holders.before(digest, sender.machine) if is_referred else ()
        if not earlier and data is not None:
            self._acquire_upload_slot(sender.machine)
        if request.is_reachable:
            self.add_holder(digest, sender.machine)
        if earlier:
            return ChunkReferral(earlier)
        return data if download is None or data is not None else await _relay(download)

    def _acquire_upload_slot(self, machine: int) -> None:
        """Raise `PeerError` if too many other peers are being served."""
        now = time.monotonic()
        self._upload_slots = {
            peer: used for peer, used in self._upload_slots.items() if now - used < SLOT_IDLE_S
        }
        if machine not in self._upload_slots and len(self._upload_slots) >= MAX_UPLOAD_SLOTS:
            raise PeerError("busy", "All upload slots are in use")
        self._upload_slots[machine] = now


async def _relay(download: ChunkDownload) -> bytes | ChunkPending | None:
    """Wait briefly for this machine's own download, and return its result or its progress."""
    await asyncio.wait({download.task}, timeout=PENDING_POLL_S)
    if not download.task.done():
        return ChunkPending(download.done)
    return None if download.task.cancelled() else download.task.result()
