"""Speaks messages while a screen reader is running. `reading_order` makes static text reachable."""

import sys
from typing import Any, cast

from PySide6.QtCore import QEvent, QObject, Qt, QTimer
from PySide6.QtGui import QAccessible, QAccessibleAnnouncementEvent
from PySide6.QtWidgets import QApplication, QPlainTextEdit, QTextEdit, QWidget

ANNOUNCEMENT_DELAY_MS = 300
"""The delay before a message is spoken. Without it, an accompanying change of focus would interrupt it."""


def keep_caret(editor: QTextEdit | QPlainTextEdit) -> None:
    """Give read-only text a caret for a screen reader to follow. Otherwise the arrow keys only scroll."""
    if QAccessible.isActive():
        caret = Qt.TextInteractionFlag.TextSelectableByKeyboard
        editor.setTextInteractionFlags(editor.textInteractionFlags() | caret)


def announce(source: QWidget, text: str) -> None:
    """Have a screen reader speak a message without moving the focus, unless `source` is hidden."""
    if text and QAccessible.isActive():
        QTimer.singleShot(ANNOUNCEMENT_DELAY_MS, source, lambda: _speak(source, text))


def _speak(source: QWidget, text: str) -> None:
    if not source.isVisible():
        return
    focused = QApplication.focusWidget()
    if sys.platform == "linux" and focused is not None:
        (
            focused.findChild(_SpokenDescription, options=Qt.FindChildOption.FindDirectChildrenOnly)
            or _SpokenDescription(focused)
        ).say(text)
    else:
        QAccessible.updateAccessibility(QAccessibleAnnouncementEvent(source, text))


class _SpokenDescription(QObject):
    """Replaces a widget's description until it next receives the focus.

    Orca 43, in Debian 12, ignores announcement events, but speaks the focused widget's new description.
    """

    def __init__(self, widget: QWidget) -> None:
        super().__init__(widget)
        self._original = self._message = ""
        widget.installEventFilter(self)

    def say(self, text: str) -> None:
        widget = cast(QWidget, self.parent())
        if widget.accessibleDescription() != self._message:
            self._original = widget.accessibleDescription()
        self._message = f"{text} " if text == self._message else text  # an unchanged one is not spoken
        widget.setAccessibleDescription(self._message)

    def eventFilter(self, watched: Any, event: QEvent) -> bool:
        if event.type() == QEvent.Type.FocusIn and watched.accessibleDescription() == self._message:
            watched.setAccessibleDescription(self._original)
        return False
