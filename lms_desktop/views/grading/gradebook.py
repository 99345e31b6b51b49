"""The gradebook page, with a row per student and a column per assignment."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

from PySide6.QtWidgets import QVBoxLayout

from lms_desktop.client.courses.file_requirements import format_requirements
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.grading import gradebook as api
from lms_desktop.client.grading.grade_csv import export_gradebook
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import N_, _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    Card,
    EmptyState,
    button,
    clear_layout,
    hbox,
    label,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import choose_save_path
from lms_desktop.views.widgets.tables import Column, Table


def cell_text(cell: api.GradebookCell) -> str:
    """Return a cell's score, or its submission status if it is ungraded."""
    if cell.status.exempt:
        return _("Exempt")
    if cell.content.points is not None:
        return format_points(cell.content.points)
    if cell.status.submission is None:
        return "–"
    return _("incomplete") if cell.missing_files else _("submitted")


def cell_tooltip(cell: api.GradebookCell) -> str:
    """Return a tooltip that notes lateness and missing files."""
    missing = (
        _("Missing: {files}.").format(files=format_requirements(cell.missing_files))
        if cell.missing_files
        else ""
    )
    return " ".join(filter(None, (_("Late.") if cell.status.is_late else "", missing)))


def cell_tone(cell: api.GradebookCell) -> str | None:
    """Return the pill's tone; None for a released grade, which is plain."""
    if cell.status.exempt:
        return ""
    if cell.over_maximum:
        return "danger"
    if cell.status.needs_grading:
        return "accent"
    return "warning" if cell.status.has_draft_grade else None


class GradebookPage(Page):
    """The gradebook of one course."""

    reload_on = Changes.GRADES | Changes.SUBMISSIONS | Changes.ASSIGNMENTS | Changes.PEOPLE | Changes.PROGRESS
    shortcut_help = ((N_("Enter"), N_("Grade the selected student")),)

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._course = route.key
        self._book: api.Gradebook | None = None
        self.table: Table[api.GradebookLine] | None = None
        self._title = label("", "title")
        self._save = button(
            _("&Export CSV ..."), "gradebook.save_csv", icon_name="table", on_click=self._save_csv
        )
        self._box: QVBoxLayout = vbox()
        legend = hbox(
            label(_("Amber: draft, not released."), "small"),
            label(_("Blue: needs grading."), "small"),
            label(_("Totals include released grades only."), "small"),
            None,
            gap=16,
        )
        content = wrap_layout(
            vbox(
                hbox(self._title, None, self._save),
                legend,
                self._box,
                gap=10,
                margins=(24, 20, 24, 20),
                stretch=2,
            )
        )
        self.set_content(content)

    async def load(self) -> None:
        """Load the gradebook, reusing grades that are already decrypted."""
        self.show_gradebook(await api.load_gradebook(self.session, course=self._course, previous=self._book))

    def show_gradebook(self, book: api.Gradebook) -> None:
        """Fill the table, rebuilding it if the assignments have changed."""
        self._title.setText(_("Gradebook: {title}").format(title=book.title))
        if self._book is None or self._book.columns != book.columns or self.table is None:
            clear_layout(self._box)
            self.table = self._make_table(book)
            self._box.addWidget(self.table)
        self._book = book
        self.table.set_rows(book.lines)
        if not book.lines:
            clear_layout(self._box)
            self.table = None
            empty = EmptyState(
                "people", _("No students enrolled"), _("Enrol students on the course's People tab.")
            )
            self._box.addWidget(Card(empty))

    def _save_csv(self) -> None:
        book = self._book
        if book is not None:
            suggestion = portable_name(_("{title} gradebook").format(title=book.title), suffix=".csv")
            title = _("Export gradebook")
            choose_save_path(
                self, title, suggestion, lambda path: self.tasks.start(self._write_csv(book, path))
            )

    async def _write_csv(self, book: api.Gradebook, path: Path) -> None:
        written = await export_gradebook(book, path)
        text = _("Exported {name}").format(name=written.name)
        self.messages.success(text, hint=str(written.parent))

    def _make_table(self, book: api.Gradebook) -> Table[api.GradebookLine]:
        columns: list[Column[api.GradebookLine]] = [
            Column(_("Student"), lambda line: line.name, 190, strong=True),
            Column(_("Username"), lambda line: line.username, 130, muted=True),
        ]
        for number, content in enumerate(assignment.content for assignment in book.columns):
            columns.append(
                Column(
                    f"{content.title} ({format_points(content.points)})",
                    _cell(number, cell_text),
                    150,
                    tone=_cell(number, cell_tone),
                    key=_cell(number, _sort_key),
                    tip=_cell(number, cell_tooltip),
                )
            )
        columns += [
            Column(
                _("Total"),
                lambda line: f"{format_points(line.total)} / {format_points(line.possible)}",
                120,
                right=True,
                strong=True,
                key=lambda line: line.total,
            ),
            Column(
                _("Read"),
                lambda line: f"{line.read} / {line.materials}",
                90,
                right=True,
                key=lambda line: line.read,
            ),
        ]
        table: Table[api.GradebookLine] = Table(
            "gradebook.table", _("Gradebook"), columns, identity=lambda line: line.student
        )
        table.horizontalHeader().setStretchLastSection(True)
        table.row_activated.connect(self._open)
        return table

    def _open(self, line: api.GradebookLine) -> None:
        """Open the cell's submission. From a name column, open the student's first ungraded one."""
        if self._book is None or self.table is None:
            return
        number = self.table.currentIndex().column() - 2
        if number < 0:
            number = next((index for index, cell in enumerate(line.cells) if cell.status.needs_grading), 0)
        if number < len(self._book.columns):
            assignment = self._book.columns[number]
            self.context.navigate(
                Route("grading", assignment.assignment, assignment.content.title, line.student)
            )


def _sort_key(cell: api.GradebookCell) -> int:
    return -1 if cell.content.points is None else cell.content.points


def _cell(number: int, getter: Callable[[api.GradebookCell], Any]) -> Callable[[api.GradebookLine], Any]:
    return lambda line: getter(line.cells[number])
