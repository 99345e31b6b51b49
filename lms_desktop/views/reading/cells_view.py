"""Shows a CSV file as a table, its lines and columns named as in a spreadsheet."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from PySide6.QtCore import QAbstractTableModel, QModelIndex, QPersistentModelIndex, Qt
from PySide6.QtGui import QAction, QFont, QGuiApplication, QKeySequence
from PySide6.QtWidgets import QAbstractItemView, QHeaderView, QTableView

from lms_desktop.translation import _
from lms_desktop.views.reading.decoded import Cells
from lms_desktop.views.widgets.widgets import named

Index = QModelIndex | QPersistentModelIndex
NOWHERE = QModelIndex()
WIDEST = 320  # of a column at first, in pixels
LAID_OUT = 500  # characters of a cell; it is copied whole
MEASURED_ROWS = 50
MEASURED_COLUMNS = 100


class CellsView(QTableView):
    """One table. What is copied goes into a spreadsheet as cells."""

    def __init__(self, area: str, shown: Cells) -> None:
        super().__init__()
        named(self, f"{area}.cells", _("Table"))
        self.setModel(_CellsModel(shown, self))
        self.setSelectionMode(QAbstractItemView.SelectionMode.ContiguousSelection)
        self.setTabKeyNavigation(False)
        self.setWordWrap(False)
        self.setProperty("kind", "cells")
        for header in (self.horizontalHeader(), self.verticalHeader()):
            header.setFocusPolicy(Qt.FocusPolicy.NoFocus)
            header.setHighlightSections(False)
            header.setResizeContentsPrecision(MEASURED_ROWS)
        self.verticalHeader().setSectionResizeMode(QHeaderView.ResizeMode.Fixed)
        copying = QAction(_("&Copy"), self)
        copying.setShortcut(QKeySequence.StandardKey.Copy)
        copying.setShortcutContext(Qt.ShortcutContext.WidgetShortcut)
        copying.triggered.connect(lambda: QGuiApplication.clipboard().setText(self.selected()))
        self.addAction(copying)
        self.setContextMenuPolicy(Qt.ContextMenuPolicy.ActionsContextMenu)
        self.setFont(self.font())

    def selected(self) -> str:
        """The selected cells: columns divided by tabs."""
        model = self.model()
        lines = []
        areas = self.selectionModel().selection()
        for area in map(areas.at, range(areas.count())):
            for row in range(area.top(), area.bottom() + 1):
                cells = (
                    model.index(row, column).data(Qt.ItemDataRole.EditRole)
                    for column in range(area.left(), area.right() + 1)
                )
                lines.append("\t".join(str(cell or "") for cell in cells))
        return "\n".join(lines)

    def setFont(self, font: QFont | str | Sequence[str]) -> None:
        """Lines and columns follow the letters."""
        super().setFont(font)
        # The window's style sheet gives all lists their font, and only another one outweighs it.
        self.setStyleSheet(f"QTableView {{ font-size: {QFont(font).pointSizeF()}pt; }}")
        self.verticalHeader().setDefaultSectionSize(self.fontMetrics().height() + 10)
        for column in range(min(self.model().columnCount(), MEASURED_COLUMNS)):
            self.resizeColumnToContents(column)
            self.setColumnWidth(column, min(self.columnWidth(column) + 12, WIDEST))


class _CellsModel(QAbstractTableModel):
    def __init__(self, shown: Cells, parent: CellsView) -> None:
        super().__init__(parent)
        self._rows = shown.rows
        self._columns = max(map(len, shown.rows), default=0)

    def rowCount(self, parent: Index = NOWHERE) -> int:
        return 0 if parent.isValid() else len(self._rows)

    def columnCount(self, parent: Index = NOWHERE) -> int:
        return 0 if parent.isValid() else self._columns

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        if role not in (Qt.ItemDataRole.DisplayRole, Qt.ItemDataRole.EditRole) or not index.isValid():
            return None
        text = "".join(self._rows[index.row()][index.column() : index.column() + 1])
        return text if role == Qt.ItemDataRole.EditRole else text[:LAID_OUT]

    def headerData(
        self, section: int, orientation: Qt.Orientation, role: int = Qt.ItemDataRole.DisplayRole
    ) -> Any:
        if role != Qt.ItemDataRole.DisplayRole:
            return None
        return column_letters(section) if orientation == Qt.Orientation.Horizontal else str(section + 1)


def column_letters(number: int) -> str:
    """A column's name in a spreadsheet: A for 0, Z for 25, AA for 26."""
    letters = ""
    number += 1
    while number:
        number, letter = divmod(number - 1, 26)
        letters = chr(ord("A") + letter) + letters
    return letters
