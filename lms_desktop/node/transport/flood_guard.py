"""Protection against floods that socket options cannot limit.

A peer that exceeds its usage limit (see `usage`) is banned for a minute and named in an alarm.

libzmq limits the frame size and the number of complete messages, but version 4.3.5 can still be made to
buffer unlimited data until the connection closes. If this process grows far beyond its normal size,
connections are therefore dropped, least trusted first. Legitimate clients reconnect within a second.
"""

import asyncio
import ctypes
import logging
import sys
import time
from collections.abc import Callable
from functools import partial

import psutil

from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.node.transport.peer_transport import FILES, UNTERMINATED, PeerTransport

MAX_MEMORY_GROWTH_BYTES = 256 << 20
"""About five times a node's normal memory use."""
CHECK_INTERVAL_S = 1.0
FREE_DELAY_S = 0.2
"""Time for libzmq's background threads to free the buffers of a closed connection."""
_log = logging.getLogger(__name__)


class FloodGuard:
    """A background task that monitors peer usage and process memory until it is closed.

    `on_failure` is called if a port cannot be rebound.
    """

    def __init__(
        self, transport: PeerTransport, server: LocalServer, on_failure: Callable[[Exception], None]
    ) -> None:
        self._transport = transport
        self._ports = (
            ("the files port", transport.dropped, partial(transport.rebind, FILES)),
            ("local clients", server.dropped, server.rebind),
            ("cluster peers", transport.dropped, transport.reset_connections),
        )
        self._on_failure = on_failure
        self._process = psutil.Process()
        self._task = asyncio.get_running_loop().create_task(self._watch())

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    async def _watch(self) -> None:
        baseline = self._rss_bytes()
        try:
            while True:
                await asyncio.sleep(seconds_to_next_tick(CHECK_INTERVAL_S))
                for key in self._transport.usage.pop_over_limit(time.monotonic()):
                    self._transport.ban(key)
                rss = self._rss_bytes()
                baseline = min(baseline, rss)
                if rss > baseline + MAX_MEMORY_GROWTH_BYTES and not await self._reduce_memory_to(
                    baseline + MAX_MEMORY_GROWTH_BYTES
                ):
                    baseline = self._rss_bytes()
                    _log.warning("memory use is still %d MB after dropping all connections", baseline >> 20)
        except Exception as error:  # A port may be left unbound, so the node must restart.
            self._on_failure(error)

    def _rss_bytes(self) -> int:
        return self._process.memory_info().rss

    async def _reduce_memory_to(self, limit_bytes: int) -> bool:
        """Drop groups of connections until memory use is within the limit. Return whether it is."""
        _trim_heap()
        if self._rss_bytes() <= limit_bytes:
            return True
        for source, dropped, drop in self._ports:
            before = self._rss_bytes()
            await drop()
            await asyncio.sleep(FREE_DELAY_S)
            _trim_heap()
            if self._rss_bytes() <= limit_bytes:
                if not dropped[UNTERMINATED]:  # Log only the first occurrence.
                    _log.warning(
                        "%d MB of unterminated messages were buffered; dropped connections from %s",
                        before - self._rss_bytes() >> 20,
                        source,
                    )
                dropped[UNTERMINATED] += 1
                return True
        return False


def _trim_heap() -> None:
    """Return freed memory to the OS. By default glibc releases only the top of a heap."""
    if sys.platform == "linux":
        trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
        if trim is not None:
            trim(0)
