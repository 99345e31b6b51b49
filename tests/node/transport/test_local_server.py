"""The local server over real sockets: versions, limits, errors and slow clients."""

import asyncio
import json
import os
import sys
from collections.abc import Callable, Coroutine
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

import msgpack
import pytest
from msgspec import Raw

from lms_desktop import wire
from lms_desktop.node.errors import DiskFullError, RequestRejectedError
from lms_desktop.node.transport import local_server
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import (
    MAX_REPLIES_PER_FRAME,
    MAX_REPLY_BYTES,
    PROTOCOLS,
    VERSION,
    ActiveAlarm,
    Changed,
    Event,
    GetStatus,
    Hello,
    MalformedFrame,
    NodeInfo,
    NodeStatus,
    Resync,
    RowsPage,
    RunQuery,
    StatusChanged,
    StopNode,
    Subscribe,
    UnsupportedVersion,
    decode_frame,
)
from lms_desktop.protocol.rpc import MAX_MESSAGE_BYTES, Request, encode_call, encode_reply
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.wire import decode, encode
from tests.node.local_rpc import Echo, RawClient, echo, serving
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.timeout(120)


class Slow(Request[str]):
    """Completes asynchronously."""


class Fail(Request[None]):
    """Fails, asynchronously if `later` is set."""

    later: bool


class Oversized(Request[bytes]):
    """Returns more than fits in a frame."""


@async_test
async def test_sync_and_async_handlers_respond(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):

        async def slow(_: Slow) -> str:
            await asyncio.sleep(0.01)
            return "later"

        server.register(Echo, echo)
        server.register(Slow, slow)
        assert await app.request(Echo("two")) == "two"
        assert await app.request(Slow()) == "later"


@async_test
async def test_pipelined_requests_are_answered_in_order(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):
        app.socket.rcvhwm = 0
        server.register(Echo, echo)

        async def send_all() -> None:
            for number in range(1, 3001):
                await app.send(number, Echo(str(number)))

        sending = asyncio.create_task(send_all())
        for number in range(1, 3001):
            assert (await app.receive()).number == number
        await sending


@async_test
async def test_errors_have_code_and_message_but_no_traceback(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):

        def failing(error: Exception) -> Callable[[Fail], Coroutine[Any, Any, None]]:
            async def fail_later() -> None:
                raise error

            def fail(request: Fail) -> Coroutine[Any, Any, None]:
                if request.later:
                    return fail_later()
                raise error

            return fail

        for later in (False, True):
            server.register(Fail, failing(DiskFullError("The disk is full", hint="Free some space.")))
            error = await app.expect_error(Fail(later))
            assert (error.code, str(error.message)) == ("disk_full", "The disk is full. Free some space.")
            server.register(Fail, failing(RequestRejectedError("too_late", "It is too late")))
            error = await app.expect_error(Fail(later))
            assert (error.code, str(error.message)) == ("too_late", "It is too late.")
            server.register(Fail, failing(ZeroDivisionError("secret detail")))
            broken = await app.expect_error(Fail(later))
            assert broken.code == "failed"
            assert "secret" not in repr(broken.message)
        assert (await app.expect_error(Slow())).code == "unknown_request"
        server.register(Echo, echo)
        assert (await app.expect_error(Echo(5))).code == "malformed"  # type: ignore[arg-type]
        assert (await app.expect_error(StopNode())).code == "unknown_request", (
            "it must be sent as a signed request"
        )


@async_test
async def test_malformed_frames_and_other_versions_keep_connection_open(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):
        server.register(Echo, echo)
        await app.socket.send(b"\x01" + encode_call(1, Echo("")))
        assert await app.receive_event() == UnsupportedVersion(2, 2)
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
            if reply.number:  # a valid call with an invalid request
                assert reply.error is not None
                assert reply.error.code == "malformed"
            else:
                assert isinstance(decode(Event, bytes(reply.response)), MalformedFrame), garbage
        assert await app.request(Echo("5")) == "5"


@async_test
async def test_out_of_range_request_id_does_not_block_later_requests(
    tmp_path: Path,
) -> None:
    async with serving(tmp_path) as (server, app):
        server.register(Echo, echo)
        out_of_range = [
            VERSION + msgpack.packb([number, ["Echo", ""]]) for number in (1 << 63, (1 << 64) - 1)
        ]
        for frame in out_of_range * 10:
            await app.socket.send(frame)
        await app.socket.send_multipart(out_of_range)
        await app.send(5, Echo("behind"))
        for _ in range(22):
            assert isinstance(await app.receive_event(), MalformedFrame)
        assert (await app.receive()).number == 5


@async_test
async def test_each_frame_of_multipart_message_is_answered(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):
        server.register(Echo, echo)
        numbers = range(1, MAX_REPLIES_PER_FRAME + 3)
        frames = [VERSION + encode_call(number, Echo(str(number))) for number in numbers]
        await app.socket.send_multipart([*frames, b"\xffgarbage"])
        for number in numbers:
            reply = await app.receive()
            assert (reply.number, bytes(reply.response)) == (number, encode(str(number)))
        assert isinstance(await app.receive_event(), UnsupportedVersion)


@async_test
async def test_oversized_response_is_an_error(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):
        server.register(Oversized, lambda _: bytes(3 << 20))
        assert (await app.expect_error(Oversized())).code == "too_large"


@async_test
async def test_replies_are_batched_within_frame_limits(tmp_path: Path) -> None:
    overhead = len(encode_reply(0, MalformedFrame("x" * 100_000))) - 100_000
    filling = MalformedFrame("x" * (MAX_REPLY_BYTES - overhead - 20 * len(encode_reply(0, Resync()))))
    async with serving(tmp_path) as (server, app):
        await app.request(Subscribe())
        server.publish(filling)
        for _ in range(20 + MAX_REPLIES_PER_FRAME + 1):
            server.publish(Resync())
        frames = [await app.socket.recv() for _ in range(3)]
        assert [len(decode_frame(frame)) for frame in frames] == [21, MAX_REPLIES_PER_FRAME, 1]
        assert len(frames[0]) == MAX_MESSAGE_BYTES


@async_test
async def test_events_reach_subscribers_only(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):
        server.register(Echo, echo)
        assert await app.request(Echo("")) == ""
        server.publish(Changed(1, 2))
        await app.request(Subscribe())
        server.publish(Changed(3, 4))
        assert await app.receive_event() == Changed(3, 4)


@async_test
async def test_slow_client_has_bounded_queue_and_gets_resync(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(local_server, "HIGH_WATER_MARK", 10)
    monkeypatch.setattr(local_server, "MAX_QUEUED_REPLIES", 50)
    async with serving(tmp_path) as (server, app):
        server.register(Echo, echo)
        await app.request(Subscribe())
        sent = 0
        for _ in range(400):
            for _ in range(10):
                server.publish(MalformedFrame("x" * 20_000))
                sent += 1
            await asyncio.sleep(0)
        (queue,) = server._queues.values()
        assert len(queue.replies) <= 51
        await app.send(9, Echo("alive"))
        seen: list[type[Event]] = []
        while (reply := await app.receive()).number != 9:
            seen.append(type(decode(Event, bytes(reply.response))))
        assert Resync in seen
        assert seen.count(MalformedFrame) < sent
        await eventually(lambda: not server._queues)


@async_test
async def test_link_file_is_readable_and_removed_on_close(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, _):
        link_info = json.loads((tmp_path / "link.json").read_bytes())
        assert link_info == {
            "port": server.port,
            "public": server._keys.public.hex(),
            "pid": os.getpid(),
            "protocol": [2, 2],
        }
        if sys.platform != "win32":
            assert (tmp_path / "link.json").stat().st_mode & 0o777 == 0o644
    assert not (tmp_path / "link.json").exists()


@async_test
async def test_server_key_must_match_pinned_key(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, _):
        server.register(Echo, echo)
        path = tmp_path / "link.json"
        link_info = json.loads(path.read_bytes())
        link_info["public"] = CurveKeys.generate().public.hex()
        path.write_text(json.dumps(link_info))
        impostor = RawClient(tmp_path)
        await impostor.send(7, Echo(""))
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.5):
                await impostor.receive()
        impostor.close()


@async_test
async def test_a_window_of_another_release_may_send_only_portable_requests(tmp_path: Path) -> None:
    async with serving(tmp_path) as (server, app):
        server.register(Hello, lambda _: NodeInfo(2, "", None, None, "", None, None, 1, b""))
        server.register(RunQuery, lambda _: RowsPage(1, Raw(encode(())), None))
        server.register(Echo, echo)
        assert await app.request(Echo("before")) == "before"

        await app.request(Hello("9.9.9", *PROTOCOLS))
        assert (await app.request(RunQuery("list_attempts", Raw(encode((1, 2)))))).applied == 1
        for request in (Echo("after"), Slow(), RunQuery("list_courses", Raw(encode((1,))))):
            error = await app.expect_error(request)
            assert error.code == "other_release"
            assert "Close the app and open it again" in str(error.message)


@async_test
async def test_a_window_of_another_release_gets_no_alarm_that_it_may_not_know(tmp_path: Path) -> None:
    old, added = ActiveAlarm(Alarm.OUTDATED, ()), ActiveAlarm(Alarm.HALTED, ())
    status = NodeStatus("leader", 1, 1, 1, 1, b"", b"", 0, True, (old, added))
    async with serving(tmp_path) as (server, app):
        server.register(Hello, lambda _: NodeInfo(2, "", None, None, "", None, None, 1, b""))
        server.register(GetStatus, lambda _: status)
        await app.request(Subscribe())
        with patch.dict(wire._VALUE_VERSIONS, {Alarm: {"HALTED": 2}}):
            assert (await app.request(GetStatus())).alarms == (old, added)
            await app.request(Hello("9.9.9", *PROTOCOLS))
            assert (await app.request(GetStatus())).alarms == (old,)
            server.publish(StatusChanged(status))
            assert (await app.receive_event()).status.alarms == (old,)
