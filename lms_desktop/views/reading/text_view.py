"""Shows text and code with the numbers of its lines, in the colours of both schemes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from PySide6.QtCore import QMimeData, QRect, Qt
from PySide6.QtGui import (
    QColor,
    QFont,
    QPainter,
    QPaintEvent,
    QResizeEvent,
    QTextBlock,
    QTextCharFormat,
    QTextCursor,
    QTextLayout,
)
from PySide6.QtWidgets import QPlainTextEdit, QWidget

from lms_desktop.translation import _
from lms_desktop.views.reading.decoded import COLOURS, PlainText
from lms_desktop.views.widgets.theme import CODE_FONTS, theme
from lms_desktop.views.widgets.widgets import named

TAB = 4
_ROLES = {
    "comment": "muted",
    "keyword": "accent",
    "string": "success",
    "number": "warning",
    "name": "text",
    "removed": "danger",
    "added": "success",
}
"""By what a piece of code is: the colour of the theme."""


class TextView(QPlainTextEdit):
    """One text. A line that is wider than the view goes on below its beginning, under one number."""

    def __init__(self, area: str, shown: PlainText) -> None:
        super().__init__()
        named(self, f"{area}.text", _("Text of the file"))
        flags = Qt.TextInteractionFlag
        self.setTextInteractionFlags(flags.TextSelectableByMouse | flags.TextSelectableByKeyboard)
        self.setUndoRedoEnabled(False)
        self.setTabChangesFocus(True)
        self._colours = shown.colours
        self._scheme = 0  # in which the lines in view stand, if that is their state
        self._numbers = _LineNumbers(self)
        self.updateRequest.connect(lambda _rect, _by: self._dress())
        theme.changed.connect(self._dress_anew)
        self.setPlainText(shown.text)
        self.setFont(self.font())

    def createMimeDataFromSelection(self) -> QMimeData:
        return selected(self.textCursor())

    def setFont(self, font: QFont | str | Sequence[str]) -> None:
        """In the letters for code, whatever the font."""
        font = QFont(font)
        font.setFamilies(CODE_FONTS)
        super().setFont(font)
        self.setTabStopDistance(TAB * self.fontMetrics().horizontalAdvance(" "))
        digits = max(len(str(self.blockCount())), 3)
        self.setViewportMargins(digits * self.fontMetrics().horizontalAdvance("9") + 20, 0, 0, 0)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        inner = self.contentsRect()
        self._numbers.setGeometry(QRect(inner.topLeft(), self.viewport().geometry().bottomLeft()))

    def _dress_anew(self) -> None:
        self._scheme += 1
        self._dress()

    def _in_view(self) -> Iterator[tuple[QTextBlock, float]]:
        """The lines in view, and how far down each begins."""
        block = self.firstVisibleBlock()
        while block.isValid():
            top = self.blockBoundingGeometry(block).translated(self.contentOffset()).top()
            if top > self.viewport().height():
                return
            yield block, top
            block = block.next()

    def _dress(self) -> None:
        """Colour the lines in view alone: a file may have thousands."""
        for block, _top in self._in_view():
            if block.userState() != self._scheme and block.blockNumber() < len(self._colours):
                block.setUserState(self._scheme)
                dress(block, self._colours[block.blockNumber()])
        self._numbers.update()

    def paint_numbers(self, painter: QPainter, width: int) -> None:
        """Write the number of each line in view beside it."""
        painter.setFont(self.font())
        painter.setPen(QColor(theme.palette.muted))
        for block, top in self._in_view():
            place = QRect(0, round(top), width - 8, self.fontMetrics().height())
            painter.drawText(place, Qt.AlignmentFlag.AlignRight, str(block.blockNumber() + 1))


class _LineNumbers(QWidget):
    """The numbers beside the text; screen readers tell them from the text's own place."""

    def __init__(self, view: TextView) -> None:
        super().__init__(view)
        self._view = view

    def paintEvent(self, event: QPaintEvent) -> None:
        painter = QPainter(self)
        self._view.paint_numbers(painter, self.width())
        painter.end()


def dress(block: QTextBlock, places: Sequence[int]) -> None:
    """Give the places of a line their colours, as `PlainText` has them; its text stays plain."""
    ranges = []
    for start, length, colour in zip(places[::3], places[1::3], places[2::3], strict=True):
        what = COLOURS[colour]
        look = QTextCharFormat()
        look.setForeground(QColor(getattr(theme.palette, _ROLES[what])))
        if what == "name":
            look.setFontWeight(QFont.Weight.Bold)
        piece = QTextLayout.FormatRange()
        piece.start, piece.length, piece.format = start, length, look
        ranges.append(piece)
    block.layout().setFormats(ranges)
    block.document().markContentsDirty(block.position(), block.length())


def selected(cursor: QTextCursor) -> QMimeData:
    """What a text gives to the clipboard: plain, whatever it looks like."""
    data = QMimeData()
    data.setText(cursor.selection().toPlainText())
    return data
