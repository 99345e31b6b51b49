"""The preview that every import shows before it changes anything."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from pathlib import Path

from PySide6.QtWidgets import QWidget

from lms_desktop.client.files.csv_export import save_csv
from lms_desktop.i18n import N_, _, format_integer
from lms_desktop.import_export.report import ImportRow, ImportStatus
from lms_desktop.views.widgets.common import button, hbox, label, vbox
from lms_desktop.views.widgets.dialogs import Dialog, choose_save_path
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.tables import Column, Table

STATUS_BADGES = {
    ImportStatus.SKIPPED: (N_("Skipped"), "danger"),
    ImportStatus.CHANGED: (N_("Changed"), "warning"),
    ImportStatus.READY: (N_("Ready"), "success"),
    ImportStatus.UNCHANGED: (N_("Unchanged"), ""),
}


class ImportPreview(QWidget):
    """Lists rows with their status and notes, problems first. Its window must be a `Dialog`.

    Args:
        columns: A title for each of `ImportRow.cells`. The first names the row.
        visible_rows: The table scrolls if there are more.
        on_saved: Receives the path of each report that the user saves.
    """

    def __init__(
        self,
        object_name: str,
        columns: Sequence[str],
        visible_rows: int = 7,
        *,
        on_saved: Callable[[Path], Awaitable[None]] | None = None,
    ) -> None:
        super().__init__()
        self.setObjectName(object_name)
        self.rows: list[ImportRow] = []
        self._visible_rows = visible_rows
        self._on_saved = on_saved
        first, *others = (partial(_cell, index) for index in range(len(columns)))
        self.table: Table[ImportRow] = Table(
            f"{object_name}.rows",
            _("Import preview"),
            [
                Column(columns[0], first, 200, strong=True, tip=first),
                *(
                    Column(title, text, 110, tip=text)
                    for title, text in zip(columns[1:], others, strict=True)
                ),
                Column(
                    _("Status"),
                    lambda row: _(STATUS_BADGES[row.status][0]),
                    120,
                    tone=lambda row: STATUS_BADGES[row.status][1],
                ),
                Column(_("Details"), _notes, muted=True, tip=_notes),
            ],
            identity=id,
        )
        self._counts = label("", "muted", wrap=True)
        details = label("", wrap=True, selectable=True)
        self.table.row_selected.connect(lambda row: details.setText(_notes(row) if row else ""))
        self._filter = DropDown(f"{object_name}.filter", _("Status"))
        self._filter.addItem(_("All statuses"), "")
        self._filter.currentIndexChanged.connect(self._show_rows)
        save = button(
            _("Save report ..."),
            f"{object_name}.save",
            kind="link",
            on_click=lambda: choose_save_path(self.window(), _("Save report"), "report.csv", self._save),
        )
        self.setLayout(
            vbox(hbox(self._filter, self._counts, save, gap=12, stretch=1), self.table, details, None)
        )

    def set_rows(self, rows: Iterable[ImportRow]) -> None:
        self.rows = sorted(rows, key=lambda row: list(ImportStatus).index(row.status))
        counts = Counter(row.status for row in self.rows)
        titles = {status: _(STATUS_BADGES[status][0]) for status in counts}
        self._counts.setText(
            "  ·  ".join(f"{titles[status]} ({format_integer(counts[status])})" for status in counts)
        )
        self._filter.replace_items((title, status.value) for status, title in titles.items())
        self._show_rows()

    def _show_rows(self) -> None:
        self.table.set_rows([row for row in self.rows if self._filter.currentData() in ("", row.status)])
        self.table.fit_to_rows(self._visible_rows)
        self.table.selectRow(0)

    def _save(self, path: Path) -> None:
        columns = self.table.rows.columns
        dialog = self.window()
        assert isinstance(dialog, Dialog)
        rows = ([column.text(row) for column in columns] for row in self.rows)

        async def save() -> None:
            await save_csv(path, [column.title for column in columns], rows)
            if self._on_saved is not None:
                await self._on_saved(path)

        dialog.tasks.start(save(), on_error=dialog.show_error)


def _cell(index: int, row: ImportRow) -> str:
    return row.cells[index]


def _notes(row: ImportRow) -> str:
    return " ".join(filter(None, row.notes))
