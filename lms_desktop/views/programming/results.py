"""Test results, with the expected and the actual output side by side."""

from collections.abc import Sequence
from difflib import SequenceMatcher

from PySide6.QtGui import QTextCursor
from PySide6.QtWidgets import QSizePolicy, QWidget

from lms_desktop.assessment.code_tests import CaseKind
from lms_desktop.assessment.output_comparison import normalize_output
from lms_desktop.i18n import N_, _
from lms_desktop.sandbox.autograder import CaseResult, CaseStatus
from lms_desktop.text.tracebacks import find_traceback
from lms_desktop.views.programming.console import OutputView
from lms_desktop.views.widgets.common import hbox, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import form_field
from lms_desktop.views.widgets.tables import Column, Table

_LABELS = {
    CaseStatus.PASSED: N_("Passed"),
    CaseStatus.FAILED: N_("Failed"),
    CaseStatus.ERROR: N_("Error"),
    CaseStatus.TIMEOUT: N_("Time limit"),
    CaseStatus.MEMORY: N_("Memory limit"),
    CaseStatus.OUTPUT_LIMIT: N_("Output limit"),
    CaseStatus.UNSUPPORTED: N_("Needs review"),
}
_TONES = {CaseStatus.PASSED: "success", CaseStatus.UNSUPPORTED: "warning"}
_DIFF_LINES = 300
_CONTEXT_LINES = 5
_MAX_INPUT_CHARS = 20_000
_MAX_LINE_CHARS = 2_000


def write_meaning(view: OutputView, errors: str) -> str:
    """Add to a view what the traceback at the end of `errors` means, if that is known, and return it."""
    last_error = errors.rpartition("Traceback (most recent call last):")[2]  # not the one that led to it
    traceback = find_traceback(last_error)
    if traceback is None or not traceback.meaning:
        return ""
    separator = "\n" if view.document().lastBlock().text() else ""
    view.write(separator + traceback.meaning, "accent")
    return traceback.meaning


class CaseResultsView(QWidget):
    """A list of results, and the details of the selected one. `is_compact` suits the pane below an editor."""

    def __init__(self, area: str, *, is_compact: bool = False) -> None:
        super().__init__()
        self._is_compact = is_compact
        columns: list[Column[CaseResult]] = [
            Column(_("Test"), lambda row: row.title, tip=lambda row: row.name),
            Column(
                _("Result"),
                lambda row: _(_LABELS[row.status]),
                width=110 if is_compact else 130,
                tone=lambda row: _TONES.get(row.status, "danger"),
            ),
        ]
        self.table = Table(
            f"{area}.results", _("Test results"), columns, identity=lambda row: row.name, sortable=False
        )
        self.table.setMinimumWidth(200 if is_compact else 340)
        self.table.horizontalHeader().setHidden(is_compact)
        self.table.row_selected.connect(self._show)
        self._input = OutputView(f"{area}.input", _("Input"))
        self._expected = OutputView(f"{area}.expected", _("Expected output"))
        self._actual = OutputView(f"{area}.actual", _("Actual output"))
        self.details = OutputView(f"{area}.message", _("Details"))
        self.views = (self._input, self._expected, self._actual, self.details)
        *fields, self._details_field = (form_field(view.accessibleName(), view) for view in self.views)
        for view in self.views:
            view.setMinimumSize(60, 40)
        fields[0].setMaximumWidth(160)
        comparison = hbox(*fields)
        for position, share in enumerate((1, 2, 2)):  # Output has longer lines than input.
            comparison.setStretch(position, share)
        self._comparison = wrap_layout(comparison)
        layout = hbox(self.table, vbox(self._comparison, self._details_field), gap=16)
        layout.setStretch(0, 2)
        layout.setStretch(1, 4 if is_compact else 3)
        self.setLayout(layout)
        # The panes scroll, so they shrink rather than make the dialog scroll too.
        self.setSizePolicy(QSizePolicy.Policy.Preferred, QSizePolicy.Policy.Ignored)
        self.setMinimumHeight(90 if is_compact else 200)
        self._show(None)

    def set_results(self, results: Sequence[CaseResult]) -> None:
        """Show results and select the first failure."""
        self.table.set_rows(results)
        if results:
            self.table.select(min(results, key=lambda result: result.passed).name)
        self._show(self.table.selected_row())

    def _show(self, result: CaseResult | None) -> None:
        for view in self.views:
            view.clear()
        is_unit = result is not None and result.case.kind is CaseKind.UNIT
        has_crashed = result is not None and result.status is CaseStatus.ERROR
        # There is room for only one of the two, and a traceback says more than the missing output.
        self._comparison.setVisible(not is_unit and not (self._is_compact and has_crashed))
        self._details_field.setVisible(is_unit or bool(result and result.message))
        if result is not None:
            self.details.write(result.message or _(_LABELS[result.status]))
            if result.status in (CaseStatus.ERROR, CaseStatus.FAILED):
                write_meaning(self.details, result.message)
            if not is_unit:
                self._input.write(result.case.text[:_MAX_INPUT_CHARS])
                expected, actual = map(normalize_output, (result.case.expected, result.output))
                if result.case.any_order:
                    expected = sorted(expected)
                    actual = sorted(actual)
                self._show_diff(expected, actual, result.passed)
        for view in self.views:
            view.moveCursor(QTextCursor.MoveOperation.Start)

    def _show_diff(self, expected: list[str], actual: list[str], passed: bool) -> None:
        """Mark the lines that differ, starting shortly before the first one."""
        pairs = enumerate(zip([*expected, None], [*actual, None], strict=False))
        start = max(
            next((index for index, (left, right) in pairs if left != right and not passed), 0)
            - _CONTEXT_LINES,
            0,
        )
        end = start + _DIFF_LINES
        expected, actual = (
            ["…"] * bool(start) + lines[start:end] + ["…"] * (len(lines) > end)
            for lines in (expected, actual)
        )
        for tag, left, left_end, right, right_end in SequenceMatcher(None, expected, actual).get_opcodes():
            for view, lines, tone in (
                (self._expected, expected[left:left_end], "success_soft"),
                (self._actual, actual[right:right_end], "danger_soft"),
            ):
                mark, background = (" ", "") if passed or tag == "equal" else ("≠", tone)
                view.write(
                    "".join(f"{mark} {line[:_MAX_LINE_CHARS]}\n" for line in lines), background=background
                )
