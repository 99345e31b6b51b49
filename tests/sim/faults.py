"""What goes wrong: each fault picks its victims and says when it is over."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random
from typing import TYPE_CHECKING

from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.raft.types import Appended, RaftRole, TransferLeadership
from tests.sim import memory
from tests.sim.database import Database
from tests.sim.disk import Image
from tests.sim.node import FSYNC, Node

if TYPE_CHECKING:
    from tests.sim.world import World

Fault = Callable[[], str]


class Faults:
    """Injects a fault at a time; those that could not happen do not count."""

    def __init__(self, world: World, random: Random) -> None:
        self._world = world
        self._random = random
        self._images: dict[int, tuple[int, Image]] = {}  # place -> (memory then, image)
        self.happened = 0
        self._calm_until = 0
        families: list[list[tuple[Fault, int]]] = [
            [(self._crash, 4), (self._crash_leader, 3), (self._power_cut, 2), (self._mid_write, 3)],
            [(self._partition, 3), (self._one_way, 2), (self._some_links, 4), (self._lonely_leader, 4)],
            [
                (self._bad_network, 3),
                (self._slow_disk, 2),
                (self._stall, 3),
                (self._sleep, 2),
                (self._resume, 1),
            ],
            [(self._transfer, 2), (self._membership, 8), (self._coup, 5), (self._keepers, 1)],
            [(self._refusal, 1), (self._wrong_clock, 3)],
            [
                (self._wipe, 2),
                (self._damage, 3),
                (self._spoil, 4),
                (self._roll_back, 4),
                (self._twin, 2),
                (self._morning, 8),
            ],
        ]
        self._kinds: list[Fault] = []
        self._weights: list[int] = []
        for family in families:  # each seed has its own mix
            stress = random.choice((1, 1, 2, 5))
            self._kinds += [kind for kind, _ in family]
            self._weights += [stress * weight for _, weight in family]

    def inject(self) -> None:
        """One fault of some kind, unless what goes on can bear no other."""
        if self._world.now < self._calm_until:
            return
        self._count(self._random.choices(self._kinds, self._weights)[0]())
        self._take_image()

    def inject_mild(self) -> None:
        """One fault of the power or the network: no disk forgets, and the voters stay."""
        self._count(self._random.choice((self._crash, self._crash_leader, self._partition, self._one_way))())

    def _count(self, name: str) -> None:
        if name:
            self.happened += 1
            self._world.counts[name] += 1

    def _some(self, up: bool = True) -> Node | None:
        nodes = [node for node in self._world.places.values() if node.up == up]
        return self._random.choice(nodes) if nodes else None

    def _later(self, low: int, high: int) -> int:
        return self._world.now + self._random.randint(low, high)

    # --- power -----------------------------------------------------------------------------------------

    def _kill(self, node: Node, longest: int = 0) -> None:
        node.crash()
        back = self._later(20, longest or self._random.choice((60, 1500, 5000)))
        self._world.at(back, self._restart, node, node.session)

    def _restart(self, node: Node, session: object) -> None:
        if not node.up and node.session is session:
            node.start()

    def _crash(self) -> str:
        node = self._some()
        if node is None:
            return ""
        self._kill(node)
        return "crashes"

    def _mid_write(self) -> str:
        node = self._some()
        if node is None:
            return ""
        node.dies_writing = lambda: self._kill(node)
        return "crashes in mid-write"

    def _crash_leader(self) -> str:
        node = self._world.oracle.leader()
        if node is None:
            return ""
        self._kill(node)
        return "crashes of a leader"

    def _power_cut(self) -> str:
        """Everything is off at once; then all in a moment, or one by one."""
        longest = self._random.choice((100, 3000))
        for node in self._world.places.values():
            if node.up:
                self._kill(node, longest)
        return "power cuts"

    # --- the network -----------------------------------------------------------------------------------

    def _partition(self) -> str:
        places = list(self._world.places)
        self._random.shuffle(places)
        split = self._random.randint(1, len(places) - 1)
        until = self._later(200, 4000)
        for a in places[:split]:
            for b in places[split:]:
                self._world.network.cut(a, b, until)
                self._world.network.cut(b, a, until)
        return "partitions"

    def _one_way(self) -> str:
        places = list(self._world.places)
        victim = self._random.choice(places)
        hears = self._random.random() < 0.5
        until = self._later(200, 4000)
        for other in places:
            if other != victim:
                self._world.network.cut(*((other, victim) if hears else (victim, other)), until)
        return "one-way partitions"

    def _some_links(self) -> str:
        """Who meets whom is a matter of luck."""
        share = self._random.choice((0.2, 0.5))
        until = self._later(500, 4000)
        both = self._random.random() < 0.5
        places = list(self._world.places)
        for a in places:
            for b in places:
                if a != b and (not both or a < b) and self._random.random() < share:
                    self._world.network.cut(a, b, until)
                    if both:
                        self._world.network.cut(b, a, until)
        return "partial partitions"

    def _lonely_leader(self) -> str:
        """A leader that nobody hears goes on to promise, on a slow disk perhaps."""
        node = self._world.oracle.leader()
        if node is None or node.busy:
            return ""
        until = self._later(1000, 5000)
        for other in self._world.places:
            if other != node.place:
                self._world.network.cut(node.place, other, until)
                self._world.network.cut(other, node.place, until)
        if self._random.random() < 0.5:
            node.fsync = (200, 2500)
            self._world.at(until + 1500, setattr, node, "fsync", FSYNC)
        for _ in range(self._random.randint(2, 10)):
            self._world.oracle.propose(node)
        return "lonely leaders"

    def _bad_network(self) -> str:
        self._world.network.turn_bad(
            loss=self._random.choice((0.0, 0.05, 0.3)),
            doubling=self._random.choice((0.0, 0.1, 0.5)),
            delay=self._random.choice(((1, 4), (1, 50), (1, 400), (1, 2500))),
            until=self._later(200, 3000),
        )
        return "bad networks"

    # --- time and disks --------------------------------------------------------------------------------

    def _slow_disk(self) -> str:
        node = self._some()
        if node is None:
            return ""
        node.fsync = self._random.choice(((10, 40), (20, 300)))
        self._world.at(self._later(300, 4000), setattr, node, "fsync", FSYNC)
        return "slow disks"

    def _stall(self) -> str:
        node = self._some()
        if node is None:
            return ""
        node.stalled_until = self._later(100, 2500)
        return "pauses"

    def _sleep(self) -> str:
        """It sleeps, and what was sent to it then, and shortly after, is lost. At waking somebody asks."""
        node = self._world.oracle.leader() if self._random.random() < 0.5 else self._some()
        if node is None or not node.up:
            return ""
        node.stalled_until = self._later(500, 6000)
        for other in self._world.places:
            if other != node.place:
                self._world.network.cut(other, node.place, node.stalled_until + 400)
        for late in (1, 30, 120):
            self._world.at(node.stalled_until + late, self._world.oracle.read, node)
        return "sleeps"

    def _resume(self) -> str:
        """Its clock leaps, as after a sleep that nobody else saw."""
        node = self._some()
        if node is None or node.busy:
            return ""
        node.ahead += self._random.choice((400, 3_000, 60_000, 40_000_000))
        node.wake()
        return "clocks that leap"

    def _wrong_clock(self) -> str:
        node = self._some()
        if node is None:
            return ""
        node.astray = self._random.choice((-600_000, -40_000, 25_000, 100_000, 170_000))
        self._world.at(self._later(300, 9000), setattr, node, "astray", 0)
        return "wrong clocks"

    # --- what is asked of consensus --------------------------------------------------------------------

    def _transfer(self) -> str:
        node = self._world.oracle.leader()
        if node is None or node.busy:
            return ""
        answers = node.step([TransferLeadership()]).answers
        return "transfers" if isinstance(answers[0], Appended) else ""

    def _membership(self) -> str:
        node = self._world.oracle.leader()
        if node is None or node.busy:
            return ""
        accepted = False
        for _ in range(2):  # the second is one too many, most often
            configuration = self._world.steward.random_change(node.raft.configuration)
            if configuration is not None:
                accepted |= self._world.steward.propose(node, configuration)
        return "membership changes" if accepted else ""

    def _coup(self) -> str:
        """The leader is asked for voters of which the present ones would know nothing: those whom it names
        and it do not meet the rest for a while."""
        node = self._world.oracle.leader()
        if node is None or node.busy:
            return ""
        configuration = self._world.steward.coup(node.raft.configuration)
        if configuration is None:
            return ""
        self._world.steward.propose(node, configuration)
        until = self._later(2500, 5000)
        voters = [server.machine for server in configuration.voters]
        side = [place for place in self._world.places if place in voters or place == node.place]
        for a in side:
            for b in self._world.places:
                if b not in side:
                    self._world.network.cut(a, b, until)
                    self._world.network.cut(b, a, until)
        return "coups"

    def _keepers(self) -> str:
        self._world.steward.shuffle_keepers()
        return "changes of keepers"

    def _refusal(self) -> str:
        node = self._some()
        if node is None or node.raft.role is RaftRole.LEADER:
            return ""
        node.refuses = 1
        return "refusals"

    # --- disks that forget -----------------------------------------------------------------------------

    def _take_image(self) -> None:
        """Keep a copy of somebody's disk; an older one rather than the newest."""
        node = self._some()
        if node is None or node.place != node.machine or node.disk.missing:
            return
        known = self._images.get(node.place)
        if known is None or known[0] != node.memory or self._random.random() < 0.2:
            self._images[node.place] = node.memory, node.disk.image()

    def _loses(self) -> Node | None:
        """A machine whose disk may be lost for good."""
        nodes = memory.may_be_lost(self._world)
        return self._random.choice(nodes) if nodes else None

    def _wipe(self) -> str:
        node = self._loses()
        if node is None:
            return ""
        if node.up:
            self._kill(node)
        node.disk.wipe()
        node.begin_new_life()
        return "wipes"

    def _damage(self) -> str:
        """Of a ledger, in a disk whose bytes are real."""
        nodes = [node for node in memory.may_be_lost(self._world) if isinstance(node.disk, Database)]
        if not nodes:
            return ""
        node = self._random.choice(nodes)
        if node.up:
            self._kill(node)
        return "damaged disks" if node.disk.damage(self._random) else ""

    def _spoil(self) -> str:
        node = self._some()
        if node is None or not node.disk.base or not isinstance(node.disk, Database):
            return ""
        others = [other.disk for other in self._world.places.values() if other is not node]
        if any(disk.missing or disk.spoilt for disk in others):
            return ""
        held = sorted(len(disk.log) for disk in others)[len(others) // 2]  # what is lost here is there
        self._kill(node)
        return "damaged segments" if node.disk.spoil(held, self._random) else ""

    def _set_back(self, spared: Sequence[Node] = ()) -> Node | None:
        """An older image of a disk, valid in itself, under the same identity."""
        places = self._world.places
        images = {
            place: image
            for place, (then, image) in self._images.items()
            if places[place].memory == then and places[place] not in spared
        }
        nodes = memory.may_be_set_back(self._world, images)
        if not nodes:
            return None
        node = self._random.choice(nodes)
        if node.up:
            self._kill(node, 300)
        _, image = self._images.pop(node.place)
        node.forget()
        node.disk.restore(image)
        return node

    def _roll_back(self) -> str:
        return "disks set back" if self._set_back() else ""

    def _morning(self) -> str:
        """Some voters were away and know little. When they are back, one that knows more is set back, with
        whom they are a majority, and those that know everything are late."""
        world = self._world
        leader = world.oracle.leader()
        if leader is None or not world.network.whole(world.now):
            return ""
        voters = leader.raft.voters
        others = [n for n in world.places.values() if n.machine in voters and n.up and n is not leader]
        missing = majority(len(voters)) - 1
        if not 0 < missing < len(others):
            return ""
        away = self._random.sample(others, missing)
        until = self._later(600, 1500)
        self._calm_until = until
        for node in away:
            for other in world.places:
                world.network.cut(node.place, other, until)
                world.network.cut(other, node.place, until)
        world.at(until, self._wake_up, away)
        return "machines that were away"

    def _wake_up(self, away: Sequence[Node]) -> None:
        node = self._set_back(away)
        if node is None:
            return
        self._world.counts["disks set back"] += 1
        self._world.counts["mornings without those who know"] += 1
        late = self._later(2500, 4500)
        known = max(len(other.disk.log) for other in away)
        for other in self._world.places.values():
            if other.up and other not in away and len(other.disk.log) > known:
                other.crash()
                self._world.at(late, self._restart, other, other.session)
        self._calm_until = late + 2_000

    def _twin(self) -> str:
        """A copy of a disk starts on another machine, while the first runs on. Until the twins are told apart
        either may be heard, so nothing else may fail: two halves of a cluster could believe one each."""
        world = self._world
        if not world.network.whole(world.now) or any(node.busy for node in world.places.values()):
            return ""
        others = [node for node in world.places.values() if node.raft.role is not RaftRole.LEADER]
        if len(others) == len(world.places):
            return ""
        others = [node for node in others if not node.disk.missing]
        nodes = memory.may_be_set_back(world, {node.place: node.disk.image() for node in others})
        if not nodes:
            return ""
        node = self._random.choice(nodes)
        self._calm_until = world.now + 8_000
        twin = world.add_twin(node)
        node.forget()
        world.at(self._calm_until, world.remove_twin, twin)
        return "twins"
