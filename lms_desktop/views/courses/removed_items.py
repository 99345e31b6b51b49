"""The dialog that brings back a course's former drafts, content, records, cards and reviews."""

from PySide6.QtWidgets import QWidget

from lms_desktop.client.batch import commit, require_online
from lms_desktop.client.courses.removed_items import RemovedItem, load_removed_items
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.i18n import _, ngettext
from lms_desktop.text.folding import fold_text
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog, line_edit
from lms_desktop.views.widgets.tables import Column, Table


class RemovedItemsDialog(Dialog):
    """Lists a course's removed items, and restores the selected ones."""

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
            multi_select=True,
        )
        self._items: list[RemovedItem] = []
        self._search = line_edit("removed_items.search", _("Search"), "", 100)
        self._search.setPlaceholderText(_("Search"))
        self._search.textChanged.connect(self._show_items)
        text = _(
            "Content is restored as a new draft. Dismissed work and held changes return for review. Anything "
            "else replaces its current version. Release restored grades and cards again."
        )
        self.add(label(text, wrap=True), self._search, self.table)
        self.on_submit = self._restore
        self.tasks.start(self._load(course_id), on_error=self.show_error)

    async def _load(self, course_id: int) -> None:
        self._items = await load_removed_items(self._session, course_id)
        self._show_items()

    def _show_items(self) -> None:
        sought = fold_text(self._search.text())
        self.table.set_rows(
            [item for item in self._items if sought in fold_text(f"{item.text} {item.author_name}")]
        )

    async def _restore(self) -> None:
        selected = set(self.table.selected_rows())
        if not selected or any(item.restore is None for item in selected):
            raise InvalidInputError(_("Select an item that can be opened."))
        await require_online(self._session)
        for item in self._items[::-1]:
            if item in selected and item.restore:
                await commit(self._session, await item.restore())
                self._items.remove(item)  # If a later one fails, a retry must not repeat this one.
        text = ngettext("{n} item restored", "{n} items restored", len(selected))
        self.messages.success(text.format(n=len(selected)))
