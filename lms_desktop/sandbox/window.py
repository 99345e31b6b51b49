"""The sandbox subprocess's end of a turtle window: frames go to the app, and keys and clicks come back."""

import base64
import threading
import time
from collections.abc import Callable, Iterable

import msgspec

from lms_desktop.sandbox.drawing import DrawingLimits
from lms_desktop.sandbox.messages import MAX_WINDOW_EVENTS, RunEvent, WindowEvent

_FRAME_CHARS_PER_S = 4 << 20
_PICTURE_BYTES_PER_S = 200 << 20
_MIN_FRAME_CHARS = 2_000
"""The program waits in proportion to what it sends, so that it cannot send faster than the app reads."""
_LONGEST_WAIT_S = 1


class GuestWindow:
    """Answers a program's calls "drawing", "picture" and "window". Only `post` is for other threads."""

    def __init__(self, emit: Callable[[RunEvent], object]) -> None:
        self._emit = emit
        self._limits = DrawingLimits()
        self._events: list[WindowEvent] = []
        self._arrived = threading.Condition()

    def post(self, events: Iterable[WindowEvent]) -> None:
        """Keep the user's events until the program asks for them."""
        with self._arrived:
            for event in events:
                if self._events and event.kind == self._events[-1].kind == "move":
                    self._events.pop()
                self._events.append(event)
                self._arrived.notify()
            del self._events[:-MAX_WINDOW_EVENTS]

    def call(self, kind: str, text: str) -> str:
        """Raises `DrawingLimitError`."""
        if kind == "drawing":
            self._limits.check_frame(text)
            self._emit(RunEvent(kind, text))
            time.sleep(max(len(text), _MIN_FRAME_CHARS) / _FRAME_CHARS_PER_S)
            return ""
        if kind == "picture":
            return self._add_picture(base64.b64decode(text))
        return self._wait(float(text))

    def _add_picture(self, data: bytes) -> str:
        decoded = self._limits.add_picture(data)
        if decoded is None:
            return ""
        picture, pixels = decoded
        description = msgspec.json.encode(picture).decode()
        if pixels:
            self._emit(RunEvent("picture", description, pixels))
            time.sleep(len(pixels) / _PICTURE_BYTES_PER_S)
        return description

    def _wait(self, seconds: float) -> str:
        with self._arrived:
            if not self._events and seconds > 0:
                self._arrived.wait(min(seconds, _LONGEST_WAIT_S))
            events = self._events
            self._events = []
        return msgspec.json.encode(events).decode()
