"""Background log maintenance: compaction, purge rewrites, segment downloads and scrubbing.

The work runs in small steps on the event loop, with file I/O on a thread. A corrupt segment raises an alarm,
is quarantined and is downloaded again. Corruption in the database restarts the node as a new incarnation with
an empty log, which it replicates from its peers. The only voter replays its own log (`table_rebuild`).
"""

import asyncio
import contextlib
import logging
import sqlite3
from collections.abc import Callable
from typing import Final

from lms_desktop.errors import as_text
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.ledger.integrity import first_corrupt_index
from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.raft.types import Compacted, Divergence, IgnoreLeader, SegmentsFetched
from lms_desktop.node.replication.damage_search import search_for_damage
from lms_desktop.node.replication.segment_download import (
    DivergentHistoryError,
    SegmentFetcher,
    SegmentServer,
    SegmentUnavailableError,
)
from lms_desktop.node.storage import compaction, database
from lms_desktop.node.storage.segment_format import SegmentCorruptError, SegmentReadError
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Position

SCRUB_ROWS: Final = 128
"""`raft_log` entries checked per round (2 ms of work). A pass over 20,000 takes five minutes."""
_log = logging.getLogger(__name__)


class LogMaintenance:
    """The background task that maintains a host's log. It calls `restart` if the database is corrupt."""

    def __init__(self, host: RaftHost, restart: Callable[[], None]) -> None:
        self._host = host
        self._storage = host.storage
        self._ledger = host.ledger
        self._restart = restart
        self._upkeep: asyncio.Task[None] | None = None
        self._damage_watch: asyncio.Task[None] | None = None
        self._scrubbed_index = 0
        self._scrubbed_segment = 0
        self._checked_halt_index = -1
        self._round = 0
        self._corrupt_segment = -1
        """The segment named in the active alarm, or -1."""
        transport = host.transport
        self.fetcher = SegmentFetcher(
            host.storage,
            transport,
            transport.online_peers,
            host.configuration_of,
            self._on_fetched,
            self._on_fetch_error,
        )
        self._server = SegmentServer(host.storage, transport, lambda: host.voters)
        host.on_segments_needed(self.fetch_segments)

    def start(self) -> None:
        # Two tasks, because a damaged page can end the first with an exception.
        self._upkeep = asyncio.create_task(self._run())
        self._damage_watch = asyncio.create_task(self._watch_for_damage())

    async def close(self) -> None:
        """Cancel maintenance. Unfinished work resumes on the next boot."""
        await self.fetcher.close()
        await cancel_and_wait(self._upkeep, self._damage_watch)

    async def _run(self) -> None:
        await self._run_steps(compaction.delete_compacted_rows(self._storage))
        while True:
            await self._wait_for_round()
            await self._compact_and_purge()
            if self._host.health.corruption is not None:
                await self._repair_segment(self._host.health.corruption)
            await self._scrub()

    async def _wait_for_round(self) -> None:
        """Wait for the next round in which the disk is not full."""
        while True:
            await asyncio.sleep(seconds_to_next_tick(self._host.timeouts.maintenance_interval_s))
            if not self._host.is_disk_full:
                return

    async def _watch_for_damage(self) -> None:
        problem = await search_for_damage(self._host)
        await self._wait_for_round()
        await cancel_and_wait(self._upkeep)  # Nothing is compacted from a damaged database.
        self._on_database_corrupt(problem, is_log_intact=await self._is_log_intact())

    # --- Compaction and purging ---

    async def _compact_and_purge(self) -> None:
        storage = self._storage
        write_lock = self.fetcher.write_lock
        try:
            while self._is_due():
                old_base = storage.base
                if (
                    write_lock.locked()
                    and self._server.requested_segment != old_base.index // storage.segments.size
                ):
                    break  # Wait for the lock only for a requested segment, which our own download may need.
                async with write_lock:
                    if self._is_due():
                        await self._run_steps(compaction.compact(storage, self._host.configuration_of))
                if storage.base == old_base:
                    break
            while storage.segments.next_to_rewrite() is not None and not self._host.is_disk_full:
                if not await self._run_steps(compaction.purge(storage)):
                    break
        except SegmentCorruptError as error:
            await self._repair_segment(error)
        except OSError as error:
            self._host.alarms.set(Alarm.SEGMENT_WRITE_FAILED, reason=error.strerror or str(error))
            return
        await self._host.purge_wal()
        self._host.alarms.clear(Alarm.SEGMENT_WRITE_FAILED)

    def _is_due(self) -> bool:
        return not self._host.is_disk_full and compaction.is_compaction_due(
            self._storage, self._ledger.applied, self._server.requested_segment
        )

    async def _run_steps(self, steps: compaction.Steps) -> bool:
        """Drive a compaction generator and return whether it finished. Its errors are re-raised."""
        base = self._storage.base
        error: Exception | None = None
        with contextlib.closing(steps):
            while True:
                step = _Step(steps, error)
                self._host.run_guarded(step)
                if step.is_finished or not step.succeeded:
                    break
                error = None
                if step.job is None:
                    await asyncio.sleep(0)
                else:
                    try:
                        await asyncio.to_thread(step.job)
                    except (SegmentCorruptError, OSError) as job_error:
                        error = job_error
                if self._storage.base != base:
                    base = self._storage.base
                    await self._host.flush()
                    # A full disk may have undone the change.
                    if base.index <= min(self._storage.base.index, self._host.raft.log.stable_index):
                        self._host.step(Compacted(base))
        if step.raised is not None:
            raise step.raised
        return step.is_finished

    # --- Downloading ---

    def fetch_segments(self, position: Position) -> bool:
        """Start downloading segments up to `position`. Return False if no segment ends there."""
        if self._storage.snapshot_index:
            return False
        # A machine cannot verify positions until its ledger includes its own enrolment.
        return self.fetcher.fetch_to(position, self._ledger.is_enrolled(self._host.machine))

    def _on_fetched(self, position: Position) -> None:
        storage = self._storage
        self._host.step(SegmentsFetched(position, storage.staged_history(position), storage.staged_head))
        self._host.alarms.clear(Alarm.SEGMENTS_MISSING)

    def _on_fetch_error(self, error: Exception) -> None:
        host = self._host
        if isinstance(error, DivergentHistoryError):
            leader = host.raft.leader or 0
            term = host.raft.term
            base = error.base
            host.health.on_divergence(Divergence(leader, term, base.index, base.head, error.head))
            host.step(IgnoreLeader(leader, term))
        else:
            host.alarms.set(Alarm.SEGMENTS_MISSING, reason=as_text(error))

    # --- Scrubbing and repair ---

    async def _scrub(self) -> None:
        """Verify the next batch of rows and, periodically, one segment."""
        storage = self._storage
        ledger = self._ledger
        if ledger.halt_reason is not None and ledger.applied < storage.base.index:
            if self._checked_halt_index != ledger.applied:
                self._checked_halt_index = ledger.applied
                await self._scrub_segment(ledger.applied // storage.segments.size)
            return
        last = min(ledger.applied, storage.last_index)
        first = max(self._scrubbed_index, storage.base.index) + 1
        if first <= last:
            self._scrubbed_index = min(first + SCRUB_ROWS - 1, last)
            corrupt_index = first_corrupt_index(storage, first, self._scrubbed_index)
            if corrupt_index is not None and corrupt_index > storage.base.index:
                self._on_database_corrupt(f"entry {corrupt_index} is corrupt")
        else:
            self._scrubbed_index = 0
        self._round += 1
        count = (storage.base.index - storage.snapshot_index) // storage.segments.size
        if count and self._round % self._host.timeouts.scrub_interval_rounds == 0:
            if self._corrupt_segment >= 0:  # A peer that has it may have come online.
                await self._scrub_segment(self._corrupt_segment)
            self._scrubbed_segment = (self._scrubbed_segment + 1) % count
            await self._scrub_segment(self._scrubbed_segment)

    async def _scrub_segment(self, number: int) -> None:
        try:
            await self._verify_segment(number)
        except SegmentCorruptError as error:
            await self._repair_segment(error)
        else:
            if number == self._corrupt_segment:
                await self._on_repaired(number)

    async def _verify_segment(self, number: int) -> None:
        segments = self._storage.segments
        first = number * segments.size + 1
        head = segments.checkpoints(number)[-32:]
        erasures = segments.erasures(first, first + segments.size)
        await asyncio.to_thread(segments.verify, number, head, erasures)

    async def _repair_segment(self, error: SegmentCorruptError) -> None:
        """Quarantine a corrupt segment and download it again. Scrubbing retries if no peer has it.

        Files that are merely unreadable stay in place until they are replaced or become readable.
        """
        unreadable = isinstance(error, SegmentReadError)
        if (error.number + 1) * self._storage.segments.size > self._storage.base.index:
            if not unreadable:
                self._on_database_corrupt(str(error))
            return
        _log.error("%s", error)
        self._host.alarms.set(Alarm.SEGMENT_CORRUPT, number=error.number)
        is_known = self._corrupt_segment == error.number
        self._corrupt_segment = error.number
        try:
            if unreadable:
                with contextlib.suppress(SegmentCorruptError):
                    await self._verify_segment(error.number)
                    await self._on_repaired(error.number)
                    return
            elif not is_known:  # Otherwise the files come from an earlier repair attempt.
                new_names = await asyncio.to_thread(self._storage.segments.quarantine, error.number)
                _log.error("quarantined as %s", " and ".join(new_names))
            await self.fetcher.repair(error.number)
        except (SegmentUnavailableError, OSError) as reason:
            _log.error("cannot repair segment %d yet: %s", error.number, reason)
            return
        await self._on_repaired(error.number)

    async def _on_repaired(self, number: int) -> None:
        _log.info("segment %d repaired", number)
        self._corrupt_segment = -1
        self._host.alarms.clear(Alarm.SEGMENT_CORRUPT)
        corruption = self._host.health.corruption
        stopped_at = self._ledger.applied // self._storage.segments.size
        blocking_segment = corruption.number if corruption is not None else stopped_at
        if number == blocking_segment and not self._host.health.can_apply:
            self._host.run_guarded(self._host.resume_after_repair)
        with contextlib.suppress(OSError):
            await asyncio.to_thread(self._storage.segments.remove_quarantined, number)

    async def _is_log_intact(self) -> bool:
        def check_tables() -> None:
            with contextlib.closing(database.connect_reader(self._storage.path)) as db:
                database.check_log_tables(db)

        try:
            await asyncio.to_thread(check_tables)
        except sqlite3.DatabaseError:
            return False
        return self._corrupt_segment < 0 and Alarm.SOLE_LEDGER_CORRUPT not in self._host.alarms

    def _on_database_corrupt(self, reason: str, *, is_log_intact: bool = False) -> None:
        """Restart with a new database, unless neither another voter nor the local log could fill it."""
        _log.error("the ledger database is corrupt: %s", reason)
        if set(self._host.voters) <= {self._host.machine} and not is_log_intact:
            self._host.alarms.set(Alarm.SOLE_LEDGER_CORRUPT, reason=reason)
            return
        database.mark_corrupt(self._storage.path)
        self._restart()


class _Step:
    """Advances a generator once. It runs under the host's guard, which handles a full disk."""

    def __init__(self, steps: compaction.Steps, error: Exception | None) -> None:
        self._steps = steps
        self._error = error
        self.succeeded = self.is_finished = False
        self.job: compaction.BlockingJob | None = None
        self.raised: Exception | None = None

    def __call__(self) -> None:
        try:
            self.job = next(self._steps) if self._error is None else self._steps.throw(self._error)
        except StopIteration:
            self.is_finished = True
        except (SegmentCorruptError, OSError) as error:
            self.raised = error
            return
        self.succeeded = True
