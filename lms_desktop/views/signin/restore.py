"""The first-run form for restoring a school from a backup."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

from PySide6.QtCore import Signal
from PySide6.QtGui import QShowEvent
from PySide6.QtWidgets import QLineEdit, QProgressBar, QWidget

from lms_desktop.client.formatting import format_datetime, format_size, now_ms
from lms_desktop.client.machines.restore import DAMAGED_BACKUPS_WARNING, UNDO_WARNING, AvailableBackup
from lms_desktop.i18n import _
from lms_desktop.views.machines.backup import format_backup_contents
from lms_desktop.views.widgets import dialogs
from lms_desktop.views.widgets.common import Banner, Card, button, hbox, label, named, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import FormErrorBanner
from lms_desktop.views.widgets.fields import DropDown, RecoveryKeyEdit, passphrase_typo_label
from lms_desktop.views.widgets.focus import chain_enter_key

PROGRESS_STEPS = 1000
DISPLAY_ZONE = "UTC"  # The school's time zone is inside the encrypted backup.


@dataclass(frozen=True, slots=True)
class RestoreFormData:
    """The selected backup, its recovery key, and an administrator's credentials unless the kit acts alone."""

    backup: Path
    recovery_key: str = field(repr=False)
    username: str
    passphrase: str = field(repr=False)


class RestoreView(QWidget):
    """Collects the inputs for a restore and displays its progress.

    The view only emits requests. Its owner does the work and responds through `show_backups`,
    `show_progress`, `on_finished` and `show_error`.
    """

    opened = Signal()
    folder_selected = Signal(object)  # Path of the backup folder
    restore_requested = Signal(object)  # RestoreFormData
    stop_requested = Signal()
    back_requested = Signal()

    def __init__(self, passphrase_field: QLineEdit) -> None:
        super().__init__()
        self._backups: tuple[AvailableBackup, ...] = ()
        self._running = False
        self.choose = button(
            _("Choose backup &folder ..."), "restore.choose", icon_name="open", on_click=self._choose_folder
        )
        self._folder = label("", "muted", wrap=True)
        self.backup = DropDown("restore.backup", _("Backup"))
        self.backup.currentIndexChanged.connect(lambda _number: self._update_selection())
        self._backup_summary = label("", "muted", wrap=True)
        self._damage_warning = Banner("", "danger")
        self.key = RecoveryKeyEdit("restore.key")
        self.username = named(QLineEdit(), "restore.username", _("Administrator username"))
        self.passphrase = passphrase_field
        self.problem = FormErrorBanner(self)
        self._progress_label = label("", "muted")
        self._bar = named(QProgressBar(), "restore.progress", _("Progress"))
        self._bar.setRange(0, PROGRESS_STEPS)
        self._bar.setTextVisible(False)
        self._progress = wrap_layout(vbox(self._progress_label, self._bar, gap=4))
        self._progress.hide()
        self.restore_button = button(
            _("R&estore school"), "restore.start", kind="primary", on_click=self._submit
        )
        chain_enter_key(self.restore_button, self.username, self.passphrase)
        self._back_button = button(_("Bac&k"), "restore.back", on_click=self.stop_or_go_back)
        self._backup_picker = wrap_layout(
            vbox(
                dialogs.form_field(_("&Backup"), self.backup),
                self._backup_summary,
                self._damage_warning,
                Banner(_(UNDO_WARNING), "warning"),
                gap=4,
            )
        )
        self._backup_picker.hide()
        credentials = wrap_layout(
            vbox(
                hbox(
                    dialogs.form_field(_("Administrator &username"), self.username),
                    dialogs.form_field(_("Administrator &passphrase"), self.passphrase),
                    gap=12,
                ),
                passphrase_typo_label(self.passphrase),
                gap=12,
            )
        )
        self._kit_only = dialogs.check_box(
            "restore.kit_only", _("&No administrator can sign in: appoint a new one")
        )
        self._kit_only.toggled.connect(credentials.setHidden)
        card = Card(
            label(_("Restore from a backup"), "title"),
            label(
                _(
                    "Use this if the school's computers or their data have been lost. The school is "
                    "restored on this computer, and the others then need to join again."
                ),
                "muted",
                wrap=True,
            ),
            4,
            hbox(self.choose, self._folder, stretch=1),
            self._backup_picker,
            dialogs.form_field(_("&Recovery key"), self.key, _("Printed on the school's recovery kit.")),
            self._kit_only,
            credentials,
            hbox(self._back_button, None, self.restore_button),
            self._progress,
            self.problem,
            gap=12,
            padding=28,
        )
        self.setLayout(vbox(card))
        self._update_selection()

    def showEvent(self, event: QShowEvent) -> None:
        super().showEvent(event)
        if not self._backups:
            self.opened.emit()

    def show_backups(self, folder: Path, backups: tuple[AvailableBackup, ...]) -> None:
        """List the backups found in `folder`, or show an error if there are none."""
        self._folder.setText(str(folder))
        self._backups = backups
        self.problem.set_message("" if backups else _("No backups were found in this folder."), "danger")
        self.backup.clear()
        for backup in backups:
            self.backup.addItem(
                _("{name}: cannot be restored").format(name=backup.path.name)
                if backup.error
                else _("{school}, {when} UTC").format(
                    school=backup.school, when=format_datetime(backup.created_ms, DISPLAY_ZONE, now_ms())
                )
            )
        latest_good = next((position for position, backup in enumerate(backups) if not backup.error), 0)
        self.backup.setCurrentIndex(latest_good)
        self._damage_warning.set_message(_(DAMAGED_BACKUPS_WARNING) if latest_good else "", "danger")
        self._backup_picker.setVisible(bool(backups))
        self._update_selection()
        if backups:
            self.key.setFocus()

    def show_progress(self, done: int, total: int) -> None:
        """Update the progress bar. Sizes are in bytes, and `total` is 0 until it is known."""
        so_far = _("{done} of {total}").format(done=format_size(done), total=format_size(total))
        self._progress_label.setText(so_far if total else _("Checking the backup ..."))
        self._bar.setValue(PROGRESS_STEPS * done // max(1, total))

    def on_finished(self) -> None:
        """Re-enable the form after a restore completes, fails or is stopped."""
        self._set_running(False)

    def show_error(self, text: str) -> None:
        """Show an error and re-enable the form, keeping its input."""
        self._set_running(False)
        self.problem.set_message(text, "danger")

    def stop_or_go_back(self) -> None:
        """Request that a running restore stops or, if none is running, a return to the welcome page."""
        if self._running:
            self.stop_requested.emit()
        else:
            self.back_requested.emit()

    def _set_running(self, is_running: bool) -> None:
        self._running = is_running
        self._progress.setVisible(is_running)
        for widget in (self.choose, self.backup, self.key, self._kit_only, self.username, self.passphrase):
            widget.setEnabled(not is_running)
        self._back_button.setText(_("&Stop") if is_running else _("Bac&k"))
        self._back_button.setAccessibleName(_("Stop") if is_running else _("Back"))
        self._update_selection()

    def _choose_folder(self) -> None:
        dialogs.choose_folder(self, _("Choose backup folder"), self.folder_selected.emit)

    def _update_selection(self) -> None:
        index = self.backup.currentIndex()
        backup = self._backups[index] if 0 <= index < len(self._backups) else None
        self.restore_button.setEnabled(backup is not None and not backup.error and not self._running)
        if backup is None:
            self._backup_summary.setText("")
        elif backup.error:
            self._backup_summary.setText(backup.error)
        else:
            coverage = backup.contents
            self._backup_summary.setText(
                _("Contains {numbers}, as of {when} UTC.").format(
                    numbers=format_backup_contents(coverage),
                    when=format_datetime(coverage.last_entry_ms, DISPLAY_ZONE, now_ms()),
                )
            )

    def _submit(self) -> None:
        for edit, message in (
            (self.key, _("Enter the recovery key.")),
            (self.username, _("Enter an administrator's username.")),
            (self.passphrase, _("Enter the administrator's passphrase.")),
        ):
            if edit.isVisibleTo(self) and not edit.text().strip():
                self.problem.set_message(message, "danger")
                edit.setFocus()
                return
        self.problem.set_message("")
        self.show_progress(0, 0)
        self._set_running(True)
        backup = self._backups[self.backup.currentIndex()]
        username = "" if self._kit_only.isChecked() else self.username.text()
        self.restore_requested.emit(
            RestoreFormData(backup.path, self.key.text(), username, self.passphrase.text())
        )
