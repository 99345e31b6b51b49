"""Beyond the fault model: overnight most voters are set back to yesterday's disks, or wiped; or one of them
begins to forge any message.

Raft promises nothing then, and the invariants of `checks` do not hold. What is promised instead:

1. No machine gives up an entry that it knew to be decided, whichever way the school goes on.
2. What a machine has applied follows from its own log: none mixes two histories.
3. Where nobody forges, what a machine remembers that is on when the voters start is not
   lost; and the school goes on.
4. Where most voters were wiped, nobody leads.
5. Where most voters went on without what a machine knew to be decided, every machine names one that has more
   than they: whoever leads, and in whichever order they are switched on. No other is named before.
6. Where nothing was lost, nobody is named.

So what is lost is still on the machine that came too late, and people are led to it. What they see is tested
on real nodes (`tests/node/test_many_disks.py`).
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.raft.types import Decided, RaftRole, Update
from lms_desktop.protocol.consensus import Message, Position
from tests.sim.checks import Checks
from tests.sim.disk import Image
from tests.sim.liars import Forger
from tests.sim.lookout import Lookout
from tests.sim.node import Node, is_leader
from tests.sim.oracle import Oracle
from tests.sim.tables import Tables
from tests.sim.violation import require
from tests.sim.world import Report, World

DAY_MS = 1_000, 8_000
UNFED_MS = 0, 4_000
"""Until the feed has found its ways in the morning: an election may be quicker."""
LATE_MS = 4_000, 20_000
"""After the voters' start; segments are made every two seconds or so."""
APART_MS = 0, 6_000
"""From one machine to the next, where all are switched on anew."""
SETTLE_MS = 10_000
GOES_ON_MS = 30_000
TOLD_MS = 10_000
FORGED = 3
"""Every so many seeds."""

KINDS = (
    "machines that have more",
    "mornings with a machine that remembers",
    "mornings without a machine that remembers",
    "mornings with a forger",
    "mornings on which all start anew",
    "mornings with most voters wiped",
    "other histories refused",
    "voters that waited to be fed",
)
"""What a campaign of these must have seen."""


class Aftermath(Checks):
    """Promises 1 and 2. `decided` is the last entry that each place has known to be decided."""

    def __init__(self, world: World) -> None:
        super().__init__(world)
        self.decided: dict[int, Position] = {}

    def started(self, node: Node) -> None:
        self.applied(node)

    def applied(self, node: Node) -> None:
        state, log = node.disk.hard_state, node.disk.log
        before = self.decided.get(node.place)
        require(before is None or holds(node, before), "nobody gives up what is decided", (node, before))
        if state.commit:
            self.decided[node.place] = log[state.commit - 1].position

    def after_step(self, node: Node, update: Update, before: tuple[RaftRole, int, int]) -> None:
        self._world.counts["other histories refused"] += update.divergence is not None
        self.applied(node)

    def on_send(self, node: Node, target: int, message: Message) -> None:
        """Who forgot may well vote twice."""

    def judge(self, node: Node) -> None:
        """After all, of a machine that is off."""
        self.applied(node)
        tables = node.disk.tables
        require(Tables().apply(node.disk.log[: tables.applied]) == tables, "no two histories mix", node)


class Writers(Oracle):
    """Clients that write on and on, and rely on nothing."""

    def stepped(self, node: Node, update: Update) -> None:
        for lane in self._lanes:
            lane.done = lane.made


class Catastrophe(World):
    """Two days of a school whose voters stay the same, the night between, and the morning after."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.steward.resting = True
        self._nodes = list(self.places.values())
        self._voters = [node for node in self._nodes if node.disk.log]
        self._fed_from = 0
        self._lookouts: dict[int, Lookout] = {}
        self._ever_named: set[int] = set()
        self._folder = TemporaryDirectory()

    def run(self) -> Report:
        """Raises Violation."""
        with self._folder:
            return self._three_days()

    def _three_days(self) -> Report:
        self._open()
        self._day()
        yesterday = {node: node.disk.image() for node in self._nodes}
        self._start(self._nodes)
        self._day()
        aftermath = self.checks = Aftermath(self)
        self.oracle = Writers(self, self._dice())
        if self.seed % FORGED == FORGED - 1:
            self._morning_with_a_forger()
        else:
            self._morning_after_the_loss(yesterday, aftermath.decided)
        for node in self._nodes:
            node.crash()
            aftermath.judge(node)
        return self._report()

    def _morning_with_a_forger(self) -> None:
        self.counts["mornings with a forger"] += 1
        self._start(self._nodes)
        Forger(self, self._random.choice(self._voters)).speak()
        self._day()
        self._start(self._nodes)
        self._pass(SETTLE_MS)

    def _morning_after_the_loss(
        self, yesterday: Mapping[Node, Image], decided: Mapping[int, Position]
    ) -> None:
        random, voters = self._random, self._voters
        most = random.sample(voters, random.randint(majority(len(voters)), len(voters)))
        lost = most + [node for node in self._nodes if node not in voters and random.random() < 0.3]
        wiped = random.random() < 0.1
        for node in lost:
            if wiped:
                node.disk.wipe()
                node.begin_new_life()
            else:
                node.disk.restore(yesterday[node])
        remember = [node for node in self._nodes if node not in lost]
        early = random.sample(remember, min(len(remember), random.choice((0, 0, 1, 2))))
        self._start(early)
        remembered = [decided[node.place] for node in early if node.disk.hard_state.commit]
        self._fed_from = self.now + random.randint(*UNFED_MS)
        self._start(lost)
        self._pass(random.randint(*LATE_MS))
        if early or self.seed % 2 == 0:
            self._start([node for node in remember if node not in early])
        else:
            self._start_all_anew()
        self._pass(SETTLE_MS)
        if wiped:
            self.counts["mornings with most voters wiped"] += 1
            require(not any(map(is_leader, self._nodes)), "too few voters elect nobody", self._nodes)
        elif remembered and len(voters) > 1:  # a sole voter asks nobody
            self.counts["mornings with a machine that remembers"] += 1
            self._goes_on_with(remembered)
        else:
            self.counts["mornings without a machine that remembers"] += 1
        more = set() if wiped else self._have_more(decided)
        self.counts["machines that have more"] += len(more)
        if more or any(map(is_leader, self._nodes)):
            self._is_told(more)

    def _start_all_anew(self) -> None:
        """Who remembers is first met a day later, and may be elected."""
        self.counts["mornings on which all start anew"] += 1
        for node in self._nodes:
            if node.up:
                node.crash()
        for node in self._random.sample(self._nodes, len(self._nodes)):
            self._pass(self._random.randint(*APART_MS))
            self._start([node])

    def _have_more(self, decided: Mapping[int, Position]) -> set[int]:
        """Who knew something to be decided that is not in the history of most voters."""
        applied = {
            node.place: node.disk.log[node.applied - 1].position for node in self._nodes if node.applied
        }

        def has_most(node: Node) -> bool:
            agree = [each.place not in applied or holds(node, applied[each.place]) for each in self._voters]
            return sum(agree) >= majority(len(agree))

        school = list(filter(has_most, self._voters))
        known = [*decided.items(), *applied.items()]
        return {place for place, last in known if not any(holds(voter, last) for voter in school)}

    def _is_told(self, more: set[int]) -> None:
        """Promises 5 and 6."""

        def all_know() -> bool:
            named = self._named()
            return len(named) == len(self._nodes) and set(named.values()) <= more

        if more:
            require(self._until(all_know, TOLD_MS), "no loss is silent", (more, self._named(), self._nodes))
            require(self._ever_named <= more, "no other is named on the way", (more, self._ever_named))
        else:
            require(not self._named(), "nobody is named where nothing was lost", (self._named(), self._nodes))

    def _named(self) -> dict[int, int]:
        """Machine -> whom it names as one that has more."""
        holders = {machine: lookout.forgotten.holder for machine, lookout in self._lookouts.items()}
        return {machine: holder.machine for machine, holder in holders.items() if holder is not None}

    def _open(self) -> None:
        self._start(self._nodes)
        self._client()
        self._outsider.speak()
        self._each_second()
        self._upkeep()

    def _day(self) -> None:
        """Lessons with everyday faults; then the machines are switched off, one after the other."""
        for _ in range(3):
            self.faults.inject_mild()
            self._pass(self._random.randint(*DAY_MS) // 3)
        self._heal()
        for node in self._random.sample(self._nodes, len(self._nodes)):
            self._pass(self._random.randint(0, 300))
            node.crash()

    def _each_second(self) -> None:
        super()._each_second()
        lookouts = self._lookouts
        for node in self._nodes:
            if node.up and (node.machine not in lookouts or lookouts[node.machine].session != node.session):
                folder = Path(self._folder.name, str(node.machine))
                lookouts[node.machine] = Lookout(self, node, folder, lookouts)
        for node in self._nodes:
            if not node.busy:
                lookouts[node.machine].tick()
        self._ever_named.update(self._named().values())
        if not isinstance(self.checks, Aftermath):
            require(not self._named(), "nobody is named where nothing was lost", self._named())

    def _upkeep(self) -> None:
        if self.now < self._fed_from:
            self.at(self._fed_from, self._upkeep)
        else:
            super()._upkeep()

    def _start(self, nodes: list[Node]) -> None:
        for node in self._random.sample(nodes, len(nodes)):
            node.start()
            self._check_rollback(node)
            self._pass(self._random.randint(0, 200))

    def _check_rollback(self, node: Node) -> None:
        """As `node/recovery/rollback_check.py`: a voter learns what those that are on know to be decided."""
        others = [other for other in self.reachable(node) if other.applied > node.raft.log.last.index]
        if node in self._voters and others:
            self.counts["voters that waited to be fed"] += 1
            furthest = max(others, key=lambda other: other.applied)
            node.give(Decided(furthest.raft.term, furthest.applied))

    def _tell_how_it_stands(self, node: Node) -> None:
        """A machine whose later start somebody knows begins again above it. Most voters keep their lives: a
        new one would need a majority that lets it in."""
        self._confirm(node)
        later = [run.boot for other in self.reachable(node) if (run := other.book.of(node.machine))]
        if any(node.superseded(other.book) for other in self.reachable(node)):
            node.crash()
            node.disk.boot = node.disk.confirmed = max(node.disk.boot, *later)
            node.start()
            self._check_rollback(node)

    def _goes_on_with(self, remembered: list[Position]) -> None:
        """Promise 3."""
        reached = max(node.raft.commit for node in self._nodes)
        goes_on = self._until(lambda: any(node.raft.commit > reached for node in self._nodes), GOES_ON_MS)
        require(goes_on, "the school goes on", self._nodes)
        furthest = max(self._nodes, key=lambda node: node.raft.commit)
        for position in remembered:
            require(
                holds(furthest, position),
                "what a running machine remembers is not lost",
                (furthest, position),
            )


def holds(node: Node, position: Position) -> bool:
    """Whether the log on its disk leads there."""
    log = node.disk.log
    return len(log) >= position.index and log[position.index - 1].head == position.head
