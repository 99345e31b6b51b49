"""Lists an assignment's print runs, and deletes those that were never used."""

from collections.abc import Callable, Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.paper.arranging import delete_print_run
from lms_desktop.client.records import LoadedRecord
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.paper.print_runs import PrintRun
from lms_desktop.views.screen.confirmations import notify_done
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table


class PrintRunsDialog(Dialog):
    """Lists an assignment's print runs, and deletes the selected one.

    Nothing is selected at first, because a deletion cannot be undone. `on_deleted` is called with the ID of
    the deleted run.
    """

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        row: AssignmentRow,
        runs: Sequence[LoadedRecord[PrintRun]],
        on_deleted: Callable[[str], None],
    ) -> None:
        title = _("Earlier print runs")
        super().__init__(
            parent, "print_runs", title, _("&Delete"), context.messages, risk="danger", width=600
        )
        self._session = context.session
        self._row = row
        self._on_deleted = on_deleted
        columns: list[Column[LoadedRecord[PrintRun]]] = [
            Column(_("Date"), lambda run: format_datetime(run.row.timestamp, context.zone, now_ms()), 200),
            Column(_("Printed by"), lambda run: run.row.author_name),
            Column(_("Printed copies"), lambda run: str(len(run.content.students)), 160),
        ]
        self.table = Table(
            "print_runs.list", title, columns, identity=lambda run: run.row.item, sortable=False
        )
        self.table.set_rows(runs)
        self.table.row_selected.connect(lambda run: self.submit_button.setEnabled(run is not None))
        self.submit_button.setEnabled(False)
        warning = _("Delete a run only if nobody wrote on its copies. Their scans could never be read.")
        self.add(label(warning, wrap=True), self.table)
        self.on_submit = self._delete

    async def _delete(self) -> None:
        run = self.table.selected_row()
        if run is not None:
            await delete_print_run(
                self._session, course=self._row.course, assignment=self._row.assignment, run=run.row
            )
            self._on_deleted(run.content.run)
            await notify_done(self._session, self.messages, _("Print run deleted"))
