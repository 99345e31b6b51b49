"""Dialog that previews and imports grades from a CSV file."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from PySide6.QtWidgets import QProgressBar, QWidget

from lms_desktop.client.grading import grade_csv as api
from lms_desktop.client.grading.grade_csv import ImportLine, ImportPreview, ImportState
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, label, named
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table

MAX_VISIBLE_ROWS = 10
STATE_BADGES = {
    ImportState.CHANGE: (N_("Will be updated"), "success"),
    ImportState.SAME: (N_("Unchanged"), ""),
    ImportState.STALE: (N_("Out of date"), "warning"),
    ImportState.REJECTED: (N_("Invalid"), "danger"),
}


class GradeImportDialog(Dialog):
    """Previews the changes in a CSV file and, on confirmation, saves them as draft grades."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        assignment: int,
        path: Path,
        on_imported: Callable[[], None],
    ) -> None:
        super().__init__(
            parent, "grade_import", _("Import grades"), _("&Import"), context.messages, width=860
        )
        self._context = context
        self._preview: ImportPreview | None = None
        self.summary = Banner("", "accent")
        self.bar = named(QProgressBar(), "grade_import.progress", _("Import progress"))
        self.bar.setTextVisible(False)
        self.bar.hide()
        self.table: Table[ImportLine] = Table(
            "grade_import.lines",
            _("Rows to import"),
            [
                Column(_("Row"), lambda line: str(line.line), 60, right=True, key=lambda line: line.line),
                Column(_("Student"), lambda line: line.name or line.username, 170, strong=True),
                Column(
                    "",
                    lambda line: _(STATE_BADGES[line.state][0]),
                    130,
                    tone=lambda line: STATE_BADGES[line.state][1],
                ),
                Column(_("Points"), _points_change, 120, right=True),
                Column(_("Feedback or reason"), _row_details, muted=True, tip=_row_details),
            ],
            identity=lambda line: line.line,
        )
        hint = _("Blank cells are ignored. Grades are hidden from students until you release them.")
        self.add(self.summary, self.bar, self.table, label(hint, "muted", wrap=True))
        self.submit_button.setEnabled(False)
        self.on_submit = self._import
        self.accepted.connect(on_imported)
        self.tasks.start(self._load_preview(assignment, path), on_error=self.show_error)

    async def _load_preview(self, assignment: int, path: Path) -> None:
        self.show_preview(await api.preview_import(self._context.session, assignment=assignment, path=path))

    def show_preview(self, preview: ImportPreview) -> None:
        """List the rows by status, with a summary."""
        self._preview = preview
        count = len(preview.changes)
        text = ngettext("{n} grade will change", "{n} grades will change", count).format(n=count)
        others = {state: sum(line.state is state for line in preview.lines) for state in ImportState}
        del others[ImportState.CHANGE]
        parts = [
            f"{_(STATE_BADGES[state][0]).lower()}: {number}" for state, number in others.items() if number
        ]
        if preview.absent:
            parts.append(_("not in the file: {n}").format(n=preview.absent))
        self.summary.set_message(
            f"{text}; {', '.join(parts)}." if parts else f"{text}.", "accent" if count else "warning"
        )
        order = list(ImportState)
        self.table.set_rows(sorted(preview.lines, key=lambda line: (order.index(line.state), line.line)))
        self.table.fit_to_rows(MAX_VISIBLE_ROWS)
        self.submit_button.setEnabled(count > 0)
        (self.submit_button if count else self.table).setFocus()
        self.fit_to_content()

    async def _import(self) -> None:
        if self._preview is None:
            return
        self.bar.show()
        failed = await api.import_grades(
            self._context.session, preview=self._preview, on_progress=self._on_progress
        )
        count = len(self._preview.changes) - len(failed)
        text = ngettext("{n} grade imported", "{n} grades imported", count).format(n=count)
        if failed:
            self.messages.warning(text, hint="\n".join(f"{name}: {reason}" for name, reason in failed))
        else:
            self.messages.success(text)

    def _on_progress(self, done: int, total: int) -> None:
        self.bar.setRange(0, total)
        self.bar.setValue(done)


def _points_change(line: ImportLine) -> str:
    before, after = format_points(line.before.points), format_points(line.after.points)
    return after if before == after else f"{before} \u2192 {after}"


def _row_details(line: ImportLine) -> str:
    feedback = line.after.feedback if line.after.feedback != line.before.feedback else ""
    return " ".join(filter(None, (line.note, feedback)))
