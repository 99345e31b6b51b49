"""The local link: how the app on this machine talks to its node (`protocol.local`).

A ROUTER on 127.0.0.1 with CURVE; any client's key is admitted, because the link grants nothing: what it
reads is what any machine may hold, and what it writes is signed by a person. The app pins this node's key
from `link.json`, which only the node's account can write. Who speaks another version is told
`Unsupported` with the versions known.
"""

import asyncio
import json
import logging
import os
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Coroutine
from functools import partial
from pathlib import Path
from typing import Any, Final

import zmq

from lms_desktop import files
from lms_desktop.node.errors import NodeError
from lms_desktop.node.links.admission import LOCAL_DOMAIN
from lms_desktop.node.links.sockets import NOBLOCK, SNDMORE, Context, Listener
from lms_desktop.node.machine.folder import replace_file
from lms_desktop.protocol.calls import (
    MAX_MESSAGE,
    A,
    Call,
    Handlers,
    Request,
    UnknownRequest,
    refuse,
    reply,
)
from lms_desktop.protocol.local import (
    MAX_REPLIES,
    PROTOCOLS,
    REPLY_BYTES,
    VERSION,
    Event,
    Malformed,
    Ordered,
    Resync,
    Subscribe,
    Unsupported,
    frame_of,
)
from lms_desktop.school.schema import CommandError
from lms_desktop.translation import N_
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.trust.wire import WireError, decode

FILE: Final = "link.json"
QUEUE = 2_000
WAITING = 4_000
TASKS: Final = 1_024
FLUSH_S: Final = 0.02
RESYNC: Final = reply(0, Resync())
_log = logging.getLogger(__name__)


class LocalServer:
    """The node's end of the local link. `on` says who answers a request: now, later (by an awaitable), or
    by raising why not. `publish` sends an event to every app that has subscribed.
    """

    def __init__(
        self, context: Context, loop: asyncio.AbstractEventLoop, keys: CurveKeys, folder: Path
    ) -> None:
        self._loop = loop
        self._keys = keys
        self._path = folder / FILE
        self._requests = Handlers()
        self._orders = Handlers()
        self._subscribers: dict[bytes, None] = {}
        self._waiting: dict[bytes, _Queue] = {}
        self._tasks: set[asyncio.Future[Any]] = set()
        self._planned = False
        self._retry: asyncio.TimerHandle | None = None
        self.dropped: Counter[str] = Counter()
        """How many frames of apps were no calls, by reason."""
        self._sender = b""
        self._listener = Listener(
            context, loop, keys, LOCAL_DOMAIN, "tcp://127.0.0.1:*", QUEUE, self._receive
        )
        self.port = int(self._listener.address.rpartition(":")[2])
        self.on(Subscribe, lambda _: None)

    def announce(self) -> None:
        """Write `link.json`: from now on apps find this node."""
        found = {
            "port": self.port,
            "public": self._keys.public.hex(),
            "pid": os.getpid(),
            "protocol": list(PROTOCOLS),
        }
        replace_file(self._path, json.dumps(found).encode("ascii") + b"\n", 0o644)

    def on(self, request: type[Request[A]], handler: Callable[..., A | Awaitable[A]]) -> None:
        """Let the handler answer this kind of request; what is `Ordered` comes through `carry_out` alone."""
        (self._orders if issubclass(request, Ordered) else self._requests).on(request, handler)

    def carry_out(self, order: bytes) -> Any:
        """Do what an administrator is known to have ordered; the answer, or an awaitable of it."""
        request, handler = self._orders.read(order)
        return handler(request)

    def publish(self, event: Event) -> None:
        """Tell every subscribed app. Who does not read loses events, and is told so by `Resync`."""
        if self._subscribers:
            encoded = reply(0, event)
            for route in list(self._subscribers):
                self._send(route, encoded, is_event=True)

    async def rebind(self) -> None:
        """Drop every app's connection and what waits for it; apps come back and ask again by themselves."""
        self._sender = b""
        self._subscribers.clear()
        self._waiting.clear()
        await self._listener.rebind()

    async def close(self) -> None:
        """Stop answering; `link.json` goes, so that no app waits for this node."""
        files.remove(self._path, missing_ok=True)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._flush()
        if self._retry is not None:
            self._retry.cancel()
        self._listener.close()

    # --- calls ---

    def _receive(self, listening: Listener) -> None:
        """Take one frame: the first of a message is its sender's route, each other one a call."""
        frame = listening.socket.recv(NOBLOCK, copy=False)  # it says whether more follow
        sender = self._sender
        self._sender = (sender or frame.bytes) if frame.more else b""
        if sender:
            self._handle(sender, frame.bytes)

    def _handle(self, route: bytes, frame: bytes) -> None:
        if frame[:1] != VERSION:
            self.dropped["of an unknown version"] += 1
            self._send(route, reply(0, Unsupported(*PROTOCOLS)))
            return
        try:
            call = decode(Call, frame[1:], limit=MAX_MESSAGE)
        except WireError as error:
            self.dropped["malformed"] += 1
            self._send(route, reply(0, Malformed(str(error))))
            return
        try:
            request, handler = self._requests.read(call.request)
            if isinstance(request, Subscribe):
                self._subscribers[route] = None
            answer = handler(request)
        except Exception as error:
            self._refuse(route, call.number, error)
            return
        if not isinstance(answer, Awaitable):
            self._reply(route, call.number, answer)
        elif len(self._tasks) < TASKS:
            task = asyncio.ensure_future(answer, loop=self._loop)
            self._tasks.add(task)
            task.add_done_callback(partial(self._answered, route, call.number))
        else:
            if isinstance(answer, Coroutine):
                answer.close()
            words = N_("The node does as much at once as it can. Try again in a moment.")
            self._send(route, refuse(call.number, "busy", words))

    def _answered(self, route: bytes, number: int, task: asyncio.Future[Any]) -> None:
        self._tasks.discard(task)
        if task.cancelled():
            return
        error = task.exception()
        if error is None:
            self._reply(route, number, task.result())
        else:
            self._refuse(route, number, error)

    def _reply(self, route: bytes, number: int, answer: object) -> None:
        encoded = reply(number, answer)
        if len(encoded) > REPLY_BYTES:
            words = N_("The answer is larger than one message may be. Ask for less at once.")
            encoded = refuse(number, "too_large", words)
        self._send(route, encoded)

    def _refuse(self, route: bytes, number: int, error: BaseException) -> None:
        """Answer with what went wrong; what nobody foresaw goes to the log, not to people."""
        match error:
            case NodeError():
                code, words = error.code, str(error)
            case UnknownRequest():
                code, words = "unknown_verb", f"{error} Update this machine's node."
            case TrustError() | CommandError():
                code, words = "malformed", str(error)
            case _:
                _log.error("a request of an app failed", exc_info=error)
                code, words = "failed", N_("The node could not do this; its log says why.")
        self._send(route, refuse(number, code, words))

    # --- sending ---

    def _send(self, route: bytes, encoded: bytes, *, is_event: bool = False) -> None:
        """Queue a reply or an event; all that this turn of the loop brings about leaves together after it."""
        queue = self._waiting.get(route)
        if queue is None:
            queue = self._waiting[route] = _Queue()
        elif len(queue.replies) >= WAITING:
            self._push(route, queue)
        if not queue.add(encoded, is_event):
            self._forget(route)
        elif not self._planned:
            self._planned = True
            self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        """Hand over what waits; for an app whose queue is full again a little later."""
        self._planned = False
        if self._listener.socket.closed:
            return
        for route, queue in list(self._waiting.items()):
            if self._push(route, queue):
                self._waiting.pop(route, None)
        if self._waiting and self._retry is None:
            self._retry = self._loop.call_later(FLUSH_S, self._flush_again)
        self._listener.recheck()

    def _flush_again(self) -> None:
        self._retry = None
        self._flush()

    def _push(self, route: bytes, queue: "_Queue") -> bool:
        """Hand an app's replies to ZeroMQ; False where that has no room. An app that is gone is forgotten."""
        socket = self._listener.socket
        while queue.replies:
            replies = queue.batch()
            try:
                socket.send(route, SNDMORE)
                socket.send(frame_of(replies), NOBLOCK)
            except zmq.Again:
                return False
            except zmq.ZMQError as error:
                if error.errno != zmq.EHOSTUNREACH:
                    raise
                self._forget(route)
                return True
            queue.drop(len(replies))
        return True

    def _forget(self, route: bytes) -> None:
        self._subscribers.pop(route, None)
        self._waiting.pop(route, None)


class _Queue:
    """Replies on their way to an app: (bytes, whether it is an event)."""

    __slots__ = ("replies",)

    def __init__(self) -> None:
        self.replies: deque[tuple[bytes, bool]] = deque()

    def add(self, encoded: bytes, is_event: bool) -> bool:
        """Queue one more. Too many events become one `Resync`; False when too many replies wait."""
        self.replies.append((encoded, is_event))
        if len(self.replies) > WAITING:
            self.replies = deque(entry for entry in self.replies if not entry[1])
            self.replies.append((RESYNC, True))
        return len(self.replies) <= WAITING

    def batch(self) -> list[bytes]:
        """The replies of the next frame: the first, and those after it that fit in with it."""
        replies: list[bytes] = []
        size = 0
        for encoded, _ in self.replies:
            size += len(encoded)
            if replies and (len(replies) == MAX_REPLIES or size > REPLY_BYTES):
                break
            replies.append(encoded)
        return replies

    def drop(self, count: int) -> None:
        """The first replies have left."""
        for _ in range(count):
            self.replies.popleft()
