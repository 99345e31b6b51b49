"""The class as a grid of tiles, which shrink until everyone fits on the screen."""

from collections.abc import Callable, Sequence
from math import ceil, sqrt
from typing import Any, Final

from PySide6.QtCore import QAbstractItemModel, QAbstractListModel, QEvent, QModelIndex, QSize, Qt, Signal
from PySide6.QtGui import QKeyEvent, QPainter, QResizeEvent
from PySide6.QtWidgets import QAbstractItemView, QListView, QStyledItemDelegate, QStyleOptionViewItem

from lms_desktop.i18n import _
from lms_desktop.views.lessons.student_tile import StudentTile
from lms_desktop.views.lessons.tile_painter import GAP, PADDING, THREE_LINE_HEIGHT, TilePainter
from lms_desktop.views.widgets.common import named, plain_tooltip
from lms_desktop.views.widgets.tables import ROOT_INDEX, Index, Table, is_link_key
from lms_desktop.views.widgets.theme import theme

# In lines of text, so that tiles grow with the font.
MIN_WIDTH: Final = 8
MAX_WIDTH: Final = 18
MIN_HEIGHT: Final = 2.7
MAX_HEIGHT: Final = 5.4
_ENTER_KEYS: Final = (Qt.Key.Key_Return, Qt.Key.Key_Enter)


def fit_tiles(count: int, area: QSize, line: int) -> QSize:
    """Return the largest tile of which `count` fit in `area`, or else the smallest that is still legible.

    Args:
        line: The height of a line of text in pixels.
    """
    most = max(1, area.width() // (MIN_WIDTH * line))
    # A square grid keeps each student in their place when the chart opens beside it.
    fewest = min(most, max(ceil(sqrt(count)), ceil(area.width() / (MAX_WIDTH * line)), 1))
    for lines in (THREE_LINE_HEIGHT, MIN_HEIGHT):
        for columns in range(fewest, most + 1):
            height = area.height() // max(1, ceil(count / columns))
            if height >= lines * line:
                return QSize(area.width() // columns, min(height, round(MAX_HEIGHT * line)))
    return QSize(area.width() // most, ceil(MIN_HEIGHT * line))


class _TileDelegate(QStyledItemDelegate):
    def __init__(self, view: QListView, tile_at: Callable[[int], StudentTile]) -> None:
        super().__init__(view)
        self._view = view
        self._tile_at = tile_at

    def sizeHint(self, option: QStyleOptionViewItem, index: Index) -> QSize:
        return self._view.gridSize()

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        painter.save()
        TilePainter(painter, option).paint(self._tile_at(index.row()))
        painter.restore()


class TileGrid(QListView):
    """Shows each row of a model as the tile that `tile_at` returns for its number."""

    def __init__(self, name: str, model: QAbstractItemModel, tile_at: Callable[[int], StudentTile]) -> None:
        super().__init__()
        named(self, name, _("Students"))
        self.setProperty("role", "tiles")
        self.setModel(model)
        self.setItemDelegate(_TileDelegate(self, tile_at))
        self.setFlow(QListView.Flow.LeftToRight)
        self.setWrapping(True)
        self.setResizeMode(QListView.ResizeMode.Adjust)
        self.setUniformItemSizes(True)
        self.setEditTriggers(QAbstractItemView.EditTrigger.NoEditTriggers)
        self.setVerticalScrollMode(QAbstractItemView.ScrollMode.ScrollPerPixel)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.viewport().setAttribute(Qt.WidgetAttribute.WA_Hover)
        theme.changed.connect(self.viewport().update)

    def redraw(self) -> None:
        """Fit the tiles to the number of students, and paint them again."""
        # Qt leaves room for a scroll bar when it wraps, whether or not there is one. That room is wider
        # than our scroll bar, and one pixel too few costs a whole column.
        scroll_bar = self.verticalScrollBar().sizeHint().width() + PADDING + GAP
        area = self.maximumViewportSize() - QSize(scroll_bar, GAP)
        size = fit_tiles(self.model().rowCount(), area, self.fontMetrics().height())
        if size != self.gridSize():
            self.setGridSize(size)
        self.viewport().update()

    def resizeEvent(self, event: QResizeEvent) -> None:
        self.redraw()
        super().resizeEvent(event)


class TableTiles[Row](TileGrid):
    """Another view of a table of students, with the same order and selection."""

    def __init__(self, name: str, table: Table[Row], build_tile: Callable[[Row], StudentTile]) -> None:
        super().__init__(name, table.rows, lambda number: build_tile(table.rows.row_at(number)))
        self._table = table
        self.setSelectionModel(table.selectionModel())
        self.setSelectionMode(table.selectionMode())
        self.setSelectionBehavior(table.selectionBehavior())
        self.doubleClicked.connect(self._activate)

    def _activate(self, index: QModelIndex) -> None:
        self._table.row_activated.emit(self._table.rows.row_at(index.row()))

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() in _ENTER_KEYS:
            self._table.keyPressEvent(event)
        else:
            super().keyPressEvent(event)


class _TileModel(QAbstractListModel):
    def __init__(self) -> None:
        super().__init__()
        self.tiles: Sequence[StudentTile] = ()

    def rowCount(self, parent: Index = ROOT_INDEX) -> int:
        return 0 if parent.isValid() else len(self.tiles)

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        match role:
            case Qt.ItemDataRole.DisplayRole:  # Typing a name's first letters goes to its tile.
                return self.tiles[index.row()].name
            case Qt.ItemDataRole.AccessibleTextRole:
                return self.tiles[index.row()].describe(". ")
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tooltip(self.tiles[index.row()].describe("\n"))
        return None


class ClassTiles(TileGrid):
    """The tiles of a lesson. Emits `opened(tile)` for a click or Enter, `student_opened(tile)` for Alt+Enter.

    Tiles keep the order of the roster whatever happens, so nothing moves under the pointer.
    """

    opened = Signal(object)
    student_opened = Signal(object)

    def __init__(self) -> None:
        model = _TileModel()
        super().__init__("live.students", model, lambda number: model.tiles[number])
        self._model = model
        model.setParent(self)
        self.setSelectionMode(QAbstractItemView.SelectionMode.NoSelection)
        self.clicked.connect(lambda index: self.opened.emit(self.tiles[index.row()]))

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
        self.redraw()

    def event(self, event: QEvent) -> bool:
        is_arrow = isinstance(event, QKeyEvent) and event.key() in (Qt.Key.Key_Left, Qt.Key.Key_Right)
        if is_arrow and event.type() == QEvent.Type.ShortcutOverride:
            event.accept()  # Here they move between tiles, and do not turn the projected page.
            return True
        return super().event(event)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() in _ENTER_KEYS and self.currentIndex().isValid():
            signal = self.student_opened if is_link_key(event) else self.opened
            signal.emit(self.tiles[self.currentIndex().row()])
        else:
            super().keyPressEvent(event)
