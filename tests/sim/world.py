"""A whole cluster in one thread, in virtual time: what happens follows from the seed alone."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from heapq import heappop, heappush
from itertools import count
from random import Random
from typing import Any

from msgspec.structs import replace

from lms_desktop.node.machine.runs import Run
from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.raft.types import Receive, Settings, Update
from lms_desktop.protocol.consensus import Configuration, Message, Server, encode_configuration
from tests.sim.checks import Checks
from tests.sim.database import Database
from tests.sim.disk import Disk
from tests.sim.faults import Faults
from tests.sim.liars import Outsider, Traitor
from tests.sim.membership import Steward
from tests.sim.network import Network
from tests.sim.node import FSYNC, Node, is_leader
from tests.sim.oracle import Oracle
from tests.sim.violation import Violation, require

# Small windows, so that a short run crosses all of them.
SETTINGS = Settings(
    batch_entries=8, batch_bytes=256, inflight=3, window_entries=24, window_bytes=2048, uncommitted_bytes=2048
)
COMMANDS = 500
FAULTS = 10
TROUBLE_MS = 52_000
LIFE_MS = 60_000
WORK_MS = 180_000
CONVERGE_MS = 60_000
AHEAD_MS = 170_000
"""By so much a clock may have been ahead when its machine entered a term that a traitor named."""
LOOK_MS = 50
STEADFAST = 0.5
"""In how many seeds a healthy leader is put to the test at the end."""
TWIN = 100
"""A twin's place is its machine's number and this."""


@dataclass(frozen=True, slots=True)
class Report:
    """What a run was."""

    seed: int
    nodes: int
    commands: int
    faults: int
    steps: int
    virtual_ms: int
    counts: Counter[str]
    trace: int


class World:
    """The clock, the machines, the network between them, and those who watch."""

    def __init__(self, seed: int) -> None:
        random = Random(seed)
        self.seed = seed
        self.now = 0
        self.steps = 0
        self.counts: Counter[str] = Counter()
        self.healed = False
        self.quiet = False
        self._events: list[tuple[int, int, Callable[..., object], tuple[Any, ...]]] = []
        self._order = count()
        self._names = count(1)
        self._trace = 0
        self._random = random
        election = random.choice((500, 1000))
        self.settings = replace(
            SETTINGS,
            heartbeat_ms=election // 3,
            election_ms=election,
            notice_ms=random.choice((10, 300)),
        )
        self.network = Network(self._dice(), self.counts)
        self.checks = Checks(self)
        self.oracle = Oracle(self, self._dice())
        self.steward = Steward(self, self._dice())
        self.faults = Faults(self, self._dice())
        self._outsider = Outsider(self)
        self.traitor = Traitor(self)
        size = random.choice((5, 5, 5, 6, 7))
        servers = [Server(machine, self.incarnation()) for machine in range(1, size + 1)]
        real = random.choice((0, 1, 1, 2))  # how many of them keep their log in the real storage

        def disk(machine: int) -> Disk:
            return (Database if machine <= real else Disk)(self.counts)

        self.places = {s.machine: Node(self, s, s.machine, disk(s.machine), self._dice()) for s in servers}
        voting = random.choice((1, 3, 3, 5, size))
        learning = random.randint(voting, size)
        founding = Configuration.of(servers[:voting], servers[voting:learning])
        for server in founding.voters:
            self.places[server.machine].disk.found(encode_configuration(founding, 0))
        self.checks.decide(self.places[1].disk.log[0])

    def _dice(self) -> Random:
        return Random(self._random.getrandbits(64))

    # --- names that no two things share ----------------------------------------------------------------

    def nonce(self) -> bytes:
        """Of a boot."""
        return next(self._names).to_bytes(16, "big")

    def incarnation(self) -> bytes:
        """Of a machine's life."""
        return next(self._names).to_bytes(16, "big")

    def of(self, machine: int) -> list[Node]:
        """The node of that number; and its twin, if it has one."""
        node, twin = self.places.get(machine), self.places.get(machine + TWIN)
        return [] if node is None else [node] if twin is None else [node, twin]

    # --- the clock -------------------------------------------------------------------------------------

    def at(self, time: int, call: Callable[..., object], *arguments: Any) -> None:
        """Call this then."""
        heappush(self._events, (time, next(self._order), call, arguments))

    def _pass(self, ms: int) -> None:
        """Let time pass."""
        end = self.now + ms
        events = self._events
        while events[0][0] <= end:
            time, _, call, arguments = heappop(events)
            self.now = time
            call(*arguments)
        self.now = end

    def _until(self, done: Callable[[], bool], limit: int) -> bool:
        """Let time pass until `done`, or for `limit` ms; whether it was done."""
        end = self.now + limit
        while not done():
            if self.now >= end:
                return False
            self._pass(LOOK_MS)
        return True

    # --- what nodes do ---------------------------------------------------------------------------------

    def send(self, source: Node, target: int, message: Message) -> None:
        """A message leaves; what arrives of it, where and when, is the network's."""
        if self.traitor.is_answer(target, message):
            return
        there = self.places[target]
        twin = self.places.get(target + TWIN)
        if twin is not None and self._random.random() < 0.5:
            there = twin
        event = Receive(source.server, source.session, message)
        for time in self.network.arrivals(source.place, there.place, self.now):
            heappush(self._events, (time, next(self._order), there.hear, (source.run, event)))

    def reachable(self, node: Node) -> list[Node]:
        """Those that are up and whose messages get to this node."""
        return [other for other in self.places.values() if other is not node and self.reaches(other, node)]

    def reaches(self, source: Node, target: Node) -> bool:
        """Whether that one is up and its messages get there."""
        return source.up and self.network.reaches(source.place, target.place, self.now)

    def trace(self, node: Node, update: Update) -> None:
        """Remember this step for the comparison of two runs."""
        last = node.raft.log.last.index
        step = self._trace, self.now, node.place, update.term, update.commit, last, len(update.send)
        self._trace = hash(step)  # of numbers: the same in every process

    # --- a run -----------------------------------------------------------------------------------------

    def run(self) -> Report:
        """Trouble, then healing, then agreement; raises Violation."""
        for node in self.places.values():
            node.start()
        self._client()
        self._outsider.speak()
        self.traitor.speak()
        self._nemesis()
        self._each_second()
        self._upkeep()
        self._pass(TROUBLE_MS)
        self._until(lambda: self.faults.happened >= FAULTS, TROUBLE_MS)
        self._heal()
        unheard = AHEAD_MS if self.traitor.machine else 0
        if not self._until(lambda: len(self.oracle.receipts) >= COMMANDS, WORK_MS + unheard):
            raise Violation("commands are acknowledged", f"only {len(self.oracle.receipts)} were")
        self.quiet = True
        if not self._until(self._agreed, CONVERGE_MS + unheard):
            raise Violation("all agree in the end", list(self.places.values()))
        if self._random.random() < STEADFAST:
            self._bear_bad_links()
        self._pass(max(LIFE_MS - self.now, 0))
        self.oracle.judge()
        return self._report()

    def _report(self) -> Report:
        return Report(
            self.seed,
            len(self.places),
            len(self.oracle.receipts),
            self.faults.happened,
            self.steps,
            self.now,
            self.counts,
            self._trace,
        )

    def _bear_bad_links(self) -> None:
        """A healthy leader stays, whatever one of the others hears or is heard by."""
        (leader,) = (node for node in self.places.values() if is_leader(node))
        term = leader.raft.term
        voters = leader.raft.voters
        if len(voters) == 2:  # on the way to three: each needs the other
            return
        followers = [node for node in self.places.values() if node is not leader]
        if self.traitor.machine and any(
            node.raft.term > term for node in followers if node.machine in voters
        ):
            return  # the traitor's last word is about to cost an election
        victim = self._random.choice([node for node in followers if node.machine in voters] or followers)
        others = [leader] if self._random.random() < 0.5 else list(self.places.values())
        directions = self._random.choice(("in", "out", "both"))
        until = self.now + 4 * self.settings.election_ms
        for other in others:
            if directions != "out":
                self.network.cut(other.place, victim.place, until)
            if directions != "in":
                self.network.cut(victim.place, other.place, until)
        self.steward.resting = True
        self._pass(6 * self.settings.election_ms)
        self.steward.resting = False
        self.counts["bad links borne"] += 1
        stays = is_leader(leader) and leader.raft.term == term
        require(stays, "a healthy leader stays", (leader, "led in term", term))

    def _client(self) -> None:
        if self.quiet:
            return
        node = self.oracle.leader()
        if self._random.random() < 0.05:
            node = self._random.choice([*self.places.values()])
        if node is not None and not node.busy:
            self.oracle.propose(node)
        self.at(self.now + self._random.randint(20, 360), self._client)

    def _nemesis(self) -> None:
        if not self.healed:
            self.faults.inject()
            self.at(self.now + self._random.choice((100, 900, 3000)), self._nemesis)

    def _each_second(self) -> None:
        for node in list(self.places.values()):
            if not node.busy:
                node.hear_clocks(self.reachable(node))
                self._tell_how_it_stands(node)
        self.steward.tick()
        self.at(self.now + 1000, self._each_second)

    def _upkeep(self) -> None:
        for node in self.places.values():
            if not node.busy:
                node.compact()
                node.heal()
                node.feed()
        self.at(self.now + 150, self._upkeep)

    def _tell_how_it_stands(self, node: Node) -> None:
        """A machine asks the voters, and comes back in a new life if a majority says that it was set back."""
        known = self._later_runs(node)
        if not known:
            self._confirm(node)
            forgot = not node.whole and node.server in node.raft.configuration.voters
            if self.healed and self.is_doubted(node) and not (forgot and self._leader_hears(node)):
                self._end_doubt(node)
            return
        if node.place > TWIN:
            self.remove_twin(node)
        else:
            self.counts["machines that came back"] += 1
            node.come_back(max(run.boot for run in known))

    def _later_runs(self, node: Node) -> list[Run]:
        """The runs of this machine after its present one that voters know of, if a majority of them does."""
        voters = node.raft.voters
        saying = [
            other.book.of(node.machine)
            for other in self.places.values()
            if other.machine in voters
            and other.machine != node.machine
            and node.superseded(other.book)
            and self.reaches(other, node)
        ]
        known = [run for run in saying if run is not None]
        return known if len(known) >= majority(len(voters)) else []

    def _leader_hears(self, node: Node) -> bool:
        """Whether no leader knows of a later run of this machine, so that it can catch up."""
        return not any(is_leader(other) and node.superseded(other.book) for other in self.places.values())

    def _end_doubt(self, node: Node) -> None:
        """Too few say that it was set back: a machine that most know begins again until the others do, any
        other comes back in a new life."""
        if node.disk.confirmed == node.session.boot:
            node.crash()
            node.start()
            return
        runs = [other.book.of(node.machine) for other in self.places.values()]
        node.come_back(max(run.boot for run in runs if run is not None))

    def _confirm(self, node: Node) -> None:
        """A machine whose present run most voters know notes that, and tells them."""
        voters = node.raft.voters
        others = [other for other in self.reachable(node) if other.machine in voters]
        known = [(other, other.book.of(node.machine)) for other in others if other.machine != node.machine]
        knowing = [other for other, run in known if run is not None and run.nonce == node.run.nonce]
        if len(knowing) + (node.machine in voters) >= majority(len(voters)):
            node.disk.confirmed = node.session.boot
            for other in knowing:
                other.book.confirm(node.machine)

    def is_doubted(self, node: Node) -> bool:
        """Whether anybody knows of a later run of this machine."""
        others = [other for other in self.places.values() if other.place == other.machine]
        return any(node.superseded(other.book) or node.superseded(other.disk.runs) for other in others)

    def add_twin(self, node: Node) -> Node:
        """A copy of this machine's disk starts elsewhere."""
        twin = Node(self, node.server, node.machine + TWIN, type(node.disk)(self.counts), self._dice())
        twin.disk.restore(node.disk.image())
        self.places[twin.place] = twin
        twin.start()
        return twin

    def remove_twin(self, twin: Node) -> None:
        """It takes another identity, and is none of ours any more."""
        if self.places.pop(twin.place, None) is not None:
            twin.crash()
            self.places[twin.machine].forget_as(twin)

    def _heal(self) -> None:
        self.healed = True
        self.network.heal()
        for node in list(self.places.values()):
            if node.place > TWIN:
                self.remove_twin(node)
                continue
            node.fsync = FSYNC
            node.refuses = 0
            node.astray = 0
            node.stalled_until = self.now
            if node.up and node.muted:
                node.crash()  # whoever refused an entry is as if switched off until people come
            if not node.up:
                node.start()
            node.wake()

    def _agreed(self) -> bool:
        """One leader, whom all machines follow, in their present lives, up to the last entry."""
        leaders = [node for node in self.places.values() if is_leader(node)]
        if len(leaders) != 1 or not self.steward.content:
            return False
        leader = leaders[0].raft
        last = leader.log.last
        nodes = self.places.values()
        return all(
            node.raft.log.last == last
            and node.raft.commit == node.applied == last.index
            and not node.disk.missing
            and node.eligible
            and not self.is_doubted(node)
            for node in nodes
        )
