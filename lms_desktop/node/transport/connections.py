"""Closes one peer's incoming connections without disturbing the others.

A ZeroMQ ROUTER cannot disconnect a single peer, but each message names the TCP socket it arrived on
(`ZMQ_SRCFD`). Shutting that socket down looks like a hang-up to libzmq, which then closes it as usual.
Peers send an empty probe when they connect (`ZMQ_PROBE_ROUTER`), so idle connections are known too.

On Windows, where libzmq has crashed, the port is rebound instead.
"""

import contextlib
import os
import socket
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import zmq

_SRCFD = int(zmq.SRCFD)


class _PeerConnection(NamedTuple):
    key: bytes
    routing_id: bytes
    remote_address: object


class IncomingConnections:
    """The connections to one listening port, by file descriptor. Descriptor reuse bounds the table."""

    def __init__(self, port: int) -> None:
        self._port = port
        self._connections: dict[int, _PeerConnection] = {}

    def record(self, key: bytes, frames: Sequence[zmq.Frame]) -> None:
        """Remember the connection of a ROUTER message that was authenticated with this CURVE key."""
        descriptor = frames[-1].get(_SRCFD)
        routing_id = frames[0].bytes
        known = self._connections.get(descriptor)
        if known is None or known.key != key or known.routing_id != routing_id:
            with contextlib.suppress(OSError), _borrow(descriptor) as tcp:
                # A queued message can outlive its connection, and another peer may have the descriptor now.
                remote_address = tcp.getpeername()
                if remote_address[:1] == (frames[-1].get("Peer-Address"),):
                    self._connections[descriptor] = _PeerConnection(key, routing_id, remote_address)

    def close(self, key: bytes) -> bool:
        """Shut down every recorded connection of this CURVE key.

        Returns:
            False if one is still open, which happens only on Windows. The caller must rebind the port.
        """
        for descriptor in [fd for fd, connection in self._connections.items() if connection.key == key]:
            remote_address = self._connections.pop(descriptor).remote_address
            with contextlib.suppress(OSError), _borrow(descriptor) as tcp:
                # The descriptor may have been closed and reused since it was recorded.
                if tcp.getpeername() == remote_address and tcp.getsockname()[1:2] == (self._port,):
                    if os.name == "nt":
                        return False
                    tcp.shutdown(socket.SHUT_RDWR)
        return True


@contextlib.contextmanager
def _borrow(descriptor: int) -> Iterator[socket.socket]:
    # Not dup(): if the descriptor now belongs to SQLite, closing a duplicate would release its POSIX locks.
    tcp = socket.socket(socket.AF_INET, socket.SOCK_STREAM, 0, descriptor)
    try:
        yield tcp
    finally:
        tcp.detach()
