"""From the outbox into the ledger: in lane order, again and again until this node's own ledger shows the
outcome.

A command is handed in once it is on disk and, if it brings a file, once enough keepers hold that.
Messages may be lost and leaders may die, so whatever has no outcome is handed in again: at each change of
leader, and when nothing was heard for a while, each time for longer. Lanes make the repetition harmless: a
command takes effect once.

A lane never gets past a command that is missing, so what would come after one is not taken, and what does by
some mishap is ended.
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.proposals import Proposals
from lms_desktop.node.ledger.lanes import Key
from lms_desktop.node.ledger.ledger import EntryOutcome
from lms_desktop.node.work.keeping import COURSE_FILE_KINDS, Keeping
from lms_desktop.node.work.outbox import Outbox, OutboxError
from lms_desktop.node.work.outbox_file import Item
from lms_desktop.protocol.consensus import Entry
from lms_desktop.protocol.local import ItemState
from lms_desktop.school import rulebook
from lms_desktop.school.materials import new_manifest
from lms_desktop.school.outcomes import Outcome as Code
from lms_desktop.school.rulebook import KINDS
from lms_desktop.school.school import Void
from lms_desktop.trust.envelope import Envelope, envelope_hash, make_payload
from lms_desktop.trust.wire import decode

TICK_S = 0.25
GAP_MS = 600_000
LaneKey = tuple[int, bytes]
_HOPELESS = frozenset({Code.MALFORMED, Code.UNKNOWN_AUTHOR, Code.BAD_SIGNATURE, Code.SEQ_USED})
"""Outcomes of one's own bytes that take no place and never will."""


class _OpenItems:
    """The open items of one lane by `seq`; `following` is the next to hand in, `handed_in_at` when the
    last was, `patience_s` how long to wait for an outcome then.
    """

    __slots__ = ("following", "handed_in_at", "items", "patience_s")

    def __init__(self, patience_s: float) -> None:
        self.items: dict[int, Item] = {}
        self.following = 0
        self.handed_in_at = 0.0
        self.patience_s = patience_s

    def rewind(self) -> None:
        """Begin again with the first that has no outcome."""
        self.following = min(self.items, default=0)


class Delivery:
    """Sees every item of the outbox to its end. `tell` is called with an item whenever something about it
    changed. What was written `gap_ms` before the class's latest time is ended where an earlier command of its
    lane is missing.
    """

    def __init__(
        self,
        outbox: Outbox,
        host: Host,
        proposals: Proposals,
        keeping: Keeping,
        tell: Callable[[Item], None],
        gap_ms: int = GAP_MS,
    ) -> None:
        self._outbox = outbox
        self._host = host
        self._ledger = host.ledger
        self._proposals = proposals
        self._keeping = keeping
        self._tell = tell
        self._gap_ms = gap_ms
        self._lanes: dict[LaneKey, _OpenItems] = {}
        self._dirty: set[LaneKey] = set()
        self._quiet: dict[Key, Item] = {}
        self._loop = asyncio.get_running_loop()
        self._planned = False
        self._timer: asyncio.TimerHandle | None = None
        self._closed = False

    def start(self) -> None:
        """Begin to look after what is handed in."""
        self._host.on_applied(self._applied)
        self._host.on_role_change(self._again)

    def resume(self) -> None:
        """Take up what lies in the outbox and is not on its way yet."""
        for item in list(self._outbox.items.values()):
            if item.open:
                if not self._is_under_way(item):
                    self._take_up(item)
                    self._settle_known(self._lane(item))
            elif item.state is ItemState.ACCEPTED and item.manifest is not None and item.ended_ms is None:
                self._keeping.follow(item, self._ready)

    def close(self) -> None:
        """Stop handing in; what is open stays in the outbox."""
        self._closed = True
        if self._timer is not None:
            self._timer.cancel()

    # --- what people ask ---

    def submit(self, raw: bytes, manifest: bytes | None, label: str) -> asyncio.Future[Item]:
        """Take a signed command; done with its item once that is durable here. The same bytes again are
        no new item. The file of `manifest` is already stored whole (the local link sees to it).

        Raises OutboxError, TrustError; the future raises OutboxError, DiskFull.
        """
        envelope = _read(raw)
        item = Item(envelope, manifest, label, self._host.clock.utc_ms())
        known = self._outbox.items.get(item.key) or self._settled(item)
        if known is not None:
            if known.envelope.raw != raw:
                raise OutboxError(
                    "seq_used", "Another command has this place in its lane", next_step="Do it once more."
                )
            answer: asyncio.Future[Item] = self._loop.create_future()
            answer.set_result(known)
            return answer
        if not self._follows(envelope):
            raise OutboxError(
                "seq_gap", "An earlier command of its lane is missing", next_step="Do it once more."
            )
        saved = self._outbox.save(item, self._signed(envelope))
        saved.add_done_callback(partial(self._saved, item))
        return saved

    def drop(self, raw: bytes) -> asyncio.Future[Item]:
        """Put an author's signed Void in the place of an item that has no outcome yet; as `submit`."""
        envelope = _read(raw)
        known = self._outbox.items.get((envelope.author, envelope.lane, envelope.seq))
        if envelope.kind != Void.KIND or known is None or not known.open:
            raise OutboxError(
                "too_late", "There is nothing of that kind here that waits and could be dropped"
            )
        item = Item(envelope, None, known.label, known.queued_ms, recalled=known.recalled | known.copies)
        saved = self._outbox.save(item, self._signed(envelope), known)
        saved.add_done_callback(partial(self._saved, item))
        return saved

    def _signed(self, envelope: Envelope) -> Callable[[], bool]:
        school, author = self._ledger.cluster_id, rulebook.principal(self._ledger.db, envelope.author)
        if school is None or author is None or author.public is None:
            raise OutboxError(
                "unknown_author",
                "This machine does not know who signed that",
                next_step="Wait until it has caught up with the others, then try again.",
            )
        return partial(envelope.verify, school, author.public)

    def _follows(self, envelope: Envelope) -> bool:
        """Whether the command before it in its lane is decided or waits here. A machine that is behind cannot
        say, and takes it."""
        author, lane, seq = envelope.author, envelope.lane, envelope.seq
        return (
            self._ledger.next_seq(author, lane) >= seq
            or self._outbox.awaits((author, lane, seq - 1))
            or self._is_behind
        )

    @property
    def _is_behind(self) -> bool:
        """Whether more is decided than is applied here, as while the tables are made anew."""
        return self._ledger.applied < self._host.raft.commit

    def _settled(self, item: Item) -> Item | None:
        """The item as the ledger already has it, None while its place is free."""
        settled = self._ledger.outcome(*item.key)
        if settled is None:
            return None
        if settled.envelope_hash != envelope_hash(item.envelope.raw):
            raise OutboxError(
                "seq_used", "Another command has this place in its lane", next_step="Do it once more."
            )
        item.code, item.index, item.stamp = settled.code, settled.index, settled.stamp
        item.state = ItemState.REFUSED if settled.code else ItemState.ACCEPTED
        return item

    # --- handing in ---

    def _ready(self, item: Item) -> None:
        """Enough keepers hold the item's file."""
        self._mark(item.key[:2])

    def leave(self, item: Item) -> None:
        """Hand an item in no longer, and ask no keeper for it."""
        lane = self._lanes.get(item.key[:2])
        if lane is not None and lane.items.get(item.envelope.seq) is item:
            del lane.items[item.envelope.seq]
            if not lane.items:
                del self._lanes[item.key[:2]]
        self._quiet.pop(item.key, None)
        if item.manifest is not None:
            self._keeping.leave(item)

    def _saved(self, item: Item, future: asyncio.Future[Item]) -> None:
        """An item is durable: its way begins. (Handed in twice at once, it is the first item that is
        kept.)
        """
        if future.cancelled() or future.exception() is not None or future.result() is not item:
            return
        before = self._lane(item).items.get(item.envelope.seq)
        if before is not None:  # it is a void
            self._keeping.leave(before)
        self._take_up(item)
        if before is not None:
            self._lane(item).rewind()

    def _take_up(self, item: Item) -> None:
        lane = self._lane(item)
        if not lane.items:
            lane.following = item.envelope.seq
        lane.items[item.envelope.seq] = item
        if item.manifest is not None:
            self._keeping.follow(item, self._ready)
        self._quiet[item.key] = item
        self._mark(item.key[:2])
        self._look_after()

    def _is_under_way(self, item: Item) -> bool:
        lane = self._lanes.get(item.key[:2])
        return lane is not None and item.envelope.seq in lane.items

    def _lane(self, item: Item) -> _OpenItems:
        return self._lanes.setdefault(item.key[:2], _OpenItems(self._host.timeouts.proposal_retry_s))

    def _mark(self, key: LaneKey) -> None:
        self._dirty.add(key)
        if not self._planned and not self._closed:
            self._planned = True
            self._loop.call_soon(self._hand_in)

    def _again(self) -> None:
        """Another leader, or none: whatever has no outcome goes in again."""
        for key, lane in self._lanes.items():
            lane.rewind()
            lane.patience_s = self._host.timeouts.proposal_retry_s
            self._mark(key)

    def _hand_in(self) -> None:
        self._planned = False
        if self._closed or self._host.leader is None:
            return
        dirty, self._dirty = self._dirty, set()
        batch: list[tuple[Envelope, bytes]] = []
        now = self._loop.time()
        lanes = [self._lanes[key] for key in dirty if key in self._lanes]
        for lane in lanes:
            while (item := lane.items.get(lane.following)) is not None:
                tickets: Sequence[bytes] | None = ()
                if item.manifest is not None:
                    tickets = self._keeping.tickets(item)
                if tickets is None:
                    break
                batch.append((item.envelope, make_payload(item.envelope.raw, tickets)))
                item.state = ItemState.SENDING
                lane.following += 1
                lane.handed_in_at = now
        if batch:
            self._outbox.trace("before-proposal")
            if not self._proposals.hand_in(batch):
                for lane in lanes:
                    lane.rewind()
            self._outbox.trace("after-proposal")

    def _tick(self) -> None:
        """Look after what got no outcome in time, and tell of what takes longer than a moment."""
        self._timer = None
        now = self._loop.time()
        for key, lane in list(self._lanes.items()):
            if self._is_cut_off(key, lane):
                for item in list(lane.items.values()):
                    self._settle(item, True, Code.SEQ_GAP, self._ledger.applied, self._ledger.stamp)
                continue
            if lane.handed_in_at < now - lane.patience_s and lane.following != min(lane.items):
                lane.patience_s = min(2 * lane.patience_s, self._host.timeouts.proposal_retry_max_s)
                self._settle_known(lane)
                lane.rewind()
            if lane.following in lane.items:
                self._mark(key)
        quiet, self._quiet = self._quiet, {}
        for item in quiet.values():
            self._tell(item)
        if self._lanes:
            self._look_after()

    def _look_after(self) -> None:
        if self._timer is None and not self._closed:
            self._timer = self._loop.call_later(TICK_S, self._tick)

    # --- outcomes ---

    def _applied(self, entries: Sequence[Entry], outcomes: Sequence[object]) -> None:
        if not self._lanes:
            return
        for entry, outcome in zip(entries, outcomes, strict=False):
            assert isinstance(outcome, EntryOutcome)
            item = self._outbox.items.get((outcome.author, outcome.lane, outcome.seq))
            if item is None or not item.open or not self._is_under_way(item):
                continue
            own = outcome.envelope_hash == envelope_hash(item.envelope.raw)
            if outcome.final or (own and outcome.code in _HOPELESS):
                self._settle(item, own, outcome.code, entry.index, entry.stamp)
            elif own and outcome.code == Code.TOO_FEW_TICKETS:
                self._keeping.too_few(item)
                self._lane(item).rewind()

    def _settle_known(self, lane: _OpenItems) -> None:
        """Settle what the ledger knows already: outcomes of before this run, whose note the outbox lost."""
        for item in list(lane.items.values()):
            settled = self._ledger.outcome(*item.key)
            if settled is None:
                break
            own = settled.envelope_hash == envelope_hash(item.envelope.raw)
            self._settle(item, own, settled.code, settled.index, settled.stamp)

    def _is_cut_off(self, key: LaneKey, lane: _OpenItems) -> bool:
        """Whether the command before a lane's items is neither here nor in the ledger, which has what was
        decided until well after they were written."""
        first = min(lane.items)
        return (
            self._ledger.stamp - lane.items[first].queued_ms > self._gap_ms
            and self._ledger.next_seq(*key) < first
            and not self._is_behind
        )

    def _settle(self, item: Item, own: bool, code: int, index: int, stamp: int) -> None:
        """The item's place is taken: by the item itself (`own`), or by another command."""
        self._outbox.trace("before-acknowledgement")
        is_void = item.envelope.kind == Void.KIND
        item.code = (
            code if own or is_void else Code.SEQ_USED
        )  # a void that came too late tells what it missed
        item.index, item.stamp = index, stamp
        lane = self._lanes[item.key[:2]]
        lane.patience_s = self._host.timeouts.proposal_retry_s
        del lane.items[item.envelope.seq]
        if not lane.items:
            del self._lanes[item.key[:2]]
        self._quiet.pop(item.key, None)
        if not item.code and item.manifest is None and item.envelope.kind in COURSE_FILE_KINDS:
            item.manifest = new_manifest(self._ledger.db, index)
        if item.code:
            item.state = ItemState.REFUSED
            self._outbox.end(item)
            if item.manifest is not None:
                self._keeping.leave(item)
        elif item.manifest is not None:
            item.state = ItemState.ACCEPTED
            self._outbox.update(item)
            self._keeping.follow(item, self._ready)
            self._keeping.settled(item)
        else:
            item.state = ItemState.DROPPED if is_void and own else ItemState.ACCEPTED
            self._outbox.forget(item)
        self._tell(item)


def _read(raw: bytes) -> Envelope:
    """The envelope of a command whose body is as its kind demands, so that no ledger keeps nonsense. A kind
    that this program lacks is for the class to judge. Raises TrustError.
    """
    envelope = Envelope.parse(raw)
    kind = KINDS.get(envelope.kind)
    if kind is not None:
        decode(kind.command, envelope.body)
    return envelope
