"""The class as a grid of tiles, which shrink until everyone fits on the screen."""

from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil, sqrt
from typing import Any

from PySide6.QtCore import QAbstractListModel, QRect, QRectF, QSize, Qt, Signal
from PySide6.QtGui import QColor, QFont, QKeyEvent, QPainter, QPen, QResizeEvent
from PySide6.QtWidgets import QAbstractItemView, QListView, QStyle, QStyledItemDelegate, QStyleOptionViewItem

from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import named, plain_tooltip, strong_font
from lms_desktop.views.widgets.direction import displayed, mirrored
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.tables import ROOT_INDEX, Index
from lms_desktop.views.widgets.theme import theme

MIN_WIDTH = 136  # pixels, as are the others
MAX_WIDTH = 340
MIN_HEIGHT = 46
MAX_HEIGHT = 100
GAP = 3
PADDING = 9
ICON_SIZE = 15
TESTS_WIDTH = 52
_ANSWER_STYLES = {True: ("success", "check"), False: ("danger", "close"), None: ("accent", "")}


@dataclass(frozen=True, slots=True)
class StudentTile:
    """What the Lesson page says about one student.

    Attributes:
        hand: Their place in the queue for help, from 1, or 0.
        status: The (text, tone) of their progress.
        tests: (passed, total) of their last test run.
        detail: Shown only where there is room, such as their computer and last save.
        answer: Their answer to the poll, in brief.
    """

    student: int
    name: str
    is_here: bool
    hand: int = 0
    status: tuple[str, str] = ("", "")
    tests: tuple[int, int] | None = None
    detail: str = ""
    answer: str = ""
    is_correct: bool | None = None

    @property
    def description(self) -> str:
        """Everything on the tile, in words."""
        verdicts = {True: _("Correct"), False: _("Incorrect"), None: ""}
        parts = (
            self.name,
            "" if self.is_here else _("Not here"),
            _("Hand raised, number {position} in line").format(position=self.hand) if self.hand else "",
            _("Answered {answer}").format(answer=self.answer) if self.answer else "",
            verdicts[self.is_correct],
            self.status[0],
            _("{passed} of {total} tests passed").format(passed=self.tests[0], total=self.tests[1])
            if self.tests
            else "",
            self.detail,
        )
        return ", ".join(filter(None, parts))


class _TileModel(QAbstractListModel):
    def __init__(self, parent: QListView) -> None:
        super().__init__(parent)
        self.tiles: Sequence[StudentTile] = ()

    def rowCount(self, parent: Index = ROOT_INDEX) -> int:
        return 0 if parent.isValid() else len(self.tiles)

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        match role:
            case Qt.ItemDataRole.DisplayRole:  # Typing a name's first letters goes to its tile.
                return self.tiles[index.row()].name
            case Qt.ItemDataRole.AccessibleTextRole:
                return self.tiles[index.row()].description
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tooltip(self.tiles[index.row()].description)
        return None


class _TilePainter:
    """Paints one tile. Rectangles are computed from left to right, and mirrored as they are drawn."""

    def __init__(self, painter: QPainter, cell: QRect, font: QFont) -> None:
        self._painter = painter
        self._box = cell.adjusted(GAP, GAP, -GAP, -GAP)
        self._font = font
        self._small = QFont(font)
        self._small.setPointSizeF(font.pointSizeF() * 0.86)

    def paint(self, tile: StudentTile, *, has_focus: bool, is_hovered: bool) -> None:
        painter = self._painter
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        self._paint_frame(tile, has_focus=has_focus, is_hovered=is_hovered)
        painter.setFont(self._font)
        line = painter.fontMetrics().height()
        lines = 3 if tile.detail and self._box.height() >= 3 * line + 10 else 2
        line = min(line + 3, (self._box.height() - 4) // lines)
        top = self._box.center().y() - lines * line // 2 + 1
        first = QRect(self._box.left() + PADDING, top, self._box.width() - 2 * PADDING, line)
        if tile.hand:
            first = self._paint_mark(first, str(tile.hand), "warning", "flag")
        font = strong_font(self._font) if tile.is_here else self._font
        self._paint_text(first, tile.name, font, "text" if tile.is_here else "muted")
        second = QRect(first.left(), top + line, self._box.width() - 2 * PADDING, line)
        if lines == 3:
            self._paint_text(second.translated(0, line), tile.detail, self._small, "muted")
        self._paint_progress(second, tile)

    def _paint_frame(self, tile: StudentTile, *, has_focus: bool, is_hovered: bool) -> None:
        fill = "surface" if tile.is_here else "window"
        border = "border" if tile.is_here else "field"
        if tile.answer:
            fill = f"{_ANSWER_STYLES[tile.is_correct][0]}_soft"
        elif tile.hand:
            fill = "warning_soft"
        if tile.hand:
            border = "warning"
        pen = QPen(QColor(theme.colour("accent" if has_focus or is_hovered else border)))
        pen.setWidthF(2 if has_focus or tile.hand else 1)
        if not (tile.is_here or has_focus):
            pen.setStyle(Qt.PenStyle.DotLine)
        self._painter.setPen(pen)
        self._painter.setBrush(QColor(theme.colour(fill)))
        self._painter.drawRoundedRect(QRectF(self._box).adjusted(0.5, 0.5, -0.5, -0.5), 7, 7)

    def _paint_progress(self, area: QRect, tile: StudentTile) -> None:
        text, tone = tile.status
        if not (tile.is_here or tone):
            text = _("Not here")
        if tile.answer:
            answer_tone, icon_name = _ANSWER_STYLES[tile.is_correct]
            limit = area.width() - (TESTS_WIDTH if tile.tests else 0)
            area = self._paint_mark(area, tile.answer, answer_tone, icon_name, limit)
        if tile.tests:
            passed, total = tile.tests
            area = self._paint_mark(
                area, f"{passed}/{total}", "success" if passed == total else "muted", "code"
            )
        self._painter.setFont(self._small)
        if (
            not (tile.answer or tile.tests)
            or self._painter.fontMetrics().horizontalAdvance(text) <= area.width()
        ):
            self._paint_text(area, text, self._small, tone or "muted")

    def _paint_mark(self, area: QRect, text: str, tone: str, icon_name: str, limit: int = 80) -> QRect:
        """Paint an icon and a short text at the end of a line, and return the rest of the line."""
        font = strong_font(self._small)
        self._painter.setFont(font)
        icon_width = ICON_SIZE + 2 if icon_name else 0
        width = min(self._painter.fontMetrics().horizontalAdvance(text) + 2, limit - icon_width)
        rect = QRect(area.right() - width, area.top(), width + 1, area.height())
        self._paint_text(rect, text, font, tone)
        if icon_name:
            top = area.center().y() - ICON_SIZE // 2
            place = QRect(rect.left() - icon_width, top, ICON_SIZE, ICON_SIZE)
            icon(icon_name, tone).paint(self._painter, mirrored(place, self._box))
        return area.adjusted(0, 0, -(width + icon_width + 6), 0)

    def _paint_text(self, area: QRect, text: str, font: QFont, role: str) -> None:
        painter = self._painter
        painter.setFont(font)
        painter.setPen(QColor(theme.colour(role)))
        elided = painter.fontMetrics().elidedText(text, Qt.TextElideMode.ElideRight, area.width())
        painter.drawText(mirrored(area, self._box), Qt.AlignmentFlag.AlignVCenter, displayed(elided))


class _TileDelegate(QStyledItemDelegate):
    def __init__(self, view: QListView, model: _TileModel) -> None:
        super().__init__(view)
        self._view = view
        self._model = model

    def sizeHint(self, option: QStyleOptionViewItem, index: Index) -> QSize:
        return self._view.gridSize()

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        painter.save()
        _TilePainter(painter, option.rect, option.font).paint(
            self._model.tiles[index.row()],
            has_focus=bool(option.state & QStyle.StateFlag.State_HasFocus),
            is_hovered=bool(option.state & QStyle.StateFlag.State_MouseOver),
        )
        painter.restore()


def fit_tiles(count: int, room: QSize) -> QSize:
    """Return a size at which `count` tiles fit into `room`, or else the smallest size."""
    most = max(1, room.width() // MIN_WIDTH)
    # A square grid keeps each student in their place when the chart opens beside it.
    columns = min(most, max(ceil(sqrt(count)), ceil(room.width() / MAX_WIDTH), 1))
    while columns < most and ceil(count / columns) * MIN_HEIGHT > room.height():
        columns += 1
    height = room.height() // max(1, ceil(count / columns))
    return QSize(room.width() // columns, max(MIN_HEIGHT, min(height, MAX_HEIGHT)))


class ClassTiles(QListView):
    """Emits `opened(tile)` for a click or Enter, and `student_opened(tile)` for Alt+Enter.

    Tiles keep the order of the roster whatever happens, so nothing moves under the pointer.
    """

    opened = Signal(object)
    student_opened = Signal(object)

    def __init__(self) -> None:
        super().__init__()
        named(self, "live.students", _("Students"))
        self._model = _TileModel(self)
        self.setModel(self._model)
        self.setItemDelegate(_TileDelegate(self, self._model))
        self.setFlow(QListView.Flow.LeftToRight)
        self.setWrapping(True)
        self.setResizeMode(QListView.ResizeMode.Adjust)
        self.setEditTriggers(QAbstractItemView.EditTrigger.NoEditTriggers)
        self.setVerticalScrollMode(QAbstractItemView.ScrollMode.ScrollPerPixel)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.viewport().setAttribute(Qt.WidgetAttribute.WA_Hover)
        self.clicked.connect(lambda index: self.opened.emit(self.tiles[index.row()]))
        theme.changed.connect(self.viewport().update)

    @property
    def tiles(self) -> Sequence[StudentTile]:
        return self._model.tiles

    def set_tiles(self, tiles: Sequence[StudentTile]) -> None:
        """Replace the tiles. The cursor stays on its student."""
        before = self.tiles
        students = [tile.student for tile in tiles]
        if students == [tile.student for tile in before]:
            self._model.tiles = tiles
            if tiles != before:
                self.viewport().update()
            return
        current = before[self.currentIndex().row()].student if self.currentIndex().isValid() else 0
        self._model.beginResetModel()
        self._model.tiles = tiles
        self._model.endResetModel()
        self.setCurrentIndex(self._model.index(students.index(current) if current in students else 0))
        self._fit()

    def resizeEvent(self, event: QResizeEvent) -> None:
        self._fit()
        super().resizeEvent(event)

    def _fit(self) -> None:
        scroll_bar = self.verticalScrollBar().sizeHint().width() + 10  # Qt leaves room for it even if hidden.
        self.setGridSize(fit_tiles(len(self.tiles), self.maximumViewportSize() - QSize(scroll_bar, 2)))

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter) and self.currentIndex().isValid():
            is_link = event.modifiers() & Qt.KeyboardModifier.AltModifier
            (self.student_opened if is_link else self.opened).emit(self.tiles[self.currentIndex().row()])
        else:
            super().keyPressEvent(event)
