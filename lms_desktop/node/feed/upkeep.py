"""What keeps the stored log in order while the node runs: its oldest entries move to segments, purged bodies
are rewritten, missing segments are fetched, and a slow pass reads everything again for damage.

All of it in small steps between the host's turns, files in a thread. What is found damaged is named in an
alarm and kept aside: a segment alone is fetched again; damage within the database stops the node, which at
its next start begins another incarnation with an empty one, and is fed by the others.
"""

import asyncio
import contextlib
import logging
import sqlite3
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Final

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.feed.fetch import Fetcher, OtherHistory, SegmentServer, SegmentUnavailable
from lms_desktop.node.ledger.audit import first_altered
from lms_desktop.node.machine.loop import end, to_beat
from lms_desktop.node.raft.types import Compacted, Divergence, Fetched, Mute
from lms_desktop.node.storage import compaction, database
from lms_desktop.node.storage.segment_format import SegmentDamaged, SegmentUnreadable
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Position

SCRUB_ROWS: Final = 128
"""Entries of `raft_log` checked each period, 2 ms of work: a pass over 20,000 takes five minutes."""
_log = logging.getLogger(__name__)


class Upkeep:
    """Lives on the node's loop, beside its host. `start`, then `close`."""

    def __init__(self, host: Host, begin_again: Callable[[], None]) -> None:
        self._host = host
        self._storage = host.storage
        self._ledger = host.ledger
        self._begin_again = begin_again
        self._task: asyncio.Task[None] | None = None
        self._row = 0
        self._segment = 0
        self._suspected = -1
        self._round = 0
        self._broken = -1
        """The segment that IT is told of."""
        links = host.links
        self.fetcher = Fetcher(
            host.storage, links, links.online, host.configuration_of, self._fetched, self._fetch_failed
        )
        self._server = SegmentServer(host.storage, links, lambda: host.voters)
        host.on_fetch(self.fetch)

    def start(self) -> None:
        """Begin."""
        self._task = asyncio.get_running_loop().create_task(self._run())

    async def close(self) -> None:
        """Stop where it is; the next start goes on."""
        await self.fetcher.close()
        await end(self._task)

    async def _run(self) -> None:
        await self._take(compaction.drop(self._storage))
        stop = threading.Event()
        checked = asyncio.ensure_future(asyncio.to_thread(damaged, self._storage.path, stop))
        try:
            while True:
                await asyncio.sleep(to_beat(self._host.timeouts.maintenance_interval_s))
                if self._host.full:
                    continue
                await self._tidy()
                if self._host.fitness.damage is not None:
                    await self._damaged(self._host.fitness.damage)
                await self._scrub()
                if checked.done() and (found := checked.result()) is not None:
                    self._give_up(found)
                    return
        finally:
            stop.set()
            await asyncio.gather(checked, return_exceptions=True)

    # --- moving, purging ---

    async def _tidy(self) -> None:
        """Move what is due; rewrite what a purge left to do."""
        storage, writing = self._storage, self.fetcher.writing
        try:
            while self._is_due():
                before = storage.base
                if writing.locked() and self._server.wanted != before.index // storage.segments.size:
                    break  # else it waits its turn: this machine's own fetch may hang on that segment
                async with writing:
                    if self._is_due():
                        await self._take(compaction.compact(storage, self._host.configuration_of))
                if storage.base == before:
                    break
            while storage.segments.to_rewrite() is not None and not self._host.full:
                if not await self._take(compaction.purge(storage)):
                    break
        except SegmentDamaged as error:
            await self._damaged(error)
        except OSError as error:
            self._host.alarms.set(Alarm.SEGMENTS_UNWRITTEN, reason=error.strerror or str(error))
            return
        self._host.guarded(storage.forget_erased)
        self._host.alarms.clear(Alarm.SEGMENTS_UNWRITTEN)

    def _is_due(self) -> bool:
        return not self._host.full and compaction.due(
            self._storage, self._ledger.applied, self._server.wanted
        )

    async def _take(self, steps: compaction.Steps) -> bool:
        """Take these steps; whether all were taken. Raises SegmentDamaged, OSError."""
        base = self._storage.base
        error: Exception | None = None
        with contextlib.closing(steps):
            while True:
                step = _Step(steps, error)
                self._host.guarded(step)
                if step.ended or not step.taken:
                    break
                error = None
                if step.job is None:
                    await asyncio.sleep(0)
                else:
                    try:
                        await asyncio.to_thread(step.job)
                    except (SegmentDamaged, OSError) as raised:
                        error = raised
                if self._storage.base != base:
                    base = self._storage.base
                    self._host.guarded(self._storage.commit)
                    self._host.step(Compacted(base))
        if step.raised is not None:
            raise step.raised
        return step.ended

    # --- fetching ---

    def fetch(self, position: Position) -> bool:
        """Fetch the log as segments up to there; False where none ends there."""
        # Until the ledger comes to its own joining, this machine knows nobody who could prove a position.
        return self.fetcher.want(position, self._ledger.is_enrolled(self._host.machine))

    def _fetched(self, position: Position) -> None:
        storage = self._storage
        self._host.step(Fetched(position, storage.staged_history(position), storage.staged_head))
        self._host.alarms.clear(Alarm.SEGMENTS_AWAITED)

    def _fetch_failed(self, error: Exception) -> None:
        host = self._host
        if isinstance(error, OtherHistory):
            leader, term, base = host.raft.leader or 0, host.raft.term, error.base
            host.fitness.diverged(Divergence(leader, term, base.index, base.head, error.head))
            host.step(Mute(leader, term))
        else:
            host.alarms.set(Alarm.SEGMENTS_AWAITED, reason=str(error))

    # --- damage ---

    async def _scrub(self) -> None:
        """Check a little more of what is stored."""
        storage, ledger = self._storage, self._ledger
        if ledger.halted is not None and ledger.applied < storage.base.index:
            if self._suspected != ledger.applied:
                self._suspected = ledger.applied
                await self._check(ledger.applied // storage.segments.size)
            return
        last = min(ledger.applied, storage.last_index)
        first = max(self._row, storage.base.index) + 1
        if first <= last:
            self._row = min(first + SCRUB_ROWS - 1, last)
            altered = first_altered(storage, first, self._row)
            if altered is not None and altered > storage.base.index:
                self._give_up(f"entry {altered} was altered")
        else:
            self._row = 0
        self._round += 1
        count = storage.base.index // storage.segments.size
        if count and self._round % self._host.timeouts.scrub_interval_rounds == 0:
            if self._broken >= 0:  # who has it may be on by now
                await self._check(self._broken)
            self._segment = (self._segment + 1) % count
            await self._check(self._segment)

    async def _check(self, number: int) -> None:
        try:
            await self._prove(number)
        except SegmentDamaged as error:
            await self._damaged(error)
        else:
            if number == self._broken:
                await self._mended(number)

    async def _prove(self, number: int) -> None:
        """Read all of a segment. Raises SegmentDamaged."""
        segments = self._storage.segments
        first = number * segments.size + 1
        head, erasures = segments.heads(number)[-32:], segments.erasures(first, first + segments.size)
        await asyncio.to_thread(segments.check, number, head, erasures)

    async def _damaged(self, error: SegmentDamaged) -> None:
        """Keep a damaged segment's files aside and fetch it again; try again every few minutes while nobody
        has it. Files that cannot be read now stay where they are until it came, or they can be read again."""
        unreadable = isinstance(error, SegmentUnreadable)
        if (error.number + 1) * self._storage.segments.size > self._storage.base.index:
            if not unreadable:
                self._give_up(str(error))
            return
        _log.error("%s", error)
        self._host.alarms.set(Alarm.SEGMENT, number=error.number)
        is_known, self._broken = self._broken == error.number, error.number
        try:
            if unreadable:
                with contextlib.suppress(SegmentDamaged):
                    await self._prove(error.number)
                    await self._mended(error.number)
                    return
            elif not is_known:  # else what lies there came of an attempt to heal it
                aside = await asyncio.to_thread(self._storage.segments.set_aside, error.number)
                _log.error("kept as %s", " and ".join(aside))
            await self.fetcher.heal(error.number)
        except (SegmentUnavailable, OSError) as reason:
            _log.error("segment %d is not healed yet: %s", error.number, reason)
            return
        await self._mended(error.number)

    async def _mended(self, number: int) -> None:
        _log.info("segment %d is whole again", number)
        self._broken = -1
        self._host.alarms.clear(Alarm.SEGMENT)
        damage, stopped_at = self._host.fitness.damage, self._ledger.applied // self._storage.segments.size
        awaited = damage.number if damage is not None else stopped_at
        if number == awaited and not self._host.fitness.applies:
            self._host.guarded(self._host.healed)
        with contextlib.suppress(OSError):
            await asyncio.to_thread(self._storage.segments.remove_aside, number)

    def _give_up(self, what: str) -> None:
        """The database is damaged. Where others vote, go on as another incarnation of this machine; where
        none does, what is still readable is all there is."""
        _log.error("the ledger of this machine is damaged on its disk: %s", what)
        if set(self._host.voters) <= {self._host.machine}:
            self._host.alarms.set(Alarm.ALTERED, reason=what)
            return
        database.distrust(self._storage.path)
        self._begin_again()


class _Step:
    """One step of a generator, called by the host, which handles a full disk."""

    def __init__(self, steps: compaction.Steps, error: Exception | None) -> None:
        self._steps = steps
        self._error = error
        self.taken = self.ended = False
        self.job: compaction.Job | None = None
        self.raised: Exception | None = None

    def __call__(self) -> None:
        try:
            self.job = next(self._steps) if self._error is None else self._steps.throw(self._error)
        except StopIteration:
            self.ended = True
        except (SegmentDamaged, OSError) as error:
            self.raised = error
            return
        self.taken = True


def damaged(path: Path, stop: threading.Event) -> str | None:
    """Check the form of the whole database, beside the running node; what is wrong with it, None where
    nothing is, or where it was told to stop. Blocks for seconds."""
    db = sqlite3.connect(f"{path.resolve().as_uri()}?mode=ro", uri=True)
    db.set_progress_handler(stop.is_set, 10_000)
    try:
        (found,) = db.execute("PRAGMA quick_check(1)").fetchone()
    except sqlite3.DatabaseError as error:
        return str(error) if database.is_damage(error) else None
    finally:
        db.close()
    return None if found == "ok" else str(found)
