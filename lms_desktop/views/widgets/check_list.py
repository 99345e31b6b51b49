"""A list of labelled IDs with checkboxes."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QListWidget, QListWidgetItem

from lms_desktop.views.widgets.common import named


class CheckList(QListWidget):
    """Emits `itemChanged` when the user toggles an item."""

    def __init__(self, object_name: str, accessible_name: str) -> None:
        super().__init__()
        named(self, object_name, accessible_name)
        self.setWordWrap(True)
        self._ids: tuple[int, ...] = ()

    def set_choices(self, labels: Mapping[int, str], checked: Collection[int]) -> None:
        """Replace the items with these labels, by ID."""
        self.clear()
        self._ids = tuple(labels)
        for number, text in labels.items():
            item = QListWidgetItem(text)
            item.setCheckState(Qt.CheckState.Checked if number in checked else Qt.CheckState.Unchecked)
            self.addItem(item)
        self.setCurrentRow(0)

    def checked(self) -> list[int]:
        """Return the IDs of the checked items."""
        return [
            number
            for row, number in enumerate(self._ids)
            if self.item(row).checkState() == Qt.CheckState.Checked
        ]
