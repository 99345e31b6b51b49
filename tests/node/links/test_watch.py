"""A broken connection is noticed at once, and once for each time that it breaks."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
import zmq

from lms_desktop.loop import SocketReader
from lms_desktop.node.links.sockets import Watch
from lms_desktop.protocol.consensus import TimeoutNow
from tests.node.stations import Station, acquaint, until


def is_so_long(broken: list[int], times: int) -> bool:
    return len(broken) >= times


def test_a_machine_that_goes_is_noticed_before_any_timeout_and_again_after_it_came_back() -> None:
    async def story() -> None:
        one, other = Station(2), Station(4)
        broken: list[int] = []
        heard: list[int] = []
        one.links.on_broken(broken.append)
        try:
            acquaint([one, other])
            other.links.on(TimeoutNow, lambda sender, _: heard.append(sender.machine))
            one.links.keep_dialled((4,))
            for times in (1, 2):
                heard.clear()
                await until(lambda: one.links.send(4, TimeoutNow(1)) and heard)
                assert broken == [4] * (times - 1)
                await other.links.rebind()  # all its incoming connections end
                await until(partial(is_so_long, broken, times), seconds=2.0)
        finally:
            await one.close()
            await other.close()

    asyncio.run(story())


def test_a_connection_that_is_closed_here_is_no_news() -> None:
    async def story() -> None:
        one, other = Station(2), Station(4)
        broken: list[int] = []
        heard: list[int] = []
        one.links.on_broken(broken.append)
        try:
            acquaint([one, other])
            other.links.on(TimeoutNow, lambda sender, _: heard.append(sender.machine))
            one.links.keep_dialled((4,))
            await until(lambda: one.links.send(4, TimeoutNow(1)) and heard)
            one.links.set_peers({})
            await other.links.rebind()
        finally:
            await one.close()
            await other.close()
        assert not broken

    asyncio.run(story())


def test_libzmq_is_told_to_be_silent_before_its_reader_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    """libzmq 4.3.5 can wait for ever otherwise, and the whole process with it."""
    order: list[str] = []
    silence, close = zmq.Socket.disable_monitor, SocketReader.close

    def noted(what: str, act: Callable[[Any], None]) -> Callable[[Any], None]:
        def noting(one: Any) -> None:
            order.append(what)
            act(one)

        return noting

    monkeypatch.setattr(zmq.Socket, "disable_monitor", noted("silent", silence))
    monkeypatch.setattr(SocketReader, "close", noted("closed", close))

    async def story() -> None:
        context = zmq.Context[zmq.Socket[bytes]]()
        watch, dialled = Watch(asyncio.get_running_loop(), lambda machine: None), context.socket(zmq.DEALER)
        watch.add(4, dialled)
        watch.remove(4)
        context.destroy(linger=0)

    asyncio.run(story())
    assert order == ["silent", "closed"]
