"""Segments from machine to machine: given as they lie on the disk, and checked by who fetches them.

Spines come first, from the newest back to the one after our base: each is proven at once by the head after
it, which is that of the position wanted or what its successor says comes before. Then bodies, oldest first,
in parts from several machines at a time, each payload checked by its spine and written in its turn: so a few
megabytes lie in memory, whatever a segment holds. A segment is durable as soon as it is whole, and handed on
at once: so the ledger applies the first while the others are on their way, and a fetch that was cut off, or a
node that was killed, goes on where it was.

A machine that does not answer within three seconds rests; one whose bytes prove false is avoided for long,
unless the position wanted is itself unproven: then who gives something else may well be right.
"""

import asyncio
import contextlib
import heapq
import logging
import random
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final, TypeVar

from lms_desktop.node.errors import PeerError
from lms_desktop.node.ledger.erasing import applied_forms
from lms_desktop.node.links.sources import LIAR_S, SourceChoice, Sources
from lms_desktop.node.links.transport import PeerLinks, Sender
from lms_desktop.node.machine.loop import end
from lms_desktop.node.storage import segment_format as layout
from lms_desktop.node.storage.segment_files import SegmentDraft
from lms_desktop.node.storage.segment_format import SegmentDamaged, Spine, SpineRecord
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.calls import A, Request
from lms_desktop.protocol.consensus import START, Configuration, Entry, Position
from lms_desktop.protocol.peers import MAX_BODIES, GetBodies, GetSpine
from lms_desktop.trust.envelope import is_erased
from lms_desktop.trust.wire import WireError

SERVED_AT_ONCE: Final = 8
GIVEN_BYTES: Final = 512 * 1024
AT_ONCE: Final = 4
HELD_BYTES: Final = 8 << 20
"""Payload that came before its turn to be written; beyond it only what is next is asked for."""
ASK_SOON_S: Final = 0.25
_log = logging.getLogger(__name__)

T = TypeVar("T")


class SegmentUnavailable(Exception):
    """No machine that can be reached now has what is missing."""


class OtherHistory(Exception):
    """What the others hold does not begin with what lies in segments here: at `base` they have `head`."""

    def __init__(self, base: Position, head: bytes) -> None:
        super().__init__(f"the others' log does not go on from entry {base.index} of this machine")
        self.base = base
        self.head = head


class SegmentServer:
    """Gives segments to machines that lack them. Who asks checks everything, so nothing is checked here."""

    def __init__(self, storage: Storage, links: PeerLinks, voters: Sources = tuple) -> None:
        self._storage = storage
        self._voters = voters
        self._serving = 0
        self.wanted: int | None = None
        """The number of a segment that a voter asked for while its entries lay here as rows: one that lost it
        may find it nowhere else, so it is made before its time."""
        links.serve(GetSpine, self._give_spine)
        links.serve(GetBodies, self._give_bodies)

    async def _give_spine(self, sender: Sender, asked: GetSpine) -> bytes | None:
        return await self._give(sender, asked.segment, partial(self._storage.segments.spine, asked.segment))

    async def _give_bodies(self, sender: Sender, asked: GetBodies) -> tuple[bytes, ...] | None:
        segments, start = self._storage.segments, asked.start
        if not start < asked.stop <= segments.size:
            raise WireError("Bodies are asked for by places in a segment.")
        stop = min(asked.stop, start + MAX_BODIES)
        first = asked.segment * segments.size + 1
        erasures = segments.erasures(first + start, first + stop)
        read = partial(segments.payloads, asked.segment, start, stop, GIVEN_BYTES, erasures)
        return await self._give(sender, asked.segment, lambda: tuple(read()))

    async def _give(self, sender: Sender, number: int, read: Callable[[], T]) -> T | None:
        size, base = self._storage.segments.size, self._storage.base.index
        if (number + 1) * size > base:
            is_next = number * size == base and base + size <= self._storage.last_index
            if is_next and sender.machine in self._voters():
                self.wanted = number
            return None
        if self._serving >= SERVED_AT_ONCE:
            raise PeerError("busy", "This machine gives segments to as many others as it can")
        self._serving += 1
        try:
            return await asyncio.to_thread(read)
        except SegmentDamaged:
            return None
        finally:
            self._serving -= 1


class Fetcher:
    """Fetches for one log; lives on the node's loop. `close` ends it.

    `sources` names machines to ask. `fetched` is called with each position that the log can be moved to: the
    segments up to there are durable, proven and staged. Whoever else writes the files of the segments after
    the base holds `writing`: what is fetched may be of another history, and must not take their place.
    """

    def __init__(
        self,
        storage: Storage,
        links: PeerLinks,
        sources: Sources,
        configuration_of: Callable[[Entry], Configuration],
        fetched: Callable[[Position], None],
        failed: Callable[[Exception], None],
        choice: random.Random | None = None,
    ) -> None:
        self._storage = storage
        self._segments = storage.segments
        self._sources = sources
        self.timeouts = links.timeouts
        self.choice = SourceChoice(links, self.timeouts.segment_peer_backoff_s, choice)
        self._configuration_of = configuration_of
        self._fetched = fetched
        self._failed = failed
        self._task: asyncio.Task[None] | None = None
        self._wanted = START
        self._proven = True
        self.writing = asyncio.Lock()

    def want(self, position: Position, proven: bool = True) -> bool:
        """Fetch what is missing up to `position`, which is decided (`proven` says whether this machine knows
        so); asked again while that is under way, the latest counts. False where no segment ends there."""
        if position.index % self._segments.size:
            return False
        self._wanted, self._proven = position, proven
        if self._task is None or self._task.done():
            self._task = asyncio.get_running_loop().create_task(self._run())
        return True

    async def heal(self, number: int) -> None:
        """Fetch a segment that counts but was lost. Raises SegmentUnavailable, OSError."""
        await self._segment(number, await self._spine(number, self._segments.heads(number)[-32:]))

    async def close(self) -> None:
        """Stop; what is whole stays."""
        await end(self._task)

    async def _run(self) -> None:
        try:
            async with self.writing:
                reached = self._storage.base.index
                while self._wanted.index > reached:
                    target = self._wanted
                    await self._fetch(target)
                    reached = target.index
        except (SegmentUnavailable, OtherHistory, OSError) as error:
            self._failed(error)

    async def _fetch(self, target: Position) -> None:
        base = self._storage.base
        first, stop = base.index // self._segments.size, target.index // self._segments.size
        ends, head = dict[int, bytes](), target.head
        for number in reversed(range(first, stop)):
            ends[number] = head
            head = (await self._spine(number, head)).heads[:32]
        if head != base.head:
            raise OtherHistory(base, head)
        for number in range(first, stop):
            sealed = await self._segment(number, await self._spine(number, ends[number]))
            self._fetched(sealed.last)

    # --- spines ---

    async def _spine(self, number: int, head: bytes) -> Spine:
        """The spine that this head proves, durable here. Raises SegmentUnavailable, OSError."""
        try:
            return await asyncio.to_thread(self._kept_spine, number, head)
        except SegmentDamaged:
            pass
        give_up = time.monotonic() + self.timeouts.segment_stall_timeout_s
        while True:
            for machine in self.choice.among(self._sources):
                spine = await self._ask(machine, GetSpine(number))
                if spine is not None:
                    try:
                        return await asyncio.to_thread(self._keep_spine, number, spine, head)
                    except SegmentDamaged as error:
                        self._lied(machine, error)
            await self._nobody(number, give_up)

    def _kept_spine(self, number: int, head: bytes) -> Spine:
        return layout.prove(number, self._segments.size, self._segments.spine(number), head)

    def _keep_spine(self, number: int, spine: bytes, head: bytes) -> Spine:
        sealed = layout.prove(number, self._segments.size, spine, head)
        self._segments.write_spine(sealed)
        return sealed

    # --- bodies ---

    async def _segment(self, number: int, sealed: Spine) -> Spine:
        """Make the bodies of a proven spine durable here too, and stage the whole. Raises SegmentUnavailable,
        OSError."""
        records = await asyncio.to_thread(sealed.records)
        try:
            configuring = await asyncio.to_thread(self._segments.check_bodies, number, records, {})
        except SegmentDamaged:
            with self._segments.drafted(number) as draft:
                configuring = await _Bodies(self, number, records, self._forms(number), draft).fetch()
                await asyncio.to_thread(draft.keep)
        first = number * self._segments.size + 1
        history = [
            (first + place, self._configuration_of(Entry(first + place, *records[place][:3], payload, b"")))
            for place, payload in configuring
        ]
        if first > self._storage.base.index:
            erased = [index for index, is_gone in self._forms(number).items() if is_gone]
            self._storage.stage(sealed, history, erased)
        return sealed

    def _forms(self, number: int) -> Mapping[int, bool]:
        """Whether each entry of a segment that is applied here was erased: so it must stay, or a purge would
        be undone, and what nobody erased lost."""
        first = number * self._segments.size + 1
        return applied_forms(self._storage.db, first, first + self._segments.size)

    # --- machines ---

    async def _ask(self, machine: int, request: Request[A]) -> A | None:
        """What a machine gives, None where it gives nothing now."""
        with contextlib.suppress(PeerError):
            return await self.choice.ask(machine, request)
        return None

    def _lied(self, machine: int, error: Exception) -> None:
        _log.warning("machine %d gave false bytes: %s", machine, error)
        self.choice.rest(machine, LIAR_S if self._proven else None)

    async def _nobody(self, number: int, give_up: float) -> None:
        if time.monotonic() > give_up:
            raise SegmentUnavailable(f"no machine that can be reached now has segment {number} of the ledger")
        await asyncio.sleep(ASK_SOON_S)


class _Bodies:
    """The bodies of one segment on their way: parts of it are under way to different machines, and what comes
    is written in order."""

    def __init__(
        self,
        fetcher: Fetcher,
        number: int,
        records: Sequence[SpineRecord],
        forms: Mapping[int, bool],
        draft: SegmentDraft,
    ) -> None:
        self._fetcher = fetcher
        self._number = number
        self._records = records
        self._forms = forms
        self._draft = draft
        self._missing = [(0, len(records))]  # a heap of (start, stop) that nobody is asked for
        self._asked = 0  # parts that somebody is asked for
        self._at_once = MAX_BODIES  # asked of a machine: as many as fitted into the last answer
        self._came: dict[int, bytes] = {}
        self._held = 0  # bytes of what came
        self._next = 0  # the place whose turn it is to be written
        self._writing = asyncio.Lock()
        self._news = asyncio.Event()
        self._configuring: list[tuple[int, bytes]] = []
        self._give_up = time.monotonic() + self._fetcher.timeouts.segment_stall_timeout_s

    async def fetch(self) -> list[tuple[int, bytes]]:
        """Write all payloads into the draft; returns those in CONFIGURING, with their places. Raises
        SegmentUnavailable, OSError."""
        tasks = [asyncio.ensure_future(self._take_parts()) for _ in range(AT_ONCE)]
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        return self._configuring

    async def _take_parts(self) -> None:
        while self._missing or self._asked:
            if not self._missing or (self._held > HELD_BYTES and self._missing[0][0] > self._next):
                self._news.clear()
                await self._news.wait()
                continue
            start, end = heapq.heappop(self._missing)
            stop = min(end, start + self._at_once)
            if stop < end:
                heapq.heappush(self._missing, (stop, end))
            payloads: Sequence[bytes] = ()
            self._asked += 1
            try:
                payloads = await self._take(start, stop)
            finally:
                self._asked -= 1
                if start + len(payloads) < stop:
                    heapq.heappush(self._missing, (start + len(payloads), stop))
                self._news.set()
            if payloads:
                whole = len(payloads) == stop - start
                self._at_once = min(2 * self._at_once, MAX_BODIES) if whole else len(payloads)
                self._give_up = time.monotonic() + self._fetcher.timeouts.segment_stall_timeout_s
                await self._write(start, payloads)
            else:
                await self._fetcher._nobody(self._number, self._give_up)

    async def _write(self, start: int, payloads: Sequence[bytes]) -> None:
        """Keep what came until its turn, and write what has it."""
        self._came.update(enumerate(payloads, start))
        self._held += sum(map(len, payloads))
        async with self._writing:
            start, due = self._next, list[bytes]()
            while self._next in self._came:
                due.append(self._came.pop(self._next))
                self._next += 1
            if due:
                await asyncio.to_thread(self._draft.add, due)
                part = self._records[start : self._next]
                self._configuring += layout.of_configurations(start, part, due)
                self._held -= sum(map(len, due))
                self._news.set()

    async def _take(self, start: int, stop: int) -> Sequence[bytes]:
        """The payloads from `start` on of the first machine that gives some, none where none does."""
        for machine in self._fetcher.choice.among(self._fetcher._sources):
            payloads = await self._fetcher._ask(machine, GetBodies(self._number, start, stop))
            if payloads is None:
                continue
            records = self._records[start : start + len(payloads)]
            if not payloads or len(payloads) > stop - start:
                self._fetcher._lied(machine, SegmentDamaged(self._number, "came in another form"))
                continue
            false = await asyncio.to_thread(layout.first_false, records, payloads)
            if false is not None:
                where = self._number * len(self._records) + 1 + start + false
                self._fetcher._lied(machine, SegmentDamaged(self._number, f"came with a false entry {where}"))
                continue
            if (kept := self._as_applied(start, payloads)) is not None:
                return kept
            self._fetcher.choice.rest(machine)  # it may not have applied the purge yet
        return ()

    def _as_applied(self, start: int, payloads: Sequence[bytes]) -> Sequence[bytes] | None:
        """These with what this machine knows to be erased, and nothing else that it applied, erased. Where
        one came otherwise its row here is taken: a purge that this machine missed comes after it. None where
        there is no such row."""
        storage, first = self._fetcher._storage, self._number * len(self._records) + 1
        kept = list(payloads)
        for place, payload in enumerate(payloads, start):
            index = first + place
            if self._forms.get(index, is_erased(payload)) != is_erased(payload):
                row = storage.entry(index) if index > storage.base.index else None
                if row is None or layout.first_false([self._records[place]], [row.payload]) is not None:
                    return None
                kept[place - start] = row.payload
        return kept
