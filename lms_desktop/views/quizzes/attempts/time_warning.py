"""Tells a student who uses a screen reader that time is running out."""

from PySide6.QtCore import QObject, QTimer
from PySide6.QtGui import QAccessible
from PySide6.QtWidgets import QApplication, QLabel

from lms_desktop.school.deadlines import MINUTE
from lms_desktop.views.widgets.screen_reader import announce

LOW_TIME_MS = 5 * MINUTE
WARNING_TIMES_MS = (LOW_TIME_MS, MINUTE)
PAUSE_MS = 3000


class TimeWarning(QObject):
    """Beeps and speaks a countdown at each of `WARNING_TIMES_MS`.

    Any key cuts a screen reader off, so the time is spoken again when the student pauses. Without a screen
    reader it is silent, so that a whole exam room does not beep.
    """

    def __init__(self, countdown: QLabel) -> None:
        super().__init__(countdown)
        self._countdown = countdown
        self._warnings_given = 0
        self._pause = QTimer(self, singleShot=True, interval=PAUSE_MS)
        self._pause.timeout.connect(self._speak)
        application = QApplication.instance()
        assert isinstance(application, QApplication)
        application.focusChanged.connect(self.note_activity)

    def set_remaining(self, remaining_ms: int) -> None:
        """Warn if a warning time has just passed. After extra time is granted, the warnings come again."""
        warnings_due = sum(remaining_ms <= limit for limit in WARNING_TIMES_MS)
        if warnings_due > self._warnings_given and QAccessible.isActive():
            QApplication.beep()
            self._speak()
            self._pause.start()
        self._warnings_given = warnings_due

    def note_activity(self) -> None:
        """Postpone the repetition, because the student is still typing or moving around."""
        if self._pause.isActive():
            self._pause.start()

    def _speak(self) -> None:
        announce(self._countdown, self._countdown.text())
