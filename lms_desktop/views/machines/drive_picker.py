"""A field for choosing one of the drives that are plugged in."""

import asyncio
from pathlib import Path

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.i18n import _
from lms_desktop.system.drives import list_removable_drives
from lms_desktop.views.widgets.common import button, hbox, vbox
from lms_desktop.views.widgets.dialogs import Dialog, choose_folder, form_field
from lms_desktop.views.widgets.fields import DropDown

DRIVE_POLL_MS = 1000


class DrivePicker(QWidget):
    """Lists the removable drives while it is enabled, and offers to choose any other folder.

    Args:
        prefix: Begins the object names of its controls.
        title: The field's label. It and `other_text`, the button's, have mnemonics.
        position: Which of the listed drives is selected by default.
    """

    def __init__(
        self, dialog: Dialog, prefix: str, title: str, other_text: str, *, position: int = 0
    ) -> None:
        super().__init__(dialog)
        self._tasks = dialog.tasks
        self._prefix = prefix
        self._position = position
        self._listed: list[Path] = []
        self._other_folders: list[Path] = []
        self._drive = DropDown(f"{prefix}.drive", title.replace("&", ""))
        self._drive.setPlaceholderText(_("Plug in a drive, and open it once in the file manager"))
        self._drive.elide_to(30)
        other = button(
            other_text,
            f"{prefix}.other",
            on_click=lambda: choose_folder(dialog, _("Choose a drive or folder"), self._add_folder),
        )
        self.setLayout(vbox(form_field(title, self._drive), hbox(other, None)))
        timer = QTimer(self, interval=DRIVE_POLL_MS)
        timer.timeout.connect(self._poll_drives)
        timer.start()
        dialog.finished.connect(timer.stop)
        self._poll_drives()

    @property
    def folder(self) -> Path | None:
        """The selected drive or folder, if any."""
        index = self._drive.currentIndex()
        return self._listed[index] if index >= 0 else None

    def _poll_drives(self) -> None:
        if self.isEnabled() and not self._tasks.is_running(self._prefix):
            self._tasks.start(self._list_drives(), key=self._prefix)

    def _add_folder(self, folder: Path) -> None:
        self._other_folders = [folder]
        self._show_folders([folder], folder)

    async def _list_drives(self) -> None:
        drives = await asyncio.to_thread(list_removable_drives)
        folders = list(dict.fromkeys([*self._other_folders, *drives]))
        if folders != self._listed:
            self._show_folders(folders, self.folder)

    def _show_folders(self, folders: list[Path], selected: Path | None) -> None:
        self._listed = folders
        self._drive.clear()
        self._drive.addItems([str(folder) for folder in folders])
        self._drive.setCurrentIndex(folders.index(selected) if selected in folders else self._position)
