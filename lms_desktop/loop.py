"""ZeroMQ sockets on an asyncio loop, which has to be a selector's; without zmq.asyncio, which halves
throughput.

A socket's FD is edge-triggered: it becomes readable once for many messages, and sending may swallow the edge.
So a reader drains with NOBLOCK until nothing is left, and looks at EVENTS again after sending.
"""

import asyncio
import logging
import os
import time
from collections.abc import Callable
from typing import cast

import zmq

DRAIN_LIMIT = 256
"""Messages, or frames of long ones, that one socket may deliver before the others get their turn."""
DRAIN_S = 0.01
"""How long one socket may deliver in one loop iteration. A ROUTER takes its peers' messages in turn."""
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
        self,
        loop: asyncio.AbstractEventLoop,
        socket: zmq.Socket[bytes],
        receive: Callable[[], None],
        now: Callable[[], float] = time.perf_counter,
    ) -> None:
        self._loop = loop
        self._socket = socket
        self._receive = receive
        self._now = now
        self._planned = False
        self._closed = False
        self._descriptor = cast(int, socket.getsockopt(zmq.FD))
        loop.add_reader(self._descriptor, self._on_readable)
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

    def _on_readable(self) -> None:
        if not self._planned:  # otherwise the socket would be drained twice in one iteration
            self._drain()

    def _drain(self) -> None:
        self._planned = False
        deadline = self._now() + DRAIN_S
        try:
            for _ in range(DRAIN_LIMIT):
                if self._closed:
                    return
                self._receive()
                if self._now() >= deadline:
                    break
        except zmq.Again:
            return
        except Exception:
            if self._socket.closed:
                raise
            _log.exception("a message could not be handled")
        self.recheck()  # reading EVENTS also makes libzmq notice peers that were idle until now


def events(socket: zmq.Socket[bytes]) -> int:
    """POLLIN and POLLOUT as they are now; a dialer has POLLOUT only while it is connected."""
    return cast(int, socket.getsockopt(zmq.EVENTS))
