"""Finds the school's machines for a repair, and copies what they offer into the pool."""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from lms_desktop.node.errors import PeerError
from lms_desktop.node.recovery.pool import Pool
from lms_desktop.node.recovery.unproven import parse_command
from lms_desktop.protocol import repair
from lms_desktop.protocol.consensus import Entry
from lms_desktop.protocol.peers import Peer
from lms_desktop.protocol.repair import LogSeal, Offer
from lms_desktop.school.audit.audit import Purge
from lms_desktop.trust.signed import CommitAnnouncement
from lms_desktop.wire import InvalidDataError

MAX_ROUNDS: Final = 8
"""Sources are read again while they fill each other's gaps. A working school never stops growing."""
Ask = Callable[..., Awaitable[Any]]
"""Sends one machine a `SourceRequest`, given its type and own fields. Raises `PeerError`."""
_log = logging.getLogger(__name__)


@dataclass(slots=True)
class MachineSource:
    """A machine that answered. `last` is the end of its current log, as far as that is in the pool."""

    peer: Peer
    ask: Ask
    offer: Offer
    last: LogSeal | None = None


class Search:
    """The sources and seals of one repair. `run` calls a function on the pool's thread.

    Attributes:
        sources, refused: By CURVE key.
        seals: Unverified, in the order of arrival.
        set_aside: The ends of the machines' archived logs, as further seals.
        highest_index: The highest log index that any source has mentioned.
    """

    def __init__(self, pool: Pool, run: Callable[..., Awaitable[Any]]) -> None:
        self._pool = pool
        self._run = run
        self._tried: set[Peer] = set()
        self._reread_heads: set[bytes] = set()
        self.sources: dict[bytes, MachineSource] = {}
        self.refused: set[bytes] = set()
        self.seals: dict[LogSeal, None] = {}
        self.set_aside: dict[LogSeal, None] = {}
        self.highest_index = 0

    def add_seal(self, seal: LogSeal) -> None:
        """Remember a seal, whose entries may arrive later."""
        self.seals[seal] = None
        self.highest_index = max(self.highest_index, seal.index)

    async def contact(self, peers: Iterable[Peer], connect: Callable[[Peer], Ask]) -> None:
        """Ask each new address for an offer, all at once."""
        new = {peer for peer in peers if peer.curve_public not in self.sources} - self._tried
        self._tried |= new
        await asyncio.gather(*(self._contact(peer, connect) for peer in new))

    async def _contact(self, peer: Peer, connect: Callable[[Peer], Ask]) -> None:
        try:
            ask = connect(peer)
            offer = await ask(repair.GetOffer)
        except PeerError as error:
            if error.code not in ("unreachable", "timeout"):
                self.refused.add(peer.curve_public)
            return
        self.sources[peer.curve_public] = MachineSource(peer, ask, offer)
        with suppress(InvalidDataError):
            announcement = CommitAnnouncement.parse(offer.announcement or b"")
            self.add_seal(LogSeal(announcement.index, announcement.head, announcement=announcement.raw))

    async def refresh_offers(self) -> None:
        """Ask again, because machines that were just turned on may have elected a leader since."""
        for source in list(self.sources.values()):
            try:
                source.offer = await source.ask(repair.GetOffer)
            except PeerError as error:
                self._drop(source, error)

    async def collect_entries(self) -> None:
        """Copy the sources' logs, and replay the longest sealed one so that its machines become known."""
        for _round in range(MAX_ROUNDS):
            size = await self._run(self._pool.size)
            for source in list(self.sources.values()):
                await self._copy_logs(source, await self._run(self._pool.last_index))
            if size == await self._run(self._pool.size):
                break
        for source in self.sources.values():
            if source.last is not None:
                self.add_seal(source.last)
        for seal in (await self._run(self._pool.complete, self.seals))[:1]:
            # The hash chain does not cover the erased form of an entry, so another source's may be better.
            untried = list(self.sources.values())
            while (invalid := await self._run(self._pool.replay, seal.head)) and untried:
                await self._copy_logs(untried.pop(), invalid)
        await self._collect_unerased()

    async def _collect_unerased(self) -> None:
        """Replace the tombstones that a source's own history could not replay, because it lacks the purge."""
        for source in list(self.sources.values()):
            if source.last is None or source.last.head in self._reread_heads:
                continue
            if first := await self._run(self._pool.first_purged_since, source.last.head):
                self._reread_heads.add(source.last.head)
                await self._copy_logs(source, first)

    async def _copy_logs(self, source: MachineSource, start: int) -> None:
        try:
            for copy, is_current in enumerate(source.offer.copies):
                last = await self._copy_log(source, copy, max(1, start))
                if last is None:
                    continue
                seal = LogSeal(last.index, last.head, source.peer.curve_public)
                if not is_current:
                    self.set_aside[seal] = None
                elif source.last is None or last.index > source.last.index:
                    source.last = seal
        except PeerError as error:
            self._drop(source, error)

    async def _copy_log(self, source: MachineSource, copy: int, first: int) -> Entry | None:
        """Step back from `first` until the copy joins the pool, then read on. Return its last good entry."""
        step = 1
        while True:
            entries = await source.ask(repair.ReadLogCopy, copy, first)
            if first == 1 or await self._run(self._pool.add_entries, entries[:1]):
                break
            step *= 4
            first = max(1, first - step)
        last = None
        while entries and entries[-1].index >= first:
            last = await self._run(self._pool.add_entries, entries) or last
            if source.offer.copies[copy]:
                self.highest_index = max(self.highest_index, entries[-1].index)
            if entries[-1].index > await self._run(self._pool.last_index):
                break  # A gap, which another source may fill before the next round.
            first = entries[-1].index + 1
            entries = await source.ask(repair.ReadLogCopy, copy, first)
        return last

    async def collect_erasures(self, keys: Iterable[bytes], after: int) -> None:
        """Read the whole log of each machine with one of these CURVE keys that has a purge past an index."""
        for source in [self.sources[key] for key in keys if key in self.sources]:
            try:
                kinds: set[int] = set()
                async for entries in self._read_current_log(source, after + 1):
                    kinds.update(command.kind for command in map(parse_command, entries) if command)
                if Purge.KIND in kinds:
                    async for entries in self._read_current_log(source, 1):
                        await self._run(self._pool.unproven.add, entries, 0, False)
            except PeerError as error:
                self._drop(source, error)

    async def _read_current_log(self, source: MachineSource, start: int) -> AsyncIterator[tuple[Entry, ...]]:
        for copy, is_current in enumerate(source.offer.copies):
            first = start
            while is_current:
                await self._run(self._pool.check_can_continue)
                entries = await source.ask(repair.ReadLogCopy, copy, first)
                if not entries or entries[-1].index < first:
                    break
                yield entries
                first = entries[-1].index + 1

    async def collect_objects(self) -> None:
        """Ask every source for the wanted objects."""
        for source in list(self.sources.values()):
            after = b""
            try:
                while hashes := await self._run(self._pool.list_wanted, after):
                    objects = (await source.ask(repair.ReadObjects, hashes))[: len(hashes)]
                    await self._run(self._pool.add_objects, objects)
                    after = hashes[len(objects) - 1]
            except PeerError as error:
                self._drop(source, error)

    def _drop(self, source: MachineSource, error: PeerError) -> None:
        _log.warning("%s stopped answering the repair: %s", source.peer.host, error)
        self.sources.pop(source.peer.curve_public, None)
