"""The whole class on one screen: a tile for each student, with a box for each of their answers."""

from collections.abc import Callable, Sequence
from math import ceil
from typing import Final

from PySide6.QtCore import QModelIndex, QRect, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFont, QFontMetrics, QKeyEvent, QPainter, QPen, QResizeEvent
from PySide6.QtWidgets import QListView, QStyle, QStyledItemDelegate, QStyleOptionViewItem

from lms_desktop.client.overview.class_answers import AnswerSummary, Correctness
from lms_desktop.i18n import _
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.views.quizzes.monitor.students import MonitorRow, format_duration
from lms_desktop.views.widgets.common import named, strong_font
from lms_desktop.views.widgets.direction import displayed, mirrored
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.tables import Index, Table
from lms_desktop.views.widgets.theme import theme

# In lines of text, so that tiles grow with the font.
USUAL_WIDTH: Final = 12
MIN_WIDTH: Final = 8
MAX_HEIGHT: Final = 4.8
THREE_LINE_HEIGHT: Final = 3.7
MIN_HEIGHT: Final = 2.8
# In pixels.
GAP: Final = 2
PADDING: Final = 8
MAX_BOX_WIDTH: Final = 26
MIN_SYMBOL_WIDTH: Final = 12
_BOXES: Final = {
    Correctness.RIGHT: ("success", "✓"),
    Correctness.PARTLY_RIGHT: ("warning", "½"),
    Correctness.WRONG: ("danger", "✗"),
    Correctness.UNMARKED: ("accent", "•"),
}


def fit_tiles(count: int, area: QSize, line: int) -> QSize:
    """Return the largest tile of which `count` fit in `area`, or else the smallest that is still legible.

    Args:
        line: The height of a line of text in pixels.
    """
    usual = max(1, area.width() // (USUAL_WIDTH * line))
    most = max(1, area.width() // (MIN_WIDTH * line))
    for lines in (THREE_LINE_HEIGHT, MIN_HEIGHT):
        for columns in range(usual, most + 1):
            height = area.height() // max(1, ceil(count / columns))
            if height >= lines * line:
                return QSize(area.width() // columns, min(height, round(MAX_HEIGHT * line)))
    return QSize(area.width() // most, ceil(MIN_HEIGHT * line))


class AnswerTiles(QListView):
    """Another view of the monitor's table, with the same students, order and selection."""

    def __init__(
        self, table: Table[SubmissionStatusRow], find_row: Callable[[int], MonitorRow | None]
    ) -> None:
        super().__init__()
        named(self, "monitor.tiles", _("Students"))
        self.setProperty("role", "tiles")
        self._table = table
        self.setModel(table.rows)
        self.setSelectionModel(table.selectionModel())
        self.setSelectionMode(table.selectionMode())
        self.setSelectionBehavior(table.selectionBehavior())
        self.setFlow(QListView.Flow.LeftToRight)
        self.setWrapping(True)
        self.setResizeMode(QListView.ResizeMode.Adjust)
        self.setUniformItemSizes(True)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setVerticalScrollMode(QListView.ScrollMode.ScrollPerPixel)
        self.setItemDelegate(_AnswerTileDelegate(self, lambda row: find_row(table.rows.row_at(row).student)))
        self.doubleClicked.connect(self._activate)
        theme.changed.connect(self.viewport().update)

    def _activate(self, index: QModelIndex) -> None:
        self._table.row_activated.emit(self._table.rows.row_at(index.row()))

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            self._table.keyPressEvent(event)
        else:
            super().keyPressEvent(event)

    def resizeEvent(self, event: QResizeEvent) -> None:
        self.redraw()
        super().resizeEvent(event)

    def redraw(self) -> None:
        """Fit the tiles to the number of students, and paint them again."""
        # Qt leaves room for a scroll bar when it wraps, whether or not there is one. That room is wider
        # than our scroll bar, and one pixel too few costs a whole column.
        scroll_bar = self.verticalScrollBar().sizeHint().width() + PADDING + GAP
        area = self.maximumViewportSize() - QSize(scroll_bar, GAP)
        size = fit_tiles(self._table.rows.rowCount(), area, self.fontMetrics().height())
        if size != self.gridSize():
            self.setGridSize(size)
        self.viewport().update()


class _AnswerTileDelegate(QStyledItemDelegate):
    def __init__(self, view: AnswerTiles, find_row: Callable[[int], MonitorRow | None]) -> None:
        super().__init__(view)
        self._view = view
        self._find_row = find_row

    def sizeHint(self, _option: QStyleOptionViewItem, _index: Index) -> QSize:
        return self._view.gridSize()

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        row = self._find_row(index.row())
        tile = option.rect.adjusted(GAP, GAP, -GAP, -GAP)
        painter.save()
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        _paint_frame(painter, tile, option.state)
        inner = tile.adjusted(PADDING, GAP, -PADDING, -GAP)
        count = 3 if option.rect.height() >= THREE_LINE_HEIGHT * option.fontMetrics.height() else 2
        height = inner.height() // count
        lines = [QRect(inner.left(), inner.top() + height * at, inner.width(), height) for at in range(count)]
        painter.setFont(strong_font(option.font))
        name_area = _paint_note_icon(painter, lines[0]) if row and row.notes else lines[0]
        _paint_text(painter, name_area, index.data(), "text")
        if row is not None:
            font = QFont(option.font)
            font.setPointSizeF(0.9 * font.pointSizeF())
            painter.setFont(font)
            _paint_progress(painter, lines[1:], row)
        painter.restore()


def _paint_frame(painter: QPainter, tile: QRect, state: QStyle.StateFlag) -> None:
    palette = theme.palette
    is_selected = bool(state & QStyle.StateFlag.State_Selected)
    has_focus = bool(state & QStyle.StateFlag.State_HasFocus)
    outline = palette.accent if is_selected or has_focus else palette.border
    painter.setPen(QPen(QColor(outline), 2 if has_focus else 1))
    painter.setBrush(QColor(palette.accent_soft if is_selected else palette.surface))
    painter.drawRoundedRect(QRectF(tile).adjusted(0.5, 0.5, -0.5, -0.5), 6, 6)


def _paint_note_icon(painter: QPainter, line: QRect) -> QRect:
    """Mark a student who has a note, and return what is left of the line."""
    size = painter.fontMetrics().height()
    box = QRect(line.right() - size, line.center().y() - size // 2, size, size)
    icon("info", "warning").paint(painter, mirrored(box, line))
    return mirrored(line.adjusted(0, 0, -size - GAP, 0), line)


def _paint_text(painter: QPainter, area: QRect, text: str, tone: str) -> None:
    elided = painter.fontMetrics().elidedText(text, Qt.TextElideMode.ElideRight, area.width())
    painter.setPen(QColor(theme.colour(tone)))
    painter.drawText(area, Qt.AlignmentFlag.AlignLeft | Qt.AlignmentFlag.AlignVCenter, displayed(elided))


def _paint_progress(painter: QPainter, lines: Sequence[QRect], row: MonitorRow) -> None:
    """Paint the status and the answers. If there is one line for both, a problem comes first."""
    status, tone = row.status
    has_status = len(lines) > 1 or not row.answers or tone in ("warning", "danger")
    if has_status:
        figure = format_duration(row.remaining_ms) or ("" if row.is_open else row.score)
        _paint_text(painter, lines[0], "  ·  ".join(filter(None, (status, figure))), tone or "muted")
    if row.answers and (len(lines) > 1 or not has_status):
        _paint_answers(painter, lines[-1], row.answers)


def _paint_answers(painter: QPainter, line: QRect, answers: Sequence[AnswerSummary]) -> None:
    """Paint a box for each answer. Boxes too narrow for a symbol differ in height as well as in colour."""
    pitch = min(line.width() / len(answers), MAX_BOX_WIDTH)
    height = min(line.height() - GAP, QFontMetrics(painter.font()).height() + GAP)
    for number, answer in enumerate(answers):
        width = max(1, round(pitch) - (GAP if pitch > 3 * GAP else 0))
        box = mirrored(QRect(line.left() + round(number * pitch), line.top(), width, height), line)
        if answer.correctness is Correctness.BLANK:
            painter.setPen(QPen(QColor(theme.palette.field), 0.6))
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRoundedRect(QRectF(box).adjusted(0.5, 0.5, -0.5, -0.5), 3, 3)
            continue
        tone, symbol = _BOXES[answer.correctness]
        has_symbol = width >= MIN_SYMBOL_WIDTH
        if not has_symbol and answer.correctness is not Correctness.RIGHT:
            box.setTop(box.center().y())
        painter.setPen(Qt.PenStyle.NoPen)
        painter.setBrush(QColor(theme.colour(f"{tone}_soft" if has_symbol else tone)))
        painter.drawRoundedRect(box, 3, 3)
        if has_symbol:
            is_wrong_option = answer.correctness is Correctness.WRONG and answer.letter
            painter.setPen(QColor(theme.colour(tone)))
            painter.drawText(box, Qt.AlignmentFlag.AlignCenter, answer.letter if is_wrong_option else symbol)
