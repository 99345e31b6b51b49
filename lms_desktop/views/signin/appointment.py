"""The dialog in which the holder of the recovery kit becomes an administrator."""

from collections.abc import Callable

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.client.connection.link import Link
from lms_desktop.client.people.recovery_kit import Appointment, prepare_appointment
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.views.signin.signin import ABANDONED_SECRET_MS
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog, form_field, line_edit
from lms_desktop.views.widgets.fields import RecoveryKeyEdit
from lms_desktop.views.widgets.notifications import Notifier


class AppointmentDialog(Dialog):
    """Asks for the new administrator's names, and for the recovery key unless it has just been entered."""

    def __init__(
        self,
        parent: QWidget,
        link: Link,
        messages: Notifier,
        on_prepared: Callable[[Appointment], None],
    ) -> None:
        super().__init__(parent, "appoint", _("Appoint an administrator"), _("&Continue"), messages)
        self._link = link
        self._on_prepared = on_prepared
        self._key = RecoveryKeyEdit("appoint.key")
        self._name = line_edit("appoint.name", _("Your name"), "", limits.MAX_NAME_LENGTH)
        self._username = line_edit("appoint.username", _("New username"), "", limits.MAX_USERNAME_LENGTH)
        text = _(
            "Use this if no administrator can sign in. The recovery kit creates a new administrator's "
            "account for you, and all staff are told."
        )
        next_step = _(
            "To see the grades in a former colleague's courses afterwards, open that person's menu on the "
            "People page and choose “Hand over courses”."
        )
        key_field = form_field(_("Key from the recovery kit"), self._key)
        self.add(
            label(text, wrap=True),
            key_field,
            form_field(_("Your &name"), self._name),
            form_field(_("New &username"), self._username),
            label(next_step, "muted", wrap=True),
        )
        self.on_submit = self._prepare
        self._close_when_abandoned()

    def _close_when_abandoned(self) -> None:
        """Keep the recovery key from the computer's next user. No idle lock applies before sign-in."""
        timer = QTimer(self, interval=ABANDONED_SECRET_MS)
        timer.setObjectName("appoint.abandoned")
        timer.timeout.connect(self.reject)
        for edit in (self._key, self._name, self._username):
            edit.textChanged.connect(lambda _text: timer.start())
        timer.start()

    async def _prepare(self) -> None:
        appointment = await prepare_appointment(
            self._link, recovery_key=self._key.text(), name=self._name.text(), username=self._username.text()
        )
        self._on_prepared(appointment)
