"""The one place where Raft meets the clock, the disk and the sockets.

Everything runs on the node's one thread, in *turns*. What arrives (messages, proposals, time) is gathered; a
turn steps the core once with all of it and does what the core wants, in the order that makes a batch cost one
fsync:

    start checking the new entries' signatures in a helper thread, which takes longest  ->  send what may
    leave before the fsync  ->  write log, term and vote into the open transaction  ->  commit: the fsync
    ->  send what had to wait for it  ->  apply what is decided into the next, still open transaction  ->
    answer

Applied rows thus become durable, with the applied index that they stand for, by the next batch's fsync, or by
a timer when nothing follows. Nothing is lost by that: a decided entry is durable on a majority.

On a full disk the host does nothing at all, like a machine that is switched off, and tries once a second.
"""

import asyncio
import contextlib
import logging
import sqlite3
from collections.abc import Callable, Sequence
from random import Random
from typing import get_args

from lms_desktop.node.consensus.applying import NotAccepted, OnDone, Pending, ReadAhead
from lms_desktop.node.consensus.fitness import Fitness, listed
from lms_desktop.node.consensus.judge import OwnClock, are_ordinary, judge_append, leaves_room, may_lead
from lms_desktop.node.consensus.leadership import Leadership
from lms_desktop.node.errors import DiskFull
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links.transport import NO_KEEPER, NO_TERM, PeerLinks, Sender
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.loop import Clock, Listeners
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import (
    Boot,
    Event,
    Mute,
    Persisted,
    Propose,
    ProposeConfiguration,
    RaftRole,
    ReadIndex,
    Receive,
    Settings,
    TransferLeadership,
    Unreachable,
    Update,
)
from lms_desktop.node.storage.segment_format import SegmentDamaged
from lms_desktop.node.storage.storage import Storage, disk_full
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import (
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    HardState,
    InstallSegments,
    Message,
    Position,
    RequestVote,
    Server,
    TimeoutNow,
    decode_configuration,
)

EARLY_MS = 50
"""A turn may come so much too early: each message puts it off, and a new timer each time would cost more."""
RETRY_S = 1.0
HAND_OVER_S = 2.0
MAX_WAITING = 4096
_OF_A_LEADER = AppendEntries, InstallSegments
_OF_WHO_WOULD_LEAD = *_OF_A_LEADER, RequestVote, TimeoutNow
_log = logging.getLogger(__name__)


class Host:
    """One node's consensus: create it, `start` it, `close` it. All methods belong to the loop's thread.

    What it works with is there for the parts that stand on it: the log in `storage`, the `ledger` that it is
    applied to, the `links` to the other machines, the `clock`. `on_failure` is called when it has stopped for
    good because something failed that must not."""

    def __init__(
        self,
        storage: Storage,
        ledger: Ledger,
        server: Server,
        links: PeerLinks,
        clock: Clock,
        on_failure: Callable[[Exception], None],
        settings: Settings = Settings(),  # noqa: B008  # frozen
    ) -> None:
        self.storage = storage
        self.ledger = ledger
        self.links = links
        self.clock = clock
        self.timeouts = links.timeouts
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._hard_state = storage.hard_state()
        self.raft = Raft(
            server,
            storage.stored(self.configuration_of),
            ledger.entry_head,
            self.configuration_of,
            Random(),
            clock.monotonic_ms(),
            settings,
        )
        self._role: tuple[RaftRole, int | None, int] = (RaftRole.FOLLOWER, None, self._hard_state.term)
        self._events: list[Event] = []
        self._proposals: list[tuple[bytes, OnDone]] = []
        self._pending = Pending()
        self._planned = self._closed = False
        self._ahead = ReadAhead(self._decided, ledger.prepare)
        self._timer: asyncio.TimerHandle | None = None
        self._timer_ms = 0
        self._flush: asyncio.TimerHandle | None = None
        self._flush_at: float | None = None
        """When what was applied is to be durable. A commit leaves the timer: new ones would cost more."""
        self._waiting: asyncio.TimerHandle | None = None
        self._unwritten: Update | None = None
        self._on_applied, self._on_role = Listeners(), Listeners()
        self._on_fetch, self._on_read = Listeners(), Listeners()
        self.leadership = Leadership(self.raft, clock, self._on_role, self.timeouts)
        self.alarms = Alarms()
        self.fitness = Fitness(OwnClock(clock, server.machine), ledger, self.alarms)
        links.on_broken(lambda machine: self.step(Unreachable(machine)))
        for kind in get_args(Message):
            links.on(kind, self._receive)

    def start(self) -> None:
        """Begin to take turns."""
        self.links.keep_dialled(self.voters)
        self._plan()

    async def hand_over(self, within_s: float = HAND_OVER_S) -> None:
        """Give leadership to another voter if there is one that takes it in time."""
        if not self.is_leader or len(self.voters) == 1 or self.full:
            return
        handed_over = asyncio.Event()
        self.on_role_change(lambda: None if self.is_leader else handed_over.set())
        self.transfer()
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(handed_over.wait(), within_s)

    def close(self) -> None:
        """Stop for good."""
        self._closed = True
        for timer in (self._timer, self._flush, self._waiting):
            if timer is not None:
                timer.cancel()
        if self._unwritten is None:
            try:
                self.storage.commit()
            except DiskFull as error:
                _log.warning("%s", error)  # what was applied since the last fsync will be applied again
        self._pending.give_up("this node is stopping")

    # --- what others ask ---

    @property
    def machine(self) -> int:
        """This machine's number."""
        return self.raft.server.machine

    @property
    def leader(self) -> int | None:
        """The machine that leads, as far as known."""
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
    def votes(self) -> bool:
        """Whether this machine is a voter in its incarnation; it may be listed for an earlier one."""
        return self.leadership.votes

    @property
    def full(self) -> bool:
        """Whether the node waits for room on its disk."""
        return self._unwritten is not None

    def entry(self, index: int) -> Entry | None:
        """The entry at that index of this node's log."""
        return self._decided(index, index + 1, 1)[0] if 0 < index <= self.raft.log.last.index else None

    def holders(self, index: int) -> tuple[int, ...]:
        """The voters that are known here to hold this decided entry durably."""
        return tuple(machine for machine, held in self.held() if held >= index)

    def held(self) -> tuple[tuple[int, int], ...]:
        """(machine, index): up to where each voter is known here to hold what is decided."""
        return self.leadership.held(self._hard_state.matches)

    def on_applied(self, listener: Callable[[Sequence[Entry], Sequence[object]], None]) -> None:
        """Call with entries and their outcomes after each apply; after a full disk some come again."""
        self._on_applied.append(listener)

    def on_role_change(self, listener: Callable[[], None]) -> None:
        """Call after the role, the leader or the term changed."""
        self._on_role.append(listener)

    def on_fetch(self, listener: Callable[[Position], object]) -> None:
        """Call with a position up to which the log is to be fetched as segments."""
        self._on_fetch.append(listener)

    def on_read(self, listener: Callable[[int, int], None]) -> None:
        """Call with the number of a `read_index`, and the index that it asked for."""
        self._on_read.append(listener)

    def propose(self, payload: bytes, on_done: OnDone) -> None:
        """Ask for a COMMAND entry; `on_done` is called once: after commit and apply here, or in failure."""
        if self._unwritten is not None:
            on_done(NotAccepted(str(disk_full(self.storage.path)), None))
        elif len(self._proposals) + len(self._pending) >= MAX_WAITING:
            on_done(NotAccepted("too much is waiting to be committed", self.leader))
        else:
            self._proposals.append((payload, on_done))
            self._plan()

    def propose_configuration(self, configuration: Configuration, on_done: OnDone) -> None:
        """Ask for a configuration that differs by one voter at most; `on_done` as in `propose`."""
        self._pending.ask([on_done])
        self.step(ProposeConfiguration(configuration, self.applied, self._stamp()))

    def transfer(self, target: int | None = None) -> None:
        """Hand leadership to a voter, None: to the one that holds most."""
        self._pending.ask([])
        self.step(TransferLeadership(target))

    def read_index(self, number: int, on_refused: OnDone) -> None:
        """Ask up to where all that was accepted before is: `on_read` tells, or `on_refused` that this machine
        does not lead. Neither, if it stops to lead meanwhile."""
        self._pending.ask([on_refused])
        self.step(ReadIndex(number))

    def healed(self) -> None:
        """The segment whose damage stopped the applying is whole again."""
        self.fitness.mended()
        self.ledger.reload()
        self._plan()

    def configuration_of(self, entry: Entry) -> Configuration:
        """The configuration that an entry in CONFIGURING brings. Raises TrustError, RaftError."""
        if entry.type == EntryType.CONFIG:
            return decode_configuration(entry.payload)[0]
        return self.ledger.configuration_of(entry)

    # --- what arrives ---

    def _receive(self, sender: Sender, message: Message) -> None:
        if self._unwritten is not None:
            return
        machine, utc_ms = sender.machine, self.clock.utc_ms()
        if isinstance(message, _OF_WHO_WOULD_LEAD) and not may_lead(self.raft, self.ledger, machine):
            self.links.dropped.note(NO_KEEPER, machine)
            return
        if not leaves_room(self.raft, message, utc_ms + self.fitness.clock.class_ahead_ms):
            self.links.dropped.note(NO_TERM, machine)
            return
        if isinstance(message, _OF_A_LEADER):
            self.leadership.heard()
        server = Server(machine, sender.header.incarnation)
        boot = Boot(sender.header.boot, sender.header.nonce)
        if isinstance(message, AppendEntries) and not are_ordinary(message.entries, utc_ms):
            self._judge(server, boot, message, utc_ms)
        else:
            self.step(Receive(server, boot, message))

    def _judge(self, leader: Server, boot: Boot, append: AppendEntries, utc_ms: int) -> None:
        """Give the core what it may take of an append. What came before is carried out first: the append is
        judged by the log that it will meet."""
        if self._events:
            self.guarded(self._turn)
            if self._closed or self._unwritten is not None:
                return
        now = utc_ms if self.fitness.clock.right else None
        waits = self.ledger.waits_for is not None
        elsewhere = self.leadership.applied_elsewhere()
        append, refusal = judge_append(self.raft, append, self.ledger, now, elsewhere, waits)
        self.step(Receive(leader, boot, append))
        if refusal is not None:
            self.step(Mute(leader.machine, append.term))
            self.alarms.set(Alarm.LEADER, machine=leader.machine, reason=refusal)
            _log.warning("entries of machine %d refused: %s", leader.machine, refusal)

    # --- a turn ---

    def step(self, event: Event) -> None:
        """Give the core an event at the next turn."""
        self._events.append(event)
        self._plan()

    def _plan(self) -> None:
        if not self._planned and not self._closed:
            self._planned = True
            self._loop.call_soon(self.guarded, self._turn)

    def guarded(self, work: Callable[[], object]) -> None:
        """Do it; on a full disk freeze, on anything else stop for good: better no node than a wrong one."""
        if self._closed:
            return
        try:
            work()
        except DiskFull as error:
            self._freeze(error)
        except Exception as error:
            self._closed = True
            _log.exception("the node stops")
            self._on_failure(error)

    def _stamp(self) -> int:
        """The time of new entries, ms UTC; 0 while this clock is astray: the class's then stands still."""
        return self.clock.utc_ms() if self.fitness.clock.right else 0

    def _turn(self) -> None:
        self._planned = False
        if self._unwritten is not None:
            return
        events, self._events = [*self._events, *self.fitness.news(self.raft, self.voters)], []
        if self._proposals:
            proposals, self._proposals = self._proposals, []
            stamp = self._stamp()
            events.append(Propose([(EntryType.COMMAND, stamp, payload) for payload, _ in proposals]))
            self._pending.ask([on_done for _, on_done in proposals])
        while True:
            update = self.raft.step(events, self.clock.monotonic_ms())
            persisted = self._carry_out(update)
            if persisted is None:
                break
            events = [persisted]
        self._apply()
        self._set_timer(update.next_deadline)

    def _carry_out(self, update: Update) -> Persisted | None:
        """Do what a step wants done, but for applying; what to report if something became durable."""
        if update.entries:
            self._ahead.came(update.entries, self.ledger.applied)
        for machine, message in update.send:
            self.links.send(machine, message)
        self._note(update)
        persisted = None
        if update.seq:
            self._unwritten = update
            self._write(update, update.hard_state)
            self._commit()
            self._unwritten = None
            persisted = Persisted(update.seq)
        elif update.hard_state is not None:
            self.storage.note(update.hard_state)
        return persisted

    def _note(self, update: Update) -> None:
        """Keep what the update tells, answer what it refuses, and tell who asked to be told."""
        if update.hard_state is not None:
            self._hard_state = update.hard_state
        for answer in update.answers:
            self._pending.answered(answer)
        if update.truncate_from is not None:
            self._pending.cut(update.truncate_from, update.leader)
        role = (update.role, update.leader, update.term)
        if role != self._role:
            if update.leader is not None and update.leader != self._role[1]:
                _log.info("term %d: machine %d leads", update.term, update.leader)
            self._role = role
            if update.leader is not None:
                self.alarms.clear(Alarm.LEADER)
            self._on_role.tell()
        if update.configuration is not None:
            self.links.keep_dialled(self.voters)
        if update.fetch is not None:
            self._on_fetch.tell(update.fetch)
        if update.divergence is not None:
            self.fitness.diverged(update.divergence)
        if update.regressed:
            self.alarms.set(Alarm.REGRESSED, machines=listed(update.regressed))
        for number, index in update.reads:
            self._on_read.tell(number, index)

    def _apply(self) -> None:
        """Apply what is decided, a bounded part of it, and answer those who proposed it."""
        applied, commit = self.ledger.applied, self.raft.commit
        if applied >= commit or not self.fitness.applies:
            return
        began = self._loop.time()
        try:
            entries = self._ahead.next(applied, commit)
            outcomes = self.ledger.apply(entries)
        except SegmentDamaged as error:  # nothing was applied: `upkeep` heals the segment
            self.fitness.damage = error
            self.ledger.reload()
            return
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode & 0xFF != sqlite3.SQLITE_FULL:
                raise
            self.storage.rollback()
            raise disk_full(self.storage.path) from error
        if len(outcomes) < len(entries):
            entries = entries[: len(outcomes)]
            if self.ledger.waits_for is None:
                self.fitness.halted()
        self._ahead.took(len(entries), self._loop.time() - began)
        self._pending.applied(entries, outcomes, self.leader)
        self._on_applied.tell(entries, outcomes)
        if self._flush_at is None:
            self._flush_at = self._loop.time() + self.timeouts.flush_delay_s
        if self._flush is None:
            self._flush = self._loop.call_at(self._flush_at, self.guarded, self._flush_rows)
        if self.ledger.applied < commit:
            self._go_on()

    def _go_on(self) -> None:
        """Apply more at once; what waits is tried again a little later."""
        if self.ledger.waits_for is None or self.ledger.looks_ahead:
            self._plan()
        elif self._waiting is None or self._waiting.when() <= self._loop.time():
            self._waiting = self._loop.call_later(RETRY_S, self._plan)

    def _decided(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """Decided entries, of either tier."""
        read = self.storage.entries if lo <= self.storage.base.index else self.raft.entries
        return read(lo, hi, max_bytes)

    # --- durability and time ---

    def _write(self, update: Update, hard_state: HardState | None) -> None:
        if update.install is not None:
            self.storage.install(update.install)
        self.storage.write(hard_state, update.truncate_from, update.entries, self.ledger.payload_hash)

    def _commit(self) -> None:
        self._flush_at = None
        self.storage.commit()

    def _flush_rows(self) -> None:
        """Nothing followed: make what was applied durable by itself."""
        rung, self._flush = self._flush, None
        if rung is not None and self._flush_at is not None and self._flush_at > rung.when():
            self._flush = self._loop.call_at(self._flush_at, self.guarded, self._flush_rows)
        elif self._flush_at is not None and self._unwritten is None:
            self._commit()

    def _freeze(self, error: DiskFull) -> None:
        """The disk is full, the open transaction rolled back: be as if switched off, and try again later."""
        if self._unwritten is None:
            self._unwritten = Update(hard_state=self._hard_state)
        self.ledger.reload()
        self.alarms.set(Alarm.DISK)
        self._events.clear()
        self._pending.give_up_asking(str(error))
        for _, on_done in self._proposals:
            on_done(NotAccepted(str(error), None))
        self._proposals.clear()
        self._loop.call_later(RETRY_S, self.guarded, self._thaw)

    def _thaw(self) -> None:
        update = self._unwritten
        if update is None:
            return
        self._write(update, self._hard_state)
        self.storage.commit()
        self._unwritten = None
        self.alarms.clear(Alarm.DISK)
        _log.info("there is room on the disk again")
        if update.seq:
            self._events.append(Persisted(update.seq))
        self._plan()

    def _set_timer(self, deadline_ms: int) -> None:
        if self._timer is not None:
            if 0 <= deadline_ms - self._timer_ms < EARLY_MS:
                return
            self._timer.cancel()
        self._timer_ms = deadline_ms
        self._timer = self._loop.call_later((deadline_ms - self.clock.monotonic_ms()) / 1000, self._woken)

    def _woken(self) -> None:
        self._timer = None
        self._plan()
