"""A host for the core, as the real one is, but over the simulated disk, network and clocks."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random
from typing import TYPE_CHECKING

from lms_desktop.node.consensus.judge import (
    ASTRAY_MS,
    VotersClocks,
    are_ordinary,
    cut,
    judge_append,
    leaves_room,
    may_lead,
)
from lms_desktop.node.machine.runs import Run, RunBook, RunVerdict
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import (
    Boot,
    Compacted,
    Eligible,
    Event,
    Fed,
    Fetched,
    Mute,
    Persisted,
    RaftRole,
    Receive,
    Update,
)
from lms_desktop.protocol.consensus import (
    NO_MATCH,
    START,
    AppendEntries,
    AppendReply,
    Configuration,
    Entry,
    InstallSegments,
    Position,
    Server,
    TimeoutNow,
    VoteReply,
)
from tests.sim.disk import SIZE, Disk, chain, configuration_of, copy_of
from tests.sim.liars import OUTSIDER
from tests.sim.tables import Tables

if TYPE_CHECKING:
    from tests.sim.world import World

FED_AT_ONCE = 24
STARTED_MS = 1_800_000_000_000  # UTC, when a run begins
FSYNC = (-3, 6)  # ms; at or below 0: within the step
_ANSWERS, _OF_A_LEADER = (AppendReply, VoteReply), (AppendEntries, InstallSegments)
_SUPERSEDED = RunVerdict.SUPERSEDED  # looked up once, not at each step


class Node:
    """One machine: its disk, its clocks, and while it runs its core. A `judge.Register` that enrols all."""

    def __init__(self, world: World, server: Server, place: int, disk: Disk, random: Random) -> None:
        self.server = server
        self.machine = server.machine
        self.place = place
        self.disk = disk
        self.fsync = FSYNC
        self.refuses = 0  # how many appends are still cut by the host
        self.stalled_until = 0
        self.dies_writing: Callable[[], None] | None = None  # cuts the power while a write is under way
        self.up = False
        self.muted = False
        self.diverged = False  # another log was seen to differ where none can
        self.session = Boot(0, b"")
        self.run = Run(b"", 0, b"")
        self.book = RunBook()
        self.latest: dict[int, bytes] = {}  # the nonce of the latest run heard of each machine
        self.memory = 0  # rises when the disk forgets: what was promised before is another's
        self.forgotten = b""  # sessions with a nonce up to this one promised what may be gone
        self.owes = NO_MATCH  # what it acknowledged and forgot
        self.ahead = random.randrange(1 << 20)  # of the monotonic clock, ms
        self.astray = 0  # of the UTC clock, ms
        self.tables = Tables()
        self.seen_stable = 0
        self.seen_match: dict[int, int] = {}
        self.raft: Raft
        self._world = world
        self._random = random
        self._clocks = VotersClocks()
        self.eligible = True
        self._inbox: list[Event] = []
        self._due = -1  # when the next step is, or -1
        self._deadline = 0  # when the core wants one, whatever comes
        self._alarm = -1  # at or before that, or -1
        self._late_report = 0
        self._disk_free = 0
        self._wanted = START
        self._asked_for: int | None = None  # a segment that another machine lost
        self._led_at = 0  # when a leader spoke to it last
        self._stepped = 0  # by its own clock

    def __repr__(self) -> str:
        raft = self.raft
        return (
            f"node {self.place} {'up' if self.up else 'off'} {raft.role.value} term {raft.term} "
            f"commit {raft.commit} last {raft.log.last.index} voters {raft._replica.configurations.voters} "
            f"at {self._world.now} ms"
        )

    @property
    def utc(self) -> int:
        """What its clock on the wall shows, ms."""
        return STARTED_MS + self._world.now + self.astray

    @property
    def busy(self) -> bool:
        """Whether it cannot be spoken to now."""
        return not self.up or self.stalled_until > self._world.now

    @property
    def unled(self) -> bool:
        """Whether it neither leads nor hears a leader."""
        silent_ms = self._world.now - self._led_at
        return self.raft.role is not RaftRole.LEADER and silent_ms > self._world.settings.election_ms

    @property
    def whole(self) -> bool:
        """Whether its disk holds all that it ever acknowledged in this life."""
        return self.disk.hard_state.match >= self.owes

    # --- power -----------------------------------------------------------------------------------------

    def start(self) -> None:
        """Boot with what the disk holds; without a ledger, in a new life."""
        world = self._world
        if not self.disk.open():
            self.begin_new_life()
        self.up = True
        self.session = Boot(self.disk.boot, world.nonce())
        self.run = Run(self.server.incarnation, *self.session, self.disk.confirmed)
        self.book = copy_of(self.disk.runs)
        self.latest = {}
        self._wanted = START
        self._asked_for = None
        self.muted = self.diverged = False
        self.tables = self.disk.tables
        self.seen_stable = 0
        self.seen_match = {}
        self._clocks = VotersClocks()
        self.eligible = True
        self._inbox = []
        self._due = self._alarm = -1
        self._late_report = 0
        self._disk_free = 0
        self._stepped = world.now + self.ahead
        self.raft = Raft(
            self.server,
            self.disk.stored(),
            chain,
            configuration_of,
            Random(self._random.getrandbits(32)),
            world.now + self.ahead,
            world.settings,
        )
        world.checks.started(self)
        self.wake()

    def crash(self) -> None:
        """The power fails."""
        self.up = False
        lost = self.disk.power_fails(self._random)
        self._world.counts["writes lost"] += lost

    def forget(self) -> None:
        """What it promised lately is no longer on its disk: from now on it must not be believed."""
        self.memory += 1
        self.forgotten = self.session.nonce
        self.owes = max(self.owes, self.disk.hard_state.match)

    def forget_as(self, twin: Node) -> None:
        """What its twin promised in its name is gone with that."""
        if twin.server == self.server:
            self.forgotten = max(self.forgotten, twin.session.nonce)
            self.owes = max(self.owes, twin.disk.hard_state.match)

    def begin_new_life(self) -> None:
        """Another incarnation, which promised nothing."""
        self.server = Server(self.machine, self._world.incarnation())
        self.memory += 1
        self.forgotten = self.session.nonce
        self.owes = NO_MATCH

    def superseded(self, book: RunBook) -> bool:
        """Whether by this memory of its runs it was set back or has a twin; off, at its next start."""
        known = book.of(self.machine)
        if known is None:
            return False
        if not self.up:
            return known.boot > self.disk.boot or known.confirmed > self.disk.confirmed
        return known.nonce != self.run.nonce and known.supersedes(self.run)

    def come_back(self, boot: int) -> None:
        """Told that it was set back: a new life, whose runs are above the known ones."""
        self.crash()
        self.begin_new_life()
        self.disk.boot = self.disk.confirmed = max(boot, self.disk.boot)
        self.disk.adopt(self.server.incarnation)
        self.start()

    # --- running ---------------------------------------------------------------------------------------

    def hear(self, sender: Run, event: Receive) -> None:
        """A message arrives; of a run that was superseded, or of who may not lead, it counts for nothing."""
        if not self.up:
            return
        raft, machine, message = self.raft, event.sender.machine, event.message
        if type(message) not in _ANSWERS and not may_lead(raft, self, machine):
            return
        if message.term > raft.term and not leaves_room(raft, message, self.utc + self._class_ahead()):
            return
        if self.book.judge(machine, sender) is not _SUPERSEDED:
            if sender.nonce > self.latest.get(machine, b""):
                self.latest[machine] = sender.nonce
            if type(message) in _OF_A_LEADER:
                self._led_at = self._world.now
            self.give(event)

    def give(self, event: Event) -> None:
        """An event for the next step, which is now (or when a stall ends)."""
        self._inbox.append(event)
        self.wake()

    def wake(self) -> None:
        """Step now, or when a stall ends."""
        world = self._world
        at = world.now if world.now > self.stalled_until else self.stalled_until
        if self._due < 0 or at < self._due:
            self._due = at
            world.at(at, self._tick, self.session, at)

    def _tick(self, session: Boot, at: int) -> None:
        if self.up and session is self.session and at == self._due:
            self._due = -1
            if self.stalled_until > self._world.now:
                self.wake()
                return
            inbox, self._inbox = self._inbox, []
            first = 0
            for place in range(1, len(inbox)):
                if self._is_judged(inbox[place]):  # by the log that it will meet
                    self.step(inbox[first:place])
                    first = place
            self.step(inbox[first:])

    def _wake_at(self, deadline: int) -> None:
        """Step then, unless a step before puts it off: the alarm that is set looks again."""
        self._deadline = deadline
        if self._alarm < 0 or deadline < self._alarm:
            self._alarm = deadline
            self._world.at(deadline, self._ring, self.session, deadline)

    def _ring(self, session: Boot, at: int) -> None:
        if self.up and session is self.session and at == self._alarm:
            self._alarm = -1
            if self._deadline > self._world.now:
                self._wake_at(self._deadline)
            else:
                self.wake()

    def step(self, events: list[Event]) -> Update:
        """One step of the core, its checks, and the duties that it leaves."""
        world = self._world
        raft = self.raft
        before = (raft.role, raft.term, raft.commit)
        now = world.now + self.ahead
        slept = now - self._stepped > world.settings.election_ms
        self._stepped = now
        update = raft.step(self._judged(events), now)
        world.steps += 1
        world.checks.after_step(self, update, before)
        if slept and not any(type(e) is Receive and type(e.message) is TimeoutNow for e in events):
            world.checks.woken(self, before[0])
        if update.hard_state is not None:  # as it is with every transaction
            self.disk.accept(update, self.tables)
        for target, message in update.send:
            world.checks.on_send(self, target, message)
            world.send(self, target, message)
        if update.seq:
            self._write(update.seq)
        if update.commit > self.tables.applied:
            self._apply()
        if update.divergence is not None:
            self.diverged = True
        if update.fetch is not None:
            self._want(update.fetch)
        world.trace(self, update)
        world.oracle.stepped(self, update)
        deadline = update.next_deadline - self.ahead
        self._wake_at(deadline if deadline > world.now else world.now)
        return update

    def _apply(self) -> None:
        """Apply what is decided and durable here."""
        applied = self.tables.applied
        upto = min(self.raft.commit, self.raft.log.stable, self.disk.readable(applied))
        if upto > applied:
            self.tables = self.tables.apply(self.read(applied + 1, upto))
            self._world.checks.applied(self)

    def read(self, first: int, last: int) -> list[Entry]:
        """The entries first .. last."""
        found = [*self.disk.read(first, min(last, self.disk.base))] if first <= self.disk.base else []
        while first + len(found) <= last:
            found += self.raft.entries(first + len(found), last + 1, 1 << 30)
        return found

    # --- segments --------------------------------------------------------------------------------------

    def compact(self) -> None:
        """Upkeep: a step of it; several make a segment."""
        base = self.disk.compact(self.tables.applied, self._asked_for)
        if base is not None:
            self._world.counts["segments made"] += 1
            self.give(Compacted(base))

    def heal(self) -> None:
        """Upkeep: a segment that was found damaged comes from whoever has it, or makes it now."""
        if self.disk.missing:
            number = min(self.disk.missing)
            end = (number + 1) * SIZE
            for other in self._world.reachable(self):
                if other.disk.has_segment(end) and not other.busy:
                    self.disk.heal(other.disk.segment(end))
                    self._world.counts["segments healed"] += 1
                    break
                if other.disk.base == end - SIZE and end <= len(other.disk.log) and not other.busy:
                    self._world.counts["segments asked for early"] += 1
                    other._asked_for = number

    def _want(self, position: Position) -> None:
        """Fetch up to there; asked again while that is under way, the latest counts."""
        if position.index > self._wanted.index:
            if not self._wanted.index:
                self._world.at(self._world.now + 5, self._fetch, self.session)
            self._wanted = position

    def _fetch(self, session: Boot) -> None:
        """Fetch the next segment from whoever has it; or go on with what is here."""
        if not self.up or session is not self.session:
            return
        wanted, disk = self._wanted, self.disk
        if disk.staged >= wanted.index:
            if disk.base < wanted.index and disk.staged_head(wanted.index) == wanted.head:
                self.give(Fetched(wanted, disk.staged_history(wanted), disk.staged_head))
            self._wanted = START
            return
        end = disk.staged + SIZE
        donors = [
            other for other in self._world.reachable(self) if other.disk.has_segment(end) and not other.busy
        ]
        if donors:
            donor = self._random.choice(donors).disk
            if not disk.staged or donor.log[disk.staged - 1].head == disk.staged_head(disk.staged):
                disk.stage(donor.segment(end))
                self._world.counts["segments fetched"] += 1
            else:
                self.diverged = True
        self._world.at(self._world.now + self._random.randint(1, 40), self._fetch, session)

    # --- the feed --------------------------------------------------------------------------------------

    def feed(self) -> None:
        """Where no leader speaks to this machine, take what another one holds that is decided; a voter's
        announcement proves it."""
        if not self.unled:
            return
        commit = self.raft.commit
        sources = [
            other for other in self._world.reachable(self) if not other.busy and other.applied > commit
        ]
        if not sources:
            return
        source = self._random.choice(sources)
        if source.disk.base > commit:
            self._want(source.disk.log[source.disk.base - 1].position)
            return
        entries = source.read(commit + 1, min(source.applied, commit + FED_AT_ONCE))
        self._world.counts["entries fed"] += len(entries)
        self.give(Fed(entries, entries[-1].index, entries[-1].head))

    # --- what the host checks before the core sees it --------------------------------------------------

    def _is_judged(self, event: Event) -> bool:
        message = event.message if type(event) is Receive else None
        return type(message) is AppendEntries and not are_ordinary(message.entries, self.utc)

    def _judged(self, events: list[Event]) -> list[Event]:
        judged: list[Event] = []
        for event in events:
            if type(event) is Receive and type(event.message) is AppendEntries and event.message.entries:
                judged += self._admitted(event, event.message)
            else:
                judged.append(event)
        return judged

    def _admitted(self, event: Receive, message: AppendEntries) -> tuple[Event, ...]:
        """The append as far as this host accepts it; then, if the leader is at fault, silence."""
        entries = message.entries
        if not are_ordinary(entries, self.utc):
            message, refusal = judge_append(self.raft, message, self, self.utc if self.eligible else None)
        elif self.refuses and entries[0].index > self.raft.log.last.index:
            self.refuses -= 1
            message = cut(message, self._random.randrange(len(entries)))
            refusal = "as the nemesis wants"
        else:
            return (event,)
        taken = Receive(event.sender, event.boot, message)
        if refusal is None:
            return (taken,)
        self.muted = True
        self._world.counts["entries refused"] += 1
        return taken, Mute(event.sender.machine, message.term)

    @property
    def applied(self) -> int:
        return self.tables.applied

    def is_keeper(self, machine: int) -> bool:
        return machine != OUTSIDER

    def is_enrolled(self, machine: int) -> bool:
        return True

    def configuration_of(self, entry: Entry) -> Configuration:
        return configuration_of(entry)

    def _class_ahead(self) -> int:
        """How far the voters' clocks are ahead, ms."""
        return self._clocks.class_ahead_by(self.raft.voters, self.machine, self._world.now)

    def hear_clocks(self, others: Sequence[Node]) -> None:
        """The others tell their time; a machine whose own is astray neither judges nor leads."""
        now = self._world.now
        for other in others:
            self.book.judge(other.machine, other.run)
            self._clocks.heard(other.machine, other.utc, self.utc, now)
        voters = self.raft.voters
        behind = self.raft.log.last.stamp - self.utc
        eligible = self._clocks.astray_by(voters, self.machine, now, behind) <= ASTRAY_MS
        if eligible != self.eligible:
            self.eligible = eligible
            self.give(Eligible(eligible))
            self._world.counts["clocks found wrong"] += not eligible
        if self.book.news:
            self.disk.runs = copy_of(self.book)
            self.book.news = False

    # --- the disk --------------------------------------------------------------------------------------

    def _write(self, seq: int) -> None:
        world = self._world
        low, high = self.fsync
        took = low + int(self._random.random() * (high - low + 1))
        self._disk_free = max(world.now + max(took, 0), self._disk_free)
        if self.dies_writing is not None:
            world.at(world.now, self._die, self.session, self.dies_writing)
            self.dies_writing = None
        elif took <= 0 and self._disk_free <= world.now and len(self.disk.pending) == 1:
            self.give(Persisted(self.disk.complete()))
            return
        world.at(self._disk_free, self._written, self.session, seq)

    def _die(self, session: Boot, kill: Callable[[], None]) -> None:
        if self.up and session is self.session:
            kill()

    def _written(self, session: Boot, seq: int) -> None:
        if not self.up or session is not self.session:
            return
        done = self.disk.complete()
        assert done == seq, "transactions complete in order"
        if self.disk.pending and self._random.random() < 0.1:
            self._late_report = max(self._late_report, seq)  # reported after, or with, a later one
        else:
            self.give(Persisted(seq))
            if self._late_report:
                self.give(Persisted(self._late_report))
                self._world.counts["completions out of order"] += 1
                self._late_report = 0


def is_leader(node: Node) -> bool:
    """Whether it is up and says that it leads."""
    return node.up and node.raft.role is RaftRole.LEADER
