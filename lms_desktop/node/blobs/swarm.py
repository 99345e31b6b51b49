"""Peer-to-peer blob transfer: nodes download random missing chunks from random peers that have them.

A node has at most four chunk downloads in flight and serves four peers at a time; others get `busy`. It backs
off from a peer that takes over three seconds, and for much longer from one that sends bad data. Each chunk is
stored on arrival, so an interrupted transfer resumes where it stopped.
"""

import asyncio
import contextlib
import random
import time
from collections.abc import Callable

from lms_desktop.errors import translatable
from lms_desktop.node.blobs.store import BlobError, BlobStore, HashMismatchError, InvalidBlobError
from lms_desktop.node.errors import DiskFullError, PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.peer_selector import INVALID_DATA_BACKOFF_S, PeerSelector, PeerSupplier
from lms_desktop.node.transport.peer_transport import PeerTransport, Sender
from lms_desktop.protocol.peers import GetChunk, GetChunkBitmap, GetManifest
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.wire import WireError

MAX_CONCURRENT_DOWNLOADS = MAX_UPLOAD_SLOTS = 4
SLOT_IDLE_S = 0.5
BITMAP_REFRESH_S = 1.0
RETRY_DELAY_S = 0.25
MAX_BITMAP_REQUESTS = 8
UNAVAILABLE_HINT = translatable("Turn on a computer that has the file, then try again.")


class BlobUnavailableError(BlobError):
    """No reachable peer has the missing data."""

    code = "unreachable"


class Transfer:
    """A blob download in progress. `done_bytes` are already on disk. See `Swarm.start` for the flags."""

    def __init__(self, digest: bytes, create_task: "Callable[[Transfer], asyncio.Task[Manifest]]") -> None:
        self.digest = digest
        self.done_bytes = 0
        self.missing: set[int] = set()
        """The positions of the chunks still needed. Empty until the store has been checked."""
        self.essential = self.wait = False
        self.task = create_task(self)


class Swarm:
    """Downloads blobs into `store` from peers, and serves its chunks to them."""

    def __init__(self, store: BlobStore, peers: PeerTransport, *, rng: random.Random | None = None) -> None:
        self._store = store
        self.timeouts = peers.timeouts
        self.selector = PeerSelector(peers, self.timeouts.blob_peer_backoff_s, rng)
        self._download_limit = asyncio.Semaphore(MAX_CONCURRENT_DOWNLOADS)
        self._upload_slots: dict[int, float] = {}
        self._transfers: dict[bytes, Transfer] = {}
        peers.on_request(
            GetManifest, lambda _, request: asyncio.to_thread(store.raw_manifest, request.digest)
        )
        peers.on_request(GetChunkBitmap, lambda _, request: asyncio.to_thread(self._bitmap, request.manifest))
        peers.on_request(GetChunk, self._serve_chunk)

    def start(
        self, digest: bytes, sources: PeerSupplier, *, essential: bool = True, wait: bool = True
    ) -> Transfer:
        """Start downloading the blob with this manifest hash, or join its running transfer.

        Args:
            sources: Returns the machines to download from.
            essential: The blob is a user's work, and may use the disk reserve.
            wait: If no source has a missing chunk, wait a few seconds for one to get it.

        Returns:
            A transfer whose `task` completes or fails as `fetch` does.
        """
        transfer = self._transfers.get(digest)
        if transfer is None:
            transfer = Transfer(digest, lambda new: asyncio.create_task(_Download(self, new, sources).run()))
            self._transfers[digest] = transfer
            transfer.task.add_done_callback(lambda task: self._on_transfer_done(digest, task))
        transfer.essential |= essential
        transfer.wait |= wait
        return transfer

    async def accept_chunk(self, manifest: Manifest, position: int, data: bytes, transfer: Transfer) -> None:
        """Store a chunk that a peer pushed for a transfer. Raises like `fetch`, or `HashMismatchError`."""
        if position >= len(manifest.hashes) or len(data) != manifest.chunk_size_at(position):
            raise InvalidBlobError
        await asyncio.to_thread(
            self._store.put_chunk, manifest.hashes[position], data, essential=transfer.essential
        )
        transfer.missing.discard(position)

    async def fetch(self, digest: bytes, sources: PeerSupplier) -> Manifest:
        """Download a complete blob and return its manifest.

        Raises:
            BlobUnavailableError: No reachable peer has a missing part.
            DiskFullError: The blob does not fit.
            InvalidBlobError: The manifest is malformed, or misstates the size of a chunk.
            BlobError: A write failed.
        """
        return await asyncio.shield(self.start(digest, sources).task)

    async def fetch_manifest(self, digest: bytes, sources: PeerSupplier) -> bytes:
        """Return a serialised manifest, downloading and storing it if necessary. Raises like `fetch`."""
        # A machine that has just joined may not know any peers yet.
        deadline = time.monotonic() + self.timeouts.blob_stall_timeout_s
        while True:
            stored = await asyncio.to_thread(self._store.raw_manifest, digest)
            if stored is not None:
                return stored
            machines = self.selector.available(sources)
            for machine in machines:
                raw = await self._download_manifest(digest, machine)
                if raw is not None:
                    return raw
            if machines or time.monotonic() > deadline:
                raise BlobUnavailableError(
                    translatable("The file is not available on any computer that is online"),
                    hint=UNAVAILABLE_HINT,
                )
            await asyncio.sleep(RETRY_DELAY_S)

    async def _download_manifest(self, digest: bytes, machine: int) -> bytes | None:
        """Download and store a manifest from one peer. Return None if the peer does not supply it."""
        try:
            raw = await self.selector.request(machine, GetManifest(digest))
        except PeerError:
            return None
        if raw is None:
            return None
        if manifest_hash(raw) != digest:
            self.selector.back_off(machine, INVALID_DATA_BACKOFF_S)
            return None
        try:
            await asyncio.to_thread(self._store.put_manifest, raw)
        except WireError as error:
            raise InvalidBlobError from error
        return raw

    async def fetch_chunk(self, digest: bytes, sources: PeerSupplier) -> bytes:
        """Return a chunk, downloading it if necessary. It is also stored, unless that fails.

        Raises:
            BlobUnavailableError: No reachable peer has it.
        """
        deadline = time.monotonic() + self.timeouts.blob_stall_timeout_s
        while True:
            data = await asyncio.to_thread(self._store.chunk, digest)
            if data is not None:
                return data
            if time.monotonic() > deadline:
                raise BlobUnavailableError(
                    translatable("The file is not available on any computer that is online"),
                    hint=UNAVAILABLE_HINT,
                )
            for machine in self.selector.available(sources):
                with contextlib.suppress(PeerError):
                    data = await self._request_chunk(digest, machine)
                    if data is not None and await asyncio.to_thread(self._cache_chunk, digest, data):
                        return data
                    if data is not None:
                        self.selector.back_off(machine, INVALID_DATA_BACKOFF_S)
            await asyncio.sleep(RETRY_DELAY_S)

    def _cache_chunk(self, digest: bytes, data: bytes) -> bool:
        """Try to store a chunk, and return whether it matches its hash."""
        try:
            self._store.put_chunk(digest, data)
        except (BlobError, DiskFullError) as error:
            return not isinstance(error, HashMismatchError)
        return True

    async def close(self) -> None:
        """Cancel all transfers, keeping the chunks already stored."""
        tasks = [transfer.task for transfer in self._transfers.values()]
        await cancel_and_wait(*tasks)

    def _on_transfer_done(self, digest: bytes, task: "asyncio.Task[Manifest]") -> None:
        del self._transfers[digest]
        if not task.cancelled():
            task.exception()  # mark it as retrieved, in case nobody is waiting

    def _bitmap(self, digest: bytes) -> bytes | None:
        manifest = self._store.manifest(digest)
        if manifest is None:
            return None
        bits = (1 << len(manifest.hashes)) - 1
        for position in self._store.missing_chunks(manifest):
            bits &= ~(1 << position)
        return bits.to_bytes(len(manifest.hashes) // 8 + 1, "little")

    async def _serve_chunk(self, sender: Sender, request: GetChunk) -> bytes | None:
        if not self._acquire_upload_slot(sender.machine):
            raise PeerError("busy", "All upload slots are in use")
        return await asyncio.to_thread(self._store.chunk, request.digest)

    def _acquire_upload_slot(self, machine: int) -> bool:
        now = time.monotonic()
        self._upload_slots = {
            peer: used for peer, used in self._upload_slots.items() if now - used < SLOT_IDLE_S
        }
        if machine not in self._upload_slots and len(self._upload_slots) >= MAX_UPLOAD_SLOTS:
            return False
        self._upload_slots[machine] = now
        return True

    async def _request_chunk(self, digest: bytes, machine: int) -> bytes | None:
        async with self._download_limit:
            return await self.selector.request(machine, GetChunk(digest))


class _Download:
    """Schedules the chunk requests of one transfer."""

    def __init__(self, swarm: Swarm, transfer: Transfer, sources: PeerSupplier) -> None:
        self._swarm = swarm
        self._store = swarm._store
        self._selector = swarm.selector
        self._transfer = transfer
        self._sources = sources
        self._bitmaps: dict[int, int] = {}  # machine -> bitmap of the chunks that it has
        self._missing = transfer.missing
        self._in_flight: set[int] = set()

    async def run(self) -> Manifest:
        manifest = Manifest.decode(await self._swarm.fetch_manifest(self._transfer.digest, self._sources))
        self._missing.update(await asyncio.to_thread(self._store.missing_chunks, manifest))
        self._update_progress(manifest)
        downloads: set[asyncio.Task[None]] = set()
        bitmap_requests: set[asyncio.Task[None]] = set()
        refreshed_at = -BITMAP_REFRESH_S
        progressed_at = time.monotonic()
        try:
            while self._missing:
                now = time.monotonic()
                if not bitmap_requests and now - refreshed_at > (
                    BITMAP_REFRESH_S if downloads else RETRY_DELAY_S
                ):
                    refreshed_at = now
                    bitmap_requests = self._refresh_bitmaps(manifest)
                while len(downloads) < MAX_CONCURRENT_DOWNLOADS and (choice := self._choose()) is not None:
                    position, machine = choice
                    self._in_flight.add(position)
                    downloads.add(asyncio.create_task(self._download_chunk(manifest, position, machine)))
                before = len(self._missing)
                await self._wait_for_any(downloads, bitmap_requests)
                if len(self._missing) < before:
                    progressed_at = time.monotonic()
                    self._update_progress(manifest)
                elif not downloads and self._has_stalled(progressed_at):
                    raise BlobUnavailableError(
                        translatable(
                            "{missing} of the file's {total} parts are not available on any computer that is "
                            "online",
                            missing=before,
                            total=len(manifest.hashes),
                        ),
                        hint=UNAVAILABLE_HINT,
                    )
        finally:
            await cancel_and_wait(*downloads, *bitmap_requests)
        return manifest

    def _has_stalled(self, progressed_at: float) -> bool:
        if not self._transfer.wait and self._bitmaps and self._bitmaps.keys() >= set(self._sources()):
            missing = sum(1 << position for position in self._missing)
            if not any(bitmap & missing for bitmap in self._bitmaps.values()):
                return True
        return time.monotonic() - progressed_at > self._swarm.timeouts.blob_stall_timeout_s

    async def _wait_for_any(
        self, downloads: set[asyncio.Task[None]], bitmap_requests: set[asyncio.Task[None]]
    ) -> None:
        """Wait briefly for a task to finish, remove the finished ones, and propagate their errors."""
        if not downloads and not bitmap_requests:
            await asyncio.sleep(0.05)
            return
        done, _ = await asyncio.wait(
            downloads | bitmap_requests, timeout=RETRY_DELAY_S, return_when=asyncio.FIRST_COMPLETED
        )
        downloads -= done
        bitmap_requests -= done
        await asyncio.gather(*done)  # retrieves every exception, not only the first

    def _update_progress(self, manifest: Manifest) -> None:
        self._transfer.done_bytes = manifest.total_size - sum(map(manifest.chunk_size_at, self._missing))

    def _refresh_bitmaps(self, manifest: Manifest) -> set[asyncio.Task[None]]:
        complete = (1 << len(manifest.hashes)) - 1
        machines = sorted(self._selector.available(self._sources), key=self._bitmaps.__contains__)
        targets = [machine for machine in machines if self._bitmaps.get(machine) != complete][
            :MAX_BITMAP_REQUESTS
        ]
        return {asyncio.create_task(self._request_bitmap(machine)) for machine in targets}

    async def _request_bitmap(self, machine: int) -> None:
        try:
            bitmap = await self._selector.request(machine, GetChunkBitmap(self._transfer.digest))
        except PeerError:
            return
        self._bitmaps[machine] = int.from_bytes(bitmap or b"", "little")

    def _choose(self) -> tuple[int, int] | None:
        """Pick a random (missing chunk, peer that has it), or None if there is no such pair."""
        machines = [item for item in self._bitmaps.items() if self._selector.is_available(item[0])]
        positions = list(self._missing - self._in_flight)
        self._selector.rng.shuffle(positions)
        for position in positions:
            holders = [machine for machine, bitmap in machines if bitmap >> position & 1]
            if holders:
                return position, self._selector.rng.choice(holders)
        return None

    async def _download_chunk(self, manifest: Manifest, position: int, machine: int) -> None:
        digest = manifest.hashes[position]
        try:
            data = await self._swarm._request_chunk(digest, machine)
            if data is None:
                self._bitmaps[machine] &= ~(1 << position)
            elif len(data) != manifest.chunk_size_at(position) and chunk_hash(data) == digest:
                raise InvalidBlobError
            else:
                await asyncio.to_thread(
                    self._store.put_chunk, digest, data, essential=self._transfer.essential
                )
                self._missing.discard(position)
        except HashMismatchError:
            self._selector.back_off(machine, INVALID_DATA_BACKOFF_S)
        except PeerError:
            pass
        finally:
            self._in_flight.discard(position)
