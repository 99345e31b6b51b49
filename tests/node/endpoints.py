"""Real peer transports on loopback, each with its own ZeroMQ context and keys."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import MappingProxyType

import zmq

from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock, seconds_to_next_tick
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.transport.authenticator import AllowList, Authenticator
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.protocol.peers import PROTOCOLS, Header, Peer
from lms_desktop.trust.primitives import CurveKeys, SigningKey, random_bytes

TEST_CLUSTER_ID = bytes(range(32))
LOOPBACK_ANY_PORT = "tcp://127.0.0.1:*"


class LoopTime:
    """Monotonic time that pauses while the event loop is stalled.

    In-process nodes share one loop. On the system clock, a slow fsync or a busy machine would expire every
    election timer at once and depose the leader in the middle of a test.
    """

    TICK_S = 0.05
    MAX_STEP_MS = 75

    def __init__(self) -> None:
        self._tick_ms = self._system_ms = SYSTEM_CLOCK.monotonic_ms()
        self._tick()

    def now_ms(self) -> int:
        return self._tick_ms + min(SYSTEM_CLOCK.monotonic_ms() - self._system_ms, self.MAX_STEP_MS)

    def close(self) -> None:
        self._timer.cancel()

    def _tick(self) -> None:
        self._tick_ms, self._system_ms = self.now_ms(), SYSTEM_CLOCK.monotonic_ms()
        self._timer = asyncio.get_running_loop().call_later(seconds_to_next_tick(self.TICK_S), self._tick)


class Endpoint:
    """One machine's listening transport, and a `clock` for its Raft host."""

    def __init__(
        self,
        number: int,
        *,
        boot: int = 1,
        identity: MachineIdentity | None = None,
        protocols: tuple[int, int] = PROTOCOLS,
        timeouts: Timeouts = DEFAULT_TIMEOUTS,
    ) -> None:
        self.number = number
        self._time = LoopTime()
        self.clock = Clock(self._time.now_ms, now_ms)
        self.identity = identity or MachineIdentity(
            SigningKey.generate(), CurveKeys.generate(), random_bytes(16), boot, random_bytes(16), ()
        )
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        loop = asyncio.get_running_loop()
        self.authenticator = Authenticator(self.context, loop, now_ms)
        self.transport = PeerTransport(
            self.context, self.authenticator, self.identity, now_ms, protocols=protocols, timeouts=timeouts
        )
        self.port, self.files_port = self.transport.listen(LOOPBACK_ANY_PORT, LOOPBACK_ANY_PORT)
        self.set_header()

    def set_header(
        self, *, machine: int | None = None, cluster_id: bytes = TEST_CLUSTER_ID, epoch: int = 0
    ) -> Header:
        number = self.number if machine is None else machine
        header = Header(
            cluster_id,
            epoch,
            number,
            self.identity.incarnation,
            self.identity.boot,
            self.identity.nonce,
            self.identity.confirmed_boot,
        )
        self.transport.set_header(header)
        return self.transport.header

    def peer(self) -> Peer:
        return Peer(self.identity.curve.public, "127.0.0.1", self.port, self.files_port)

    async def close(self) -> None:
        self._time.close()
        await self.transport.close()
        self.authenticator.close()
        self.context.destroy(linger=0)


@asynccontextmanager
async def connected_endpoints(
    *numbers: int, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[list[Endpoint]]:
    """Yield fully connected endpoints with the given machine IDs."""
    endpoints = [Endpoint(number, timeouts=timeouts) for number in numbers]
    try:
        connect_all(endpoints)
        yield endpoints
    finally:
        for endpoint in endpoints:
            await endpoint.close()


def connect_all(endpoints: list[Endpoint]) -> None:
    """Add every endpoint to every other's allow list and peer table."""
    allowed = AllowList(MappingProxyType({peer.identity.curve.public: peer.number for peer in endpoints}))
    for endpoint in endpoints:
        endpoint.authenticator.set_allow_list(allowed)
        endpoint.transport.set_peers({peer.number: peer.peer() for peer in endpoints if peer is not endpoint})


def raise_failure(error: Exception) -> None:
    """Re-raise a host's fatal error. Pass this as `on_failure`."""
    raise error


def now_ms() -> int:
    return time.time_ns() // 1_000_000
