"""Flood protection: banning expensive peers and dropping connections when memory grows.

The tests allocate the memory in place of libzmq and free it when the right connections are dropped.
"""

import asyncio
import gc
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.transport import flood_guard, usage
from lms_desktop.node.transport.flood_guard import FloodGuard
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.node.transport.peer_transport import RATE_LIMITED, UNTERMINATED, DropMonitor
from lms_desktop.node.transport.usage import PeerUsage
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.protocol.peers import GetEntryPayload
from tests.node.endpoints import Endpoint, connected_endpoints
from tests.node.local_rpc import Echo, RawClient, echo
from tests.support.async_tests import async_test
from tests.support.polling import eventually

HEADROOM_BYTES = 48 << 20


@asynccontextmanager
async def guarded(
    endpoint: Endpoint, folder: Path, channel: str, buffers: list[bytes]
) -> AsyncIterator[LocalServer]:
    """Run a local server and a flood guard. `buffers` is cleared when `channel` drops its connections."""
    loop = asyncio.get_running_loop()
    server = LocalServer(endpoint.context, loop, endpoint.identity.curve, folder)
    server.register(Echo, echo)
    server.write_link_file()
    failures: list[Exception] = []
    drops = {
        "files": (endpoint.transport, "rebind"),
        "local": (server, "rebind"),
        "consensus": (endpoint.transport, "reset_connections"),
    }
    owner, name = drops[channel]
    drop = getattr(owner, name)

    async def drop_and_free(*args: object) -> None:
        await drop(*args)
        buffers.clear()

    setattr(owner, name, drop_and_free)
    guard = FloodGuard(endpoint.transport, server, failures.append)
    try:
        yield server
    finally:
        await guard.close()
        await server.close()
    assert not failures


@pytest.mark.parametrize(
    "limit",
    [PeerUsage(500, 1 << 30, 60.0), PeerUsage(1 << 30, 100_000, 60.0), PeerUsage(1 << 30, 1 << 30, 0.01)],
)
@pytest.mark.parametrize("uses_requests", [False, True])
@async_test
async def test_expensive_peer_is_temporarily_banned_and_reported(
    uses_requests: bool, limit: PeerUsage, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(usage, "USAGE_LIMIT", limit)
    timeouts = Timeouts(peer_ban_s=2.0)

    async with (
        connected_endpoints(1, 2, 3, timeouts=timeouts) as (node1, node2, node3),
        guarded(node1, tmp_path, "files", []),
    ):
        received: set[int] = set()
        node1.transport.on_message(TimeoutNow, lambda sender, _: received.add(sender.machine))
        node1.transport.on_request(GetEntryPayload, expensive_handler)

        async def request() -> None:
            with suppress(PeerError):
                await node2.transport.request(1, GetEntryPayload(1), 5.0)

        async def flood() -> None:
            while not node1.transport.dropped[RATE_LIMITED]:
                if uses_requests:  # One at a time, a busy computer stays below the limit.
                    await asyncio.gather(*(request() for _ in range(8)))
                elif not node2.transport.send(1, TimeoutNow(1)):
                    await asyncio.sleep(0.001)

        await asyncio.wait_for(flood(), 60)
        alarms = AlarmRegistry()
        DropMonitor(node1.transport.dropped, alarms, "PC-{}".format).tick()
        assert "(PC-2)" in str(alarms[Alarm.MESSAGES_DROPPED])
        await eventually(lambda: node1.authenticator.rejected_attempts)
        assert {attempt.key for attempt in node1.authenticator.rejected_attempts} == {
            node2.identity.curve.public
        }
        assert not node1.transport.send(2, TimeoutNow(1))
        received.clear()
        await eventually(lambda: node3.transport.send(1, TimeoutNow(1)) and received)
        assert received == {3}
        await eventually(lambda: node1.transport.send(2, TimeoutNow(1)))
        await eventually(lambda: node2.transport.send(1, TimeoutNow(1)) and 2 in received)


async def expensive_handler(_sender: object, _request: GetEntryPayload) -> bytes:
    """Use CPU time after an await, which must be counted too."""
    await asyncio.sleep(0)
    return bytes(sum(range(10_000)) % 200)


@pytest.mark.parametrize("channel", ["files", "local", "consensus"])
@async_test
async def test_memory_growth_drops_responsible_connections(
    channel: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(flood_guard, "MAX_MEMORY_GROWTH_BYTES", HEADROOM_BYTES)
    gc.collect()
    flood_guard._trim_heap()  # free heap from earlier tests would hide the growth

    buffers: list[bytes] = []
    async with (
        connected_endpoints(1, 2) as (node1, node2),
        guarded(node1, tmp_path, channel, buffers) as server,
    ):
        received: list[int] = []
        node1.transport.on_message(TimeoutNow, lambda sender, _: received.append(sender.machine))
        await eventually(lambda: node2.transport.send(1, TimeoutNow(1)) and received)
        with closing(RawClient(tmp_path)) as app:
            assert await app.request(Echo("1")) == "1"
            buffers.append(b"x" * (2 * HEADROOM_BYTES))
            dropped = server.dropped if channel == "local" else node1.transport.dropped
            await eventually(lambda: dropped[UNTERMINATED])
        assert not buffers
        received.clear()
        if channel != "consensus":
            assert node2.transport.send(1, TimeoutNow(1)), "the consensus connection is unaffected"
        await eventually(lambda: node2.transport.send(1, TimeoutNow(1)) and received)
        with closing(RawClient(tmp_path)) as app:
            assert await app.request(Echo("2")) == "2"
