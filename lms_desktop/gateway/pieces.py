"""Holds chunks while they cross a device's connection in pieces (see `protocol.gateway`)."""

import asyncio
from typing import Final

from lms_desktop.gateway.limits import BoundedDict

MAX_CHUNKS: Final = 3
MAX_IDLE_S: Final = 300.0


class PieceBuffer:
    """Buffers the pieces of the last few file chunks that a student is uploading, or is downloading.

    The buffer is emptied `MAX_IDLE_S` seconds after the last piece was added.
    """

    def __init__(self) -> None:
        self._chunks: BoundedDict[bytes, dict[int, bytes]] = BoundedDict(MAX_CHUNKS)
        self._timer: asyncio.TimerHandle | None = None

    def put(self, digest: bytes, index: int, piece: bytes) -> None:
        """Store a piece of the chunk `digest`. A full buffer drops the least recently updated chunk."""
        self._chunks[digest] = self.get(digest) | {index: piece}
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(MAX_IDLE_S, self._chunks.clear)

    def get(self, digest: bytes) -> dict[int, bytes]:
        """Return a chunk's pieces by index."""
        return self._chunks.get(digest, {})

    def take(self, digest: bytes) -> bytes:
        """Remove a chunk's pieces and return them joined."""
        pieces = self._chunks.pop(digest, {})
        return b"".join(pieces[index] for index in sorted(pieces))
