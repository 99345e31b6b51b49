"""The app's asyncio loop, on Qt's."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextvars import Context
from typing import Any, Final

import qasync
from PySide6 import QtCore  # qasync takes the Qt that is loaded already

LONGEST_S: Final = 86_400.0
"""Qt counts a timer's ms in 31 bits: qasync's own loop ends a wait of 25 days with an OverflowError."""


class Loop(qasync.QEventLoop):
    """qasync's, for waits of any length. For a date use `tasks.Until`: the computer sleeps meanwhile."""

    def __init__(
        self, app: QtCore.QCoreApplication, *, longest_s: float = LONGEST_S, already_running: bool = False
    ) -> None:
        """Longer waits than `longest_s` are split over several Qt timers; `already_running` is qasync's."""
        self._longest_s = longest_s
        super().__init__(app, already_running=already_running)

    def call_later(
        self, delay: float, callback: Callable[..., Any], *args: Any, context: Context | None = None
    ) -> asyncio.Handle:
        """As asyncio's; `call_at`, `asyncio.sleep` and `asyncio.timeout` come to it."""
        handle = asyncio.Handle(callback, args, self, context)
        if delay <= self._longest_s:
            return self._add_callback(handle, delay)  # qasync's own inspects each callback, and logs it
        self._step(handle, self.time() + delay)
        return handle

    def _step(self, handle: asyncio.Handle, when: float) -> None:
        left = when - self.time()
        if left <= self._longest_s:
            super().call_later(left, self._end, handle)
        elif not handle.cancelled():
            super().call_later(self._longest_s, self._step, handle, when)

    def _end(self, handle: asyncio.Handle) -> None:
        if not handle.cancelled():
            handle._run()
