"""What machines tell each other every second (`MachineStatus`): how far they are, with what result, where
they listen, whom they refused.

Voters and keepers tell all voters; the other machines tell the voters that do not lead, who tell all, and a
leader that has decided something else than they have. The leader tells a quarter of the others each second,
so that it hears few and its cost hardly grows with the class. Each node compares its own head and verdict
digest with those of the others that are not ahead of it, and tells them if the heads differ. Who differs
is shown to IT, and `fitness` says what it means where voters do.
"""

import contextlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop import __version__
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.links.admission import MAX_ATTEMPTS
from lms_desktop.node.links.transport import ONLINE_MS, PeerLinks, Place, Sender
from lms_desktop.node.machine.loop import Clock, Listeners
from lms_desktop.node.raft.configuration import agreed
from lms_desktop.node.storage.segment_format import SegmentDamaged
from lms_desktop.protocol.alarms import Duty
from lms_desktop.protocol.peers import (
    MAX_TOLD_ATTEMPTS,
    Attempt,
    ListSightings,
    MachineStatus,
    RecordsHolder,
    Sighting,
)

PERIOD_S = 1.0
TURNS = 4
"""A leader tells each of the others once in so many seconds, which leaves it online for them."""
SIGHTINGS_S = 2.0


@dataclass(frozen=True, slots=True)
class News:
    """What `machine` last told, in which incarnation, and when (ms UTC by this machine's clock)."""

    machine: int
    heard_ms: int
    incarnation: bytes
    status: MachineStatus

    @property
    def place(self) -> Place:
        """Where it listens: host, port, port of files."""
        return self.status.host, self.status.port, self.status.files_port


@dataclass(frozen=True, slots=True)
class StateClaim:
    """What a machine said of its state: the head and the verdict digest after the entry at `index`."""

    index: int
    head: bytes
    digest: bytes


@dataclass(frozen=True, slots=True)
class Self:
    """What the other parts of this node know of it; as in `MachineStatus`."""

    role: str
    whole_upto: int
    unsafe: int
    announced: bytes | None = None
    holder: RecordsHolder | None = None


class Gossip:
    """Call `tick` every second. `news` is what others last told; `differing` who disagrees with this node."""

    def __init__(self, host: Host, describe: Callable[[], Self]) -> None:
        self._me = host.machine
        self._host = host
        self._ledger = host.ledger
        self._links = host.links
        self._clock = host.clock
        self._describe = describe
        self._on_moved = Listeners()
        self._turn = 0
        self._news: dict[int, News] = {}
        self._claims: dict[int, StateClaim] = {}
        self._differing: dict[int, StateClaim] = {}
        self._forked: set[int] = set()
        """Those of the machines that differ which have decided other entries than this one, as seen here."""
        self._agreeing: dict[int, int] = {}
        host.links.on(MachineStatus, self._receive)

    @property
    def news(self) -> Mapping[int, News]:
        return self._news

    @property
    def differing(self) -> Mapping[int, StateClaim]:
        """Machines whose state differs from this node's, and what they said where that was seen."""
        return self._differing

    @property
    def forked(self) -> set[int]:
        """Machines that are heard and have decided other entries than this one, as either has seen."""
        told = (machine for machine, news in self._news.items() if news.status.forked)
        return set(filter(self.has_fresh, self._forked.union(told)))

    @property
    def proven(self) -> int:
        """Up to where most voters, as they are heard now, have this machine's state."""
        reached = {**self._agreeing, self._me: self._ledger.applied}
        others = self._differing.keys() | self.forked
        same = [0 if machine in others else reached.get(machine, 0) for machine in self._host.voters]
        return agreed(same) if same else 0

    @property
    def suspects(self) -> Mapping[int, int]:
        """Machines to show to IT, and at which entry they differ. One that itself differs from a majority
        accuses nobody else; one with another history is not broken for that (`recovery.forgotten`)."""
        if not self._host.alarms.allow(Duty.ACCUSE):
            return {self._me: self._ledger.applied}
        differing = self._differing.items()
        return {machine: claim.index for machine, claim in differing if machine not in self._forked}

    def on_moved(self, listener: Callable[[News], None]) -> None:
        """Call when a machine says that it listens elsewhere than is known here."""
        self._on_moved.append(listener)

    def reached(self) -> Mapping[int, int]:
        """The highest entry that each other machine is known to have had: by what keepers signed, not by its
        own word."""
        told = {
            machine: said.index
            for machine, news in self._news.items()
            if (said := self._ledger.announced(news.status.announced)) is not None
        }
        return told | {machine: max(told.get(machine, 0), index) for machine, index in self._host.held()}

    def applied(self, machine: int) -> int:
        """How far a machine that was heard says it is; beyond this one, only as far as a keeper signed."""
        status, here = self._news[machine].status, self._ledger.applied
        if status.applied <= here:
            return status.applied
        said = self._ledger.announced(status.announced)
        return min(status.applied, max(here, said.index if said is not None else 0))

    def has_fresh(self, machine: int) -> bool:
        """Whether the machine itself told this one how it is within 5 s."""
        news = self._news.get(machine)
        return news is not None and abs(self._clock.utc_ms() - news.heard_ms) <= ONLINE_MS

    def attempts(self) -> tuple[Attempt, ...]:
        """Attempts of strangers, here and as others tell, each key and address once, the latest last."""
        told = (news.status.attempts for news in self._news.values())
        return _merged((self._links.admission.attempts, *told))

    def tick(self) -> None:
        """Compare, and tell the others."""
        self._compare()
        mine, ledger = self._describe(), self._ledger
        status = MachineStatus(
            ledger.applied,
            ledger.head,
            ledger.digest,
            mine.role,
            mine.whole_upto,
            mine.unsafe,
            __version__,
            self._clock.utc_ms(),
            *self._links.place,
            tuple(self._gathered()[-MAX_TOLD_ATTEMPTS:]),
            mine.announced,
            mine.holder,
        )
        for machine in self._circle():
            if machine != self._me:
                is_forked = machine in self._forked and self.has_fresh(machine)  # no echo of what it told
                self._links.send(machine, replace(status, forked=True) if is_forked else status)

    def _circle(self) -> Iterable[int]:
        """Whom to tell now."""
        host, peers = self._host, self._links.peers
        voters = host.voters
        if not voters:
            return peers
        keepers = self._ledger.keepers()
        if host.votes:
            others = (voter for voter in voters if voter != self._me)
            if not host.is_leader or not any(map(self._links.is_online, others)):
                return peers
            close = {*voters, *keepers}
            rest = [machine for machine in sorted(peers) if machine not in close]
            self._turn = (self._turn + 1) % TURNS
            return [*(machine for machine in close if machine in peers), *rest[self._turn :: TURNS]]
        if self._me in keepers:
            return voters
        return [voter for voter in voters if voter != host.leader or voter in self._forked] or voters

    def _gathered(self) -> Sequence[Attempt]:
        """The attempts to tell of: a voter also tells those that machines without a vote told it."""
        if not self._host.votes:
            return self._links.admission.attempts
        voters = self._host.voters
        told = (news.status.attempts for machine, news in self._news.items() if machine not in voters)
        return _merged((self._links.admission.attempts, *told))

    def _receive(self, sender: Sender, status: MachineStatus) -> None:
        news = News(sender.machine, self._clock.utc_ms(), sender.header.incarnation, status)
        before = self._news.get(sender.machine)
        self._news[sender.machine] = news
        waiting = self._claims.get(sender.machine)
        if (
            waiting is None or news.status.applied < waiting.index
        ):  # begun again: what it claimed before is void
            self._claims[sender.machine] = StateClaim(status.applied, status.head, status.digest)
        self._host.leadership.reached(sender.machine, status.applied)
        self._host.fitness.clock_heard(sender.machine, news.status.utc_ms, self._host.voters)
        dialled = self._links.peers.get(sender.machine)
        astray = dialled is not None and news.place != (dialled.host, dialled.port, dialled.files_port)
        if astray or before is None or news.place != before.place:
            self._on_moved.tell(news)

    def _compare(self) -> None:
        """Judge the claims that this node has reached; those ahead of it wait."""
        known: dict[int, StateClaim | None] = {}
        for machine, claim in list(self._claims.items()):
            index = claim.index
            if index > self._ledger.applied:
                continue
            del self._claims[machine]
            if index not in known:
                known[index] = self._state_at(index)
            ours = known[index]
            self._forked.discard(machine)
            if ours is None or ours == claim:
                self._differing.pop(machine, None)
            else:
                self._differing[machine] = claim
                if ours.head != claim.head:
                    self._forked.add(machine)
            if ours == claim:
                self._agreeing[machine] = index
        voters = self._host.voters
        self._agreeing = {each: self._agreeing.get(each, 0) for each in filter(self.has_fresh, voters)}
        against = [machine for machine in voters if machine in self._differing.keys() - self._forked]
        first = self._differing[against[0]].index if against else 0
        self._host.fitness.compared(voters, against, first, self.proven)

    def _state_at(self, index: int) -> StateClaim | None:
        with contextlib.suppress(SegmentDamaged):  # it is healed meanwhile
            if (entry := self._host.entry(index)) is not None:
                return StateClaim(index, entry.head, self._ledger.digest_at(index) or b"")
        return None


class Sightings:
    """What this machine hears of the others, for whoever asks: one without a vote hears voters only."""

    def __init__(self, links: PeerLinks, gossip: Gossip, clock: Clock) -> None:
        self._links = links
        self._gossip = gossip
        self._clock = clock
        links.serve(ListSightings, lambda *_: self.mine())

    def mine(self) -> tuple[Sighting, ...]:
        """Every machine that is known here, besides this one."""
        return tuple(map(self._one, self._links.peers))

    def newest(self, told: Sequence[Sighting]) -> dict[int, Sighting]:
        """Each machine that was heard, as it said itself here a moment ago; else as another machine `told`;
        else as it last said here, which may be long ago: few tell a leader."""
        mine = {each.machine: each for each in self.mine() if each.version}
        fresh = {machine: each for machine, each in mine.items() if self._gossip.has_fresh(machine)}
        return mine | {each.machine: each for each in told if each.silent_ms is not None} | fresh

    async def of(self, machine: int) -> tuple[Sighting, ...]:
        """What another machine hears. Raises PeerError."""
        return await self._links.request(machine, ListSightings(), SIGHTINGS_S)

    def _one(self, machine: int) -> Sighting:
        heard = self._links.last_heard_ms(machine)
        silent = None if heard is None else max(0, self._clock.utc_ms() - heard)
        news = self._gossip.news.get(machine)
        if news is None:
            return Sighting(machine, silent, 0, 0, "", 0, 0)
        ahead, differs = news.status.utc_ms - news.heard_ms, self._gossip.suspects.get(machine, 0)
        applied = self._gossip.applied(machine)
        return Sighting(machine, silent, applied, news.status.unsafe, news.status.version, ahead, differs)


def _merged(told: Iterable[Iterable[Attempt]]) -> tuple[Attempt, ...]:
    """Each key and address once, as last told, the latest last."""
    merged: dict[tuple[bytes, str], Attempt] = {}
    for attempts in told:
        for attempt in attempts:
            known = merged.get((attempt.key, attempt.address))
            if known is None or known.last_ms < attempt.last_ms:
                merged[attempt.key, attempt.address] = attempt
    return tuple(sorted(merged.values(), key=lambda attempt: attempt.last_ms)[-MAX_ATTEMPTS:])
