"""The dialog that brings back a course's former drafts, unpublished items and ended reviews."""

from PySide6.QtWidgets import QWidget

from lms_desktop.client.batch import commit, require_online
from lms_desktop.client.courses.removed_items import RemovedItem, load_removed_items
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table


class RemovedItemsDialog(Dialog):
    """Lists a course's removed items, and restores the selected one."""

    def __init__(self, parent: QWidget, context: PageContext, course_id: int) -> None:
        title = _("Removed items")
        super().__init__(parent, "removed_items", title, _("&Restore"), context.messages, width=720)
        self._session = context.session
        self.table: Table[RemovedItem] = Table(
            "removed_items.table",
            title,
            [
                Column(_("Item"), lambda item: item.text, strong=True),
                Column(_("Name"), lambda item: item.author_name, 150),
                Column(
                    _("Saved"),
                    lambda item: format_datetime(item.timestamp, context.zone, now_ms()),
                    170,
                    key=lambda item: item.timestamp,
                ),
            ],
            identity=id,
        )
        text = _("Content is restored as a new draft. Dismissed work and held changes return for review.")
        self.add(label(text, wrap=True), self.table)
        self.on_submit = self._restore
        self.tasks.start(self._load(course_id), on_error=self.show_error)

    async def _load(self, course_id: int) -> None:
        self.table.set_rows(await load_removed_items(self._session, course_id))

    async def _restore(self) -> None:
        item = next(iter(self.table.selected_rows()), None)
        if item is None or item.restore is None:
            raise InvalidInputError(_("Select an item that can be opened."))
        await require_online(self._session)
        await commit(self._session, await item.restore())
        self.messages.success(_("The item has been restored."))
