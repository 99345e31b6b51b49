"""The local link over real sockets: versions, bounds, errors, and apps that do not read."""

import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random
from typing import Any

import msgpack
import pytest
import zmq
import zmq.asyncio

from lms_desktop.client.link import OPTIONS
from lms_desktop.node.errors import DiskFull, RequestRefused
from lms_desktop.node.links import local
from lms_desktop.node.links.admission import Admission
from lms_desktop.node.links.local import LocalServer
from lms_desktop.protocol.calls import MAX_MESSAGE, A, Refusal, Reply, Request, call, read_answer
from lms_desktop.protocol.calls import reply as reply_of
from lms_desktop.protocol.local import (
    MAX_REPLIES,
    REPLY_BYTES,
    VERSION,
    Changed,
    Event,
    Malformed,
    Resync,
    StopNode,
    Subscribe,
    Unsupported,
    replies_in,
)
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.trust.wire import decode, encode
from tests.node.stations import now_ms, until


def run(story: Coroutine[Any, Any, None]) -> None:
    async def bounded() -> None:
        async with asyncio.timeout(120):
            await story

    asyncio.run(bounded())


class App:
    """A client of the local link, raw: what it sends and receives are frames."""

    def __init__(self, folder: Path) -> None:
        found = json.loads((folder / "link.json").read_bytes())
        self._unread: list[Reply] = []
        self._context = zmq.asyncio.Context()
        self.socket = self._context.socket(zmq.DEALER)
        self.socket.linger = 0
        self.socket.rcvhwm = 10
        self.socket.maxmsgsize = dict(OPTIONS)[zmq.MAXMSGSIZE]
        self.socket.curve_publickey, self.socket.curve_secretkey = zmq.curve_keypair()
        self.socket.curve_serverkey = bytes.fromhex(found["public"])
        self.socket.connect(f"tcp://127.0.0.1:{found['port']}")

    async def send(self, number: int, request: Request[Any]) -> None:
        await self.socket.send(VERSION + call(number, request))

    async def receive(self) -> Reply:
        if not self._unread:
            self._unread += replies_in(await self.socket.recv())
        return self._unread.pop(0)

    async def hear(self) -> Event:
        """What comes next, which is an event."""
        reply = await self.receive()
        assert reply.number == 0
        event: Event = decode(Event, bytes(reply.answer), limit=1 << 22)
        return event

    async def ask(self, request: Request[A]) -> A:
        await self.send(7, request)
        reply = await self.receive()
        assert (reply.number, reply.refusal) == (7, None)
        return read_answer(request, reply.answer)

    async def refused(self, request: Request[Any]) -> Refusal:
        await self.send(7, request)
        reply = await self.receive()
        assert reply.number == 7
        assert reply.refusal is not None
        return reply.refusal

    def close(self) -> None:
        self._context.destroy(linger=0)


@asynccontextmanager
async def serving(folder: Path) -> AsyncIterator[tuple[LocalServer, App]]:
    context = zmq.Context[zmq.Socket[bytes]]()
    loop = asyncio.get_running_loop()
    admission = Admission(context, loop, now_ms)
    server = LocalServer(context, loop, CurveKeys.generate(), folder)
    server.announce()
    app = App(folder)
    try:
        yield server, app
    finally:
        app.close()
        await server.close()
        admission.close()
        context.destroy(linger=0)


class Echo(Request[str]):
    """Answered by what it says."""

    text: str


class Slow(Request[str]):
    """Answered later."""


class Fail(Request[None]):
    """Refused, now or `later`."""

    later: bool


class Much(Request[bytes]):
    """Answered by more than a frame may hold."""


def echo(asked: Echo) -> str:
    return asked.text


def test_a_verb_is_answered_now_or_later(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):

            async def slow(_: Slow) -> str:
                await asyncio.sleep(0.01)
                return "later"

            server.on(Echo, echo)
            server.on(Slow, slow)
            assert await app.ask(Echo("two")) == "two"
            assert await app.ask(Slow()) == "later"

    run(story())


def test_thousands_of_requests_in_one_go_are_all_answered_in_order(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            app.socket.rcvhwm = 0
            server.on(Echo, echo)

            async def send_all() -> None:
                for number in range(1, 3001):
                    await app.send(number, Echo(str(number)))

            sending = asyncio.create_task(send_all())
            for number in range(1, 3001):
                assert (await app.receive()).number == number
            await sending

    run(story())


def test_errors_have_a_code_and_words_and_never_a_traceback(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):

            def failing(error: Exception) -> Callable[[Fail], Coroutine[Any, Any, None]]:
                async def fail_later() -> None:
                    raise error

                def fail(asked: Fail) -> Coroutine[Any, Any, None]:
                    if asked.later:
                        return fail_later()
                    raise error

                return fail

            for later in (False, True):
                server.on(Fail, failing(DiskFull("The disk is full", next_step="Free some space.")))
                full = Refusal("disk_full", "The disk is full. Free some space.")
                assert await app.refused(Fail(later)) == full
                server.on(Fail, failing(RequestRefused("too_late", "It is too late")))
                assert await app.refused(Fail(later)) == Refusal("too_late", "It is too late.")
                server.on(Fail, failing(ZeroDivisionError("secret detail")))
                broken = await app.refused(Fail(later))
                assert broken.code == "failed"
                assert "secret" not in broken.words
            assert (await app.refused(Slow())).code == "unknown_verb"
            server.on(Echo, echo)
            assert (await app.refused(Echo(5))).code == "malformed"  # type: ignore[arg-type]
            assert (await app.refused(StopNode())).code == "unknown_verb", "it has to come as an order"

    run(story())


def test_garbage_and_other_versions_are_answered_and_the_link_lives(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            server.on(Echo, echo)
            await app.socket.send(b"\x02" + call(1, Echo("")))
            assert await app.hear() == Unsupported(1, 1)
            for garbage in (
                b"",
                b"\xff\xff",
                encode((1, "Echo")),
                encode((0, Echo(""))),
                encode(("1", Echo(""))),
                encode((1, Echo(""), 2)),
                b"\x92\x01\x92\xa4Echo\x80",
                b"\x92\xcc\x01\x92\xa4Echo\xa0",
                Random(1).randbytes(1000).replace(b"\x92", b"\x00"),
            ):
                await app.socket.send(VERSION + garbage)
                reply = await app.receive()
                if reply.number:  # it was a call, of what nobody understands
                    assert reply.refusal is not None
                    assert reply.refusal.code == "malformed"
                else:
                    assert isinstance(decode(Event, bytes(reply.answer)), Malformed), garbage
            assert await app.ask(Echo("5")) == "5"

    run(story())


def test_a_number_that_no_answer_can_repeat_is_malformed_and_what_came_with_it_is_answered(
    tmp_path: Path,
) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            server.on(Echo, echo)
            beyond = [VERSION + msgpack.packb([number, ["Echo", ""]]) for number in (1 << 63, (1 << 64) - 1)]
            for frame in beyond * 10:
                await app.socket.send(frame)
            await app.socket.send_multipart(beyond)
            await app.send(5, Echo("behind"))
            for _ in range(22):
                assert isinstance(await app.hear(), Malformed)
            assert (await app.receive()).number == 5

    run(story())


def test_frames_of_one_message_are_asked_and_answered_one_by_one(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            server.on(Echo, echo)
            numbers = range(1, MAX_REPLIES + 3)
            asked = [VERSION + call(number, Echo(str(number))) for number in numbers]
            await app.socket.send_multipart([*asked, b"\xffgarbage"])
            for number in numbers:
                reply = await app.receive()
                assert (reply.number, bytes(reply.answer)) == (number, encode(str(number)))
            assert isinstance(await app.hear(), Unsupported)

    run(story())


def test_an_answer_too_large_for_a_frame_is_an_error(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            server.on(Much, lambda _: bytes(3 << 20))
            assert (await app.refused(Much())).code == "too_large"

    run(story())


def test_what_a_turn_answers_leaves_together_in_frames_that_keep_the_limits(tmp_path: Path) -> None:
    around = len(reply_of(0, Malformed("x" * 100_000))) - 100_000
    filling = Malformed("x" * (REPLY_BYTES - around - 20 * len(reply_of(0, Resync()))))

    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            await app.ask(Subscribe())
            server.publish(filling)
            for _ in range(20 + MAX_REPLIES + 1):
                server.publish(Resync())
            frames = [await app.socket.recv() for _ in range(3)]
            assert [len(replies_in(frame)) for frame in frames] == [21, MAX_REPLIES, 1]
            assert len(frames[0]) == MAX_MESSAGE

    run(story())


def test_events_reach_subscribers_only(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            server.on(Echo, echo)
            assert await app.ask(Echo("")) == ""
            server.publish(Changed(1, 2))
            await app.ask(Subscribe())
            server.publish(Changed(3, 4))
            assert await app.hear() == Changed(3, 4)

    run(story())


def test_an_app_that_does_not_read_bounds_its_queue_and_is_told_to_ask_anew(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(local, "QUEUE", 10)
    monkeypatch.setattr(local, "WAITING", 50)

    async def story() -> None:
        async with serving(tmp_path) as (server, app):
            server.on(Echo, echo)
            await app.ask(Subscribe())
            sent = 0
            for _ in range(400):
                for _ in range(10):
                    server.publish(Malformed("x" * 20_000))
                    sent += 1
                await asyncio.sleep(0)
            (queue,) = server._waiting.values()
            assert len(queue.replies) <= 51
            await app.send(9, Echo("alive"))
            seen: list[type[Event]] = []
            while (reply := await app.receive()).number != 9:
                seen.append(type(decode(Event, bytes(reply.answer))))
            assert Resync in seen
            assert seen.count(Malformed) < sent
            await until(lambda: not server._waiting)

    run(story())


def test_link_json_is_whole_readable_and_goes_with_the_node(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, _):
            found = json.loads((tmp_path / "link.json").read_bytes())
            assert found == {
                "port": server.port,
                "public": server._keys.public.hex(),
                "pid": os.getpid(),
                "protocol": [1, 1],
            }
            if sys.platform != "win32":
                assert (tmp_path / "link.json").stat().st_mode & 0o777 == 0o644
        assert not (tmp_path / "link.json").exists()

    run(story())


def test_a_node_with_another_key_than_the_pinned_one_gets_nothing(tmp_path: Path) -> None:
    async def story() -> None:
        async with serving(tmp_path) as (server, _):
            server.on(Echo, echo)
            path = tmp_path / "link.json"
            found = json.loads(path.read_bytes())
            found["public"] = CurveKeys.generate().public.hex()
            path.write_text(json.dumps(found))
            impostor = App(tmp_path)
            await impostor.send(7, Echo(""))
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.5):
                    await impostor.receive()
            impostor.close()

    run(story())
