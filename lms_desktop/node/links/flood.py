"""What ends a flood that no setting of a socket bounds.

A machine that costs this one more than any work of a school does (`costs`) is shut out for a minute, and
named to people.

libzmq limits the size of a frame and the number of whole messages, and yet (4.3.5) it can be made to hold
more and more for a connection, which it frees only when that ends. So where this process has grown by far
more than its work takes, connections are dropped: first those that the least is known of. Whoever means well
is back within a second.
"""

import asyncio
import ctypes
import logging
import sys
import time
from collections.abc import Callable
from functools import partial

import psutil

from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.transport import ENDLESS, FILES, PeerLinks
from lms_desktop.node.machine.loop import end, to_beat

ROOM = 256 << 20
"""Bytes by which a node may grow: five times what one takes."""
LOOK_S = 1.0
FREED_S = 0.2
"""libzmq frees what a connection held in threads of its own."""
_log = logging.getLogger(__name__)


class Flood:
    """Looks after what others cost this process, and its memory, until `close`; `on_failure` is told when a
    port could not be bound again."""

    def __init__(
        self, links: PeerLinks, server: LocalServer, on_failure: Callable[[Exception], None]
    ) -> None:
        self._links = links
        self._ports = (
            ("the files port", links.dropped, partial(links.rebind, FILES)),
            ("programs on this computer", server.dropped, server.rebind),
            ("machines of the school", links.dropped, links.connect_anew),
        )
        self._on_failure = on_failure
        self._process = psutil.Process()
        self._task = asyncio.get_running_loop().create_task(self._watch())

    async def close(self) -> None:
        await end(self._task)

    async def _watch(self) -> None:
        usual = self._held()
        try:
            while True:
                await asyncio.sleep(to_beat(LOOK_S))
                for key in self._links.costs.excessive(time.monotonic()):
                    self._links.shut_out(key)
                held = self._held()
                usual = min(usual, held)
                if held > usual + ROOM and not await self._shrinks_to(usual + ROOM):
                    usual = self._held()
                    _log.warning("this node's own work takes %d MB of memory", usual >> 20)
        except Exception as error:  # a port may be lost: the node has to begin again
            self._on_failure(error)

    def _held(self) -> int:
        return self._process.memory_info().rss

    async def _shrinks_to(self, bound: int) -> bool:
        """Whether this process comes to hold no more than that, if need be after connections were dropped."""
        _give_back()
        if self._held() <= bound:
            return True
        for whose, dropped, drop in self._ports:
            before = self._held()
            await drop()
            await asyncio.sleep(FREED_S)
            _give_back()
            if self._held() <= bound:
                if not dropped[ENDLESS]:  # the count tells of the others
                    _log.warning(
                        "%d MB came in messages without an end: the connections of %s were dropped",
                        before - self._held() >> 20,
                        whose,
                    )
                dropped[ENDLESS] += 1
                return True
        return False


def _give_back() -> None:
    """Return freed memory to the system: glibc keeps what does not lie at the end of a heap."""
    if sys.platform == "linux":
        trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
        if trim is not None:
            trim(0)
