"""Writes pictures of windows and dialogs."""

from __future__ import annotations

from pathlib import Path

from PySide6.QtCore import QPoint
from PySide6.QtGui import QColor, QPainter
from PySide6.QtWidgets import QDialog, QWidget

from lms_desktop.views.frame.offscreen import grab
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.theme import theme
from tests.views.barrier import rendered, shown_when
from tests.views.school import SIZE


class Camera:
    """Writes the pictures of one scheme."""

    def __init__(self, folder: Path, wanted: list[str], size: tuple[int, int] = SIZE) -> None:
        self.size = size
        self._folder = folder
        self._wanted = wanted
        self.taken: list[Path] = []
        self._views: list[QWidget] = []

    def shoot(self, name: str, widget: QWidget, dialog: QDialog | None = None) -> None:
        """Write `widget`, with `dialog` over its middle."""
        if self._wanted and not any(part in name for part in self._wanted):
            return
        picture = grab(widget)
        if dialog is not None:
            painter = QPainter(picture)
            painter.fillRect(widget.rect(), QColor(0, 0, 0, 96))
            room = widget.rect().center() - dialog.rect().center()
            painter.drawPixmap(QPoint(room.x(), room.y()), dialog.grab())
            painter.end()
        target = self._folder / f"{name}.png"
        target.parent.mkdir(parents=True, exist_ok=True)
        if not picture.save(str(target)):
            raise OSError(f"cannot write {target}")
        self.taken.append(target)

    async def view(self, name: str, view: QWidget) -> None:
        """Show a view by itself and write it."""
        if view not in self._views:
            self._views.append(view)  # until `put_down`: it may be shown again
        theme.dress(view)
        view.resize(*self.size)
        view.show()
        await shown_when(view.isVisible)
        self.shoot(name, view)
        view.close()

    def put_down(self) -> None:
        """Let go of the views that were shown by themselves."""
        for view in self._views:
            view.deleteLater()
        self._views.clear()

    async def dialog(self, name: str, window: AppWindow, dialog: QDialog) -> None:
        """Open a dialog over a window, write both, close it."""
        dialog.open()
        await self.opened(name, window, dialog.objectName())

    async def opened(self, name: str, window: AppWindow, dialog_name: str) -> None:
        """Write a dialog that is opening over its window, and close it."""
        await shown_when(lambda: loaded_dialog(window, dialog_name) is not None)
        dialog = loaded_dialog(window, dialog_name)
        assert dialog is not None
        self.shoot(name, window, dialog)
        dialog.reject()

    async def screen(self, name: str, window: AppWindow, place: Place) -> None:
        """Go somewhere and write the window."""
        assert window.shell is not None
        window.shell.go(place)
        await rendered(window)
        self.shoot(name, window)


def loaded_dialog(window: AppWindow, name: str) -> Dialog | None:
    """The open dialog of that name, once nothing is under way in it."""
    for dialog in window.findChildren(Dialog, name):
        if dialog.isVisible() and not dialog.tasks.running:
            return dialog
    return None
