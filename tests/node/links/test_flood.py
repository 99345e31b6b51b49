"""A node that grows without measure drops the connections that memory is held for: here the test holds it, in
libzmq's place, and lets go when the right ones are dropped."""

import asyncio
import gc
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.links import costs, flood
from lms_desktop.node.links.costs import Cost
from lms_desktop.node.links.flood import Flood
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.transport import ENDLESS, EXCESSIVE, DroppedAlarm
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.protocol.peers import GetWhole
from tests.node.links.test_local import App, Echo, echo
from tests.node.stations import Station, stations, until

ROOM = 48 << 20


@asynccontextmanager
async def guarded(station: Station, folder: Path, door: str, held: list[bytes]) -> AsyncIterator[LocalServer]:
    """A local link beside the station's ports, and what looks after the memory of both. What is `held` goes
    when the connections of that door are dropped."""
    loop = asyncio.get_running_loop()
    server = LocalServer(station.context, loop, station.identity.curve, folder)
    server.on(Echo, echo)
    server.announce()
    failures: list[Exception] = []
    drops = {
        "files": (station.links, "rebind"),
        "local": (server, "rebind"),
        "consensus": (station.links, "connect_anew"),
    }
    whose, name = drops[door]
    drop = getattr(whose, name)

    async def let_go(*which: object) -> None:
        await drop(*which)
        held.clear()

    setattr(whose, name, let_go)
    guard = Flood(station.links, server, failures.append)
    try:
        yield server
    finally:
        await guard.close()
        await server.close()
    assert not failures


@pytest.mark.parametrize(
    "most", [Cost(500, 1 << 30, 60.0), Cost(1 << 30, 100_000, 60.0), Cost(1 << 30, 1 << 30, 0.01)]
)
@pytest.mark.parametrize("asks", [False, True])
def test_who_costs_too_much_is_shut_out_for_a_while_and_named(
    asks: bool, most: Cost, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(costs, "MOST", most)
    timeouts = Timeouts(peer_ban_s=2.0)

    async def story() -> None:
        async with (
            stations(1, 2, 3, timeouts=timeouts) as (one, two, three),
            guarded(one, tmp_path, "files", []),
        ):
            heard: set[int] = set()
            one.links.on(TimeoutNow, lambda sender, _: heard.add(sender.machine))
            one.links.serve(GetWhole, busy)

            async def flood() -> None:
                while not one.links.dropped[EXCESSIVE]:
                    if asks:
                        with suppress(PeerError):
                            await two.links.request(1, GetWhole(1), 5.0)
                    elif not two.links.send(1, TimeoutNow(1)):
                        await asyncio.sleep(0.001)

            await asyncio.wait_for(flood(), 60)
            alarms = Alarms()
            DroppedAlarm(one.links.dropped, alarms, "PC-{}".format).tick()
            assert "(PC-2)" in str(alarms[Alarm.DROPPED])
            await until(lambda: one.admission.attempts)
            assert {each.key for each in one.admission.attempts} == {two.identity.curve.public}
            assert not one.links.send(2, TimeoutNow(1))
            heard.clear()
            await until(lambda: three.links.send(1, TimeoutNow(1)) and heard)
            assert heard == {3}
            await until(lambda: one.links.send(2, TimeoutNow(1)))
            await until(lambda: two.links.send(1, TimeoutNow(1)) and 2 in heard)

    asyncio.run(story())


async def busy(_sender: object, _asked: GetWhole) -> bytes:
    """Costs time after it has waited, too."""
    await asyncio.sleep(0)
    return bytes(sum(range(10_000)) % 200)


@pytest.mark.parametrize("door", ["files", "local", "consensus"])
def test_memory_without_measure_goes_with_the_connections_that_it_is_held_for(
    door: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(flood, "ROOM", ROOM)
    gc.collect()
    flood._give_back()  # what earlier tests left in this process would be room to grow in, unseen

    async def story() -> None:
        held: list[bytes] = []
        async with stations(1, 2) as (one, two), guarded(one, tmp_path, door, held) as server:
            heard: list[int] = []
            one.links.on(TimeoutNow, lambda sender, _: heard.append(sender.machine))
            await until(lambda: two.links.send(1, TimeoutNow(1)) and heard)
            with closing(App(tmp_path)) as app:
                assert await app.ask(Echo("1")) == "1"
                held.append(b"x" * (2 * ROOM))
                dropped = server.dropped if door == "local" else one.links.dropped
                await until(lambda: dropped[ENDLESS])
            assert not held
            heard.clear()
            if door != "consensus":
                assert two.links.send(1, TimeoutNow(1)), "its connection is the same"
            await until(lambda: two.links.send(1, TimeoutNow(1)) and heard)
            with closing(App(tmp_path)) as app:
                assert await app.ask(Echo("2")) == "2"

    asyncio.run(story())
