"""How a machine finds out that the school forgot: the real `Gossip` and `Forgotten` beside a simulated node.

They only watch: a run is the same without them. Every announcement counts as a keeper's; who forges one is
tested on the real ledger (`tests/node/recovery/test_forgotten.py`).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from lms_desktop.node.feed.gossip import Gossip, Self
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.recovery.forgotten import Forgotten
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry
from lms_desktop.protocol.peers import MachineStatus
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.signed import HeadAnnouncement
from tests.sim.node import Node, is_leader
from tests.sim.world import World

EPOCH = 1
_KEY = SigningKey(bytes(32))


def _nothing(*_: object) -> None:
    """What the simulated node does by itself, or not at all."""


class Lookout:
    """Of one run of a node: the host and the feed, as far as those two ask them. Call `tick` every second."""

    full = False

    def __init__(self, world: World, node: Node, folder: Path, all_: Mapping[int, Lookout]) -> None:
        self._world = world
        self._node = node
        self.session = node.session
        self.machine = node.machine
        self.raft = node.raft
        self.alarms = Alarms()
        self.ledger = _Ledger(node)
        self.links = _Links(world, node, all_)
        self.clock = SimpleNamespace(utc_ms=lambda: node.utc)
        self.leadership = SimpleNamespace(reached=_nothing)
        self.fitness = SimpleNamespace(clock_heard=_nothing, compared=_nothing)
        folder.mkdir(exist_ok=True)
        me: Any = SimpleNamespace(folder=folder, school=SimpleNamespace(epoch=EPOCH))
        host: Any = self
        self._gossip = Gossip(host, self._describe)
        self.forgotten = Forgotten(me, host, self._gossip, host)

    def tick(self) -> None:
        """Tell the others, and look."""
        self._gossip.tick()
        self.forgotten.tick()

    def _describe(self) -> Self:
        latest = self.latest
        return Self("", 0, 0, latest.raw if latest is not None else None, self.forgotten.holder)

    # --- as the host ---

    @property
    def applied(self) -> int:
        return self._node.applied

    @property
    def voters(self) -> tuple[int, ...]:
        return self.ledger.keepers()

    @property
    def votes(self) -> bool:
        return self._node.server in self.raft.configuration.voters

    @property
    def is_leader(self) -> bool:
        return is_leader(self._node)

    @property
    def leader(self) -> int | None:
        if self.votes or not self._node.unled:
            return self.raft.leader
        return next((other.raft.leader for other in self._feeders() if self._agrees(other)), None)

    def entry(self, index: int) -> Entry | None:
        log = self._node.disk.log
        return log[index - 1] if 0 < index <= len(log) else None

    # --- as the feed ---

    @property
    def latest(self) -> HeadAnnouncement | None:
        if not self.applied:
            return None
        said = HeadAnnouncement(self.voters[0], EPOCH, 1, 0, self.applied, self.ledger.head, 0, ())
        return said.sign(bytes(32), _KEY)

    def _feeders(self) -> list[Node]:
        """The voters that announce."""
        others = [other for other in self._world.reachable(self._node) if not other.diverged]
        return [other for other in others if other.machine in self.voters and other.raft.leader is not None]

    def _agrees(self, other: Node) -> bool:
        both = min(self.applied, other.applied)
        return not both or self._node.disk.log[both - 1].head == other.disk.log[both - 1].head


class _Ledger:
    """Every machine is enrolled, the voters are the keepers, and the digest of the verdicts is the head."""

    def __init__(self, node: Node) -> None:
        self._node = node

    @property
    def applied(self) -> int:
        return self._node.applied

    @property
    def head(self) -> bytes:
        return self.digest_at(self.applied)

    digest = head

    def digest_at(self, index: int) -> bytes:
        return self._node.disk.log[index - 1].head if index else ZERO_HEAD

    def keepers(self) -> tuple[int, ...]:
        return self._node.raft.voters

    def is_keeper(self, machine: int) -> bool:
        return machine in self.keepers()

    def machine(self, machine: int) -> SimpleNamespace:
        return SimpleNamespace(name=str(machine), active=True)

    def announced(self, raw: bytes | None) -> HeadAnnouncement | None:
        return HeadAnnouncement.parse(raw) if raw is not None else None


class _Links:
    """A status arrives at once where the network lets it, and counts unless its run is superseded."""

    place = ("", 0, 0)
    admission = SimpleNamespace(attempts=())
    receive: Callable[[Any, MachineStatus], None]

    def __init__(self, world: World, node: Node, all_: Mapping[int, Lookout]) -> None:
        self._world = world
        self._node = node
        self._all = all_
        self.runs = node.book
        self.peers = dict.fromkeys(world.places.keys() - {node.machine})

    def on(self, _: type[MachineStatus], receive: Callable[[Any, MachineStatus], None]) -> None:
        self.receive = receive

    def is_online(self, machine: int) -> bool:
        return self._world.reaches(self._world.places[machine], self._node)

    def send(self, machine: int, status: MachineStatus) -> None:
        node, there = self._node, self._world.places[machine]
        arrives = machine in self._all and not there.busy and self._world.reaches(node, there)
        if arrives and not node.superseded(there.book):
            self._all[machine].links.receive(SimpleNamespace(machine=node.machine, header=node.run), status)
