"""One signed-in WebSocket: its calls, its events and its end."""

import asyncio
import contextlib
from collections.abc import Callable, Hashable
from typing import Final

from aiohttp import WSMsgType, web

from lms_desktop.gateway.admission import Admission
from lms_desktop.gateway.errors import RefusedError, error_reply
from lms_desktop.gateway.limits import MAX_FRAME_BYTES, BoundedDict
from lms_desktop.gateway.requests import StudentRequests
from lms_desktop.gateway.security_log import SecurityEvent
from lms_desktop.protocol.gateway import PIECE_BYTES, Refusal, ReplyPiece, split_chunk
from lms_desktop.protocol.local import Event, Subscribe
from lms_desktop.protocol.rpc import Call, encode_reply
from lms_desktop.wire import InvalidDataError, WireError, decode

CONTROL_FRAME_INTERVAL_S: Final = 0.1
BYTES_PER_CALL: Final = 256 << 10
"""For rate limiting, a message longer than this counts as several calls."""
MAX_WHOLE_REPLY_BYTES: Final = 2 * PIECE_BYTES


async def receive_call(socket: web.WebSocketResponse, limit: int = MAX_FRAME_BYTES) -> Call:
    """Return the next call, of at most `limit` bytes.

    Raises:
        ConnectionError: The socket has closed, or the message is not a call.
    """
    while (message := await socket.receive()).type in (WSMsgType.PING, WSMsgType.PONG):
        if message.type is WSMsgType.PING:
            await socket.pong(message.data)
        await asyncio.sleep(CONTROL_FRAME_INTERVAL_S)
    if message.type is WSMsgType.BINARY:
        with contextlib.suppress(WireError):
            return decode(Call, message.data, limit=limit)
    raise ConnectionError


class DeviceConnection:
    """Serves one socket. It stops reading while `max_calls` are unanswered, which bounds its memory."""

    def __init__(
        self,
        socket: web.WebSocketResponse,
        public: bytes,
        requests: StudentRequests,
        admission: Admission,
        max_calls: int,
        report: Callable[[SecurityEvent], None],
    ) -> None:
        self.public = public
        self._socket = socket
        self._requests = requests
        self._admission = admission
        self._report = report
        self._slots = asyncio.Semaphore(max_calls)
        self._is_subscribed = False
        self._events: BoundedDict[Hashable, Event] = BoundedDict(256)
        self._has_events = asyncio.Event()
        self._ended: asyncio.Future[RefusedError | None] = asyncio.get_running_loop().create_future()
        self._answers: set[asyncio.Task[None]] = set()

    async def serve(self) -> None:
        """Run until the socket closes or `end` is called.

        Raises:
            RefusedError: The reason that was passed to `end`.
        """
        tasks = asyncio.create_task(self._read()), asyncio.create_task(self._send_events())
        try:
            reason = await self._ended
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        if reason is not None:
            raise reason

    async def drain(self) -> None:
        """Wait for calls in progress. Cancelling them would free their slots while the node still works."""
        await asyncio.gather(*self._answers)

    def end(self, reason: RefusedError | None = None) -> None:
        """Stop serving. No further reply is sent."""
        if not self._ended.done():
            self._ended.set_result(reason)

    def publish(self, topic: Hashable, event: Event) -> None:
        """Queue an event, replacing any unsent one on the same topic."""
        if self._is_subscribed:
            self._events[topic] = event
            self._has_events.set()

    async def _read(self) -> None:
        try:
            while True:
                await self._slots.acquire()
                call = await receive_call(self._socket)
                await self._requests.calls.throttle(1 + len(call.request) // BYTES_PER_CALL)
                task = asyncio.create_task(self._answer(call))
                self._answers.add(task)
                task.add_done_callback(self._answers.discard)
        finally:
            self.end()

    async def _answer(self, call: Call) -> None:
        try:
            with self._requests.buffering(len(call.request)):
                await self._send_reply(call.number, await self._reply_to(call))
        except ConnectionError:
            self.end()
        self._slots.release()

    async def _reply_to(self, call: Call) -> bytes:
        try:
            request, handler = self._requests.handlers.parse(call.request)
            self._is_subscribed |= isinstance(request, Subscribe)
            await self._admission.refresh()
            self._admission.student_of(self.public)
            return encode_reply(call.number, await handler(request))
        except Exception as error:
            match error:
                case RefusedError(refusal=Refusal.QUOTA):
                    self._report(SecurityEvent.QUOTA)
                case RefusedError(refusal=Refusal.NOT_ALLOWED) | InvalidDataError():
                    self._report(SecurityEvent.FORBIDDEN_CALL)
            return error_reply(call.number, error)

    async def _send_reply(self, number: int, reply: bytes) -> None:
        if len(reply) <= MAX_WHOLE_REPLY_BYTES:
            await self._send(reply)
            return
        with self._requests.buffering(len(reply)):
            pieces = split_chunk(reply)
            for count, piece in enumerate(pieces, 1):
                await self._send(encode_reply(0, ReplyPiece(number, piece, count == len(pieces))))

    async def _send_events(self) -> None:
        while await self._has_events.wait():
            self._has_events.clear()
            while self._events:
                await self._send(encode_reply(0, self._events.popitem(last=False)[1]))

    async def _send(self, message: bytes) -> None:
        if not self._ended.done():
            try:
                with self._requests.buffering(len(message)):
                    await self._socket.send_bytes(message)
            except ConnectionError:
                self.end()
