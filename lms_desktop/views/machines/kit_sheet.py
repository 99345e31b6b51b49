"""The dialog in which an administrator takes a copy of a new recovery kit."""

import asyncio
from pathlib import Path

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.printouts import RecoveryKitText, render_recovery_kit
from lms_desktop.client.files.secret_files import remember_secret_file
from lms_desktop.client.machines.setup import is_end_of_key, save_kit
from lms_desktop.i18n import _
from lms_desktop.views.viewer.printing import confirm_on_paper, print_pdf
from lms_desktop.views.widgets.common import button, hbox, label, named, reserve_space
from lms_desktop.views.widgets.dialogs import Dialog, choose_save_path, form_field
from lms_desktop.views.widgets.fields import KEY_GROUPS, RecoveryKeyEdit
from lms_desktop.views.widgets.notifications import Notifier

PRINTED_GROUPS_TO_CHECK = 2


class RecoveryKitDialog(Dialog):
    """Shows the recovery key, and is accepted once the user has typed it back from their copy.

    Nothing is written to disk unless the user asks. The end of the key is enough to show that a printed or
    saved copy exists. A handwritten copy can have a mistake anywhere, so all of it is checked.
    """

    def __init__(self, parent: QWidget, kit: RecoveryKitText, user_data: Path, messages: Notifier) -> None:
        super().__init__(parent, "kit", _("Recovery kit"), _("&Continue"), messages, width=680)
        self._kit = kit
        self._user_data = user_data
        self._groups_to_check = KEY_GROUPS
        key = named(label(kit.code, "secret", wrap=True), "kit.key", " ".join(kit.code))
        key.setAlignment(Qt.AlignmentFlag.AlignCenter)
        key.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self._typed = RecoveryKeyEdit("kit.typed")
        self._typed.setPlaceholderText("")
        self._typed.textChanged.connect(lambda text: key.setVisible(not text))
        self._typed.textEdited.connect(lambda _text: self._accept_if_copied())
        self._kit_id = label(_("Kit ID {id}").format(id=kit.kit_id), "muted")
        self._kit_id.hide()
        self._print_button = button(
            _("&Print ..."),
            "kit.print",
            icon_name="print",
            on_click=lambda: self.tasks.start(
                self._print(), busy=self._print_button, on_error=self.show_error
            ),
        )
        save = button(_("&Save as PDF ..."), "kit.save", on_click=self._choose_path)
        advice = _(
            "Print your recovery kit or write down its key, and lock it away. It will not be shown again. "
            "Anyone who has it can read all student work, so do not keep it on a computer that others use."
        )
        hint = _(
            "If you printed or saved the key, its last two groups are enough. If you wrote it down, type all "
            "of it. The key above is hidden while you type."
        )
        hint += " " + _("This window closes as soon as it matches.")
        self.add(
            label(advice, wrap=True),
            reserve_space(key),
            self._kit_id,
            hbox(self._print_button, save, None),
            form_field(_("&Type the key from your copy"), self._typed, hint),
        )
        self.on_submit = self._check_copy

    def show_kit_id(self) -> None:
        """Show the ID, which a handwritten copy needs once the school has more than one kit."""
        self._kit_id.show()

    async def _print(self) -> None:
        pdf = await render_recovery_kit(self._kit)
        await print_pdf(
            self, pdf, _("Recovery kit"), tasks=self.tasks, messages=self.messages, on_sent=self._on_copied
        )

    def _choose_path(self) -> None:
        choose_save_path(
            self,
            _("Save the recovery kit"),
            "recovery-kit.pdf",
            lambda path: self.tasks.start(
                self._save(path), busy=self.submit_button, on_error=self.show_error
            ),
        )

    async def _save(self, path: Path) -> None:
        await save_kit(self._kit, path)
        await self._on_copied(path)

    async def _on_copied(self, file: Path | None) -> None:
        if file is None:
            await confirm_on_paper(self, self.messages)
        self._groups_to_check = PRINTED_GROUPS_TO_CHECK
        if file is not None:
            await asyncio.to_thread(remember_secret_file, self._user_data, file, for_administrators=True)
            text = _("Saved to {path}. Print the file, then delete it.").format(path=file)
            self.error_banner.set_message(text, "warning")

    def _is_copied(self) -> bool:
        return is_end_of_key(self._typed.text(), self._kit, groups=self._groups_to_check)

    def _accept_if_copied(self) -> None:
        if self._is_copied():
            self.submit_button.click()

    async def _check_copy(self) -> None:
        if not self._is_copied():
            self._typed.setFocus()
            raise InvalidInputError(
                _("What you typed is incomplete or does not match the key."),
                hint=_("Clear the field to see the key again, and check your copy."),
            )
