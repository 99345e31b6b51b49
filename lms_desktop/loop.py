"""ZeroMQ sockets on an asyncio loop, which has to be a selector's; without zmq.asyncio, which halves
throughput.

A socket's FD is edge-triggered: it becomes readable once for many messages, and sending may swallow the edge.
So a reader drains with NOBLOCK until nothing is left, and looks at EVENTS again after sending.
"""

import asyncio
import logging
import os
from collections.abc import Callable
from typing import cast

import zmq

DRAIN_LIMIT = 256
"""Messages, or frames of long ones, that one socket may deliver before the others get their turn."""
POLLIN = int(zmq.POLLIN)  # a plain number: combining flags of pyzmq's enum costs microseconds
_log = logging.getLogger(__name__)


def selector_loop() -> asyncio.SelectorEventLoop:
    """A new loop, for as many sockets as the system has."""
    if os.name == "nt":
        from lms_desktop.windows.selecting import Selector

        return asyncio.SelectorEventLoop(Selector())
    return asyncio.SelectorEventLoop()


class SocketReader:
    """Calls `receive()` for each waiting message; `receive` raises zmq.Again when there is none.

    Whatever else it raises goes to the log, and the next message is read: no edge would tell of it.
    """

    def __init__(
        self, loop: asyncio.AbstractEventLoop, socket: zmq.Socket[bytes], receive: Callable[[], None]
    ) -> None:
        self._loop = loop
        self._socket = socket
        self._receive = receive
        self._planned = False
        self._closed = False
        self._descriptor = cast(int, socket.getsockopt(zmq.FD))
        loop.add_reader(self._descriptor, self._drain)
        self.recheck()

    def recheck(self) -> None:
        """To be called after sending on the socket."""
        if not self._planned and not self._closed and events(self._socket) & POLLIN:
            self._planned = True
            self._loop.call_soon(self._drain)

    def close(self) -> None:
        """Stop reading and close the socket."""
        if not self._closed:
            self._closed = True
            self._loop.remove_reader(self._descriptor)
            self._socket.close(linger=0)

    def _drain(self) -> None:
        self._planned = False
        try:
            for _ in range(DRAIN_LIMIT):
                if self._closed:
                    return
                self._receive()
        except zmq.Again:
            return
        except Exception:
            if self._socket.closed:
                raise
            _log.exception("a message could not be handled")
        self._planned = True
        self._loop.call_soon(self._drain)


def events(socket: zmq.Socket[bytes]) -> int:
    """POLLIN and POLLOUT as they are now; a dialer has POLLOUT only while it is connected."""
    return cast(int, socket.getsockopt(zmq.EVENTS))
