"""The strip at the bottom of a window that holds its messages.

It is always there and never changes height, so a message neither moves nor covers a control.
"""

from __future__ import annotations

from PySide6.QtCore import QEvent, QSize, Qt
from PySide6.QtGui import QPainter, QPaintEvent
from PySide6.QtWidgets import QFrame, QLabel, QSizePolicy, QWidget

from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import Banner, hbox, label, plain_tooltip, wrap_layout
from lms_desktop.views.widgets.icons import IconLabel

MESSAGE_HEIGHT = 32  # pixels, for two lines


class TwoLineLabel(QLabel):
    """Wraps its text onto two lines and elides the rest. The tooltip has the whole text."""

    def __init__(self) -> None:
        super().__init__()
        self.setTextFormat(Qt.TextFormat.PlainText)
        self.setProperty("role", "status")

    def sizeHint(self) -> QSize:
        return QSize(self.fontMetrics().horizontalAdvance(self.text()) + 2, MESSAGE_HEIGHT)

    def minimumSizeHint(self) -> QSize:
        return QSize(0, MESSAGE_HEIGHT)

    def lines(self) -> list[str]:
        """Return the one or two lines that fit."""
        metrics = self.fontMetrics()
        words = self.text().split()
        count = len(words)
        while count > 1 and metrics.horizontalAdvance(" ".join(words[:count])) > self.width():
            count -= 1
        lines = (" ".join(words[:count]), " ".join(words[count:]))
        return [metrics.elidedText(line, Qt.TextElideMode.ElideRight, self.width()) for line in lines if line]

    def event(self, event: QEvent) -> bool:
        if event.type() == QEvent.Type.ToolTip:
            self.setToolTip(plain_tooltip(self.text()))
        return super().event(event)

    def paintEvent(self, event: QPaintEvent) -> None:
        with QPainter(self) as painter:
            self.drawFrame(painter)
            painter.drawText(self.rect(), Qt.AlignmentFlag.AlignVCenter, "\n".join(self.lines()))


class StatusMessage(Banner):
    """A banner that fits in the status bar."""

    MARGINS = (12, 0, 8, 0)

    def _create_label(self) -> QLabel:
        return TwoLineLabel()


class StatusBar(QFrame):
    """Shows the newest toast, then lasting conditions such as being offline, then the computer's name."""

    def __init__(self, toasts: QWidget, *conditions: QWidget) -> None:
        super().__init__()
        self.setObjectName("status_bar")
        self.setFixedHeight(MESSAGE_HEIGHT + 2)
        self._conditions = hbox(*conditions, gap=2)
        conditions_box = wrap_layout(self._conditions)
        # They share what the toast leaves, so that its buttons stay in place.
        conditions_box.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)
        self._machine = label("", "small")
        self._machine.setToolTip(_("This computer"))
        machine = hbox(IconLabel("machine", "muted", 14), self._machine, gap=6, margins=(12, 0, 16, 0))
        self.setLayout(hbox(toasts, conditions_box, machine, gap=2, stretch=1))

    def add_condition(self, message: QWidget) -> None:
        """Add a `StatusMessage` after the others."""
        self._conditions.addWidget(message)

    def set_machine_name(self, name: str) -> None:
        """Show which computer this is."""
        self._machine.setText(name)
