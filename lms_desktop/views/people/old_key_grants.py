"""The banner and the dialog with which staff close what a thief made with their old passphrase."""

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.people.old_key_grants import OldKeyReview, close_grants, finish_review
from lms_desktop.i18n import _
from lms_desktop.school.people.old_key_grants import OldKeyGrantKind, OldKeyGrantRow
from lms_desktop.views.screen.page import Page, PageContext
from lms_desktop.views.widgets.common import Banner, button, hbox, label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import CellCheck, Column, Table


def build_old_key_banner(page: Page, review: OldKeyReview) -> Banner:
    """Return a banner that offers the review until the user chooses Done."""

    async def finish() -> None:
        await finish_review(page.session, review)
        page.refresh()

    def open_dialog() -> None:
        OldKeyGrantsDialog(page, page.context, review.grants).open()

    text = _(
        "Accounts and invitations that were made with your old passphrase still work. If someone else knew "
        "it, review them now."
    )
    open_button = button(_("Review ..."), "dashboard.old_key", on_click=open_dialog)
    done = button(_("Done"), "dashboard.old_key_done", on_click=lambda: page.tasks.start(finish()))
    banner = Banner(text, "warning")
    banner.add_below(hbox(open_button, done, None))
    return banner


class OldKeyGrantsDialog(Dialog):
    """Lists what the old keys made, with a checkbox on each item that can be closed here."""

    def __init__(self, parent: QWidget, context: PageContext, grants: Sequence[OldKeyGrantRow]) -> None:
        title = _("Made with your old passphrase")
        super().__init__(
            parent, "old_key", title, _("&Close selected"), context.messages, risk="danger", width=760
        )
        self._session = context.session
        self._selected: set[OldKeyGrantRow] = set()
        kinds = {
            OldKeyGrantKind.WAIT: _("Waiting change"),
            OldKeyGrantKind.ADMINISTRATOR: _("Administrator"),
            OldKeyGrantKind.TOKEN: _("Provisioning file"),
            OldKeyGrantKind.INSTRUCTOR: _("Instructor"),
            OldKeyGrantKind.MACHINE: _("Computer"),
            OldKeyGrantKind.INVITATION: _("Invitation"),
            OldKeyGrantKind.STUDENT: _("Student"),
        }
        columns: list[Column[OldKeyGrantRow]] = [
            Column(_("Name"), lambda row: row.name, check=CellCheck(self._is_selected, self.toggle)),
            Column(_("Type"), lambda row: kinds[row.kind], 150),
            Column(_("Date"), lambda row: format_datetime(row.timestamp, context.zone, now_ms()), 180),
        ]
        self.table = Table("old_key.table", title, columns, identity=lambda row: row, sortable=False)
        self.table.set_rows(grants)
        self.table.setMinimumHeight(280)
        text = _(
            "Select whatever you do not recognise. The list includes what these accounts made in turn. "
            "Selected staff are deactivated, and selected students will need a new invitation. Remove an "
            "unknown computer on the Computers page."
        )
        self.add(label(text, wrap=True), self.table)
        self.on_submit = self._close_selected

    def _is_selected(self, grant: OldKeyGrantRow) -> bool | None:
        return None if grant.kind is OldKeyGrantKind.MACHINE else grant in self._selected

    def toggle(self, grant: OldKeyGrantRow) -> None:
        """Select or deselect an item."""
        self._selected ^= {grant}
        self.table.viewport().update()

    async def _close_selected(self) -> None:
        if not self._selected:
            raise InvalidInputError(_("Select what you want to close."))
        await close_grants(self._session, self._selected)
        self.messages.success(_("The selected items have been closed."))
