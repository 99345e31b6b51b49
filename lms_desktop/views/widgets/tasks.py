"""Owned asyncio work of one screen: every task has a parent, an end and a place for its error."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from PySide6.QtCore import QObject, QTimer
from PySide6.QtWidgets import QWidget
from shiboken6 import isValid

from lms_desktop.client.errors import SignedOut
from lms_desktop.views.widgets.focus import go_on, let_go
from lms_desktop.views.widgets.formats import MINUTE_MS, now_ms
from lms_desktop.views.widgets.messages import Messages


class Tasks:
    """Runs what a screen awaits; `cancel` ends it all when the screen goes."""

    def __init__(self, messages: Messages) -> None:
        self._messages = messages
        self._running: dict[asyncio.Task[Any], str] = {}
        self._errors: dict[str, str] = {}  # the key of the work, by the source of its error message

    def start(
        self,
        work: Coroutine[Any, Any, Any],
        *,
        key: str = "",
        busy: QWidget | None = None,
        on_error: Callable[[Exception], bool] | None = None,
    ) -> asyncio.Task[Any]:
        """Run `work`. A second one of the same `key` replaces the first; `busy` is disabled meanwhile.

        An error goes to `on_error`; if that returns False, or there is none, it goes to the messages, until
        the same work has succeeded. That the seat was locked meanwhile is no error: its screen says so.
        """
        if key:
            for task in [task for task, other in self._running.items() if other == key]:
                task.cancel()
        task = asyncio.get_event_loop().create_task(self._guard(work, key, busy, on_error))
        self._running[task] = key
        task.add_done_callback(lambda done: self._end(done, work))
        return task

    def _end(self, task: asyncio.Task[Any], work: Coroutine[Any, Any, Any]) -> None:
        self._running.pop(task, None)
        work.close()  # one that was cancelled before it began would be warned about as never awaited

    async def _guard(
        self,
        work: Coroutine[Any, Any, Any],
        key: str,
        busy: QWidget | None,
        on_error: Callable[[Exception], bool] | None,
    ) -> Any:
        source = getattr(work, "__qualname__", repr(work))
        if busy is not None and not isValid(busy):  # its screen has gone already
            busy = None
        if busy is not None:
            self._messages.worked.emit(source)  # a person tries again: what it said the last time is past
            if busy.hasFocus():
                let_go(busy, comes_back=True)
            busy.setEnabled(False)
        try:
            result = await work
            self._messages.worked.emit(source)
            if key:
                self._dismiss_errors(key)
            return result
        except Exception as error:
            handled = on_error is not None and on_error(error)
            if not handled and not isinstance(error, SignedOut):
                self._errors[source] = key
                self._messages.error(error, source)
            return None
        finally:
            if busy is not None and isValid(busy):
                busy.setEnabled(True)
                go_on(busy.window())

    def _dismiss_errors(self, key: str | None = None) -> None:
        for source in [source for source, failed in self._errors.items() if key in (None, failed)]:
            del self._errors[source]
            self._messages.worked.emit(source)

    @property
    def running(self) -> tuple[asyncio.Task[Any], ...]:
        """What has not ended yet."""
        return tuple(self._running)

    def runs(self, key: str) -> bool:
        """Whether work of this `key` is under way."""
        return key in self._running.values()

    def cancel(self) -> None:
        """End everything that still runs, and dismiss the errors of what has failed."""
        self._dismiss_errors()
        for task in list(self._running):
            task.cancel()


class Latest(QObject):
    """Runs work of which only the latest counts: it replaces what still runs, and ends with its owner."""

    def __init__(self, owner: QWidget) -> None:
        super().__init__(owner)
        self._task: asyncio.Task[None] | None = None
        owner.destroyed.connect(lambda: self.stop())

    @property
    def running(self) -> bool:
        """Whether it has not ended yet."""
        return self._task is not None and not self._task.done()

    def start(self, work: Coroutine[Any, Any, None]) -> None:
        """Run `work` now."""
        self.stop()
        self._task = asyncio.get_event_loop().create_task(work)
        self._task.add_done_callback(lambda _done: work.close())  # one that never began, as in Tasks

    def stop(self) -> None:
        """End what still runs."""
        if self._task is not None:
            self._task.cancel()
            self._task = None


class Afresh(QTimer):
    """Loads again soon after something changed: once for many changes, and never before what is loading has
    come. A busy school changes faster than a long list loads: begun anew each time, it would never be shown.
    """

    def __init__(
        self, parent: QWidget, tasks: Tasks, key: str, load: Callable[[], None], wait_ms: int
    ) -> None:
        """`load` starts the work of that `key` among the `tasks`."""
        super().__init__(parent, singleShot=True, interval=wait_ms)
        self.timeout.connect(lambda: self.start() if tasks.runs(key) else load())

    def soon(self) -> None:
        """Something changed."""
        if not self.isActive():
            self.start()


class Until(QTimer):
    """Waits for a date of the school's clock, however far, and then calls `then`: the app's one way to do so.

    It reads the clock every `poll_ms`, because a computer sleeps, and its clock is set, while a timer runs.
    """

    def __init__(self, parent: QWidget, then: Callable[[], None], *, poll_ms: int = MINUTE_MS) -> None:
        super().__init__(parent, singleShot=True)
        self._poll_ms = poll_ms
        self._date = 0
        self._then = then
        self.timeout.connect(self._look)

    def wait(self, date: int) -> None:
        """Wait for this time (ms UTC), and for no other any more."""
        self._date = date
        self.start(max(0, min(date - now_ms(), self._poll_ms)))

    def _look(self) -> None:
        if now_ms() < self._date:
            self.wait(self._date)
        else:
            self._then()
