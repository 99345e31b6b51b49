"""Lets one storage node start on a blob before the others, which then copy from it.

The blob therefore crosses its author's link about once. All authors' machines choose the same node, so that
its queue orders all their uploads (`blobs.upload_scheduler`).
"""

import asyncio
import contextlib
import time
from typing import Final

from lms_desktop.node.blobs.upload_scheduler import MAX_WAIT_S
from lms_desktop.node.machine.timeouts import Timeouts

MAX_STANDSTILL_S: Final = MAX_WAIT_S + 5.0
"""How long the first storage node may report no progress before the others are asked too.

It is a little more than the longest wait in that node's upload queue.
"""
FOLLOWER_POLL_S: Final = 3.0


class FirstCopy:
    """Tracks which storage node receives one blob from this machine.

    The others are held back until that node has the blob, fails or falls silent.

    Args:
        node: The chosen storage node, or None if some storage node already has the blob.
        is_pipelined: Let the other nodes start as soon as the chosen one has any data. This machine then
            refers their requests to the chosen node, instead of sending each chunk again.
    """

    def __init__(self, node: int | None, timeouts: Timeouts, *, is_pipelined: bool) -> None:
        self._node = node
        self._timeouts = timeouts
        self._is_pipelined = is_pipelined
        self._released = asyncio.Event()
        self._ended = asyncio.Event()
        self._done: int | None = None
        self._release_at = time.monotonic() + timeouts.first_copy_silence_s
        self._push_after = 0.0
        if node is None:
            self.on_stored()

    async def wait(self, node: int) -> None:
        """Wait until this storage node may be asked to store the blob."""
        while node != self._node and not self._released.is_set():
            if time.monotonic() >= self._release_at:
                self._released.set()
            await _wait_for(self._released, self._release_at - time.monotonic())

    async def pause(self, node: int) -> None:
        """Wait before polling a storage node again, unless it is the one chosen to receive the blob first."""
        if node != self._node:
            await _wait_for(self._ended, FOLLOWER_POLL_S)

    def claim_push(self, node: int) -> bool:
        """Return whether to push chunks to this storage node, which is so only for the chosen node.

        If there is no chosen node any more, for example because it failed, this node can take its place.
        """
        if self._node is None and time.monotonic() >= self._push_after:
            self._node = node
        return node == self._node

    def on_progress(self, node: int, done: int) -> None:
        """Record that a storage node has `done` bytes of the blob."""
        if node == self._node and (self._done is None or done > self._done):
            self._done = done
            self._release_at = time.monotonic() + MAX_STANDSTILL_S
            if done and self._is_pipelined:
                self._released.set()

    def on_failure(self, node: int) -> None:
        """Record that a request to a storage node failed."""
        if node == self._node:
            self._end()

    def on_stored(self) -> None:
        """Record that a storage node has the whole blob.

        The other storage nodes get time to copy the blob from there before this machine pushes it to them.
        """
        self._push_after = time.monotonic() + self._timeouts.blob_stall_timeout_s
        self._end()

    def _end(self) -> None:
        self._node = None
        self._released.set()
        self._ended.set()


async def _wait_for(event: asyncio.Event, timeout_s: float) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await event.wait()
