"""The app's end of the local link, against the node's own in a process that is killed and restarted."""

import asyncio
import gc
import json
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from pathlib import Path

import psutil
import pytest
import zmq

from lms_desktop.client import link as link_module
from lms_desktop.client.errors import IncompatibleNode, NodeRefused, NodeUnreachable
from lms_desktop.client.link import Event, Link, LinkChanged
from lms_desktop.client.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.protocol.calls import MAX_MESSAGE, reply
from lms_desktop.protocol.calls import call as call_of
from lms_desktop.protocol.local import REPLY_BYTES, VERSION, Changed, Status
from lms_desktop.school.outcomes import Changes
from tests.client.link_server import Echo, Leave, Refuse, Tell, Wait, Zeros

ROOT = Path(__file__).parents[2]
DEADLINE_S = 60.0


def start(folder: Path) -> subprocess.Popen[bytes]:
    """Start the server's process."""
    return subprocess.Popen([sys.executable, "-m", "tests.client.link_server", str(folder)], cwd=ROOT)


@asynccontextmanager
async def linked(
    folder: Path, timeouts: ClientTimeouts = UNATTENDED
) -> AsyncIterator[tuple[Link, list[Event]]]:
    """A link with the events that it gave."""
    link, events = Link(folder, timeouts), list[Event]()
    link.subscribe(events.append)
    link.start()
    try:
        yield link, events
    finally:
        link.close()


async def until(holds: Callable[[], bool]) -> None:
    """Wait for a condition with a deadline."""
    async with asyncio.timeout(DEADLINE_S):
        while True:
            if holds():
                return
            await asyncio.sleep(0.01)


def end(server: subprocess.Popen[bytes]) -> None:
    """Kill the server."""
    server.kill()
    server.wait()


@pytest.fixture
def server(tmp_path: Path) -> Iterator[subprocess.Popen[bytes]]:
    """The server's process, until the test ends."""
    started = start(tmp_path)
    yield started
    end(started)


@pytest.mark.usefixtures("server")
def test_calls_events_and_refusals(tmp_path: Path) -> None:
    async def run() -> None:
        async with linked(tmp_path) as (link, events):
            await link.hello(timeout_s=DEADLINE_S)
            assert await link.call(Echo(b"three")) == b"three"
            assert await link.call(Echo(bytes(1_500_000))) == bytes(1_500_000)
            assert (await link.hello()).version == "9.9"
            with pytest.raises(NodeRefused, match="no room") as caught:
                await link.call(Refuse())
            assert caught.value.code == "no_room"
            with pytest.raises(NodeRefused) as caught:
                await link.call(Status())
            assert caught.value.code == "unknown_verb"
            await until(lambda: link.connected)
            await link.call(Tell())
            await until(lambda: Changed(Changes.MATERIALS, 17) in events)
            assert events[0] == LinkChanged(connected=True)

    asyncio.run(run())


@pytest.mark.usefixtures("server")
def test_the_largest_call_and_the_largest_answer_arrive(tmp_path: Path) -> None:
    some = bytes(100_000)
    asked = bytes(MAX_MESSAGE - len(VERSION + call_of(9, Echo(some))) + len(some))
    answered = REPLY_BYTES - len(reply(9, some)) + len(some)

    async def run() -> None:
        async with linked(tmp_path) as (link, events):
            assert await link.call(Echo(asked), timeout_s=DEADLINE_S) == asked
            assert await link.call(Zeros(answered), timeout_s=DEADLINE_S) == bytes(answered)
            with pytest.raises(NodeRefused) as caught:
                await link.call(Zeros(answered + 1), timeout_s=DEADLINE_S)
            assert caught.value.code == "too_large"
            assert LinkChanged(connected=False) not in events

    asyncio.run(run())


def test_a_call_in_flight_survives_a_node_that_is_killed_and_started_again(tmp_path: Path) -> None:
    async def run(server: subprocess.Popen[bytes]) -> subprocess.Popen[bytes]:
        async with linked(tmp_path) as (link, events):
            first = (await link.hello(timeout_s=DEADLINE_S)).machine_name
            call = asyncio.create_task(link.call(Wait(), timeout_s=DEADLINE_S))
            await until((tmp_path / "waiting").exists)
            end(server)
            await until(lambda: LinkChanged(connected=False) in events)
            (tmp_path / "answer").touch()
            server = start(tmp_path)
            assert await call == "answered"
            assert (await link.hello()).machine_name != first
            assert [event for event in events if isinstance(event, LinkChanged)] == [
                LinkChanged(connected=True),
                LinkChanged(connected=False),
                LinkChanged(connected=True),
            ]
            await link.call(Tell())
            await until(lambda: Changed(Changes.MATERIALS, 17) in events)
        return server

    server = start(tmp_path)
    try:
        server = asyncio.run(run(server))
    finally:
        end(server)


def test_calls_made_at_the_very_moment_of_a_kill_are_answered_by_the_next_node(tmp_path: Path) -> None:
    servers = [start(tmp_path)]

    async def run() -> None:
        async with linked(tmp_path) as (link, _):
            calls: list[asyncio.Task[bytes]] = []
            for _ in range(3):
                await link.hello(timeout_s=DEADLINE_S)
                servers[-1].kill()
                for _ in range(60):
                    calls.append(asyncio.create_task(link.call(Echo(), timeout_s=DEADLINE_S)))
                    await asyncio.sleep(0.0005)
                end(servers[-1])
                servers.append(start(tmp_path))
            assert await asyncio.gather(*calls) == [b""] * len(calls)

    try:
        asyncio.run(run())
    finally:
        end(servers[-1])


def test_what_a_node_answered_before_it_went_reaches_an_app_that_was_busy(
    tmp_path: Path, server: subprocess.Popen[bytes]
) -> None:
    def busy_until_it_is_gone(event: Event) -> None:
        if event == Changed(Changes.MATERIALS, 17):
            server.wait(DEADLINE_S)

    async def run() -> None:
        async with linked(tmp_path) as (link, _):
            link.subscribe(busy_until_it_is_gone)
            assert await link.call(Leave(), timeout_s=DEADLINE_S) == "gone"

    asyncio.run(run())


@pytest.mark.usefixtures("server")
def test_a_fault_in_reading_an_answer_reaches_who_asked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run() -> None:
        async with linked(tmp_path) as (link, _):
            await link.hello(timeout_s=DEADLINE_S)
            monkeypatch.setattr(link_module, "read_answer", lambda request, answer: 1 // 0)
            with pytest.raises(ZeroDivisionError):
                await link.call(Echo())

    asyncio.run(run())


def test_a_cancelled_call_is_let_go_before_its_deadline(tmp_path: Path) -> None:
    request = Echo(b"a part of a large file")
    holders = sys.getrefcount(request)

    def is_let_go() -> bool:
        gc.collect()
        return sys.getrefcount(request) == holders

    async def run() -> None:
        async with linked(tmp_path) as (link, _):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(link.call(request, timeout_s=10 * DEADLINE_S), 0.01)
            await until(is_let_go)

    asyncio.run(run())


def test_a_node_that_is_not_there_is_said_so_within_the_deadline(tmp_path: Path) -> None:
    async def run() -> None:
        async with linked(tmp_path) as (link, _):
            with pytest.raises(NodeUnreachable, match="does not answer") as caught:
                await link.call(Echo(), timeout_s=0.2)
            assert caught.value.next_step
            late = start(tmp_path)
            try:
                assert await link.call(Echo(b"now"), timeout_s=DEADLINE_S) == b"now"
            finally:
                end(late)

    asyncio.run(run())


def test_a_link_file_of_a_node_that_died_is_not_believed(tmp_path: Path) -> None:
    end_of_first = start(tmp_path)

    async def run() -> None:
        await until((tmp_path / "link.json").exists)
        end(end_of_first)
        async with linked(tmp_path) as (link, events):
            with pytest.raises(NodeUnreachable):
                await link.call(Echo(), timeout_s=0.5)
            assert events == []

    asyncio.run(run())


def test_a_node_that_hangs_is_tried_again_until_it_answers(
    tmp_path: Path, server: subprocess.Popen[bytes]
) -> None:
    hanging = psutil.Process(server.pid)

    async def run() -> None:
        await until((tmp_path / "link.json").exists)
        hanging.suspend()
        async with linked(tmp_path, ClientTimeouts(handshake_s=0.1)) as (link, _):
            with pytest.raises(NodeUnreachable):
                await link.call(Echo(), timeout_s=0.5)
            link.timeouts = UNATTENDED
            hanging.resume()
            assert await link.call(Echo(b"1"), timeout_s=DEADLINE_S) == b"1"

    asyncio.run(run())


def test_no_setting_of_the_socket_can_end_the_app() -> None:
    """libzmq 4.3.5 can end the process with heartbeats, and where a socket may not connect anew."""
    options = dict(link_module.OPTIONS)
    assert options[zmq.RECONNECT_IVL] > 0
    assert zmq.HEARTBEAT_IVL not in options


def test_a_node_of_other_protocols_is_refused_saying_what_to_do(tmp_path: Path) -> None:
    address = {"port": 1, "public": "a" * 40, "pid": 1, "protocol": [2, 3]}
    (tmp_path / "link.json").write_text(json.dumps(address))

    async def run() -> None:
        async with linked(tmp_path) as (link, _):
            with pytest.raises(IncompatibleNode, match="app is older than the LMS Desktop service") as caught:
                await link.call(Echo(), timeout_s=DEADLINE_S)
            assert "install" in caught.value.next_step

    asyncio.run(run())


def test_a_closed_link_ends_what_waits(tmp_path: Path) -> None:
    async def run() -> None:
        async with linked(tmp_path) as (link, _):
            call = asyncio.create_task(link.call(Echo(), timeout_s=DEADLINE_S))
            await asyncio.sleep(0)
            await asyncio.to_thread(link.close)
            with pytest.raises(NodeUnreachable):
                await call
            with pytest.raises(NodeUnreachable):
                await link.call(Echo())

    asyncio.run(run())
