"""Shows a running program's output a little at a time, and skips what would scroll away."""

import asyncio
from collections import deque
from itertools import groupby
from typing import NamedTuple

from PySide6.QtCore import QObject, QTimer
from PySide6.QtGui import QTextCursor

from lms_desktop.i18n import _
from lms_desktop.views.programming.console import MAX_LINES, OutputView, split_lines

MAX_WAITING_CHARS = 500_000
_STEP_LINES = 200
_STEP_CHARS = 4_000
_STEP_INTERVAL_MS = 10


class _OutputLine(NamedTuple):
    text: str
    colour: str


class PacedOutput(QObject):
    """A queue in front of an `OutputView`. Laying out text takes far longer than printing it."""

    def __init__(self, view: OutputView) -> None:
        super().__init__(view)
        self._view = view
        self._lines: deque[_OutputLine] = deque()
        self._chars = 0
        self._has_skipped = False
        self._is_empty = asyncio.Event()
        self._is_empty.set()
        self._timer = QTimer(self, singleShot=True, interval=_STEP_INTERVAL_MS)
        self._timer.timeout.connect(self._show_some)

    def clear(self) -> None:
        self._lines.clear()
        self._chars = 0
        self._has_skipped = False
        self._is_empty.set()
        self._view.clear()

    def write(self, text: str, colour: str) -> None:
        """Append text in a colour of the palette."""
        tail = "\n".join(text[-MAX_WAITING_CHARS - 1 :].rsplit("\n", MAX_LINES + 2)[-MAX_LINES - 2 :])
        self._lines += (_OutputLine(line, colour) for line in split_lines(tail))
        self._chars += len(tail)
        while len(self._lines) > MAX_LINES or self._chars > MAX_WAITING_CHARS:
            self._take()
            self._has_skipped = True
        self._is_empty.clear()
        if not self._timer.isActive():
            self._show_some()

    async def drain(self) -> None:
        """Wait until the view has everything."""
        await self._is_empty.wait()

    def _take(self) -> _OutputLine:
        line = self._lines.popleft()
        self._chars -= len(line.text)
        return line

    def _show_some(self) -> None:
        lines: list[_OutputLine] = []
        if self._has_skipped:
            self._has_skipped = False
            lines.append(_OutputLine("\n{}\n".format(_("[Some output is skipped here.]")), "muted"))
        enough = self._chars - _STEP_CHARS
        while self._lines and len(lines) < _STEP_LINES and self._chars > enough:
            lines.append(self._take())
        if lines:
            cursor = QTextCursor(self._view.document())
            cursor.beginEditBlock()  # The text is then laid out once.
            for colour, group in groupby(lines, lambda line: line.colour):
                self._view.write("".join(line.text for line in group), colour)
            cursor.endEditBlock()
            self._view.moveCursor(QTextCursor.MoveOperation.End)
            self._timer.start()
        if not self._lines:
            self._is_empty.set()
