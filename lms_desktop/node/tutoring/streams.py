"""In-memory streams of answer updates, each read at its own pace by one app or peer.

A stream ends with exactly one terminal update.
"""

import asyncio
import time
from collections.abc import Sequence

from lms_desktop.protocol.tutor import AnswerFailed, AnswerSigned, AnswerUpdate, WorkerBusy

TERMINAL_UPDATES = (AnswerSigned, AnswerFailed, WorkerBusy)
RETENTION_S = 600.0
MAX_ENDED_STREAMS = 512


class AnswerStream:
    """The updates of one question, readable only by machine `owner`.

    Attributes:
        polled_at: When it was last read, in monotonic seconds.
        ended_at: When its terminal update arrived, or None.
    """

    def __init__(self, question_id: bytes, owner: int, author: int) -> None:
        self.author = author
        self.id = question_id
        self.owner = owner
        self.polled_at = time.monotonic()
        self.ended_at: float | None = None
        self._messages: list[AnswerUpdate] = []
        self._readers: set[asyncio.Event] = set()

    def add(self, message: AnswerUpdate) -> None:
        """Append an update, unless the stream has ended."""
        if self.ended_at is not None:
            return
        self._messages.append(message)
        if isinstance(message, TERMINAL_UPDATES):
            self.ended_at = time.monotonic()
        self.wake()

    def wake(self) -> None:
        """Wake all waiting readers."""
        for reader in self._readers:
            reader.set()

    def after(self, cursor: int) -> tuple[AnswerUpdate, ...]:
        """Return all but the first `cursor` updates, and mark the stream as polled."""
        self.polled_at = time.monotonic()
        return tuple(self._messages[cursor:])


class StreamRegistry:
    """Streams by question ID. The newest 512 ended streams are retained for ten minutes."""

    def __init__(self) -> None:
        self._streams: dict[bytes, AnswerStream] = {}

    def open(self, question_id: bytes, owner: int, author: int) -> AnswerStream:
        """Create and register a stream."""
        stream = self._streams[question_id] = AnswerStream(question_id, owner, author)
        return stream

    def get(self, question_id: bytes, owner: int) -> AnswerStream | None:
        """Return a question's stream, or None unless it belongs to `owner`."""
        stream = self._streams.get(question_id)
        return stream if stream is not None and stream.owner == owner else None

    def remove(self, question_id: bytes) -> None:
        """Remove a stream and wake its readers."""
        self._streams.pop(question_id).wake()

    def __contains__(self, question_id: bytes) -> bool:
        return question_id in self._streams

    def sweep(self) -> None:
        """Remove ended streams that exceed the retention limits."""
        now = time.monotonic()
        ended = sorted(
            (stream.ended_at, stream.id) for stream in self._streams.values() if stream.ended_at is not None
        )
        for position, (ended_at, question_id) in enumerate(ended):
            if now - ended_at > RETENTION_S or len(ended) - position > MAX_ENDED_STREAMS:
                del self._streams[question_id]


async def wait_for_updates(streams: Sequence[tuple[AnswerStream, int]], wait_s: float) -> None:
    """Wait up to `wait_s` seconds for any (stream, cursor) pair to have unread updates."""
    reader = asyncio.Event()
    for stream, _ in streams:
        stream._readers.add(reader)
    try:
        if any(stream.after(cursor) for stream, cursor in streams):
            return
        async with asyncio.timeout(wait_s):
            await reader.wait()
    except TimeoutError:
        return
    finally:
        for stream, _ in streams:
            stream._readers.discard(reader)
            stream.polled_at = time.monotonic()
