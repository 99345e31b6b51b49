"""Proposes outbox items in session order, retrying until the local ledger shows their outcomes.

A command is proposed once it is on disk and enough storage nodes have its blob, if any. Pending commands are
proposed again at every leader change and after a timeout, with exponential backoff. Client sessions
deduplicate them, so each takes effect once. The outcome is read from the local ledger and never from a reply,
because a leader can crash between committing and replying, and a peer could lie.

A session cannot advance past a missing command. A command after a gap is therefore rejected on submission, or
expires if it reaches the outbox anyway.
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial

from lms_desktop.errors import translatable
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.ledger.erasure import attached_blob
from lms_desktop.node.ledger.ledger import EntryOutcome
from lms_desktop.node.outbox.blob_replicator import BlobReplicator
from lms_desktop.node.outbox.causal_order import CausalOrder
from lms_desktop.node.outbox.outbox import Outbox, OutboxError
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.protocol.alarms import HALTING_ALARMS, Alarm
from lms_desktop.protocol.consensus import Entry
from lms_desktop.protocol.local import ItemState
from lms_desktop.school import rules
from lms_desktop.school.courses.materials import manifest_published_at
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.rules import COMMAND_SPECS, has_trait
from lms_desktop.school.schema import Trait
from lms_desktop.trust.envelope import Envelope, encode_payload, envelope_hash
from lms_desktop.wire import decode

TICK_S = 0.25
GAP_TIMEOUT_MS = 600_000
SessionKey = tuple[int, bytes]
_PERMANENT_FAILURES = frozenset(
    {Outcome.MALFORMED, Outcome.UNKNOWN_AUTHOR, Outcome.BAD_SIGNATURE, Outcome.SEQ_USED}
)
"""Outcomes that consume no sequence number and that a retry cannot change."""


class _SessionQueue:
    """The pending items of one client session, keyed by sequence number.

    Attributes:
        next_seq: The next item to propose.
        proposed_at: The event loop time of the latest proposal.
        retry_delay_s: How long to wait for an outcome before proposing again.
        gap_since_ms: Since when, on the monotonic clock, the first item's predecessor is known to be missing.
    """

    __slots__ = ("gap_since_ms", "items", "next_seq", "proposed_at", "retry_delay_s")

    def __init__(self, retry_delay_s: float) -> None:
        self.items: dict[int, Item] = {}
        self.next_seq = 0
        self.proposed_at = 0.0
        self.gap_since_ms: int | None = None
        self.retry_delay_s = retry_delay_s

    def rewind(self) -> None:
        """Propose again from the first pending item."""
        self.next_seq = min(self.items, default=0)


class OutboxDispatcher:
    """Drives every outbox item to its outcome.

    Args:
        on_change: Called with an item whenever it changes.
        gap_timeout_ms: How long an item may wait for a missing predecessor, while there is a leader, before
            it is rejected.
        on_accepted: Called with an accepted item just before its outcome is saved.

    Attributes:
        order: Holds back items that depend on those of other client sessions.
    """

    def __init__(
        self,
        outbox: Outbox,
        host: RaftHost,
        proposals: ProposalRouter,
        replicator: BlobReplicator,
        on_change: Callable[[Item], None],
        gap_timeout_ms: int = GAP_TIMEOUT_MS,
        *,
        on_accepted: Callable[[Item], None] = lambda _item: None,
    ) -> None:
        self._on_accepted = on_accepted
        self._outbox = outbox
        self._host = host
        self._ledger = host.ledger
        self._proposals = proposals
        self._replicator = replicator
        self._on_change = on_change
        self._gap_timeout_ms = gap_timeout_ms
        self._queues: dict[SessionKey, _SessionQueue] = {}
        self._dirty: set[SessionKey] = set()
        self.order = CausalOrder(self._can_commit)
        self._blocked: set[SessionKey] = set()
        self._unreported: dict[CommandKey, Item] = {}
        self._loop = asyncio.get_running_loop()
        self._is_scheduled = False
        self._timer: asyncio.TimerHandle | None = None
        self._closed = False

    def start(self) -> None:
        """Subscribe to applied entries and leader changes."""
        self._host.on_applied(self._on_applied)
        self._host.on_role_change(self._on_leader_change)

    def resume(self) -> None:
        """Start dispatching the stored outbox items that are not yet queued."""
        for item in list(self._outbox.items.values()):
            if item.is_pending:
                if not self._is_queued(item):
                    self._enqueue(item)
                    if item.can_be_tentative:  # Its author may have seen it before the restart.
                        self.order.mark_seen(item)
                    self._settle_known(self._queue_of(item))
            elif item.manifest is not None and item.finished_ms is None:
                self._replicator.replicate(item, self._on_blob_replicated)

    def close(self) -> None:
        """Stop proposing. Pending items stay in the outbox."""
        self._closed = True
        if self._timer is not None:
            self._timer.cancel()

    # --- Requests from apps ---

    def submit(
        self,
        raw: bytes,
        manifest: bytes | None,
        label: str,
        attest: Callable[[Envelope], bytes | None] = lambda envelope: None,
    ) -> asyncio.Future[Item]:
        """Add a signed command to the outbox. Idempotent.

        Args:
            raw: The serialised envelope.
            manifest: The hash of the command's blob, which the caller has already stored completely.
            label: Describes the item to users.
            attest: Returns the arrival proof, if any. A repeated command keeps its first one.

        Returns:
            A future that resolves once the item is on disk, or fails with `OutboxError` or `DiskFullError`.

        Raises:
            OutboxError: The author is unknown, the sequence number is used or follows a gap, or this
                machine has halted.
            InvalidDataError: The command is malformed.
        """
        envelope = _parse_command(raw)
        queued_ms = self.order.queue_time(envelope.author, self._host.clock.utc_ms())
        item = Item(envelope, manifest, label, queued_ms)
        # An app repeats a request whose answer it missed. Most accepted items have left the outbox by then.
        existing = self._outbox.items.get(item.key) or self._with_known_outcome(item)
        if existing is not None:
            if existing.envelope.raw != raw:
                raise OutboxError(
                    "seq_used",
                    translatable("This change conflicts with another one"),
                    hint=translatable("Try again."),
                )
            future: asyncio.Future[Item] = self._loop.create_future()
            future.set_result(existing)
            return future
        self._refuse_if_halted()
        if not self._has_predecessor(envelope):
            raise OutboxError(
                "seq_gap", translatable("An earlier change is missing"), hint=translatable("Try again.")
            )
        item.arrival = attest(envelope)
        return self._outbox.save(item, self._signature_check(envelope), on_saved=self._on_saved)

    def _refuse_if_halted(self) -> None:
        """After a majority rollback, the machine that appears to have diverged may be the correct one."""
        alarms = self._host.alarms
        if any(alarm in alarms for alarm in HALTING_ALARMS) and Alarm.MAJORITY_ROLLBACK not in alarms:
            raise OutboxError(
                "outbox_failed",
                translatable("This was not saved, because this computer's records are damaged"),
                hint=translatable("Use another computer, and ask your administrator to repair this one."),
            )

    def drop(self, raw: bytes) -> asyncio.Future[Item]:
        """Replace a pending item with a `Void` signed by its author. Returns and raises like `submit`.

        Deleting the item would leave a gap that blocks its session, and a copy of it might commit anyway.
        The void has the same ID, so the log decides which of the two takes effect.
        """
        envelope = _parse_command(raw)
        existing = self._outbox.items.get((envelope.author, envelope.client_session, envelope.seq))
        if envelope.kind != Void.KIND or existing is None or not existing.is_pending:
            raise OutboxError(
                "too_late", translatable("This item is no longer pending and cannot be cancelled")
            )
        item = Item(
            envelope, None, existing.label, existing.queued_ms, recalled=existing.recalled | existing.copies
        )
        return self._outbox.save(item, self._signature_check(envelope), existing, self._on_saved)

    def _signature_check(self, envelope: Envelope) -> Callable[[], bool]:
        cluster_id = self._ledger.cluster_id
        author = rules.get_principal(self._ledger.db, envelope.author)
        if cluster_id is None or author is None or author.public is None:
            if cluster_id is not None and self._ledger.is_signed_by_any_key(envelope):
                raise OutboxError(
                    "bad_signature", translatable("Your account was reset or deactivated. Sign in again.")
                )
            raise OutboxError(
                "unknown_author",
                translatable("This computer does not recognise the account yet"),
                hint=translatable("Wait until it has finished syncing, then try again."),
            )
        return partial(envelope.verify, cluster_id, author.public)

    def _has_predecessor(self, envelope: Envelope) -> bool:
        """Return whether the previous command is committed or pending. Assume so while catching up."""
        author = envelope.author
        client_session = envelope.client_session
        seq = envelope.seq
        return (
            self._ledger.next_seq(author, client_session) >= seq
            or self._outbox.is_pending((author, client_session, seq - 1))
            or self._is_behind
        )

    @property
    def _is_behind(self) -> bool:
        """Whether committed entries remain to be applied, as during a replay."""
        return self._ledger.applied < self._host.raft.commit_index

    def _with_known_outcome(self, item: Item) -> Item | None:
        """Fill in the item's outcome from the ledger. Return None if its ID is still unused."""
        outcome = self._ledger.outcome(*item.key)
        if outcome is None:
            return None
        if outcome.envelope_hash != envelope_hash(item.envelope.raw):
            raise OutboxError(
                "seq_used",
                translatable("This change conflicts with another one"),
                hint=translatable("Try again."),
            )
        item.code = outcome.code
        item.index = outcome.index
        item.timestamp = outcome.timestamp
        item.state = ItemState.REJECTED if outcome.code else ItemState.ACCEPTED
        return item

    # --- Proposals ---

    def _on_blob_replicated(self, item: Item) -> None:
        self._mark_dirty(item.key[:2])

    def cancel(self, item: Item) -> None:
        """Stop proposing an item and replicating its blob."""
        queue = self._queues.get(item.key[:2])
        if queue is not None and queue.items.get(item.envelope.seq) is item:
            del queue.items[item.envelope.seq]
            self.order.remove(item.key)
            if not queue.items:
                del self._queues[item.key[:2]]
        self._unreported.pop(item.key, None)
        if item.manifest is not None:
            self._replicator.cancel(item)

    def _on_saved(self, item: Item) -> None:
        """Queue an item that is now on disk.

        This must happen before a tentative read can see the item. Otherwise two items that were saved
        together could each count as seen before the other, and wait for each other for ever.
        """
        replaced = self._queue_of(item).items.get(item.envelope.seq)
        if replaced is not None:  # the new item is a void
            self._replicator.cancel(replaced)
        self._enqueue(item)
        if replaced is not None:
            self._queue_of(item).rewind()

    def _enqueue(self, item: Item) -> None:
        queue = self._queue_of(item)
        if not queue.items:
            queue.next_seq = item.envelope.seq
        # An item that others may already be waiting for gets no dependencies, which could form a cycle.
        if item.envelope.seq > max(queue.items, default=-1):
            self.order.add(item)
        queue.items[item.envelope.seq] = item
        if item.manifest is not None:
            self._replicator.replicate(item, self._on_blob_replicated)
        self._unreported[item.key] = item
        self._mark_dirty(item.key[:2])
        self._schedule_tick()

    def _can_commit(self, key: CommandKey) -> bool:
        queue = self._queues.get(key[:2])
        return queue is not None and key[2] in queue.items and queue.gap_since_ms is None

    def _is_queued(self, item: Item) -> bool:
        queue = self._queues.get(item.key[:2])
        return queue is not None and item.envelope.seq in queue.items

    def _queue_of(self, item: Item) -> _SessionQueue:
        return self._queues.setdefault(item.key[:2], _SessionQueue(self._host.timeouts.proposal_retry_s))

    def _mark_dirty(self, key: SessionKey) -> None:
        self._dirty.add(key)
        if not self._is_scheduled and not self._closed:
            self._is_scheduled = True
            self._loop.call_soon(self._propose)

    def _on_leader_change(self) -> None:
        """Propose every pending item again."""
        # The old leader's uncommitted entries may have been discarded, and nothing reports which ones were.
        for key, queue in self._queues.items():
            queue.rewind()
            queue.retry_delay_s = self._host.timeouts.proposal_retry_s
            self._mark_dirty(key)

    def _propose(self) -> None:
        self._is_scheduled = False
        if self._closed or self._host.leader is None:
            return
        dirty = self._dirty
        self._dirty = set()
        batch: list[tuple[Envelope, bytes]] = []
        now = self._loop.time()
        must_push = self._replicator.must_push
        queues = [queue for key, queue in self._queues.items() if key in dirty or must_push]
        pushing: set[int] = set()  # authors, whose later sessions must not overtake their course files
        for queue in queues:  # oldest session first
            while (item := queue.items.get(queue.next_seq)) and item.envelope.author not in pushing:
                if self.order.blocks(item):
                    self._blocked.add(item.key[:2])
                    break
                if (attestations := self._attestations(item)) is None:
                    if must_push and has_trait(item.envelope.kind, Trait.COURSE_FILES):
                        pushing.add(item.envelope.author)
                    break
                batch.append((item.envelope, encode_payload(item.envelope.raw, attestations)))
                item.state = ItemState.SENDING
                queue.next_seq += 1
                queue.proposed_at = now
        if batch:
            self._outbox.trace("before-proposal")
            if not self._proposals.submit(batch):
                for queue in queues:
                    queue.rewind()
            self._outbox.trace("after-proposal")

    def _attestations(self, item: Item) -> Sequence[bytes] | None:
        """Return the storage attestations to propose with an item, or None while its blob is replicating."""
        if (
            item.manifest is None
            and has_trait(item.envelope.kind, Trait.COURSE_FILES)
            and self._replicator.must_push
            and (blob := attached_blob(item.envelope))
        ):
            item.manifest = blob[0]
            self._replicator.replicate(item, self._on_blob_replicated)
        return () if item.manifest is None else self._replicator.attestations(item)

    def _tick(self) -> None:
        """Retry timed-out proposals, expire gaps, and report items that are still pending."""
        self._timer = None
        now = self._loop.time()
        for key, queue in list(self._queues.items()):
            if self._has_gap_expired(key, queue):
                for item in list(queue.items.values()):
                    self._settle(item, True, Outcome.SEQ_GAP, self._ledger.applied, self._ledger.timestamp)
                continue
            # A queue whose first item has not been proposed yet has no outcome to wait for.
            is_overdue = queue.proposed_at < now - queue.retry_delay_s and queue.next_seq != min(queue.items)
            if is_overdue and not self._proposals.is_forwarding:
                queue.retry_delay_s = min(2 * queue.retry_delay_s, self._host.timeouts.proposal_retry_max_s)
                self._settle_known(queue)
                queue.rewind()
            if queue.next_seq in queue.items:
                self._mark_dirty(key)
        unreported = self._unreported
        self._unreported = {}
        for item in unreported.values():
            self._on_change(item)
        if self._queues:
            self._schedule_tick()

    def _schedule_tick(self) -> None:
        if self._timer is None and not self._closed:
            self._timer = self._loop.call_later(TICK_S, self._tick)

    # --- Outcomes ---

    def _on_applied(self, entries: Sequence[Entry], outcomes: Sequence[object]) -> None:
        if not self._queues:
            return
        for entry, outcome in zip(entries, outcomes, strict=False):
            assert isinstance(outcome, EntryOutcome)
            item = self._outbox.items.get((outcome.author, outcome.client_session, outcome.seq))
            if item is None or not item.is_pending or not self._is_queued(item):
                continue
            # Anyone can put a badly signed command with this item's ID into the log. A failure that consumes
            # no ID therefore counts only if it is about these very bytes.
            is_own = outcome.envelope_hash == envelope_hash(item.envelope.raw)
            if outcome.final or (is_own and outcome.code in _PERMANENT_FAILURES):
                self._settle(item, is_own, outcome.code, entry.index, entry.timestamp)
            elif is_own and outcome.code == Outcome.TOO_FEW_ATTESTATIONS:
                self._replicator.on_too_few_attestations(item)
                self._queue_of(item).rewind()

    def _settle_known(self, queue: _SessionQueue) -> None:
        """Settle items whose outcomes the ledger has but the outbox failed to save before a restart."""
        for item in list(queue.items.values()):
            outcome = self._ledger.outcome(*item.key)
            if outcome is None:
                break  # A session's IDs are consumed in order.
            is_own = outcome.envelope_hash == envelope_hash(item.envelope.raw)
            self._settle(item, is_own, outcome.code, outcome.index, outcome.timestamp)

    def _has_gap_expired(self, key: SessionKey, queue: _SessionQueue) -> bool:
        """Return whether the first item's predecessor is still missing after the gap timeout."""
        first = min(queue.items)
        now = self._host.clock.monotonic_ms()
        has_gap = self._ledger.next_seq(*key) < first
        # Without a leader, or while catching up, the predecessor may have committed unseen by this node.
        if not has_gap or self._is_behind or self._host.leader is None:
            queue.gap_since_ms = None
            return False
        if queue.gap_since_ms is None:
            queue.gap_since_ms = now
        return now - queue.gap_since_ms > self._gap_timeout_ms

    def _settle(self, item: Item, is_own: bool, code: int, index: int, timestamp: int) -> None:
        """Record an item's outcome. `is_own` is false if another command consumed its ID."""
        self._outbox.trace("before-acknowledgement")
        is_void = item.envelope.kind == Void.KIND
        item.code = (
            code if is_own or is_void else Outcome.SEQ_USED
        )  # a late void reports the original command's outcome
        item.index = index
        item.timestamp = timestamp
        queue = self._queues[item.key[:2]]
        queue.retry_delay_s = self._host.timeouts.proposal_retry_s
        del queue.items[item.envelope.seq]
        if not queue.items:
            del self._queues[item.key[:2]]
        self._unreported.pop(item.key, None)
        self.order.remove(item.key)
        while self._blocked:
            self._mark_dirty(self._blocked.pop())
        if not item.code and item.manifest is None and has_trait(item.envelope.kind, Trait.COURSE_FILES):
            item.manifest = manifest_published_at(self._ledger.db, index)
        if not item.code:
            self._on_accepted(item)
        if item.code:
            self._reject(item)
        elif item.manifest is not None:
            # The item stays, because committing did not require every storage node to have its blob.
            item.state = ItemState.ACCEPTED
            self._outbox.update(item)
            self._replicator.replicate(item, self._on_blob_replicated)
            self._replicator.on_accepted(item)
        else:
            item.state = ItemState.DROPPED if is_void and is_own else ItemState.ACCEPTED
            self._outbox.remove(item)
        self._on_change(item)

    def _reject(self, item: Item) -> None:
        """Mark an item as rejected, and stop working on it.

        If staff can still accept the work and no storage node has its blob yet, the upload continues instead.
        """
        item.state = ItemState.REJECTED
        if (
            item.manifest is not None
            and not item.attestations
            and self._replicator.keeps_rejected(item.envelope)
        ):
            self._outbox.update(item)
        else:
            self._outbox.finish(item)
            self._replicator.cancel(item)


def _parse_command(raw: bytes) -> Envelope:
    """Parse an envelope and validate its body, to keep malformed commands out of the log.

    Unknown kinds are left to the ledger. Raises `InvalidDataError`.
    """
    envelope = Envelope.parse(raw)
    kind = COMMAND_SPECS.get(envelope.kind)
    if kind is not None:
        decode(kind.command, envelope.body)
    return envelope
