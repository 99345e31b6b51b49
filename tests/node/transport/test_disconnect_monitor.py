"""Each disconnection is reported immediately, and only once."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
import zmq

from lms_desktop.node.transport.sockets import DisconnectMonitor
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.system.zmq_loop import SocketReader
from tests.node.endpoints import Endpoint, connect_all
from tests.support.async_tests import async_test
from tests.support.polling import eventually


def has_at_least(broken: list[int], times: int) -> bool:
    return len(broken) >= times


@async_test
async def test_each_disconnection_is_reported_before_any_timeout() -> None:
    local, remote = Endpoint(2), Endpoint(4)
    broken: list[int] = []
    received: list[int] = []
    local.transport.on_disconnect(broken.append)
    try:
        connect_all([local, remote])
        remote.transport.on_message(TimeoutNow, lambda sender, _: received.append(sender.machine))
        local.transport.keep_connected((4,))
        for times in (1, 2):
            received.clear()
            await eventually(lambda: local.transport.send(4, TimeoutNow(1)) and received)
            assert broken == [4] * (times - 1)
            await remote.transport.rebind()  # all its incoming connections end
            await eventually(partial(has_at_least, broken, times), timeout_s=2.0)
    finally:
        await local.close()
        await remote.close()


@async_test
async def test_locally_closed_connection_is_not_reported() -> None:
    local, remote = Endpoint(2), Endpoint(4)
    broken: list[int] = []
    received: list[int] = []
    local.transport.on_disconnect(broken.append)
    try:
        connect_all([local, remote])
        remote.transport.on_message(TimeoutNow, lambda sender, _: received.append(sender.machine))
        local.transport.keep_connected((4,))
        await eventually(lambda: local.transport.send(4, TimeoutNow(1)) and received)
        local.transport.set_peers({})
        await remote.transport.rebind()
    finally:
        await local.close()
        await remote.close()
    assert not broken


@async_test
async def test_monitor_is_disabled_before_its_reader_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    order: list[str] = []
    disable_monitor, close = zmq.Socket.disable_monitor, SocketReader.close

    def recording(event: str, action: Callable[[Any], None]) -> Callable[[Any], None]:
        def wrapper(target: Any) -> None:
            order.append(event)
            action(target)

        return wrapper

    monkeypatch.setattr(zmq.Socket, "disable_monitor", recording("silent", disable_monitor))
    monkeypatch.setattr(SocketReader, "close", recording("closed", close))

    context = zmq.Context[zmq.Socket[bytes]]()
    monitor, dealer = (
        DisconnectMonitor(asyncio.get_running_loop(), lambda machine: None),
        context.socket(zmq.DEALER),
    )
    monitor.add(4, dealer)
    monitor.remove(4)
    context.destroy(linger=0)
    assert order == ["silent", "closed"]
