"""Whether somebody is still at the seat."""

from __future__ import annotations

import time
from collections.abc import Callable

from PySide6.QtCore import QEvent, QObject, QTimer, Signal
from PySide6.QtGui import QWindow
from PySide6.QtWidgets import QApplication

LOOK_MS = 5_000
_INPUT = (
    QEvent.Type.KeyPress,
    QEvent.Type.MouseButtonPress,
    QEvent.Type.MouseMove,
    QEvent.Type.Wheel,
    QEvent.Type.TouchBegin,
)


def _clocks() -> tuple[float, float]:
    return time.monotonic(), time.time()


class Countdown(QObject):
    """Emits `over` once `minutes()` have passed; those in which the computer slept count."""

    over = Signal()

    def __init__(
        self,
        parent: QObject,
        minutes: Callable[[], float],
        clocks: Callable[[], tuple[float, float]] = _clocks,
    ) -> None:
        """`clocks` returns the monotonic and the wall-clock time, in seconds."""
        super().__init__(parent)
        self._clocks = clocks
        self._minutes = minutes
        self._begun = (0.0, 0.0)
        self._timer = QTimer(self, interval=LOOK_MS)
        self._timer.timeout.connect(self.look)

    @property
    def runs(self) -> bool:
        """Whether it has been begun and neither stopped nor is over."""
        return self._timer.isActive()

    def restart(self) -> None:
        """Count from now."""
        self._begun = self._clocks()
        self._timer.start(min(LOOK_MS, round(self._minutes() * 60_000)))

    def stop(self) -> None:
        """Count no more."""
        self._timer.stop()

    def look(self) -> bool:
        """Whether it is over by now, which is then told."""
        # The steady clock may stand still while the computer sleeps, the other may be set back.
        passed = max(now - begun for now, begun in zip(self._clocks(), self._begun, strict=True))
        if self.runs and passed >= self._minutes() * 60:
            self.stop()
            self.over.emit()
            return True
        return False


class IdleWatch(Countdown):
    """A countdown that begins anew whenever a window of the app has a key, the pointer or a touch."""

    def __init__(
        self,
        parent: QObject,
        minutes: Callable[[], float],
        clocks: Callable[[], tuple[float, float]] = _clocks,
    ) -> None:
        super().__init__(parent, minutes, clocks)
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
