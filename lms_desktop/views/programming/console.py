"""Widgets that display a program's output and drawings. Neither interprets markup."""

import re
from collections.abc import Collection

from PySide6.QtCore import QPointF, QRectF, Qt, Signal
from PySide6.QtGui import QColor, QPainter, QPaintEvent, QPen, QPolygonF, QTextCharFormat, QTextCursor
from PySide6.QtWidgets import QTextBrowser, QWidget

from lms_desktop.i18n import _
from lms_desktop.sandbox.messages import TurtleDrawing, TurtleShape
from lms_desktop.views.widgets.common import named
from lms_desktop.views.widgets.theme import CODE_FONTS, theme

_FRAME = re.compile(r'File\s"([^"\n]{1,300})",\sline\s(\d{1,7})')
_ANSI_ESCAPE = re.compile(r"\x1b\[[\d;?]{0,20}[A-Za-z]")
_MAX_LINES = 5_000
_MAX_LINE_CHARS = 2_000
"""Longer lines are broken, because Qt lays out a whole line again whenever it grows."""


def use_code_font(widget: QWidget) -> None:
    """Give a widget the monospace font and the direction of code."""
    widget.setLayoutDirection(Qt.LayoutDirection.LeftToRight)
    font = widget.font()
    font.setFamilies(CODE_FONTS)
    widget.setFont(font)


class OutputView(QTextBrowser):
    """Read-only output. Traceback lines that name one of `files` are links, which emit (file, line)."""

    line_chosen = Signal(str, int)

    def __init__(self, object_name: str, accessible_name: str) -> None:
        super().__init__()
        named(self, object_name, accessible_name)
        use_code_font(self)
        self.files: Collection[str] = ()
        self.frames: list[tuple[str, int]] = []
        self.setOpenLinks(False)
        self.document().setMaximumBlockCount(_MAX_LINES)
        self.anchorClicked.connect(lambda url: self.line_chosen.emit(*self.frames[int(url.path())]))

    def clear(self) -> None:
        super().clear()
        self.frames.clear()

    def write(self, text: str, colour: str = "text", background: str = "") -> None:
        """Append text in colours of the palette."""
        style = QTextCharFormat()
        style.setForeground(QColor(getattr(theme.palette, colour)))
        if background:
            style.setBackground(QColor(getattr(theme.palette, background)))
        cursor = QTextCursor(self.document())
        cursor.movePosition(QTextCursor.MoveOperation.End)
        cursor.beginEditBlock()
        for line in re.findall(rf".{{1,{_MAX_LINE_CHARS}}}\n?|\n", _ANSI_ESCAPE.sub("", text)):
            if cursor.positionInBlock() >= _MAX_LINE_CHARS:
                cursor.insertBlock()
            if (frame := _FRAME.search(line)) and frame[1] in self.files:
                link = QTextCharFormat(style)
                link.setAnchor(True)
                link.setAnchorHref(f"frame:{len(self.frames)}")
                link.setFontUnderline(True)
                self.frames.append((frame[1], int(frame[2])))
                cursor.insertText(line[: frame.start()], style)
                cursor.insertText(frame[0], link)
                line = line[frame.end() :]
            cursor.insertText(line, style)
        cursor.endEditBlock()


class TurtleView(QWidget):
    """Paints a turtle drawing, scaled down to fit."""

    def __init__(self) -> None:
        super().__init__()
        named(self, "run.drawing", _("Turtle drawing"))
        self.setMinimumHeight(220)
        self._background = "white"
        self._shapes: list[tuple[TurtleShape, QPolygonF]] = []
        self._bounds = QRectF(0, 0, 1, 1)

    def set_drawing(self, drawing: TurtleDrawing) -> None:
        """Replace the drawing and show the widget."""
        self._background = drawing.background
        self._shapes = [
            (shape, QPolygonF([*map(QPointF, shape.points[::2], shape.points[1::2])]))
            for shape in drawing.shapes
        ]
        self._bounds = QRectF(0, 0, 1, 1)
        for shape, points in self._shapes:
            margin = abs(shape.width) + 12
            side = margin + 0.7 * abs(shape.width) * len(shape.text)
            self._bounds |= points.boundingRect().adjusted(-side, -margin, side, margin)
        self.show()
        self.update()

    def paintEvent(self, event: QPaintEvent) -> None:
        with QPainter(self) as painter:
            painter.setRenderHint(QPainter.RenderHint.Antialiasing)
            painter.fillRect(self.rect(), _colour(self._background))
            scale = min(1, self.width() / self._bounds.width(), self.height() / self._bounds.height())
            painter.translate(self.rect().center())
            painter.scale(scale, scale)
            painter.translate(-self._bounds.center())
            for shape, points in self._shapes:
                _paint(painter, shape, points)


def _paint(painter: QPainter, shape: TurtleShape, points: QPolygonF) -> None:
    pen = QPen(_colour(shape.outline if shape.kind == "polygon" else shape.fill), abs(shape.width))
    pen.setCapStyle(Qt.PenCapStyle.RoundCap)
    pen.setJoinStyle(Qt.PenJoinStyle.RoundJoin)
    painter.setPen(pen)
    if shape.kind == "line":
        painter.drawPoint(points.at(0))  # turtle.dot() is a line of length 0
        painter.drawPolyline(points)
    elif shape.kind == "polygon":
        painter.setBrush(_colour(shape.fill))
        painter.drawPolygon(points)
    else:
        font = painter.font()
        font.setPointSizeF(max(abs(shape.width), 1))
        painter.setFont(font)
        size = painter.fontMetrics().size(0, shape.text)
        offset = QPointF(size.width() * {"s": 0.5, "se": 1}.get(shape.anchor, 0), size.height())
        painter.drawText(
            QRectF(points.at(0) - offset, size),
            Qt.TextFlag.TextDontClip | Qt.TextFlag.TextForceLeftToRight,
            shape.text,
        )


def _colour(name: str) -> QColor:
    """Approximate a Tk colour such as "light blue" or "red3". An empty name is transparent."""
    return QColor(name if name.startswith("#") else re.sub(r"[\s\d]", "", name) or "transparent")
