"""Real machines' links on loopback for tests: each with its own context, keys and loop-bound sockets."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from types import MappingProxyType

import zmq

from lms_desktop.node.links.admission import Admission, AllowList
from lms_desktop.node.links.transport import PeerLinks
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.machine.loop import SYSTEM, Clock, to_beat
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.protocol.peers import PROTOCOLS, Header, Peer
from lms_desktop.trust.primitives import CurveKeys, SigningKey, random_bytes

SCHOOL = bytes(range(32))
LOCAL = "tcp://127.0.0.1:*"
WAIT_S = 90.0
"""Deadline for anything that is expected to happen, however busy the machine is."""


class LoopTime:
    """Monotonic time that pauses while the event loop is stalled.

    In-process nodes share one loop. On the system clock, a slow fsync or a busy machine would expire every
    election timer at once and depose the leader in the middle of a test.
    """

    TICK_S = 0.05
    MAX_STEP_MS = 75

    def __init__(self) -> None:
        self._tick_ms = self._system_ms = SYSTEM.monotonic_ms()
        self._tick()

    def now_ms(self) -> int:
        return self._tick_ms + min(SYSTEM.monotonic_ms() - self._system_ms, self.MAX_STEP_MS)

    def close(self) -> None:
        self._timer.cancel()

    def _tick(self) -> None:
        self._tick_ms, self._system_ms = self.now_ms(), SYSTEM.monotonic_ms()
        self._timer = asyncio.get_running_loop().call_later(to_beat(self.TICK_S), self._tick)


class Station:
    """One machine's links, listening, and the `clock` for its host."""

    def __init__(
        self,
        number: int,
        *,
        boot: int = 1,
        identity: Identity | None = None,
        protocols: tuple[int, int] = PROTOCOLS,
        timeouts: Timeouts = DEFAULT_TIMEOUTS,
    ) -> None:
        self.number = number
        self._time = LoopTime()
        self.clock = Clock(self._time.now_ms, now_ms)
        self.identity = identity or Identity(
            SigningKey.generate(), CurveKeys.generate(), random_bytes(16), boot, random_bytes(16), ()
        )
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        loop = asyncio.get_running_loop()
        self.admission = Admission(self.context, loop, now_ms)
        self.links = PeerLinks(
            self.context, self.admission, self.identity, now_ms, protocols=protocols, timeouts=timeouts
        )
        self.port, self.files_port = self.links.listen(LOCAL, LOCAL)
        self.introduce()

    def introduce(self, *, machine: int | None = None, cluster_id: bytes = SCHOOL, epoch: int = 0) -> Header:
        number = self.number if machine is None else machine
        header = Header(
            cluster_id,
            epoch,
            number,
            self.identity.incarnation,
            self.identity.boot,
            self.identity.nonce,
            self.identity.confirmed,
        )
        self.links.introduce(header)
        return header

    def peer(self) -> Peer:
        return Peer(self.identity.curve.public, "127.0.0.1", self.port, self.files_port)

    async def close(self) -> None:
        self._time.close()
        await self.links.close()
        self.admission.close()
        self.context.destroy(linger=0)


@asynccontextmanager
async def stations(*numbers: int, timeouts: Timeouts = DEFAULT_TIMEOUTS) -> AsyncIterator[list[Station]]:
    """Machines that know each other."""
    made = [Station(number, timeouts=timeouts) for number in numbers]
    try:
        acquaint(made)
        yield made
    finally:
        for station in made:
            await station.close()


def acquaint(all_: list[Station]) -> None:
    """Put everyone on everyone's allow-list and tell where they are."""
    allowed = AllowList(MappingProxyType({each.identity.curve.public: each.number for each in all_}))
    for station in all_:
        station.admission.allow(allowed)
        station.links.set_peers({each.number: each.peer() for each in all_ if each is not station})


async def until(condition: Callable[[], object], seconds: float = WAIT_S) -> None:
    """Wait for a condition, with a deadline."""
    began = time.monotonic()
    while not condition():
        waited = time.monotonic() - began
        assert waited < seconds, "the condition did not come true in time"
        await asyncio.sleep(0.005 if waited < 0.2 else 0.02)


def stops(error: Exception) -> None:
    """What a host is given to call when it has to stop for good: in a test it must not."""
    raise error


def now_ms() -> int:
    return time.time_ns() // 1_000_000
