"""Annotated work goes back: a folder or a zip is looked at, a table says whose a file is, a yes sends it."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QProgressBar, QSizePolicy, QWidget

from lms_desktop.client.grading import returns as api
from lms_desktop.client.grading.returns import ReturnLine, ReturnPreview, ReturnState
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, open_file, open_folder
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import Banner, boxed, button, column, label, named, row

SHOWN = 10
STATES = {
    ReturnState.MATCHED: (N_("Will be returned"), "success"),
    ReturnState.UNCHANGED: (N_("Unchanged"), ""),
    ReturnState.GENERATED: (N_("Excluded"), ""),
    ReturnState.UNMATCHED: (N_("No student"), "warning"),
    ReturnState.AMBIGUOUS: (N_("Ambiguous"), "warning"),
    ReturnState.TOO_LARGE: (N_("Too large"), "danger"),
    ReturnState.UNUSABLE: (N_("Cannot be used"), "danger"),
}


class ReturnsDialog(Dialog):
    """Choose, look, return. Nothing is sent before the main button; `then` is called after it."""

    def __init__(self, parent: QWidget, context: Context, assignment: int, then: Callable[[], None]) -> None:
        title = _("Return annotated work")
        super().__init__(parent, "returns", title, _("&Return the files"), context.messages, width=940)
        self._context = context
        self._assignment = assignment
        self._preview: ReturnPreview | None = None
        self._done = False
        self._hint = label(
            _(
                "Files are matched by the folders that “Save all work” makes, by a login alone, or by those "
                "of Moodle. What changed goes into its student's grade, and is seen when that is released."
            ),
            "muted",
            wrap=True,
        )
        self._hint.setSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Preferred)  # as its lines
        folder = button(_("Choose a &folder ..."), "returns.folder", symbol="open", on_click=self._ask_folder)
        archive = button(_("Choose a &zip ..."), "returns.zip", symbol="archive", on_click=self._ask_zip)
        self._choose = boxed(row(folder, archive, None))
        self.summary = Banner("", "accent")
        self.bar = named(QProgressBar(), "returns.progress", _("Files done"))
        self.bar.setTextVisible(False)
        self.table: Table[ReturnLine] = Table(
            "returns.lines",
            _("Files"),
            [
                Column(_("File"), lambda line: line.name.rsplit("/", 1)[-1], tip=lambda line: line.name),
                Column(_("Student"), _student, 170, strong=True),
                Column(
                    "",
                    lambda line: _(STATES[line.state][0]),
                    140,
                    tone=lambda line: STATES[line.state][1],
                ),
                Column(
                    _("Size"), lambda line: size_text(line.size), 80, right=True, key=lambda line: line.size
                ),
                Column("", lambda line: line.note, muted=True, tip=lambda line: line.note),
            ],
            identity=lambda line: line.name,
        )
        self.add(column(self._hint, self._choose), self.summary, self.bar, self.table)
        self.bar.hide()
        self.table.hide()
        self.main.setEnabled(False)
        self.work = self._return
        self.accepted.connect(then)
        self.finished.connect(lambda _result: self._forget())

    def _ask_folder(self) -> None:
        open_folder(self, _("A folder with annotated work"), self.look)

    def _ask_zip(self) -> None:
        open_file(self, _("A zip with annotated work"), _("Zip files (*.zip)"), self.look)

    def look(self, path: Path) -> None:
        """Look into a folder or a zip."""
        self._forget()
        self.problem.say("")
        self.summary.say("")
        self.main.setEnabled(False)
        self.tasks.start(self._look(path), key="look", busy=self._choose, on_error=self._on_error)

    async def _look(self, path: Path) -> None:
        self._step(0, 0)
        preview = await api.preview_returns(
            self._context.session, assignment=self._assignment, path=path, on_step=self._step
        )
        self.show_preview(preview)

    def show_preview(self, preview: ReturnPreview) -> None:
        """Show what returning would do."""
        self._preview = preview
        self.bar.hide()
        counts = {state: sum(line.state is state for line in preview.lines) for state in ReturnState}
        matched = counts.pop(ReturnState.MATCHED)
        rest = [f"{_(STATES[state][0]).lower()}: {count}" for state, count in counts.items() if count]
        text = ngettext("{n} file will be returned", "{n} files will be returned", matched).format(n=matched)
        self.summary.say(
            f"{text}; {', '.join(rest)}." if rest else f"{text}.", "accent" if matched else "warning"
        )
        order = list(ReturnState)
        self.table.show_rows(sorted(preview.lines, key=lambda line: (order.index(line.state), line.name)))
        self.table.fit(SHOWN)
        self.table.show()
        self.main.setEnabled(matched > 0)
        (self.main if matched else self.table).setFocus()
        QTimer.singleShot(0, self, self.fit)  # once the bar has given its room back

    async def _return(self) -> None:
        if self._preview is None:
            return
        self._choose.setEnabled(False)
        done = await api.return_all(self._context.session, preview=self._preview, on_step=self._step)
        text = ngettext(
            "Work of {n} student returned with the grade",
            "Work of {n} students returned with their grades",
            done.returned,
        )
        hint = _("Students see it when you release the grades.")
        if done.failed:
            hint = "\n".join(f"{name}: {why}" for name, why in done.failed)
            self.messages.warning(text.format(n=done.returned), hint=hint)
        else:
            self.messages.success(text.format(n=done.returned), hint=hint)

    def _step(self, done: int, total: int) -> None:
        self.bar.setRange(0, total)
        self.bar.setValue(done)
        self.bar.show()

    def _on_error(self, error: Exception) -> bool:
        self.bar.hide()
        return self.show_problem(error)

    def _forget(self) -> None:
        """Remove what was unpacked to look at it."""
        if self._preview is not None:
            self._context.later(self._preview.close())
            self._preview = None


def _student(line: ReturnLine) -> str:
    return line.student.name if line.student is not None else ""
