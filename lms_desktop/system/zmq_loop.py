"""Read ZeroMQ sockets on an asyncio selector loop, at twice the throughput of `zmq.asyncio`.

A socket's FD is edge-triggered: one edge can cover many messages, and sending or reading EVENTS can consume
the edge. Readers must therefore drain with NOBLOCK, and call `SocketReader.recheck` after either.
"""

import asyncio
import logging
import os
import time
from collections.abc import Callable
from typing import cast

import zmq

DRAIN_LIMIT = 256
"""Maximum messages (or frames of multipart messages) read from one socket per loop iteration."""
DRAIN_BUDGET_S = 0.01
"""Maximum time spent on one socket per loop iteration. A ROUTER fair-queues its peers."""
POLLIN = int(zmq.POLLIN)  # bitwise operations on pyzmq's enum cost microseconds
_log = logging.getLogger(__name__)


def new_selector_loop() -> asyncio.SelectorEventLoop:
    """Create an event loop that is not subject to the `select` socket limit on Windows."""
    if os.name == "nt":
        from lms_desktop.system.windows.selector import WinsockSelector

        return asyncio.SelectorEventLoop(WinsockSelector())
    return asyncio.SelectorEventLoop()


class SocketReader:
    """Calls `receive()` for each queued message until it raises `zmq.Again`.

    Other exceptions are logged and reading continues, since queued messages trigger no further edge.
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
        self._drain_scheduled = False
        self._closed = False
        self._descriptor = cast(int, socket.getsockopt(zmq.FD))
        loop.add_reader(self._descriptor, self._on_readable)
        self.recheck()

    def recheck(self) -> None:
        """Schedule a read if messages are queued. Call it after each send and each `socket_events`."""
        if not self._drain_scheduled and not self._closed and socket_events(self._socket) & POLLIN:
            self._drain_scheduled = True
            self._loop.call_soon(self._drain)

    def close(self) -> None:
        """Stop reading and close the socket."""
        if not self._closed:
            self._closed = True
            self._loop.remove_reader(self._descriptor)
            self._socket.close(linger=0)

    def _on_readable(self) -> None:
        if not self._drain_scheduled:  # otherwise the socket would be drained twice in one iteration
            self._drain()

    def _drain(self) -> None:
        self._drain_scheduled = False
        deadline = self._now() + DRAIN_BUDGET_S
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
            _log.exception("failed to handle a message")
        self.recheck()  # reading EVENTS also makes libzmq notice peers that were idle until now


def socket_events(socket: zmq.Socket[bytes]) -> int:
    """Return the current POLLIN and POLLOUT flags. An outgoing socket has POLLOUT only while connected."""
    return cast(int, socket.getsockopt(zmq.EVENTS))
