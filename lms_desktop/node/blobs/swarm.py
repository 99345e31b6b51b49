"""Files between machines: each takes random missing chunks from random holders and gives what it has.

At most four chunks are under way to this machine, and four machines at a time are served; the rest are
told to ask elsewhere. A peer that does not deliver within three seconds rests, one that sent bytes that
are not the chunk is avoided for long. What arrived is on disk at once, so a transfer that was cut off, or
a node that was killed, goes on where it was.
"""

import asyncio
import random
import time
from collections.abc import Callable

from lms_desktop.node.blobs.store import BlobError, BlobStore, WrongHash
from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.sources import LIAR_S, SourceChoice, Sources
from lms_desktop.node.links.transport import PeerLinks, Sender
from lms_desktop.protocol.peers import GetChunk, GetHeld, GetManifest
from lms_desktop.trust.manifest import Manifest, manifest_hash
from lms_desktop.trust.wire import WireError

DOWN = UP = 4
SLOT_IDLE_S = 0.5
ASK_AGAIN_S = 1.0
ASK_SOON_S = 0.25
ASKED_AT_ONCE = 8
SWITCH_ON = "Switch on a machine that has the file; it is then fetched by itself."


class Unavailable(BlobError):
    """No machine that can be reached has what is missing."""

    code = "unreachable"


class Transfer:
    """One file on its way to this machine. `done_bytes` of it are on disk."""

    def __init__(self, name: bytes, task_of: "Callable[[Transfer], asyncio.Task[Manifest]]") -> None:
        self.name = name
        self.done_bytes = 0
        self.task = task_of(self)


class Swarm:
    """Gives and takes chunks over the files link, storing in `store`."""

    def __init__(self, store: BlobStore, peers: PeerLinks, *, choice: random.Random | None = None) -> None:
        self._store = store
        self.timeouts = peers.timeouts
        self.choice = SourceChoice(peers, self.timeouts.blob_peer_backoff_s, choice)
        self._down = asyncio.Semaphore(DOWN)
        self._slots: dict[int, float] = {}
        self._transfers: dict[bytes, Transfer] = {}
        peers.serve(GetManifest, lambda _, asked: asyncio.to_thread(store.raw_manifest, asked.name))
        peers.serve(GetHeld, lambda _, asked: asyncio.to_thread(self._bitmap, asked.manifest))
        peers.serve(GetChunk, self._give_chunk)

    def start(self, name: bytes, sources: Sources) -> Transfer:
        """Begin to fetch the file of manifest `name` from the machines that `sources()` gives, or join
        the transfer under way. Its `task` ends with the manifest once all is on disk, or raises
        Unavailable, DiskFull, BlobError.
        """
        transfer = self._transfers.get(name)
        if transfer is None:
            transfer = Transfer(name, lambda made: asyncio.create_task(_Fetch(self, made, sources).run()))
            self._transfers[name] = transfer
            transfer.task.add_done_callback(lambda task: self._ended(name, task))
        return transfer

    async def fetch(self, name: bytes, sources: Sources) -> Manifest:
        """The manifest `name`, with all its chunks on this disk. Raises Unavailable, DiskFull,
        BlobError.
        """
        return await asyncio.shield(self.start(name, sources).task)

    async def manifest(self, name: bytes, sources: Sources) -> bytes:
        """The encoded manifest of that hash, stored here once it came from elsewhere. Raises Unavailable,
        DiskFull.
        """
        # A machine that has just joined has yet to hear of others.
        give_up = time.monotonic() + self.timeouts.blob_stall_timeout_s
        while True:
            kept = await asyncio.to_thread(self._store.raw_manifest, name)
            if kept is not None:
                return kept
            machines = self.choice.among(sources)
            for machine in machines:
                raw = await self._ask_manifest(name, machine)
                if raw is not None:
                    return raw
            if machines or time.monotonic() > give_up:
                raise Unavailable("No machine that can be reached now has the file", next_step=SWITCH_ON)
            await asyncio.sleep(ASK_SOON_S)

    async def _ask_manifest(self, name: bytes, machine: int) -> bytes | None:
        """The manifest from one machine, stored here. Raises DiskFull, BlobError."""
        try:
            raw = await self.choice.ask(machine, GetManifest(name))
        except PeerError:
            return None
        if raw is None:
            return None
        if manifest_hash(raw) != name:
            self.choice.rest(machine, LIAR_S)
            return None
        try:
            await asyncio.to_thread(self._store.put_manifest, raw)
        except WireError as error:
            raise BlobError(
                "What its author signed as a file is none",
                next_step="Ask the author to send it again.",
            ) from error
        return raw

    async def chunk(self, name: bytes, sources: Sources) -> bytes:
        """One chunk, stored here once it came from elsewhere. Raises Unavailable, DiskFull."""
        give_up = time.monotonic() + self.timeouts.blob_stall_timeout_s
        while True:
            data = await asyncio.to_thread(self._store.chunk, name)
            if data is not None:
                return data
            if time.monotonic() > give_up:
                raise Unavailable("No machine that can be reached now has the file", next_step=SWITCH_ON)
            for machine in self.choice.among(sources):
                if await self._take(name, machine):
                    break
            else:
                await asyncio.sleep(ASK_SOON_S)

    async def close(self) -> None:
        """Stop all transfers; what they stored stays."""
        tasks = [transfer.task for transfer in self._transfers.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _ended(self, name: bytes, task: "asyncio.Task[Manifest]") -> None:
        del self._transfers[name]
        if not task.cancelled():
            task.exception()  # it is raised to those who wait; with nobody waiting it is not news

    def _bitmap(self, name: bytes) -> bytes | None:
        manifest = self._store.manifest(name)
        if manifest is None:
            return None
        bits = (1 << len(manifest.hashes)) - 1
        for position in self._store.missing(manifest):
            bits &= ~(1 << position)
        return bits.to_bytes(len(manifest.hashes) // 8 + 1, "little")

    async def _give_chunk(self, sender: Sender, asked: GetChunk) -> bytes | None:
        if not self._take_slot(sender.machine):
            raise PeerError("busy", "This machine gives files to as many others as it can")
        return await asyncio.to_thread(self._store.chunk, asked.name)

    def _take_slot(self, machine: int) -> bool:
        now = time.monotonic()
        self._slots = {peer: used for peer, used in self._slots.items() if now - used < SLOT_IDLE_S}
        if machine not in self._slots and len(self._slots) >= UP:
            return False
        self._slots[machine] = now
        return True

    async def _take(self, name: bytes, machine: int) -> bool | None:
        """Fetch one chunk from one machine and store it: False where it has none, None where it gives none
        now. Raises DiskFull."""
        try:
            async with self._down:
                data = await self.choice.ask(machine, GetChunk(name))
            if data is None:
                return False
            await asyncio.to_thread(self._store.put_chunk, name, data)
            return True
        except WrongHash:
            self.choice.rest(machine, LIAR_S)
        except PeerError:
            pass
        return None


class _Fetch:
    """The state of one transfer: what is missing, and who has what."""

    def __init__(self, swarm: Swarm, transfer: Transfer, sources: Sources) -> None:
        self._swarm = swarm
        self._store = swarm._store
        self._choice = swarm.choice
        self._transfer = transfer
        self._sources = sources
        self._has: dict[int, int] = {}  # machine -> bitmap of the positions it has
        self._missing: set[int] = set()
        self._under_way: set[int] = set()

    async def run(self) -> Manifest:
        manifest = Manifest.decode(await self._swarm.manifest(self._transfer.name, self._sources))
        self._missing = set(await asyncio.to_thread(self._store.missing, manifest))
        self._count(manifest)
        running: set[asyncio.Task[None]] = set()
        asking: set[asyncio.Task[None]] = set()
        asked, lucky = -ASK_AGAIN_S, time.monotonic()
        try:
            while self._missing:
                now = time.monotonic()
                if not asking and now - asked > (ASK_AGAIN_S if running else ASK_SOON_S):
                    asked = now
                    asking = self._ask_who_has(manifest)
                while len(running) < DOWN and (choice := self._choose()) is not None:
                    position, machine = choice
                    self._under_way.add(position)
                    running.add(asyncio.create_task(self._take(manifest.hashes[position], position, machine)))
                before = len(self._missing)
                await self._some_news(running, asking)
                if len(self._missing) < before:
                    lucky = time.monotonic()
                    self._count(manifest)
                elif not running and time.monotonic() - lucky > self._swarm.timeouts.blob_stall_timeout_s:
                    raise Unavailable(
                        f"{before} of {len(manifest.hashes)} parts of a file are on no machine "
                        "that can be reached now",
                        next_step=SWITCH_ON,
                    )
        finally:
            for task in running | asking:
                task.cancel()
            await asyncio.gather(*running, *asking, return_exceptions=True)
        return manifest

    async def _some_news(self, running: set[asyncio.Task[None]], asking: set[asyncio.Task[None]]) -> None:
        """Wait a moment for any of the tasks, and take out what is done. Raises what a transfer ended
        with.
        """
        if not running and not asking:
            await asyncio.sleep(0.05)
            return
        done, _ = await asyncio.wait(
            running | asking, timeout=ASK_SOON_S, return_when=asyncio.FIRST_COMPLETED
        )
        running -= done
        asking -= done
        await asyncio.gather(*done)  # of several errors none is left unread

    def _count(self, manifest: Manifest) -> None:
        self._transfer.done_bytes = manifest.total_size - sum(map(manifest.size_of, self._missing))

    def _ask_who_has(self, manifest: Manifest) -> set[asyncio.Task[None]]:
        whole = (1 << len(manifest.hashes)) - 1
        machines = self._choice.among(self._sources)
        asked = [machine for machine in machines if self._has.get(machine) != whole][:ASKED_AT_ONCE]
        return {asyncio.create_task(self._ask(machine)) for machine in asked}

    async def _ask(self, machine: int) -> None:
        try:
            bitmap = await self._choice.ask(machine, GetHeld(self._transfer.name))
        except PeerError:
            return
        if bitmap is not None:
            self._has[machine] = int.from_bytes(bitmap, "little")

    def _choose(self) -> tuple[int, int] | None:
        """A random missing chunk and a random machine that has it, None where there is none such."""
        machines = [item for item in self._has.items() if self._choice.is_awake(item[0])]
        positions = list(self._missing - self._under_way)
        self._choice.chance.shuffle(positions)
        for position in positions:
            holders = [machine for machine, bitmap in machines if bitmap >> position & 1]
            if holders:
                return position, self._choice.chance.choice(holders)
        return None

    async def _take(self, name: bytes, position: int, machine: int) -> None:
        try:
            came = await self._swarm._take(name, machine)
        finally:
            self._under_way.discard(position)
        if came:
            self._missing.discard(position)
        elif came is False:
            self._has[machine] &= ~(1 << position)
