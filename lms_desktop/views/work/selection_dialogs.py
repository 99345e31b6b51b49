"""Dialogs that refine the files of a submission."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from PySide6.QtWidgets import QWidget

from lms_desktop.client.files.placement import Ambiguity, Placement
from lms_desktop.client.files.scanning import Excluded
from lms_desktop.translation import _
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import column, label

ROWS_SHOWN = 8
QUESTIONS_SHOWN = 20


class ExcludedDialog(Dialog):
    """Lists excluded files and folders; `include` receives those that the student wants to submit."""

    def __init__(
        self,
        parent: QWidget,
        messages: Messages,
        excluded: Sequence[Excluded],
        include: Callable[[Sequence[Excluded]], None],
    ) -> None:
        super().__init__(parent, "excluded", _("Excluded files"), _("&Include selected"), messages, width=700)
        self.table: Table[Excluded] = Table(
            "excluded.files",
            _("Excluded files"),
            [
                Column(_("File"), lambda entry: entry.name, strong=True, tip=lambda entry: entry.name),
                Column(_("Reason"), lambda entry: _(entry.reason.value), 220, muted=True),
            ],
            identity=lambda entry: entry.name,
            many=True,
        )
        self.table.show_rows(excluded)
        self.table.fit(ROWS_SHOWN)
        hint = _("These will not be submitted. Select any that are part of your work.")
        self.add(label(hint, "muted", wrap=True), self.table)
        self.main.setEnabled(False)
        self.table.picked.connect(lambda _entry: self.main.setEnabled(bool(self.table.selection())))
        self.table.chosen.connect(lambda _entry: self.accept())
        self.accepted.connect(lambda: include(self.table.selection()))


class PlacementDialog(Dialog):
    """Asks what each ambiguous path replaces. No answer is preselected, because a wrong one drops a file."""

    def __init__(
        self,
        parent: QWidget,
        messages: Messages,
        ambiguous: Sequence[Ambiguity],
        answered: Callable[[Mapping[Path, Placement]], None],
    ) -> None:
        super().__init__(parent, "placement", _("Replace or add?"), _("&Continue"), messages, width=560)
        self._choices: dict[Path, DropDown] = {}
        for number, ambiguity in enumerate(ambiguous[:QUESTIONS_SHOWN]):
            name = "/".join(ambiguity.path.parts[-2:])
            question = _("Is “{name}” a new version of something in your submission?").format(name=name)
            choice = self._choices[ambiguity.path] = DropDown(f"placement.choice.{number}", question)
            choice.setSizeAdjustPolicy(DropDown.SizeAdjustPolicy.AdjustToMinimumContentsLengthWithIcon)
            choice.addItem(_("Choose an answer"))
            for option in ambiguity.options:
                text = _("Yes, update {name}") if option.replaces else _("No, add it as {name}")
                choice.addItem(text.format(name=option.replaces or option.name), option)
            choice.currentIndexChanged.connect(
                lambda _at: self.main.setEnabled(all(self._answers().values()))
            )
            self.add(column(label(question, wrap=True), choice, gap=6))
        self.main.setEnabled(False)
        self.accepted.connect(lambda: answered(self._answers()))

    def _answers(self) -> dict[Path, Placement]:
        return {path: choice.currentData() for path, choice in self._choices.items()}
