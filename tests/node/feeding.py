"""A classroom whose voters feed others: real nodes on one loop, with gossip and both ends of the feed."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.node.feed.feed import FeedClient, FeedServer
from lms_desktop.node.feed.gossip import Gossip, Self
from lms_desktop.node.feed.upkeep import Upkeep
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.school.people import PersonAdd, Role
from lms_desktop.trust.envelope import Envelope, make_payload
from lms_desktop.trust.primitives import SigningKey, random_bytes
from tests.node.classroom import VOTERS, Classroom, Node, _identity
from tests.node.ledger_kit import Author
from tests.node.stations import acquaint, now_ms, until

TICK_S = 0.2


@dataclass
class Place(Node):
    """One running node of the classroom."""

    def start(self, peers: Callable[[Node], None]) -> None:
        super().start(peers)
        self.gossip = Gossip(self.host, self._describe)
        self.server = FeedServer(self.me, self.host)
        self.upkeep = Upkeep(self.host, lambda: None)  # not started: only what is fetched
        self.client = FeedClient(self.me, self.host, self.gossip, self.server, self.upkeep.fetch)
        self.client.start()
        self._ticking = asyncio.get_running_loop().create_task(self._tick())

    def _describe(self) -> Self:
        latest = self.server.latest
        role = "leader" if self.host.is_leader else ""
        return Self(role, 0, 0, latest.raw if latest is not None else None)

    async def _tick(self) -> None:
        while True:
            self.gossip.tick()
            self.server.tick()
            await asyncio.sleep(TICK_S)

    async def stop(self) -> None:
        self._ticking.cancel()
        await asyncio.gather(self._ticking, return_exceptions=True)
        await self.client.close()
        await self.server.close()
        await super().stop()


class Feeding:
    """The voters, and the machines that are fed, which are numbered 14, 16, ..."""

    def __init__(self, folder: Path, fed: int, timeouts: Timeouts = DEFAULT_TIMEOUTS) -> None:
        self.timeouts = timeouts
        self.folder = folder
        self.school = Classroom(stamp=now_ms() - 120_000)
        self.fed = tuple(range(14, 14 + 2 * fed, 2))
        for number in self.fed:
            author = self.school.add_machine(f"M{number}", number)
            self.school.identities[number] = _identity(author.key)
        self.places: dict[int, Place] = {}

    def start(self, number: int) -> Place:
        place = Place(self.folder / str(number), self.school, number, timeouts=self.timeouts)
        self.places[number] = place
        place.start(lambda _: self._acquaint())
        return place

    async def stop(self, number: int) -> None:
        await self.places.pop(number).stop()
        self._acquaint()

    def _acquaint(self) -> None:
        acquaint([place.station for place in self.places.values()])

    async def leader(self) -> Place:
        """The node that leads, once all know it."""

        def agreed() -> bool:
            leaders = {place.host.leader for place in self.places.values()}
            return len(leaders) == 1 and leaders <= self.places.keys()

        await until(agreed)
        return self.places[next(iter(self.places.values())).host.leader or 0]

    async def write(self, count: int = 1) -> int:
        """Have the leader order some commands; returns the index of the last. What is lost with a leader goes
        to the next."""
        admin = Author(self.school.admin.number, self.school.admin.key, random_bytes(16))
        signed = []
        for _ in range(count):
            login = random_bytes(6).hex()
            person = PersonAdd(login, login, Role.STUDENT, SigningKey.generate().public)
            signed.append(self.school.sign(admin, person))
            await asyncio.sleep(0)  # a leader that hears nothing for long is no leader
        while True:
            leader = await self.leader()
            outcomes = [leader.ledger.outcome(each.author, each.lane, each.seq) for each in signed]
            if None not in outcomes:
                return max(outcome.index for outcome in outcomes if outcome is not None)
            for each, outcome in zip(signed, outcomes, strict=True):
                if outcome is None:
                    leader.host.propose(make_payload(each.raw, []), lambda result: None)
            await _decided(leader, signed[-1])

    async def reached(self, index: int, numbers: Sequence[int] | None = None) -> None:
        """Wait until these (all) have applied that far, with the same head and digest."""
        places = [self.places[number] for number in numbers or self.places]
        await until(lambda: all(place.host.applied >= index for place in places))
        assert len({place.ledger.digest_at(index) for place in places}) == 1

    async def leave_behind(self, number: int, count: int = 1) -> int:
        """Stop a node, and have the others apply some commands; returns the index of the last."""
        await self.stop(number)
        index = await self.write(count)
        await self.reached(index)
        return index


async def _decided(leader: Place, command: Envelope) -> None:
    """Wait until the leader has applied a command, or leads no more."""
    key, term = (command.author, command.lane, command.seq), leader.host.raft.term
    await until(lambda: leader.ledger.outcome(*key) is not None or leader.host.raft.term != term)


@asynccontextmanager
async def feeding(folder: Path, fed: int, timeouts: Timeouts = DEFAULT_TIMEOUTS) -> AsyncIterator[Feeding]:
    """The three voters and so many machines that are fed, running."""
    lab = Feeding(folder, fed, timeouts)
    for number in (*VOTERS, *lab.fed):
        lab.start(number)
    try:
        yield lab
    finally:
        for number in list(lab.places):
            await lab.places.pop(number).stop()
