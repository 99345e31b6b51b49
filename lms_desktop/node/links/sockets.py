"""The node's ZeroMQ sockets: how they are made, how to listen with one, and how to notice a broken
connection."""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import cast

import zmq

from lms_desktop.loop import SocketReader
from lms_desktop.node.errors import PeerError, PortInUse
from lms_desktop.protocol.calls import MAX_ENCRYPTED
from lms_desktop.trust.primitives import CurveKeys

MAX_FRAMES = 3
"""Of a message between machines: its sender's route, a header and a body."""
NOBLOCK = int(zmq.NOBLOCK)  # as plain numbers: combining flags of pyzmq's enum costs microseconds
SNDMORE = int(zmq.SNDMORE) | NOBLOCK
Context = zmq.Context[zmq.Socket[bytes]]


def listener(
    context: Context,
    keys: CurveKeys,
    domain: bytes,
    address: str,
    *,
    high_water: int,
) -> zmq.Socket[bytes]:
    """A bound ROUTER that admits whom the ZAP handler of this context lets in, and nobody when there is none.

    Raises PortInUse when the address cannot be bound.
    """
    socket = context.socket(zmq.ROUTER)
    _bound(socket, high_water)
    socket.setsockopt(zmq.ROUTER_MANDATORY, 1)
    socket.setsockopt(zmq.ROUTER_HANDOVER, 0)
    socket.setsockopt(zmq.CURVE_SERVER, 1)
    socket.setsockopt(zmq.CURVE_SECRETKEY, keys.seed)
    socket.setsockopt(zmq.ZAP_DOMAIN, domain)
    socket.setsockopt(zmq.ZAP_ENFORCE_DOMAIN, 1)
    try:
        socket.bind(address)
    except zmq.ZMQError as error:
        socket.close(linger=0)
        raise PortInUse(
            f"This node cannot listen: {zmq.strerror(error.errno or 0).lower()}",
            where=address,
            next_step="Stop the program that uses the port, or choose another one (--port, --files-port).",
        ) from error
    return socket


def dialer(
    context: Context,
    keys: CurveKeys,
    server_key: bytes,
    address: str,
    *,
    high_water: int,
    probe: bool = False,
) -> zmq.Socket[bytes]:
    """A DEALER that keeps connecting to the one server whose key is pinned, ever more rarely while it
    fails. Raises PeerError (`unreachable`) for what is no address: machines choose what they say of
    themselves. With `probe`, each new connection starts with an empty message."""
    socket = context.socket(zmq.DEALER)
    _bound(socket, high_water)
    socket.setsockopt(zmq.IMMEDIATE, 1)
    socket.setsockopt(zmq.PROBE_ROUTER, int(probe))
    socket.setsockopt(zmq.RECONNECT_IVL, 200)
    socket.setsockopt(zmq.RECONNECT_IVL_MAX, 10_000)
    socket.setsockopt(zmq.CURVE_SERVERKEY, server_key)
    socket.setsockopt(zmq.CURVE_PUBLICKEY, keys.public)
    socket.setsockopt(zmq.CURVE_SECRETKEY, keys.seed)
    try:
        socket.connect(address)
    except zmq.ZMQError as error:
        socket.close(linger=0)
        raise PeerError(
            "unreachable",
            f"This is no address to connect to: {error.strerror}",
            where=address,
            next_step="Restart that machine's node with an address of its own (--host).",
        ) from error
    return socket


def _bound(socket: zmq.Socket[bytes], high_water: int) -> None:
    """What every socket has: bounds on messages and queues, deadlines on handshakes and silence.

    Silence is the system's to notice, not ZeroMQ's heartbeats': one of them can end the whole process (an
    assertion of libzmq 4.3.5).
    """
    socket.setsockopt(zmq.LINGER, 0)
    socket.setsockopt(zmq.MAXMSGSIZE, MAX_ENCRYPTED)
    socket.setsockopt(zmq.SNDHWM, high_water)
    socket.setsockopt(zmq.RCVHWM, high_water)
    socket.setsockopt(zmq.HANDSHAKE_IVL, 5_000)
    socket.setsockopt(zmq.TCP_KEEPALIVE, 1)
    socket.setsockopt(zmq.TCP_KEEPALIVE_IDLE, 2)
    socket.setsockopt(zmq.TCP_KEEPALIVE_INTVL, 2)
    socket.setsockopt(zmq.TCP_KEEPALIVE_CNT, 2)
    socket.setsockopt(zmq.TCP_MAXRT, 6_000)


def receive_two(socket: zmq.Socket[bytes]) -> tuple[bytes, bytes] | None:
    """The next message of two frames; None for one of more. Raises zmq.Again.

    On the hottest path: `recv_multipart` takes three times as long.
    """
    first = socket.recv(NOBLOCK)
    second = socket.recv(NOBLOCK)
    if not socket.getsockopt(zmq.RCVMORE):
        return first, second
    while socket.getsockopt(zmq.RCVMORE):
        socket.recv(NOBLOCK)
    return None


def send(socket: zmq.Socket[bytes], frames: Sequence[bytes]) -> bool:
    """Hand over a message without waiting; False where there is no connection or its queue is full."""
    try:
        for frame in frames[:-1]:
            socket.send(frame, SNDMORE)
        socket.send(frames[-1], NOBLOCK)
    except zmq.ZMQError as error:
        if error.errno in (zmq.EAGAIN, zmq.EHOSTUNREACH):
            return False
        raise
    return True


class Listener:
    """A ROUTER on one port that can be bound anew, and that waits a little for room before it gives an answer
    up."""

    PATIENCE_S = 5.0

    def __init__(
        self,
        context: Context,
        loop: asyncio.AbstractEventLoop,
        keys: CurveKeys,
        domain: bytes,
        address: str,
        queue: int,
        receive: Callable[["Listener"], None],
    ) -> None:
        self._loop = loop
        self._receive = receive
        self._context = context
        self._keys = keys
        self._domain = domain
        self._queue = queue
        self._binding = asyncio.Lock()
        self._open(address)
        self.address = cast(bytes, self.socket.getsockopt(zmq.LAST_ENDPOINT)).rstrip(b"\0").decode("ascii")

    def _open(self, address: str) -> None:
        self.socket = listener(self._context, self._keys, self._domain, address, high_water=self._queue)
        self._is_overlong = False
        self._reader = SocketReader(self._loop, self.socket, self._next)

    def _next(self) -> None:
        if self._is_overlong:
            self._is_overlong = self.socket.recv(NOBLOCK, copy=False).more
        else:
            self._receive(self)

    def receive(self) -> list[zmq.Frame]:
        """The next message's frames, at least one; of a longer message than machines send one too many, and
        the rest is dropped bit by bit. Raises zmq.Again.

        On the hottest path: `recv_multipart` asks the socket after each frame, and takes twice as long.
        """
        frames = [self.socket.recv(NOBLOCK, copy=False)]
        while frames[-1].more and len(frames) <= MAX_FRAMES:
            frames.append(self.socket.recv(NOBLOCK, copy=False))
        self._is_overlong = frames[-1].more
        return frames

    async def rebind(self) -> None:
        """Drop all connections and listen at the same address again. Raises PortInUse after 5 s of trying."""
        async with self._binding:
            self._reader.close()
            give_up = self._loop.time() + self.PATIENCE_S
            while True:
                try:
                    self._open(self.address)
                    return
                except PortInUse:
                    if self._loop.time() > give_up:
                        raise
                await asyncio.sleep(0.01)  # libzmq closes the old socket in a thread of its own

    def recheck(self) -> None:
        """To be called after sending on the socket."""
        self._reader.recheck()

    def close(self) -> None:
        self._reader.close()

    async def send(self, frames: Sequence[bytes]) -> bool:
        """Send an answer; False when its receiver is gone or takes nothing for 5 s."""
        give_up = self._loop.time() + self.PATIENCE_S
        while not self.socket.closed:
            try:
                self.socket.send_multipart(frames, zmq.NOBLOCK)
                self._reader.recheck()
                return True
            except zmq.Again:
                if self._loop.time() > give_up:
                    return False
                await asyncio.sleep(0.01)
            except zmq.ZMQError as error:
                if error.errno == zmq.EHOSTUNREACH:
                    return False
                raise
        return False


class Watch:
    """Calls `on_broken` at once with the machine to which a connection broke: the system of a killed process
    says so in milliseconds. That of a stopped or unplugged one says nothing; its silence is for timeouts to
    judge. `add` and `remove` around a socket's use."""

    def __init__(self, loop: asyncio.AbstractEventLoop, on_broken: Callable[[int], None]) -> None:
        self._loop = loop
        self._on_broken = on_broken
        self._watched: dict[int, tuple[zmq.Socket[bytes], SocketReader]] = {}

    def add(self, machine: int, dialled: zmq.Socket[bytes]) -> None:
        """Watch this connection to a machine, if none to it is watched."""
        if machine not in self._watched:
            monitor = dialled.get_monitor_socket(zmq.EVENT_DISCONNECTED)
            reader = SocketReader(self._loop, monitor, partial(self._receive, machine, monitor))
            self._watched[machine] = dialled, reader

    def remove(self, machine: int) -> None:
        """Stop watching, before the connection is closed."""
        watched = self._watched.pop(machine, None)
        if watched is not None:
            dialled, reader = watched
            dialled.disable_monitor()  # first: libzmq may wait for ever otherwise
            reader.close()

    def _receive(self, machine: int, monitor: zmq.Socket[bytes]) -> None:
        monitor.recv_multipart(zmq.NOBLOCK)
        self._on_broken(machine)
