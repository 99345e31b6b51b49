"""The Raft host, which connects the pure core to the clock, storage and network.

Everything but the fsync runs on the node's event loop. Messages and proposals are queued, and each iteration
steps the core with the whole batch. Work is ordered so that a batch costs one fsync:

1. Start verifying the new entries' signatures on a background thread, since that takes longest.
2. Send the messages that do not depend on the fsync.
3. Write the entries and hard state.
4. Apply the entries that are committed and durable on this disk, and report their outcomes. An idle follower
   that receives entries postpones this until it has acknowledged them.
5. Commit the transaction, and start its fsync on a thread (`log_writer`).
6. When the fsync has finished, tell the core, which releases the messages that were waiting for it.

Only steps 1 and 2 run during an fsync. Heartbeats and replication therefore continue while the disk stalls,
and so do queries, because everything that was applied is in a committed transaction.

Applied state and the applied index become durable with the next batch, or on a timer when the node is idle.
This is safe because committed entries are already durable on a quorum.

While the disk is full, the host behaves as if it were offline and retries once a second. If an fsync
fails, the node stops.
"""

import asyncio
import contextlib
import logging
import sqlite3
from collections.abc import Callable, Sequence
from random import Random
from typing import get_args

from lms_desktop.node.consensus.apply_queue import (
    MAX_BATCH_SIZE,
    ApplyQueue,
    PendingProposals,
    ProposalCallback,
    ProposalDropped,
)
from lms_desktop.node.consensus.health import NodeHealth, format_machine_ids
from lms_desktop.node.consensus.leadership import LeaderTracker
from lms_desktop.node.consensus.log_writer import LogWriter
from lms_desktop.node.consensus.validation import (
    ClockMonitor,
    can_skip_validation,
    is_term_plausible,
    may_lead,
    validate_append,
)
from lms_desktop.node.errors import DiskFullError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.retention_clock import RetentionClock
from lms_desktop.node.machine.runtime import Clock, Listeners
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import (
    BootId,
    Event,
    IgnoreLeader,
    MessageProgress,
    Persisted,
    Propose,
    ProposeConfiguration,
    RaftRole,
    RaftSettings,
    ReadIndex,
    Receive,
    TransferLeadership,
    Unreachable,
    Update,
)
from lms_desktop.node.storage.log_storage import LogStorage, disk_full_error
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.node.transport.peer_transport import (
    IMPLAUSIBLE_TERM,
    INELIGIBLE_LEADER,
    PeerTransport,
    Sender,
)
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import (
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    InstallSegments,
    Message,
    Position,
    RequestVote,
    Server,
    TimeoutNow,
    decode_configuration,
)

TIMER_SLACK_MS = 50
"""How early the timer may fire. An early step is cheaper than rescheduling on every message."""
BATCH_DELAY_S = 0.02
"""How long events wait for a sync in flight to finish, so that they share one step and fewer messages."""
RETRY_DELAY_S = 1.0
STEP_DOWN_TIMEOUT_S = 2.0
MAX_PENDING_PROPOSALS = 4096
MAX_UNFLUSHED_ENTRIES = 20_000
MAX_UNFLUSHED_BYTES = 32 << 20
"""The most entries, and bytes of their payloads, that are applied in one transaction.

Each commit rewrites every page that it touched, so a node that is catching up commits rarely. The changed
pages stay in memory until then.
"""
_LEADER_MESSAGES = AppendEntries, InstallSegments
_LEADER_OR_CANDIDATE_MESSAGES = *_LEADER_MESSAGES, RequestVote, TimeoutNow
_log = logging.getLogger(__name__)


class RaftHost:
    """Drives one node's Raft core. Call all methods from the event loop thread.

    Higher layers reach the node's `storage`, `ledger`, `transport`, `clock`, `retention`, `timeouts` and
    `alarms` through the host. `on_failure` is called after a fatal error has stopped it.
    """

    def __init__(
        self,
        storage: LogStorage,
        ledger: Ledger,
        server: Server,
        transport: PeerTransport,
        clock: Clock,
        on_failure: Callable[[Exception], None],
        settings: RaftSettings = RaftSettings(),  # noqa: B008  # frozen
    ) -> None:
        self.storage = storage
        self.ledger = ledger
        self.transport = transport
        self.clock = clock
        self.retention = RetentionClock(storage.path.parent, clock)
        self.timeouts = transport.timeouts
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._writer = LogWriter(storage, ledger.payload_hash, lambda: self.run_guarded(self._on_synced))
        self.raft = Raft(
            server,
            storage.load_raft_state(self.configuration_of),
            ledger.entry_head,
            self.configuration_of,
            Random(),
            clock.monotonic_ms(),
            settings,
        )
        self._role: tuple[RaftRole, int | None, int] = (RaftRole.FOLLOWER, None, self.raft.term)
        self._events: list[Event] = []
        self._proposals: list[tuple[bytes, ProposalCallback]] = []
        self._pending = PendingProposals()
        self._is_scheduled = self._closed = False
        self._apply_queue = ApplyQueue(self._read_entries, ledger.prepare)
        self._timer: asyncio.TimerHandle | None = None
        self._timer_ms = 0
        self._batch_timer: asyncio.TimerHandle | None = None
        self._flush_timer: asyncio.TimerHandle | None = None
        self._flush_at: float | None = None
        """The deadline for committing applied state.

        A commit clears it but leaves the timer running, which is cheaper than rescheduling.
        """
        self._unflushed_entries = 0
        self._unflushed_bytes = 0
        self.activity_count = 0
        """Rises with each applied batch and each query. The node is idle while it stays the same."""
        self._apply_retry_timer: asyncio.TimerHandle | None = None
        self._committed = asyncio.Event()
        self._is_disk_full = False
        self._on_applied = Listeners()
        self._on_role_change = Listeners()
        self._on_segments_needed = Listeners()
        self._on_read_index = Listeners()
        self.leadership = LeaderTracker(self.raft, clock, self._on_role_change, self.timeouts)
        self.alarms = AlarmRegistry()
        self.health = NodeHealth(ClockMonitor(clock, server.machine), ledger, self.alarms)
        transport.on_disconnect(lambda machine: self.step(Unreachable(machine)))
        transport.on_message_progress(self._on_message_progress)
        for kind in get_args(Message):
            transport.on_message(kind, self._receive)

    def start(self) -> None:
        """Connect to the voters and start processing events."""
        self.transport.keep_connected(self.voters)
        self._schedule()

    async def step_down(self, timeout_s: float = STEP_DOWN_TIMEOUT_S) -> None:
        """If this node leads, transfer leadership to another voter and wait up to `timeout_s` for it."""
        if not self.is_leader or len(self.voters) == 1 or self.is_disk_full:
            return
        stepped_down = asyncio.Event()
        self.on_role_change(lambda: None if self.is_leader else stepped_down.set())
        self.transfer_leadership()
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(stepped_down.wait(), timeout_s)

    def close(self) -> None:
        """Stop processing and fail all pending proposals. Closing the storage commits what was applied."""
        self._closed = True
        for timer in (self._timer, self._batch_timer, self._flush_timer, self._apply_retry_timer):
            if timer is not None:
                timer.cancel()
        self._writer.release_waiters()
        self._pending.fail_all("this node is stopping")

    # --- Public API ---

    @property
    def machine(self) -> int:
        """This machine's ID."""
        return self.raft.server.machine

    @property
    def leader(self) -> int | None:
        """The machine ID of the current leader, if known."""
        return self.leadership.leader

    @property
    def is_leader(self) -> bool:
        return self.raft.role is RaftRole.LEADER

    @property
    def applied(self) -> int:
        return self.ledger.applied

    @property
    def voters(self) -> tuple[int, ...]:
        return self.raft.voters

    @property
    def is_only_storage_node(self) -> bool:
        """Whether this is the school's only storage node, which confirms its own work.

        It must also lead, because a ledger that is being replayed passes through the time when there was one.
        """
        return self.is_leader and list(self.ledger.storage_nodes()) == [self.machine]

    @property
    def is_voter(self) -> bool:
        """Whether this machine's current incarnation is a voter. `voters` may refer to an older one."""
        return self.leadership.is_voter

    @property
    def is_disk_full(self) -> bool:
        """Whether the host is paused until disk space becomes available."""
        return self._is_disk_full

    def entry(self, index: int) -> Entry | None:
        """Return the local log entry at `index`, which may be uncommitted, or None if there is none."""
        is_stored = self.storage.snapshot_index < index <= self.raft.log.last.index
        return self._read_entries(index, index + 1, 1)[0] if is_stored else None

    def cluster_time_ms(self) -> int:
        """Estimate cluster time: the local clock, corrected by the voters', but never before the ledger."""
        return max(self.clock.utc_ms() + self.health.clock.last_offset_ms(), self.ledger.timestamp)

    def voters_with_entry(self, index: int) -> tuple[int, ...]:
        """Return the voters known to have durably stored the committed entry at `index`."""
        return tuple(machine for machine, match_index in self.voter_match_indexes() if match_index >= index)

    def voter_match_indexes(self) -> tuple[tuple[int, int], ...]:
        """Return (machine ID, highest durable index) for each voter whose progress is known."""
        return self.leadership.voter_match_indexes(self._writer.hard_state.matches)

    def on_applied(self, listener: Callable[[Sequence[Entry], Sequence[object]], None]) -> None:
        """Register a listener for each applied batch of (entries, outcomes).

        Entries can be reported twice if a full disk rolls back the transaction.
        """
        self._on_applied.append(listener)

    def on_role_change(self, listener: Callable[[], None]) -> None:
        """Register a listener for changes of role, leader or term."""
        self._on_role_change.append(listener)

    def on_segments_needed(self, listener: Callable[[Position], object]) -> None:
        """Register a listener that is given the position up to which segments must be downloaded."""
        self._on_segments_needed.append(listener)

    def on_read_index(self, listener: Callable[[int, int], None]) -> None:
        """Register a listener that is given (context, commit index) when a `read_index` is confirmed."""
        self._on_read_index.append(listener)

    def propose(self, payload: bytes, on_done: ProposalCallback) -> None:
        """Propose a COMMAND entry. This fails unless the node is the leader.

        Args:
            payload: The encoded envelope and its attestations.
            on_done: Called once, with `ProposalApplied` after the entry is applied locally or with
                `ProposalDropped`. It may be called before this method returns.
        """
        if self._is_disk_full:
            on_done(ProposalDropped(str(disk_full_error(self.storage.path)), None))
        elif len(self._proposals) + len(self._pending) >= MAX_PENDING_PROPOSALS:
            on_done(ProposalDropped("too many uncommitted entries", self.leader))
        else:
            self._proposals.append((payload, on_done))
            self._schedule()

    def propose_configuration(self, configuration: Configuration, on_done: ProposalCallback) -> None:
        """Propose a configuration that differs by at most one voter. See `propose` for `on_done`."""
        self._pending.add_request([on_done])
        self.step(ProposeConfiguration(configuration, self.applied, self._timestamp()))

    def transfer_leadership(self, target: int | None = None) -> None:
        """Start transferring leadership to `target`, by default the most up-to-date voter."""
        self._pending.add_request([])
        self.step(TransferLeadership(target))

    def read_index(self, context: int, on_rejected: ProposalCallback) -> None:
        """Start a ReadIndex request. No callback is made if leadership is lost before it completes.

        Args:
            context: A caller-chosen ID that is passed to the `on_read_index` listeners.
            on_rejected: Called if this node is not the leader or has not committed in its term yet.
        """
        self._pending.add_request([on_rejected])
        self.step(ReadIndex(context))

    async def commit_for_reader(self) -> None:
        """Wait until other SQLite connections can see all the entries that have been applied so far.

        While more entries are in flight, it first waits for the next batch's commit instead of adding one.
        It never waits for an fsync.
        """
        self.activity_count += 1
        if self._writer.is_syncing:
            return  # Nothing has been applied since the last commit.
        changes = self.storage.db.total_changes
        is_busy = bool(self._proposals) or self.raft.log.last.index > self.applied
        if is_busy and self.storage.committed_changes < changes:
            self._committed.clear()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._committed.wait(), self.timeouts.reader_commit_delay_s)
        if self.storage.committed_changes < changes:
            self.commit_applied()

    def commit_applied(self) -> None:
        """Make all applied entries visible to other SQLite connections now, unless the disk is full."""
        if not self._writer.is_syncing and not self._is_disk_full:
            self.run_guarded(self._commit)

    async def flush(self) -> None:
        """Wait until the queued events are processed and all writes so far are durable.

        It returns early if the disk is full or the host stops, so never acknowledge anything because of it.
        """
        if not self._closed and not self._is_disk_full:
            self._schedule()
            await self._writer.request_commit().wait()

    async def purge_wal(self) -> None:
        """Try to remove erased data from SQLite's write-ahead log. A reader can prevent that."""
        if self.storage.wal_has_erased_data:
            await self.flush()

    def resume_after_repair(self) -> None:
        """Resume applying entries after a corrupt segment has been repaired."""
        self.health.on_segment_repaired()
        self.ledger.reload()
        self._schedule()

    def configuration_of(self, entry: Entry) -> Configuration:
        """Decode the configuration in a GENESIS, CONFIG or RESTART entry.

        Raises:
            InvalidDataError: The payload is invalid.
        """
        if entry.type == EntryType.CONFIG:
            return decode_configuration(entry.payload)[0]
        return self.ledger.configuration_of(entry)

    # --- Incoming messages ---

    def is_term_plausible(self, term: int) -> bool:
        """Return whether a term from a peer may be given to the core, which would adopt it for good."""
        return is_term_plausible(self.raft, term, self.clock.utc_ms() + self.health.clock.cluster_offset_ms)

    def _receive(self, sender: Sender, message: Message) -> None:
        if self._is_disk_full:
            return
        machine = sender.machine
        utc_ms = self.clock.utc_ms()
        if isinstance(message, _LEADER_OR_CANDIDATE_MESSAGES) and not may_lead(
            self.raft, self.ledger, machine
        ):
            self.transport.dropped.record(INELIGIBLE_LEADER, machine)
            return
        if not self.is_term_plausible(message.term):
            self.transport.dropped.record(IMPLAUSIBLE_TERM, machine)
            return
        if isinstance(message, _LEADER_MESSAGES):
            self.leadership.record_leader_contact()
        server = Server(machine, sender.header.incarnation)
        boot = BootId(sender.header.boot, sender.header.nonce)
        if isinstance(message, AppendEntries) and not can_skip_validation(message.entries, utc_ms):
            self._validate_and_step(server, boot, message, utc_ms)
        else:
            self.step(Receive(server, boot, message))

    def _on_message_progress(self, machine: int, is_incoming: bool) -> None:
        if not self._is_disk_full:
            if is_incoming and machine == self.raft.leader:
                self.leadership.record_leader_contact()
            self.step(MessageProgress(machine, is_incoming))

    def _validate_and_step(self, leader: Server, boot: BootId, append: AppendEntries, utc_ms: int) -> None:
        """Pass the valid prefix of an append to the core.

        Queued events are processed first, so that the append is validated against the log it will extend.
        """
        if self._events:
            self.run_guarded(self._process_events)
            if self._closed or self._is_disk_full:
                return
        now = utc_ms if self.health.clock.is_in_sync else None
        is_apply_blocked = self.ledger.blocked_index is not None
        peer_applied = self.leadership.peer_applied_index()
        append, reason = validate_append(self.raft, append, self.ledger, now, peer_applied, is_apply_blocked)
        self.step(Receive(leader, boot, append))
        if reason is not None:
            self.step(IgnoreLeader(leader.machine, append.term))
            self.alarms.set(Alarm.LEADER_REJECTED, machine=leader.machine, reason=reason)
            _log.warning("rejected entries from machine %d: %s", leader.machine, reason)

    # --- Event processing ---

    def step(self, event: Event) -> None:
        """Queue an event for the core's next step."""
        self._events.append(event)
        self._schedule()

    def _schedule(self) -> None:
        if self._is_scheduled or self._closed:
            return
        if not self._writer.is_syncing:
            self._is_scheduled = True
            self._loop.call_soon(self.run_guarded, self._process_events)
        elif self._batch_timer is None:
            self._batch_timer = self._loop.call_later(BATCH_DELAY_S, self.run_guarded, self._process_events)

    def run_guarded(self, action: Callable[[], object]) -> None:
        """Run `action`, pausing the host if the disk is full and stopping it on any other exception."""
        if self._closed:
            return
        try:
            action()
        except DiskFullError as error:
            self._pause_for_full_disk(error)
        except Exception as error:
            self._closed = True
            self._writer.release_waiters()
            _log.exception("fatal error; stopping the node")
            self._on_failure(error)

    def _timestamp(self) -> int:
        """Return UTC ms for new entries, or 0 to freeze cluster time while the local clock is skewed."""
        return self.clock.utc_ms() if self.health.clock.is_in_sync else 0

    def _process_events(self, *, is_after_sync: bool = False) -> None:
        self._is_scheduled = False
        if self._batch_timer is not None:
            self._batch_timer.cancel()
            self._batch_timer = None
        if self._is_disk_full:
            return
        events = [*self._events, *self.health.poll_events(self.raft, self.voters)]
        self._events = []
        if self._proposals:
            proposals = self._proposals
            self._proposals = []
            timestamp = self._timestamp()
            events.append(Propose([(EntryType.COMMAND, timestamp, payload) for payload, _ in proposals]))
            self._pending.add_request([on_done for _, on_done in proposals])
        update = self.raft.step(events, self.clock.monotonic_ms())
        self._handle_update(update)
        # The leader is waiting for a follower's fsync, so the follower applies entries after it.
        is_sync_urgent = bool(update.entries) and not self.is_leader and not is_after_sync
        if not self._writer.is_syncing and not is_sync_urgent:
            self._writer.write()
            self._apply()
        if self._writer.needs_commit:
            self.commit_applied()
        self._set_timer(update.next_deadline)

    def _handle_update(self, update: Update) -> None:
        """Send an update's messages and queue its writes."""
        if update.entries:
            self._apply_queue.on_appended(update.entries, self.ledger.applied)
        for machine, message in update.messages:
            self.transport.send(machine, message)
        self._dispatch_update(update)
        self._writer.add(update)

    def _dispatch_update(self, update: Update) -> None:
        """Deliver an update's results, and notify listeners and alarms of its changes."""
        for result in update.results:
            self._pending.on_result(result)
        if update.truncate_from is not None:
            self._pending.on_truncated(update.truncate_from, update.leader)
        self._track_role(update)
        if update.configuration is not None:
            self.transport.keep_connected(self.voters)
        if update.fetch is not None:
            self._on_segments_needed.notify(update.fetch)
        if update.divergence is not None:
            self.health.on_divergence(update.divergence)
        if update.regressed:
            self.alarms.set(Alarm.PEER_ROLLED_BACK, machines=format_machine_ids(update.regressed))
        for context, index in update.read_states:
            self._on_read_index.notify(context, index)

    def _track_role(self, update: Update) -> None:
        """Notify listeners if the role, leader or term has changed."""
        role = (update.role, update.leader, update.term)
        if role == self._role:
            return
        previous_role, previous_leader, _ = self._role
        self._role = role
        if previous_role is RaftRole.LEADER:
            self.transport.discard_unsent()  # Their parts would keep followers from electing a successor.
        if update.leader is not None:
            if update.leader != previous_leader:
                _log.info("term %d: machine %d is the leader", update.term, update.leader)
            self.alarms.clear(Alarm.LEADER_REJECTED)
        self._on_role_change.notify()

    def _apply(self) -> None:
        """Apply one batch of the entries that are committed and locally durable, and report the outcomes."""
        applied = self.ledger.applied
        commit = min(self.raft.commit_index, self.raft.log.stable_index)
        if applied >= commit or not self.health.can_apply:
            return
        is_far_behind = commit - applied > MAX_BATCH_SIZE
        self.storage.set_bulk_cache(is_far_behind)
        started_at = self._loop.time()
        try:
            entries = self._apply_queue.next_batch(applied, commit)
            outcomes = self.ledger.apply(entries)
        except SegmentCorruptError as error:  # Nothing was applied. Log maintenance repairs the segment.
            self.health.corruption = error
            self.ledger.reload()
            return
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode & 0xFF != sqlite3.SQLITE_FULL:
                raise
            self.storage.rollback()
            raise disk_full_error(self.storage.path) from error
        if len(outcomes) < len(entries):
            entries = entries[: len(outcomes)]
            if self.ledger.halt_reason is not None:
                self.health.on_ledger_halted()
        self._apply_queue.record_batch_time(len(entries), self._loop.time() - started_at)
        self._pending.on_applied(entries, outcomes, self.leader)
        self._on_applied.notify(entries, outcomes)
        self.activity_count += 1
        self._unflushed_entries += len(entries)
        self._unflushed_bytes += sum(len(entry.payload) for entry in entries)
        self._schedule_flush(self._flush_delay_s(is_far_behind))
        if self.ledger.applied < commit:
            self._schedule_next_apply()

    def _flush_delay_s(self, is_far_behind: bool) -> float:
        if self._unflushed_entries >= MAX_UNFLUSHED_ENTRIES or self._unflushed_bytes >= MAX_UNFLUSHED_BYTES:
            return 0
        return self.timeouts.catch_up_flush_delay_s if is_far_behind else self.timeouts.flush_delay_s

    def _schedule_flush(self, delay_s: float) -> None:
        """Commit the applied state after `delay_s`, unless an earlier commit is due."""
        deadline = self._loop.time() + delay_s
        if self._flush_at is None or deadline < self._flush_at:
            self._flush_at = deadline
        if self._flush_timer is not None and self._flush_timer.when() > self._flush_at:
            self._flush_timer.cancel()
            self._flush_timer = None
        if self._flush_timer is None:
            self._flush_timer = self._loop.call_at(self._flush_at, self.run_guarded, self._flush_applied)

    def _schedule_next_apply(self) -> None:
        """Continue applying immediately, or after a delay if the ledger is waiting for missing content."""
        if self.ledger.blocked_index is None or self.ledger.is_scanning_for_purge:
            self._schedule()
        elif self._apply_retry_timer is None or self._apply_retry_timer.when() <= self._loop.time():
            self._apply_retry_timer = self._loop.call_later(RETRY_DELAY_S, self._schedule)

    def _read_entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """Read entries from segments or from the core's log, depending on `lo`."""
        read = self.storage.entries if lo <= self.storage.base.index else self.raft.entries
        return read(lo, hi, max_bytes)

    # --- Persistence and timers ---

    def _commit(self) -> None:
        self._flush_at = None
        self._unflushed_entries = 0
        self._unflushed_bytes = 0
        self._writer.commit()
        self._committed.set()

    def _on_synced(self) -> None:
        seq = self._writer.finish_sync()
        if seq:
            self._events.append(Persisted(seq))
        self._writer.restart_wal_if_due()
        self._process_events(is_after_sync=True)

    def _flush_applied(self) -> None:
        """Commit applied state that no later batch has made durable."""
        fired_timer = self._flush_timer
        self._flush_timer = None
        if fired_timer is not None and self._flush_at is not None and self._flush_at > fired_timer.when():
            self._flush_timer = self._loop.call_at(self._flush_at, self.run_guarded, self._flush_applied)
        elif self._flush_at is not None:
            self.commit_applied()

    def _pause_for_full_disk(self, error: DiskFullError) -> None:
        """Drop queued work after a full disk rolled back the transaction, and schedule a retry."""
        self._is_disk_full = True
        self._writer.on_rollback()
        self.ledger.reload()
        self.alarms.set(Alarm.DISK_FULL)
        self._events = [event for event in self._events if isinstance(event, Persisted)]
        self._pending.fail_requests(str(error))
        for _, on_done in self._proposals:
            on_done(ProposalDropped(str(error), None))
        self._proposals.clear()
        self._loop.call_later(RETRY_DELAY_S, self.run_guarded, self._try_resume)

    def _try_resume(self) -> None:
        if not self._is_disk_full:
            return
        if self._writer.is_syncing:
            self._loop.call_later(RETRY_DELAY_S, self.run_guarded, self._try_resume)
            return
        self._commit()
        self._is_disk_full = False
        self.alarms.clear(Alarm.DISK_FULL)
        _log.info("disk space is available again")
        self._schedule()

    def _set_timer(self, deadline_ms: int) -> None:
        if self._timer is not None:
            if 0 <= deadline_ms - self._timer_ms < TIMER_SLACK_MS:
                return
            self._timer.cancel()
        self._timer_ms = deadline_ms
        self._timer = self._loop.call_later((deadline_ms - self.clock.monotonic_ms()) / 1000, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        self._schedule()
