"""A field for choosing one of the drives that are plugged in."""

import asyncio
from collections.abc import Callable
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

    An empty field selects the next drive that is plugged in. Unplugging the selected drive empties the field,
    so that trying again never writes to an unrelated drive.

    Args:
        prefix: Begins the object names of its controls.
        title: The field's label. It and `other_text`, the button's, have mnemonics.
        is_taken: Whether another field has selected a drive, which is then not selected automatically.
    """

    def __init__(
        self,
        dialog: Dialog,
        prefix: str,
        title: str,
        other_text: str,
        *,
        is_taken: Callable[[Path], bool] = lambda _drive: False,
    ) -> None:
        super().__init__(dialog)
        self._tasks = dialog.tasks
        self._prefix = prefix
        self._is_taken = is_taken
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
        if folders == self._listed:
            return
        selected = self.folder
        if selected not in folders:
            new_drives = (drive for drive in folders if drive not in self._listed)
            selected = next((drive for drive in new_drives if not self._is_taken(drive)), None)
        self._show_folders(folders, selected)

    def _show_folders(self, folders: list[Path], selected: Path | None) -> None:
        self._listed = folders
        self._drive.clear()
        self._drive.addItems([str(folder) for folder in folders])
        self._drive.setCurrentIndex(folders.index(selected) if selected is not None else -1)
