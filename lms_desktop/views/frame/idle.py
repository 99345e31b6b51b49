"""Whether somebody is still at the seat."""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from PySide6.QtCore import QEvent, QObject, QTimer, Signal
from PySide6.QtGui import QWindow
from PySide6.QtWidgets import QApplication

LOOK_MS = 5_000
SUSPENDED_S = 30.0  # a longer gap between two checks means that the computer was asleep
_INPUT = (
    QEvent.Type.KeyPress,
    QEvent.Type.MouseButtonPress,
    QEvent.Type.MouseMove,
    QEvent.Type.Wheel,
    QEvent.Type.TouchBegin,
)


def system_clocks() -> tuple[float, float]:
    """Return the monotonic and the wall-clock time, in seconds."""
    return time.monotonic(), time.time()


class Countdown(QObject):
    """Emits `over` once `minutes()` have passed; those in which the computer slept count.

    `idle_seconds()` is the time since the last activity outside the app, which postpones the end. Activity
    that wakes the computer does not: it may be someone else's.
    """

    over = Signal()

    def __init__(
        self,
        parent: QObject,
        minutes: Callable[[], float],
        clocks: Callable[[], tuple[float, float]] = system_clocks,
        idle_seconds: Callable[[], float] = lambda: math.inf,
    ) -> None:
        """`clocks` returns the monotonic and the wall-clock time, in seconds."""
        super().__init__(parent)
        self._clocks = clocks
        self._minutes = minutes
        self._idle_seconds = idle_seconds
        self._begun = self._checked = (0.0, 0.0)
        self._timer = QTimer(self, interval=LOOK_MS)
        self._timer.timeout.connect(self.look)

    @property
    def runs(self) -> bool:
        """Whether it has been begun and neither stopped nor is over."""
        return self._timer.isActive()

    def restart(self) -> None:
        """Count from now."""
        self._begun = self._checked = self._clocks()
        self._timer.start(min(LOOK_MS, round(self._minutes() * 60_000)))

    def stop(self) -> None:
        """Count no more."""
        self._timer.stop()

    def look(self) -> bool:
        """Whether it is over by now, which is then told."""
        now, limit = self._clocks(), self._minutes() * 60
        slept, self._checked = _elapsed(self._checked, now) > SUSPENDED_S, now
        if not self.runs or _elapsed(self._begun, now) < limit:
            return False
        if not slept and 0 <= (idle := self._idle_seconds()) < limit:
            self._begun = (now[0] - idle, now[1] - idle)
            return False
        self.stop()
        self.over.emit()
        return True


class IdleWatch(Countdown):
    """A countdown that begins anew whenever a window of the app has a key, the pointer or a touch."""

    def __init__(
        self,
        parent: QObject,
        minutes: Callable[[], float],
        clocks: Callable[[], tuple[float, float]] = system_clocks,
        idle_seconds: Callable[[], float] = lambda: math.inf,
    ) -> None:
        super().__init__(parent, minutes, clocks, idle_seconds)
        # On windows, not on the application: a filter there would see every event of every widget.
        app = QApplication.instance()
        if isinstance(app, QApplication):
            app.focusWindowChanged.connect(self._watch)

    def _watch(self, window: QWindow | None) -> None:
        if window is not None:
            window.removeEventFilter(self)
            window.installEventFilter(self)
            self._is_late()

    def _is_late(self) -> bool:
        """Begin anew, unless it is over: who wakes a sleeping computer may be somebody else."""
        late = self.look()
        if self.runs:
            self.restart()
        return late

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        return event.type() in _INPUT and self._is_late()


def _elapsed(start: tuple[float, float], end: tuple[float, float]) -> float:
    # The monotonic clock may stop during sleep; the wall clock may be set back.
    return max(end[0] - start[0], end[1] - start[1])
