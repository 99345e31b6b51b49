"""Previous and Next for the item on the projector, also from a presenter's remote."""

from functools import partial
from typing import Final

from PySide6.QtGui import QShortcut
from PySide6.QtWidgets import QWidget
from shiboken6 import isValid

from lms_desktop.i18n import _
from lms_desktop.views.lessons.projected_item import ProjectedItem
from lms_desktop.views.widgets.common import hbox, icon_button, label, shortcut
from lms_desktop.views.widgets.screen_reader import announce

REMOTE_KEYS: Final = {"PgUp": -1, "Left": -1, "PgDown": 1, "Right": 1}
"""Remotes send one pair or the other, whatever the direction of the interface."""


class PageTurner(QWidget):
    """Turns the pages of the item that it follows. Without pages it is hidden, and leaves its keys free."""

    def __init__(self, page: QWidget) -> None:
        super().__init__()
        self._item: ProjectedItem | None = None
        self._number = label("", "muted")
        back = icon_button("chevron-left", "live.previous", _("Previous page"), partial(self._turn, -1))
        on = icon_button("chevron-right", "live.next_page", _("Next page"), partial(self._turn, 1))
        self.setLayout(hbox(back, on, self._number, gap=4))
        self._keys: list[QShortcut] = [
            shortcut(page, keys, partial(self._turn, step)) for keys, step in REMOTE_KEYS.items()
        ]
        self._update()

    def follow(self, item: ProjectedItem | None) -> None:
        """Control another item, or none."""
        if item is not self._item:
            if self._item is not None and isValid(self._item):
                self._item.turned.disconnect(self._update)
            self._item = item
            if item is not None:
                item.turned.connect(self._update)
        self._update()

    def _turn(self, step: int) -> None:
        if self._item is not None:
            self._item.turn(step)
            announce(self, self._number.text())

    def _update(self) -> None:
        # The buttons stay enabled at either end, or the focus would jump away from under a key press.
        text = self._item.page_text if self._item is not None else ""
        self._number.setText(text)
        has_pages = self._item is not None and self._item.has_pages
        for key in self._keys:
            key.setEnabled(has_pages)
        self.setVisible(has_pages)
