"""A bar chart of counts. It is drawn with QPainter because Qt Charts is licensed under the GPL."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from PySide6.QtCore import QLineF, QRectF, Qt
from PySide6.QtGui import QColor, QPainter, QPaintEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.views.widgets.common import named, plain_tooltip
from lms_desktop.views.widgets.direction import displayed
from lms_desktop.views.widgets.theme import theme

MAX_BAR_WIDTH = 64
MIN_HEIGHT = 170


class Bar(NamedTuple):
    """One bar. `tone` names a palette colour, such as accent, success or field."""

    label: str
    value: int
    tone: str = "accent"


def percent_histogram(percents: Iterable[float]) -> list[Bar]:
    """Count percentages in ten bins. The outer bins include values below 0 and from 100."""
    counts = [0] * 10
    for percent in percents:
        counts[min(max(int(percent // 10), 0), 9)] += 1
    labels = [*(f"{low}–{low + 9}" for low in range(0, 90, 10)), "90+"]
    return [Bar(text, count) for text, count in zip(labels, counts, strict=True)]


class BarChart(QWidget):
    """Vertical bars with values above and labels below. Screen readers get the same data as text."""

    def __init__(self, object_name: str, accessible_name: str, bars: Sequence[Bar] = ()) -> None:
        super().__init__()
        named(self, object_name, accessible_name)
        self.setMinimumHeight(MIN_HEIGHT)
        self.set_bars(bars)

    def set_bars(self, bars: Sequence[Bar]) -> None:
        """Replace the data. Long labels are elided, and shown in full in the tooltip."""
        self.bars = tuple(bars)
        description = "\n".join(f"{bar.label}: {bar.value}" for bar in bars)
        self.setAccessibleDescription(description)
        self.setToolTip(plain_tooltip(description))
        self.update()

    def paintEvent(self, event: QPaintEvent) -> None:
        if not self.bars:
            return
        palette = theme.palette
        metrics = self.fontMetrics()
        centre = Qt.AlignmentFlag.AlignCenter
        text_height = metrics.height() + 8
        pitch = self.width() / len(self.bars)
        baseline = self.height() - text_height
        width = min(0.75 * pitch, MAX_BAR_WIDTH)
        scale = (baseline - text_height) / max(1, *(bar.value for bar in self.bars))
        with QPainter(self) as painter:
            for number, bar in enumerate(self.bars):
                left = number * pitch
                top = baseline - bar.value * scale
                box = QRectF(left + (pitch - width) / 2, top, width, baseline - top)
                painter.fillRect(box, QColor(getattr(palette, bar.tone)))
                painter.setPen(QColor(palette.text if bar.value else palette.muted))
                painter.drawText(QRectF(left, top - text_height, pitch, text_height), centre, str(bar.value))
                painter.setPen(QColor(palette.muted))
                text = metrics.elidedText(bar.label, Qt.TextElideMode.ElideRight, int(pitch) - 2)
                painter.drawText(QRectF(left, baseline, pitch, text_height), centre, displayed(text))
            painter.setPen(QColor(palette.field))
            painter.drawLine(QLineF(0, baseline, self.width(), baseline))
