"""Hosts over real links, with real storage, on one loop: a machine of each that stores what it is given."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from lms_desktop.node.consensus.applying import Result
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.machine.loop import Clock
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState, Server
from tests.bench.opaque import Opaque, chain
from tests.node.stations import Station, acquaint, stops, until


class Seat:
    """One host on one station, with its own folder. `stop_now` keeps only what was fsynced."""

    def __init__(
        self, folder: Path, station: Station, founders: list[Server], clock: Clock | None = None
    ) -> None:
        self.folder = folder
        self.station = station
        self.founders = founders
        self.clock = clock or station.clock
        folder.mkdir(parents=True, exist_ok=True)
        self.open()

    def open(self) -> None:
        self.storage = Storage.open(self.folder)
        if self.storage.last_index == 0:
            self.storage.adopt(self.station.identity.incarnation)
            head = chain(ZERO_HEAD, 1, 1, EntryType.GENESIS, 0, b"")
            entry = Entry(1, 1, EntryType.GENESIS, 0, b"", head)
            self.storage.write(HardState(term=1, commit=1), None, [entry])
            self.storage.commit()
        self.machine = Opaque(self.storage.db, self.founders)
        ledger: Any = self.machine
        server = Server(self.station.number, self.station.identity.incarnation)
        self.host = Host(self.storage, ledger, server, self.station.links, self.clock, stops)
        self.host.start()

    async def propose(self, payload: bytes) -> Result:
        done: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        self.host.propose(payload, done.set_result)
        return await asyncio.wait_for(done, 90)

    def rows(self) -> list[bytes]:
        return [bytes(row[0]) for row in self.storage.db.execute("SELECT payload FROM opaque ORDER BY idx")]

    def stop_now(self) -> None:
        """The process ends without a word."""
        self.host._closed = True
        self.storage.db.close()

    def close(self) -> None:
        self.host.close()
        self.storage.close()


@asynccontextmanager
async def seats(
    folder: Path, count: int, clock: Clock | None = None, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[list[Seat]]:
    stations = [Station(number, timeouts=timeouts) for number in range(1, count + 1)]
    founders = [Server(each.number, each.identity.incarnation) for each in stations]
    acquaint(stations)
    made = [Seat(folder / str(each.number), each, founders, clock) for each in stations]
    try:
        yield made
    finally:
        for seat in made:
            seat.close()
        for station in stations:
            await station.close()


async def leading(made: list[Seat]) -> Seat:
    """The leader, once all these nodes follow it: until then one of them may still start an election."""

    def is_followed(leader: Seat) -> bool:
        return all(seat.host.leader == leader.station.number for seat in made)

    await until(lambda: any(map(is_followed, made)))
    return next(seat for seat in made if seat.host.is_leader)


def run(main: Callable[[], Coroutine[None, None, None]]) -> None:
    asyncio.run(main())
