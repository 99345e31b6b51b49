"""Who gets a vote: keepers that hold the ledger and every submission. Real hosts, links and ledgers."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.proposals import Proposals
from lms_desktop.node.feed.gossip import Gossip, Self
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links.school_file import SchoolFile, ThisMachine
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.membership.membership import STEADY_TICKS, Membership
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import HardState, Server
from lms_desktop.protocol.peers import Peer
from lms_desktop.school.machines import MachineAddress
from lms_desktop.school.rulebook import newest_rules
from lms_desktop.trust.envelope import Envelope, make_payload
from lms_desktop.trust.primitives import CurveKeys, random_bytes
from tests.node.ledger_kit import School
from tests.node.stations import Station, acquaint, now_ms, stops, until

FIRST, OTHERS = 2, (4, 6)


class Seat:
    """A machine that has the whole ledger, and says up to where it holds every submission."""

    def __init__(self, folder: Path, station: Station, school: School) -> None:
        folder.mkdir()
        self.station = station
        self.holds_upto: Callable[[], int] = lambda: 0
        self.storage = Storage.open(folder)
        self.storage.adopt(station.identity.incarnation)
        self.storage.write(HardState(term=1, commit=len(school.entries)), None, school.entries)
        self.storage.commit()
        self.ledger = Ledger(self.storage.db, self.storage, pinned=school.cluster_id)
        server = Server(station.number, station.identity.incarnation)
        self.host = Host(self.storage, self.ledger, server, station.links, station.clock, stops)
        self.gossip = Gossip(self.host, lambda: Self("keeper", self.holds_upto(), 0))
        self.host.start()

    def close(self) -> None:
        self.host.close()
        self.ledger.close()
        self.storage.close()


def founder(school: School) -> Identity:
    """The machine of the genesis."""
    return Identity(school.machine_keys, CurveKeys.generate(), bytes(16), 1, random_bytes(16), ())


@asynccontextmanager
async def keepers(
    folder: Path, remembered: Sequence[int] = ()
) -> AsyncIterator[tuple[Membership, Sequence[Seat]]]:
    """The first machine, which votes alone, with its membership, and two more keepers. It remembers these
    machines from an earlier run."""
    school = School(stamp=now_ms() - 90_000)
    stations = [Station(FIRST, identity=founder(school)), *map(Station, OTHERS)]
    for station in stations[1:]:
        school.add_machine(f"pc {station.number}", station.number, station.identity)
    acquaint(stations)
    seats = [Seat(folder / str(station.number), station, school) for station in stations]
    first = seats[0]
    peers = dict(first.station.links.peers)
    peers |= {number: Peer(CurveKeys.generate().public, "127.0.0.1", 1, 1) for number in remembered}
    first.station.links.place = "127.0.0.1", 47400, 47401  # as the genesis says
    me = ThisMachine(folder, first.station.identity, SchoolFile(school.cluster_id, 1, FIRST, peers))
    membership = Membership(me, first.host, first.gossip, Proposals(first.host))
    for station in stations[1:]:
        membership.attempt(station.number, ("127.0.0.1", station.port, station.files_port))
    try:
        yield membership, seats
    finally:
        for seat in seats:
            seat.close()
        for station in stations:
            await station.close()


def test_whom_the_ledger_does_not_name_yet_stays_known(tmp_path: Path) -> None:
    """Else a machine that fetches its ledger anew loses all who joined after it once that comes to its own
    joining, and with them the rest of the ledger."""

    async def main() -> None:
        async with keepers(tmp_path, remembered=(5, 99)) as (_, (first, *_others)):
            assert {*first.station.links.peers} == {*OTHERS, 5, 99}
            await until(lambda: first.ledger.is_enrolled(OTHERS[-1]))
            assert {*first.station.links.peers} == {*OTHERS, 99}

    asyncio.run(main())


def test_a_keeper_votes_only_once_it_holds_every_submission_too(tmp_path: Path) -> None:
    async def main() -> None:
        async with keepers(tmp_path) as (membership, (first, *others)):
            await until(lambda: first.host.is_leader and first.host.applied == first.host.raft.commit)
            ledger = first.host.applied
            for seat in others:
                seat.holds_upto = lambda: ledger - 1

            async def a_second() -> None:
                """As it passes: everybody tells what is new, and the leader steers."""
                since = now_ms()

                def told() -> bool:
                    for seat in (first, *others):
                        seat.gossip.tick()
                    news = first.gossip.news
                    return all(each in news and news[each].heard_ms > since for each in OTHERS)

                await until(told)
                membership.tick()

            for _ in range(STEADY_TICKS + 3):
                await a_second()
            assert first.host.applied == ledger
            assert (*first.host.voters,) == (FIRST,)

            for seat in others:
                seat.holds_upto = lambda: first.host.applied
            async with asyncio.timeout(120):
                while {*first.host.voters} != {FIRST, *OTHERS}:
                    await a_second()

    asyncio.run(main())


def test_a_newly_committed_address_replaces_one_learned_earlier(tmp_path: Path) -> None:
    async def main() -> None:
        async with keepers(tmp_path) as (_, (first, other, _third)):
            await until(lambda: first.host.is_leader and first.ledger.is_enrolled(OTHERS[-1]))
            number, identity = other.station.number, other.station.identity
            assert first.station.links.peers[number].port == other.station.port
            assert first.ledger.cluster_id is not None

            moved = MachineAddress("127.0.0.1", 9, 10, identity.incarnation, newest_rules())
            envelope = Envelope(number, bytes(16), 0, moved.KIND, moved.body())
            signed = envelope.sign(first.ledger.cluster_id, identity.signing)
            first.host.propose(make_payload(signed.raw), lambda _: None)

            await until(lambda: first.station.links.peers[number].port == 9)

    asyncio.run(main())
