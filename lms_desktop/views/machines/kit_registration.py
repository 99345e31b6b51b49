"""The dialogs that register and revoke the recovery kit."""

from __future__ import annotations

from PySide6.QtWidgets import QWidget

from lms_desktop.client.people.recovery_kit import register_kit, revoke_kit
from lms_desktop.i18n import _
from lms_desktop.school.people.recovery_kit import get_kit
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.screen.reauthentication import reauthenticate
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.fields import RecoveryKeyEdit


async def open_kit_dialog(parent: QWidget, context: PageContext) -> None:
    """Offer to register the recovery kit or, if it is registered, to revoke it."""
    (kit,) = await context.session.query(get_kit)
    dialog = RegisterKitDialog if kit.principal is None else RevokeKitDialog
    dialog(parent, context).open()


class RegisterKitDialog(Dialog):
    """Explains what a registered kit can do, and asks for its recovery key."""

    def __init__(self, parent: QWidget, context: PageContext) -> None:
        super().__init__(
            parent, "register_kit", _("Register the recovery kit"), _("R&egister"), context.messages
        )
        self._context = context
        self._key = RecoveryKeyEdit("register_kit.key")
        text = _(
            "A registered kit can appoint an administrator and restore a backup without any passphrase. "
            "Whoever has it can take over the school, so register it only if every copy is locked away. All "
            "staff are told when it is registered or appoints someone."
        )
        self.add(label(text, wrap=True), form_field(_("&Recovery key"), self._key))
        self.on_submit = self._register

    async def _register(self) -> None:
        await reauthenticate(self, self._context)
        result = await register_kit(self._context.session, recovery_key=self._key.text())
        hint = _(
            "Make a new backup afterwards, because earlier ones still need an administrator's passphrase."
        )
        if result.is_pending:
            self.messages.warning(_("The registration is waiting for the school network."), hint=hint)
        else:
            self.messages.success(_("Recovery kit registered"), hint=hint)


class RevokeKitDialog(Dialog):
    """Explains what revoking the kit does and does not prevent."""

    def __init__(self, parent: QWidget, context: PageContext) -> None:
        title = _("The recovery kit is registered")
        super().__init__(parent, "revoke_kit", title, _("&Revoke"), context.messages, risk="danger")
        self._context = context
        text = _(
            "It can appoint an administrator and restore a backup without any passphrase. Revoke it if a "
            "copy is lost or stolen, and make sure that the school has two administrators. A revoked kit can "
            "still read student work and backups."
        )
        self.add(label(text, wrap=True))
        self.on_submit = self._revoke

    async def _revoke(self) -> None:
        await reauthenticate(self, self._context)
        if (await revoke_kit(self._context.session)).is_pending:
            self.messages.warning(
                _("The kit stays registered until this computer reaches the school network.")
            )
        else:
            self.messages.success(_("Recovery kit revoked"))
