"""The local link: how the app talks to the node of this machine (`protocol.local`).

Sockets live on one background thread with its own selector asyncio loop, so that neither Qt's thread nor
qasync's Proactor loop carries any. `Link.call` may be awaited from any asyncio loop. Every request may be
repeated: after a node restart the link finds the new port in link.json, says hello, subscribes, and resends
the calls still in flight, byte for byte.
"""

import asyncio
import contextlib
import json
import logging
import socket
import threading
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any, TypeVar

import msgspec
import zmq

from lms_desktop import __version__, files
from lms_desktop.client.errors import IncompatibleNode, NodeRefused, NodeUnreachable
from lms_desktop.client.timeouts import INTERACTIVE, ClientTimeouts
from lms_desktop.loop import SocketReader, selector_loop
from lms_desktop.protocol import local
from lms_desktop.protocol.calls import MAX_ENCRYPTED, MAX_MESSAGE, A, Reply, Request, call, read_answer
from lms_desktop.protocol.local import (
    EVERYTHING,
    PROTOCOLS,
    VERSION,
    Changed,
    Hello,
    ItemChanged,
    NodeInfo,
    Resync,
    RunQuery,
    StatusChanged,
    Subscribe,
)
from lms_desktop.school.queries import Arguments, Row
from lms_desktop.translation import _, overheard
from lms_desktop.trust.wire import WireError, decode, encode

MAX_CALLS_IN_FLIGHT = 256
RETRY_S = 0.1
LISTENS_S = 0.3
OPTIONS = (
    (zmq.LINGER, 0),
    (zmq.MAXMSGSIZE, MAX_ENCRYPTED),
    (zmq.HANDSHAKE_IVL, 5_000),
    (zmq.RECONNECT_IVL, 60_000),
)
"""Of the socket, which is closed as soon as its connection ends. Heartbeats, or a RECONNECT_IVL of -1, would
say more, but with either libzmq 4.3.5 can end the whole app."""
_HELLO_ID, _SUBSCRIBE_ID, _FIRST_CALL_ID = 1, 2, 3
_HELLO = Hello(__version__, *PROTOCOLS)

log = logging.getLogger(__name__)
R = TypeVar("R", bound=Row)


@dataclass(frozen=True, slots=True)
class LinkChanged:
    """The app lost its node, or found it again (and asks for everything anew)."""

    connected: bool


Event = Changed | ItemChanged | StatusChanged | LinkChanged
Subscriber = Callable[[Event], None]


@dataclass(frozen=True, slots=True)
class _Address:
    port: int
    public: bytes
    protocols: tuple[int, int]


@dataclass(slots=True)
class _Call:
    """A call in flight. `outcome` belongs to the caller's loop; `deadline` is there while the link's thread
    has the call in hand."""

    request: Request[Any]
    frame: bytes
    outcome: asyncio.Future[Any]
    deadline: asyncio.TimerHandle | None = None

    def end(self, outcome: object) -> None:
        """Give the caller the answer, or the error to raise; the first counts."""
        if self.deadline is not None:
            self.deadline.cancel()
            self.deadline = None
        with contextlib.suppress(RuntimeError):  # the caller's loop is closed
            self.outcome.get_loop().call_soon_threadsafe(self._deliver, outcome)

    def give_up(self) -> None:
        self.end(_unreachable(type(self.request).__name__))

    def _deliver(self, outcome: object) -> None:
        if not self.outcome.done():
            self.outcome.set_result(outcome)


class _Connection:
    """One socket to the node. `ended` is done once the node is gone or cannot be reached, or with what
    `on_reply` raised."""

    def __init__(
        self, context: zmq.Context[zmq.Socket[bytes]], on_reply: Callable[["_Connection", Reply], None]
    ) -> None:
        loop = asyncio.get_running_loop()
        self.ended: asyncio.Future[None] = loop.create_future()
        self._on_reply = on_reply
        self._socket = context.socket(zmq.DEALER)
        self._monitor = self._socket.get_monitor_socket(
            zmq.EVENT_DISCONNECTED | zmq.EVENT_CLOSED | zmq.EVENT_HANDSHAKE_FAILED_AUTH
        )
        self._replies = SocketReader(loop, self._socket, self._receive)
        self._ends = SocketReader(loop, self._monitor, self._gone)

    def open(self, address: _Address) -> None:
        """Raises ZMQError."""
        for option, value in OPTIONS:
            self._socket.setsockopt(option, value)
        self._socket.curve_publickey, self._socket.curve_secretkey = zmq.curve_keypair()
        self._socket.curve_serverkey = address.public
        self._socket.connect(f"tcp://127.0.0.1:{address.port}")

    def send(self, frame: bytes) -> None:
        """Never waits: what does not go out now goes with the others over the next connection."""
        with contextlib.suppress(zmq.ZMQError):
            self._socket.send(frame, zmq.NOBLOCK)
        self._replies.recheck()

    def close(self) -> None:
        self._socket.disable_monitor()  # first: libzmq may wait for ever otherwise
        self._ends.close()
        self._replies.close()

    def _receive(self) -> None:
        frame = self._socket.recv(zmq.NOBLOCK)
        if not self.ended.done():
            try:
                for reply in local.replies_in(frame):
                    self._on_reply(self, reply)
            except (WireError, NodeRefused) as error:
                self.ended.set_exception(error)

    def _gone(self) -> None:
        self._monitor.recv_multipart(zmq.NOBLOCK)
        with contextlib.suppress(zmq.Again):
            while True:  # a node answers what it can before it goes
                self._receive()
        if not self.ended.done():
            self.ended.set_result(None)


def read_address(data: Path) -> _Address | None:
    """Where the node of this data folder listens, as it wrote in link.json; None while there is no node."""
    try:
        document = json.loads(files.read(data / "link.json"))
        low, high = document["protocol"]
        return _Address(int(document["port"]), bytes.fromhex(document["public"]), (low, high))
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return None


def is_listening(data: Path) -> bool:
    """Whether something listens where link.json says, which a node that was killed leaves behind. Blocks for
    a moment."""
    address = read_address(data)
    if address is None:
        return False
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", address.port), LISTENS_S):
        return True
    return False


class Link:
    """One connection to the node whose data folder is `data`; reconnects for as long as it is open."""

    def __init__(self, data: Path, timeouts: ClientTimeouts = INTERACTIVE) -> None:
        self.data = data
        self.timeouts = timeouts
        self.node: NodeInfo | None = None
        self._subscribers: list[Subscriber] = []
        self._calls: dict[int, _Call] = {}  # callers add and remove; the link's thread goes through a copy
        self._numbers = count(_FIRST_CALL_ID)
        self._connection: _Connection | None = None  # once the node has said hello
        self._incompatible: IncompatibleNode | None = None
        self._stop = asyncio.Event()
        self._loop = selector_loop()
        self._thread = threading.Thread(target=self._run, name="lms-link", daemon=True)

    @property
    def connected(self) -> bool:
        """True while the node answers."""
        return self._connection is not None

    def start(self) -> None:
        """Start the thread; calls made before the node is there wait for it until their deadline."""
        self._thread.start()

    def close(self) -> None:
        """End the thread; calls in flight fail with NodeUnreachable. May be called twice."""
        if self._thread.is_alive():
            self._loop.call_soon_threadsafe(self._stop.set)
            self._thread.join(5.0)

    def subscribe(self, subscriber: Subscriber) -> Callable[[], None]:
        """Hand each event to `subscriber`, on the link's thread; returns the function that ends this."""
        self._subscribers.append(subscriber)

        def unsubscribe() -> None:
            with contextlib.suppress(ValueError):
                self._subscribers.remove(subscriber)

        return unsubscribe

    async def call(self, request: Request[A], *, timeout_s: float | None = None) -> A:
        """Ask the node; returns its answer. `timeout_s` defaults to `timeouts.call_s`.

        Raises NodeRefused with the node's code, NodeUnreachable past the deadline, IncompatibleNode.
        """
        if not self._thread.is_alive():
            raise _unreachable()
        if len(self._calls) >= MAX_CALLS_IN_FLIGHT:
            raise NodeRefused(
                "busy", _("Too much at once for the node."), next_step=_("Wait a moment and try again.")
            )
        if timeout_s is None:
            timeout_s = self.timeouts.call_s
        number = next(self._numbers)
        made = _Call(request, VERSION + call(number, request), asyncio.get_running_loop().create_future())
        self._calls[number] = made
        try:
            try:
                self._loop.call_soon_threadsafe(self._begin, made, timeout_s)
            except RuntimeError:  # the link was closed just now
                raise _unreachable() from None
            outcome: A | Exception = await made.outcome
        except asyncio.CancelledError:
            with contextlib.suppress(RuntimeError):
                self._loop.call_soon_threadsafe(made.give_up)  # its deadline would keep its bytes
            raise
        finally:
            del self._calls[number]
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    async def query(self, row: type[R], name: str, *arguments: Arguments) -> list[R]:
        """The rows that a query of `school` gives, all of one state of the ledger; raises as `call`."""
        rows: list[R] = []
        state: int | None = None
        start: int | None = 0
        while start is not None:
            page = await self.call(RunQuery(name, msgspec.Raw(encode(arguments)), start))
            if start and page.applied != state:  # the ledger went on between two pages
                rows, start = [], 0
                continue
            try:
                rows += page.read(row)
            except WireError as error:
                raise _bad_reply(name) from error
            state, start = page.applied, page.following
        return rows

    async def hello(self, *, timeout_s: float | None = None) -> NodeInfo:
        """Ask the node who it is, afresh: the school may have been founded or joined since."""
        self.node = await self.call(_HELLO, timeout_s=timeout_s)
        return self.node

    # The rest runs on the link's own thread.

    def _run(self) -> None:
        try:
            self._loop.run_until_complete(self._serve())
        finally:
            self._loop.close()
            self._fail_all(_unreachable())

    def _begin(self, made: _Call, timeout_s: float) -> None:
        if self._incompatible is not None:
            made.end(self._incompatible)
            return
        made.deadline = self._loop.call_later(timeout_s, made.give_up)
        if self._connection is not None:
            self._connection.send(made.frame)

    async def _serve(self) -> None:
        context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        stopping = asyncio.create_task(self._stop.wait())
        connecting = asyncio.create_task(self._keep_connected(context))
        try:
            await asyncio.wait({stopping, connecting}, return_when=asyncio.FIRST_COMPLETED)
            if connecting.done():
                connecting.result()
        finally:
            for task in (stopping, connecting):
                task.cancel()
            await asyncio.gather(stopping, connecting, return_exceptions=True)
            context.destroy(linger=0)

    async def _keep_connected(self, context: zmq.Context[zmq.Socket[bytes]]) -> None:
        while True:
            address = read_address(self.data)
            if address is not None:
                try:
                    await self._talk(context, address)
                except (WireError, NodeRefused, zmq.ZMQError, TimeoutError) as error:
                    log.warning("local link: %s", str(error) or "the node does not say hello")
            await asyncio.sleep(RETRY_S)

    async def _talk(self, context: zmq.Context[zmq.Socket[bytes]], address: _Address) -> None:
        """One connection's life: it says hello, and lasts until the node goes away."""
        if not overlap(PROTOCOLS, address.protocols):
            self._incompatible = _cannot_work_with(address.protocols)
            self._fail_all(self._incompatible)
            return
        self._incompatible = None
        connection = _Connection(context, self._receive)
        try:
            connection.open(address)
            connection.send(VERSION + call(_HELLO_ID, _HELLO))
            await asyncio.wait({connection.ended}, timeout=self.timeouts.handshake_s)
            if not self.connected and not connection.ended.done():
                raise TimeoutError
            await connection.ended
        finally:
            was_connected, self._connection = self.connected, None
            connection.close()
            if was_connected:
                self._emit(LinkChanged(connected=False))

    def _receive(self, connection: _Connection, reply: Reply) -> None:
        if connection is not self._connection:
            self._greeted(connection, reply)
        elif reply.number == 0:
            self._hear(reply.answer)
        elif (waiting := self._calls.get(reply.number)) is not None:
            waiting.end(_outcome(waiting.request, reply))

    def _greeted(self, connection: _Connection, reply: Reply) -> None:
        """Subscribe, and send what waits. Raises NodeRefused, WireError."""
        if reply.number != _HELLO_ID or reply.refusal is not None:
            raise NodeRefused(
                "bad_reply", _("The node refused this app."), next_step=_("Update LMS Desktop.")
            )
        self.node = read_answer(_HELLO, reply.answer)
        connection.send(VERSION + call(_SUBSCRIBE_ID, Subscribe()))
        for waiting in self._calls.copy().values():
            if waiting.deadline is not None:
                connection.send(waiting.frame)
        self._connection = connection
        self._emit(LinkChanged(connected=True))
        self._emit(Changed(EVERYTHING, 0))

    def _hear(self, news: msgspec.Raw) -> None:
        try:
            event = decode(local.Event, bytes(news), limit=MAX_MESSAGE)
        except WireError as error:
            log.info("local link: an event of another version: %s", error)
            return
        match event:
            case Changed() | ItemChanged() | StatusChanged():
                self._emit(event)
            case Resync():
                self._emit(Changed(EVERYTHING, 0))
            case _:
                log.warning("local link: the node did not understand: %s", event)

    def _fail_all(self, error: IncompatibleNode | NodeUnreachable) -> None:
        for waiting in self._calls.copy().values():
            waiting.end(error)

    def _emit(self, event: Event) -> None:
        for subscriber in list(self._subscribers):
            try:
                subscriber(event)
            except Exception:
                log.exception("a subscriber of the local link failed")


def _outcome(request: Request[Any], reply: Reply) -> object:
    """The answer to a request, or the error to raise."""
    if reply.refusal is not None:
        return NodeRefused(reply.refusal.code, overheard(reply.refusal.words))
    try:
        return read_answer(request, reply.answer)
    except WireError as error:
        log.warning("local link: %s", error)
        return _bad_reply(type(request).__name__)
    except Exception as fault:  # of ours: the caller tells it
        return fault


def _bad_reply(asked: str) -> NodeRefused:
    return NodeRefused(
        "bad_reply",
        _("The node answered {asked} in another form.").format(asked=asked),
        next_step=_("Update LMS Desktop on this computer."),
    )


def overlap(ours: tuple[int, int], theirs: tuple[int, int]) -> bool:
    """Whether two ranges of protocol versions, each (lowest, highest), have one in common."""
    return max(ours[0], theirs[0]) <= min(ours[1], theirs[1])


def other_version(node: NodeInfo | None) -> str:
    """What to tell once where the node is of another version than this app, though they work together; empty
    where it is of the same."""
    if node is None or node.version == __version__:
        return ""
    return _(
        "This app is version {app}, the LMS Desktop service on this computer {node}. They work together; "
        "update the older one when you can."
    ).format(app=__version__, node=node.version)


def _cannot_work_with(theirs: tuple[int, int]) -> IncompatibleNode:
    if theirs[0] > PROTOCOLS[1]:
        return IncompatibleNode(
            _("This app is older than the LMS Desktop service here, and they cannot work together."),
            next_step=_("Close the app, install the service's version of it, and open it again."),
        )
    return IncompatibleNode(
        _("The LMS Desktop service here is older than this app, and they cannot work together."),
        next_step=_(
            "Install the app's version of the service; where that was just done, restart the computer."
        ),
    )


def _unreachable(verb: str = "") -> NodeUnreachable:
    return NodeUnreachable(
        _("The LMS Desktop service on this computer does not answer."),
        where=verb,
        next_step=_("What you saved is kept. Wait a moment and try again, or restart the service."),
    )
