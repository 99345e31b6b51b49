"""The dialogs that pair a student's phone or Chromebook with a QR code."""

import io
from contextlib import suppress

from PySide6.QtCore import Qt, QTimer
from PySide6.QtGui import QGuiApplication, QPixmap
from PySide6.QtWidgets import QLineEdit, QWidget

from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.home_access.pairing import (
    PAIRING_LIFETIME_S,
    Pairing,
    offer_pairing,
    withdraw_pairing,
)
from lms_desktop.client.keys.key_unlock import unwrap_keys
from lms_desktop.i18n import _
from lms_desktop.school.home_access.devices import get_grant
from lms_desktop.school.limits import MAX_NAME_LENGTH
from lms_desktop.school.people.people import get_person_keys
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import button, hbox, label, named, relabel
from lms_desktop.views.widgets.dialogs import Dialog, form_field, line_edit, secret_field

QR_CODE_SIZE = 280  # pixels
POLL_INTERVAL_MS = 1_000


class PairDeviceDialog(Dialog):
    """Asks for the device's name, and for the passphrase so that a passer-by cannot pair their own device.

    A student whose operating system account signs them in is not asked for the passphrase. It would add no
    protection, because anyone at their desktop can already read the secret that signs them in.
    """

    def __init__(self, parent: QWidget, context: PageContext) -> None:
        super().__init__(parent, "pair", _("Pair a device"), _("Show &QR code"), context.messages, width=460)
        self._owner = parent
        self._context = context
        self.name = line_edit("pair.name", _("Device name"), _("My phone"), MAX_NAME_LENGTH)
        self.passphrase: QLineEdit | None = None
        text = _("Pair only your own device. Anyone who can use it can see your grades and submit as you.")
        self.add(label(text, "muted", wrap=True), form_field(_("Device &name"), self.name))
        if not context.session.has_school_account:
            self.passphrase = secret_field("pair.passphrase", _("Passphrase"))
            self.add(form_field(_("&Passphrase"), self.passphrase))
        self.on_submit = self._offer

    async def _offer(self) -> None:
        session = self._context.session
        if self.passphrase is not None:
            if not self.passphrase.text().strip():
                raise InvalidInputError(_("Enter your passphrase to continue."))
            (row,) = await session.query(get_person_keys, session.person.number)
            await unwrap_keys(session.cluster_id, row, self.passphrase.text())
        pairing = await offer_pairing(session, label=self.name.text().strip() or _("My phone"))
        self.accepted.connect(PairingCodeDialog(self._owner, self._context, pairing).open)


def _qr_code(text: str) -> QPixmap:
    import segno

    code = segno.make_qr(text, error="m")
    png = io.BytesIO()
    pixmap = QPixmap()
    code.save(png, kind="png", scale=QR_CODE_SIZE // code.symbol_size()[0])
    pixmap.loadFromData(png.getvalue())
    return pixmap


class PairingCodeDialog(Dialog):
    """Shows a one-time pairing link until it is used or expires.

    Closing the dialog cancels the link. Locking the app closes the dialog too.
    """

    def __init__(self, parent: QWidget, context: PageContext, pairing: Pairing) -> None:
        super().__init__(parent, "pairing", _("Scan this code"), _("Close"), context.messages, width=600)
        self.cancel_button.hide()
        self._context = context
        self._pairing = pairing
        self.code = named(label(""), "pairing.code", _("QR code for the pairing link"))
        self.code.setPixmap(_qr_code(pairing.url))
        self.code.setAlignment(Qt.AlignmentFlag.AlignCenter)
        self.link = line_edit("pairing.link", _("Pairing link"), pairing.url, len(pairing.url))
        self.link.setReadOnly(True)
        self._copy = button(_("&Copy"), "pairing.copy", icon_name="copy", on_click=self._copy_link)
        text = _(
            "Scan it with your device's camera, or type the link into its browser. It works once, for "
            "{minutes} minutes, while this window is open. Do not let anyone else scan it."
        ).format(minutes=PAIRING_LIFETIME_S // 60)
        self.add(label(text, "muted", wrap=True), self.code, hbox(self.link, self._copy))
        self._poll = QTimer(self, interval=POLL_INTERVAL_MS)
        self._poll.timeout.connect(self._start_check)
        self._poll.start()
        QTimer.singleShot(PAIRING_LIFETIME_S * 1000, self, self._expire)
        self.finished.connect(self._on_finished)

    def _copy_link(self) -> None:
        QGuiApplication.clipboard().setText(self._pairing.url)
        relabel(self._copy, _("Copied"))

    def _start_check(self) -> None:
        if not self.tasks.running:
            self.tasks.start(self._check(), on_error=self.show_error)

    async def _check(self) -> None:
        for grant in await self._context.session.query(get_grant, self._pairing.device):
            text = _("“{name}” is paired. If your own device did not connect, remove it under Your devices.")
            self.messages.success(text.format(name=grant.label))
            self.accept()

    def _expire(self) -> None:
        self.messages.info(_("The pairing code has expired. Choose Pair a device to get a new one."))
        self.reject()

    def _on_finished(self) -> None:
        self._poll.stop()
        if QGuiApplication.clipboard().text() == self._pairing.url:
            QGuiApplication.clipboard().clear()
        self._context.run_in_background(self._withdraw())

    async def _withdraw(self) -> None:
        with suppress(ClientError):  # It expires anyway.
            await withdraw_pairing(self._context.session, self._pairing)
