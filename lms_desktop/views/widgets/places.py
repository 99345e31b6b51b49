"""Lets Back return to the same place in a page: the same filter, order, selection and scroll position.

A page is built anew each time, and its lists are filled later. So each widget takes its own place when ready.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from PySide6.QtCore import QObject, Qt
from PySide6.QtWidgets import QTableView, QWidget

_PLACES_PROPERTY = "places"


class PlaceKeeper:
    """A mixin for a widget. It calls `take_place` once it can return to what `place` returned."""

    def place(self) -> object:
        """Return where the user is. It must hold no decrypted content, because it survives locking."""
        raise NotImplementedError


@dataclass(frozen=True, slots=True)
class Places:
    """The places of a page's widgets, by class and object name."""

    by_widget: dict[tuple[type, str], object]


def collect_places(page: QWidget) -> Places:
    """Return the places of a page and of its visible widgets."""
    widgets = (page, *page.findChildren(QWidget))
    return Places(
        {
            (type(widget), widget.objectName()): widget.place()
            for widget in widgets
            if isinstance(widget, PlaceKeeper) and widget.isVisible()
        }
    )


def offer_places(page: QWidget, places: Places) -> None:
    """Make places available to a new page and to its widgets, including those that it creates later."""
    page.setProperty(_PLACES_PROPERTY, places)


def take_place(widget: QWidget) -> Any:
    """Return the place to which a widget should return, only once, or None."""
    ancestor: QObject | None = widget
    while ancestor is not None:
        if (places := ancestor.property(_PLACES_PROPERTY)) is not None:
            return places.by_widget.pop((type(widget), widget.objectName()), None)
        ancestor = ancestor.parent()
    return None


@dataclass(frozen=True, slots=True)
class TablePlace:
    """A place in a table. What identifies the `selection` is up to the table."""

    selection: Any
    sort_column: int
    sort_order: Qt.SortOrder
    left: int
    top: int
    has_focus: bool

    @classmethod
    def of(cls, table: QTableView, selection: object) -> TablePlace:
        """Return the place that a table is showing."""
        header = table.horizontalHeader()
        return cls(
            selection,
            header.sortIndicatorSection(),
            header.sortIndicatorOrder(),
            table.horizontalScrollBar().value(),
            table.verticalScrollBar().value(),
            table.hasFocus(),
        )

    def restore_order(self, table: QTableView) -> None:
        """Sort the table as it was."""
        if table.isSortingEnabled() and self.sort_column >= 0:
            table.sortByColumn(self.sort_column, self.sort_order)

    def restore_view(self, table: QTableView) -> None:
        """Scroll and focus the table as it was."""
        if self.has_focus:
            table.setFocus()
        table.doItemsLayout()  # updates the ranges of the scroll bars
        table.horizontalScrollBar().setValue(self.left)
        table.verticalScrollBar().setValue(self.top)
