"""The status message and the dialog that show staff the changes in their waiting period."""

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.waits import WaitingChange, cancel_waiting_change, load_waiting_changes
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, button, label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.status_bar import StatusMessage


class WaitingChangesStatus(StatusMessage):
    """Names the first waiting change and counts the others. It cannot be dismissed."""

    def __init__(self, shell: QWidget, context: PageContext) -> None:
        review = button(
            _("Review"),
            "header.waiting_changes",
            kind="link",
            on_click=lambda: WaitingChangesDialog(shell, context, self._changes).open(),
        )
        super().__init__(action=review)
        self._session = context.session
        self._changes: list[WaitingChange] = []

    async def load(self) -> None:
        """Reload the waiting changes."""
        self._changes = changes = await load_waiting_changes(self._session)
        text = changes[0].text if changes else ""
        if len(changes) > 1:
            text = _("Waiting changes: {count}. {first}").format(count=len(changes), first=text)
        self.set_message(text, "warning")


class WaitingChangesDialog(Dialog):
    """Lists the waiting changes, with a button on each one that the user may cancel."""

    def __init__(self, parent: QWidget, context: PageContext, changes: Sequence[WaitingChange]) -> None:
        super().__init__(
            parent, "waiting_changes", _("Waiting changes"), _("&Close"), context.messages, width=680
        )
        self._session = context.session
        self.cancel_button.hide()
        text = _(
            "These changes wait for at least 30 days, and longer while the storage computers are off. "
            "If one is unexpected, tell an administrator now."
        )
        self.add(label(text, wrap=True), *map(self._build_row, changes))
        self.submit_button.setFocus()

    def _build_row(self, change: WaitingChange) -> Banner:
        if not change.can_cancel:
            return Banner(change.text, "warning")

        async def cancel() -> None:
            await cancel_waiting_change(self._session, change.wait)
            self.messages.success(_("The change has been cancelled."))
            self.accept()

        action = button(_("Cancel this change"), f"waiting_changes.cancel_{change.wait}")
        action.clicked.connect(lambda: self.tasks.start(cancel(), busy=action, on_error=self.show_error))
        return Banner(change.text, "warning", action)
