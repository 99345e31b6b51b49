"""What each question has led to so far: a list of messages that one app, or one other machine, reads at its
pace.

The last one, and no other, ends the question.
"""

import asyncio
import time
from collections.abc import Sequence

from lms_desktop.protocol.tutor import Answered, Busy, Failed, Update

ENDS = (Answered, Failed, Busy)
KEPT_S = 600.0
KEPT = 512


class Stream:
    """The messages of one question for `owner`, the machine that asked. `polled` is when it last looked,
    `ended` when the last one came (monotonic seconds)."""

    def __init__(self, ask_id: bytes, owner: int) -> None:
        self.id = ask_id
        self.owner = owner
        self.polled = time.monotonic()
        self.ended: float | None = None
        self._messages: list[Update] = []
        self._readers: set[asyncio.Event] = set()

    def add(self, message: Update) -> None:
        """One more message. Nothing follows the last: it is not added."""
        if self.ended is not None:
            return
        self._messages.append(message)
        if isinstance(message, ENDS):
            self.ended = time.monotonic()
        self.wake()

    def wake(self) -> None:
        """Let who waits for news look again."""
        for reader in self._readers:
            reader.set()

    def after(self, number: int) -> tuple[Update, ...]:
        """The messages that follow the first `number`."""
        self.polled = time.monotonic()
        return tuple(self._messages[number:])


class Streams:
    """The streams by the id of their question; those that ended are kept for ten minutes, the latest 512."""

    def __init__(self) -> None:
        self._streams: dict[bytes, Stream] = {}

    def open(self, ask_id: bytes, owner: int) -> Stream:
        """A new stream."""
        stream = self._streams[ask_id] = Stream(ask_id, owner)
        return stream

    def get(self, ask_id: bytes, owner: int) -> Stream | None:
        """The stream of that question, if that machine asked it: the ids are its secrets."""
        stream = self._streams.get(ask_id)
        return stream if stream is not None and stream.owner == owner else None

    def forget(self, ask_id: bytes) -> None:
        """Know this one no more; who reads it is told at once."""
        self._streams.pop(ask_id).wake()

    def __contains__(self, ask_id: bytes) -> bool:
        return ask_id in self._streams

    def sweep(self) -> None:
        """Forget what ended long ago."""
        now = time.monotonic()
        ended = sorted(
            (stream.ended, stream.id) for stream in self._streams.values() if stream.ended is not None
        )
        for place, (when, ask_id) in enumerate(ended):
            if now - when > KEPT_S or len(ended) - place > KEPT:
                del self._streams[ask_id]


async def news(streams: Sequence[tuple[Stream, int]], wait_s: float) -> None:
    """Return when one of the streams has more than that many messages, or after `wait_s`."""
    reader = asyncio.Event()
    for stream, _ in streams:
        stream._readers.add(reader)
    try:
        if any(stream.after(number) for stream, number in streams):
            return
        async with asyncio.timeout(wait_s):
            await reader.wait()
    except TimeoutError:
        return
    finally:
        for stream, _ in streams:
            stream._readers.discard(reader)
            stream.polled = time.monotonic()
