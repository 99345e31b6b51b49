"""A grid of thumbnails of an assignment's scanned pages.

Each script (one student's pages) has its own row, which wraps if it is long.
"""

from collections.abc import Collection, Sequence
from typing import Any, NamedTuple

from PySide6.QtCore import (
    QAbstractTableModel,
    QItemSelection,
    QItemSelectionModel,
    QModelIndex,
    QRect,
    Qt,
    Signal,
)
from PySide6.QtGui import QColor, QKeyEvent, QPainter, QPen, QResizeEvent
from PySide6.QtWidgets import (
    QAbstractItemView,
    QHeaderView,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QTableView,
)

from lms_desktop.i18n import _
from lms_desktop.views.paper.images import ScanImages, paint_scan
from lms_desktop.views.paper.page_groups import PageGroup, PageTile, format_page_count
from lms_desktop.views.widgets.common import named, plain_tooltip, strong_font
from lms_desktop.views.widgets.direction import displayed, logical_margins
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.tables import ROOT_INDEX, Index
from lms_desktop.views.widgets.theme import theme

TITLE_WIDTH = 150  # pixels, like the sizes below
TILE_WIDTH = 88
THUMBNAIL_HEIGHT = 92
PADDING = 6
PLACEHOLDER_WIDTH = 65
ICON_SIZE = 20

_Move = QAbstractItemView.CursorAction
_Select = QItemSelectionModel.SelectionFlag


class _GridLine(NamedTuple):
    group: PageGroup
    tiles: Sequence[PageTile]
    is_first: bool


class _PageGridModel(QAbstractTableModel):
    """Column 0 has a group's title, and the others have its pages."""

    def __init__(self, parent: QTableView) -> None:
        super().__init__(parent)
        self.lines: list[_GridLine] = []
        self.tiles_per_line = 1

    def set_groups(self, groups: Sequence[PageGroup], tiles_per_line: int) -> None:
        self.beginResetModel()
        self.tiles_per_line = tiles_per_line
        self.lines = [
            _GridLine(group, group.tiles[start : start + tiles_per_line], start == 0)
            for group in groups
            for start in range(0, len(group.tiles), tiles_per_line)
        ]
        self.endResetModel()

    def tile_at(self, index: Index) -> PageTile | None:
        tiles = self.lines[index.row()].tiles
        return tiles[index.column() - 1] if 0 < index.column() <= len(tiles) else None

    def rowCount(self, parent: Index = ROOT_INDEX) -> int:
        return 0 if parent.isValid() else len(self.lines)

    def columnCount(self, parent: Index = ROOT_INDEX) -> int:
        return 0 if parent.isValid() else self.tiles_per_line + 1

    def flags(self, index: Index) -> Qt.ItemFlag:
        if index.isValid() and index.column() <= len(self.lines[index.row()].tiles):
            return Qt.ItemFlag.ItemIsEnabled | Qt.ItemFlag.ItemIsSelectable
        return Qt.ItemFlag.NoItemFlags

    def headerData(self, section: int, orientation: Qt.Orientation, role: int = 0) -> Any:
        """Return no header text, because screen readers would otherwise speak row and column numbers."""
        return None

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        if role not in (Qt.ItemDataRole.DisplayRole, Qt.ItemDataRole.ToolTipRole) or not self.flags(index):
            return None
        group = self.lines[index.row()].group
        tile = self.tile_at(index)
        if tile is None:
            parts = [group.title, group.status, format_page_count(len(group.tiles))]
        else:
            parts = [group.title, tile.caption, tile.source]
        text = ", ".join(filter(None, parts))
        return plain_tooltip(text) if role == Qt.ItemDataRole.ToolTipRole else text


class PageGrid(QTableView):
    """Selects pages like a file manager. A group's title selects all of its pages.

    Attributes:
        selected: The selected pages' IDs, in display order.
    """

    selection_moved = Signal()
    typed = Signal(str)
    """Emitted with the typed text when the user starts typing a student's name, or with "" on Enter."""

    def __init__(self, thumbnails: ScanImages) -> None:
        super().__init__()
        named(self, "scripts.pages", _("Pages by student"))
        self.setAccessibleDescription(_("Type a student's name to assign the selected pages."))
        self.thumbnails = thumbnails
        self.groups: Sequence[PageGroup] = ()
        self.selected: list[int] = []
        self.cells = _PageGridModel(self)
        self.setModel(self.cells)
        self.setItemDelegate(_PageDelegate(self))
        self.setSelectionMode(QAbstractItemView.SelectionMode.ExtendedSelection)
        self.setVerticalScrollMode(QAbstractItemView.ScrollMode.ScrollPerPixel)
        self.setVerticalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOn)  # the width must not oscillate
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setContextMenuPolicy(Qt.ContextMenuPolicy.ActionsContextMenu)
        self.setTabKeyNavigation(False)
        self.setShowGrid(False)
        self.setMinimumWidth(TITLE_WIDTH + TILE_WIDTH + 4 * PADDING)
        for header in (self.horizontalHeader(), self.verticalHeader()):
            header.hide()
            header.setSectionResizeMode(QHeaderView.ResizeMode.Fixed)
        self.horizontalHeader().setDefaultSectionSize(TILE_WIDTH)
        thumbnails.loaded.connect(self.viewport().update)

    @property
    def current_group(self) -> PageGroup | None:
        index = self.currentIndex()
        return self.cells.lines[index.row()].group if index.isValid() else None

    @property
    def current_tile(self) -> PageTile | None:
        """The page at the keyboard cursor. If the cursor is on a row's title, the row's first page."""
        index = self.currentIndex()
        if not index.isValid():
            return None
        return self.cells.tile_at(index) or self.cells.lines[index.row()].tiles[0]

    def set_groups(self, groups: Sequence[PageGroup]) -> None:
        """Show these groups. The same pages stay selected, wherever they have moved."""
        if groups != self.groups:
            self.groups = groups
            self._lay_out()

    def select_pages(self, pages: Collection[int]) -> None:
        """Select these pages, and scroll to the first."""
        self._select(pages, None)
        self.scrollTo(self.currentIndex())

    def _select(self, pages: Collection[int], current: int | None) -> None:
        wanted = set(pages)
        indexes = {
            tile.id: self.cells.index(row, column)
            for row, line in enumerate(self.cells.lines)
            for column, tile in enumerate(line.tiles, 1)
            if tile.id in wanted or tile.id == current
        }
        selection = QItemSelection()
        for page in wanted & indexes.keys():
            selection.select(indexes[page], indexes[page])
        first = next(iter(indexes.values()), self.cells.index(0, 1))
        self.selectionModel().setCurrentIndex(indexes.get(current or 0, first), _Select.NoUpdate)
        self.selectionModel().select(
            selection if indexes else QItemSelection(first, first), _Select.ClearAndSelect
        )
        self._on_selection_changed()

    def _lay_out(self) -> None:
        tile = self.current_tile
        selected = self.selected
        offset = self.verticalScrollBar().value()
        was_in_view = self.viewport().rect().intersects(self.visualRect(self.currentIndex()))
        self.cells.set_groups(self.groups, self._tiles_that_fit())
        self.setColumnWidth(0, TITLE_WIDTH)
        self.verticalHeader().setDefaultSectionSize(
            THUMBNAIL_HEIGHT + self.fontMetrics().height() + 2 * PADDING
        )
        self.doItemsLayout()
        self._select(selected, tile.id if tile else None)
        self.verticalScrollBar().setValue(offset)
        if was_in_view:
            self.scrollTo(self.currentIndex())

    def _tiles_that_fit(self) -> int:
        return max((self.viewport().width() - TITLE_WIDTH) // TILE_WIDTH, 1)

    def _on_selection_changed(self) -> None:
        chosen: set[int] = set()
        titled: dict[int, PageGroup] = {}
        for index in self.selectionModel().selectedIndexes():
            group = self.cells.lines[index.row()].group
            if tile := self.cells.tile_at(index):
                chosen.add(tile.id)
            else:
                titled[id(group)] = group
        chosen.update(page for group in titled.values() for page in group.page_ids)
        self.selected = [page for group in self.groups for page in group.page_ids if page in chosen]
        self.viewport().update()
        self.selection_moved.emit()

    def selectionChanged(self, selected: QItemSelection, deselected: QItemSelection) -> None:
        super().selectionChanged(selected, deselected)
        self._on_selection_changed()

    def currentChanged(self, current: Index, previous: Index) -> None:
        super().currentChanged(current, previous)
        self.selection_moved.emit()

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        if self._tiles_that_fit() != self.cells.tiles_per_line:
            self._lay_out()

    def moveCursor(
        self, action: QAbstractItemView.CursorAction, modifiers: Qt.KeyboardModifier
    ) -> QModelIndex:
        """Continue on the next line at the end of one, and never skip a line because it is shorter."""
        lines = self.cells.lines
        if not self.currentIndex().isValid():
            return self.cells.index(0, 1)
        row = self.currentIndex().row()
        column = self.currentIndex().column()
        if action == _Move.MoveRight and column == len(lines[row].tiles) and row + 1 < len(lines):
            return self.cells.index(row + 1, 1)
        if action == _Move.MoveLeft and column <= int(not lines[row].is_first) and row > 0:
            return self.cells.index(row - 1, len(lines[row - 1].tiles))
        screenful = max(self.viewport().height() // self.rowHeight(row), 1)
        rows, columns = {
            _Move.MoveUp: (-1, 0),
            _Move.MoveDown: (1, 0),
            _Move.MoveLeft: (0, -1),
            _Move.MoveRight: (0, 1),
            _Move.MovePageUp: (-screenful, 0),
            _Move.MovePageDown: (screenful, 0),
            _Move.MoveHome: (-len(lines), 1 - column),
            _Move.MoveEnd: (len(lines), self.cells.tiles_per_line),
        }.get(action, (0, 0))
        row = min(max(row + rows, 0), len(lines) - 1)
        return self.cells.index(row, min(max(column + columns, 0), len(lines[row].tiles)))

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            self.typed.emit("")
        else:
            super().keyPressEvent(event)

    def keyboardSearch(self, search: str) -> None:
        if search.isalnum():
            self.typed.emit(search)


class _PageDelegate(QStyledItemDelegate):
    def __init__(self, grid: PageGrid) -> None:
        super().__init__(grid)
        self._grid = grid

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        grid = self._grid
        line = grid.cells.lines[index.row()]
        tile = grid.cells.tile_at(index)
        painter.save()
        if grid.selectionModel().isSelected(index) or (tile is not None and tile.id in grid.selected):
            painter.fillRect(option.rect, QColor(theme.palette.accent_soft))
        if line.is_first and index.row() > 0:
            painter.setPen(QColor(theme.palette.border))
            painter.drawLine(option.rect.topLeft(), option.rect.topRight())
        box = option.rect.adjusted(PADDING, PADDING, -PADDING, -PADDING)
        if tile is not None:
            self._paint_tile(painter, box, tile)
        elif index.column() == 0 and line.is_first:
            self._paint_title(painter, box.marginsRemoved(logical_margins(PADDING, 0, 0, 0)), line.group)
        if index == grid.currentIndex():
            painter.setPen(QPen(QColor(theme.palette.accent), 2))
            painter.drawRect(option.rect.adjusted(1, 1, -1, -1))
        painter.restore()

    def _paint_title(self, painter: QPainter, box: QRect, group: PageGroup) -> None:
        font = self._grid.font()
        for text, text_font, tone in (
            (group.title, strong_font(font), "text"),
            (group.status, font, group.tone),
            (format_page_count(len(group.tiles)), font, "muted"),
        ):
            painter.setFont(text_font)
            painter.setPen(QColor(theme.colour(tone)))
            used = painter.drawText(box, Qt.TextFlag.TextWordWrap, displayed(text))
            box.setTop(used.bottom() + 2)

    def _paint_tile(self, painter: QPainter, box: QRect, tile: PageTile) -> None:
        frame = QRect(box.left(), box.top(), box.width(), THUMBNAIL_HEIGHT)
        image = tile.request_thumbnail(self._grid.thumbnails)
        if image is not None and not image.isNull():
            frame = paint_scan(painter, frame, image, tile.quarter_turns)
        else:
            frame = _centred(frame, PLACEHOLDER_WIDTH, THUMBNAIL_HEIGHT)
            painter.fillRect(frame, QColor(theme.palette.hover))
            symbol = icon("page" if image is None else "alert", "muted")
            symbol.paint(painter, _centred(frame, ICON_SIZE, ICON_SIZE))
        painter.setPen(QColor(theme.palette.field))
        painter.drawRect(frame.adjusted(0, 0, -1, -1))
        painter.setPen(QColor(theme.palette.text))
        caption = painter.fontMetrics().elidedText(tile.caption, Qt.TextElideMode.ElideRight, TILE_WIDTH)
        alignment = Qt.AlignmentFlag.AlignHCenter | Qt.AlignmentFlag.AlignBottom
        painter.drawText(box.adjusted(-PADDING, 0, PADDING, 2), alignment, displayed(caption))


def _centred(box: QRect, width: int, height: int) -> QRect:
    rect = QRect(0, 0, width, height)
    rect.moveCenter(box.center())
    return rect
