"""The dialog in which instructors write an assignment's tests and validate them."""

import asyncio
from collections.abc import Sequence
from functools import partial
from itertools import count
from pathlib import Path

import msgspec
from msgspec.structs import replace
from PySide6.QtCore import Signal
from PySide6.QtWidgets import QCheckBox, QDoubleSpinBox, QLabel, QPlainTextEdit, QWidget

from lms_desktop.assessment.code_tests import UNIT_TEST_TEMPLATE, CaseKind, CodeTest, CodeTestSuite
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.errors import InvalidInputError, as_input_error
from lms_desktop.client.grading.grades import save_rescored_drafts
from lms_desktop.client.grading.points import format_points, format_points_with_unit
from lms_desktop.client.programming.suites import check_suite, load_suite, save_suite
from lms_desktop.i18n import N_, _
from lms_desktop.sandbox.folders import read_tests
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType
from lms_desktop.views.programming.console import use_code_font
from lms_desktop.views.programming.results import RunTestsDialog
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import button, hbox, label, menu_button, named, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import Dialog, choose_files, form_field, line_edit, text_edit
from lms_desktop.views.widgets.tables import Column, Table

_KINDS = {
    CaseKind.OUTPUT: N_("Input/output"),
    CaseKind.UNIT: N_("Unit tests"),
    CaseKind.SUPPORT: N_("Support file"),
    CaseKind.SOLUTION: N_("Model solution"),
}


class CaseListEditor(QWidget):
    """The list of tests and files, with a form for the selected one."""

    draft_changed = Signal()

    def __init__(self, cases: Sequence[CodeTest], add_button: QWidget) -> None:
        super().__init__()
        self.setObjectName("suite.cases")
        self.cases = list(cases)
        self._index: int | None = None
        columns: list[Column[tuple[int, CodeTest]]] = [
            Column(_("Name"), lambda row: row[1].name),
            Column(_("Type"), lambda row: _(_KINDS[row[1].kind]), width=125, muted=True),
            Column(_("Visibility"), lambda row: _("Hidden") if row[1].hidden else _("Visible"), width=85),
            Column(_("Points"), lambda row: format_points(row[1].points or None), width=70, right=True),
        ]
        self._table = Table(
            "suite.list", _("Python tests"), columns, identity=lambda row: row[0], sortable=False
        )
        self._table.row_selected.connect(self._show)
        self._table.setFixedWidth(460)
        self._remove = button(_("Remove"), "suite.remove", on_click=self._remove_selected)
        self._name = line_edit("suite.name", _("Name"), "", 100)
        self._points = named(QDoubleSpinBox(maximum=1_000), "suite.points", _("Points"))
        self._hidden = named(QCheckBox(_("Hidden from students")), "suite.hidden", _("Hidden from students"))
        caption = _("Students write this file themselves")
        self._solution = named(QCheckBox(caption), "suite.solution", caption)
        self._solution.clicked.connect(self._set_solution)
        self._text = text_edit("suite.text", _("Input"), "", 240)
        self._expected = text_edit("suite.expected", _("Expected output"), "", 240)
        for edit in (self._text, self._expected):
            use_code_font(edit)
            edit.textChanged.connect(self._on_edit)
        for signal in (self._name.textChanged, self._points.valueChanged, self._hidden.toggled):
            signal.connect(self._on_edit)
        name, points, text, expected = (
            form_field(field.accessibleName(), field)
            for field in (self._name, self._points, self._text, self._expected)
        )
        self._form = wrap_layout(
            vbox(
                hbox(name, points, stretch=0),
                hbox(text, expected),
                hbox(self._hidden, self._solution, None),
                stretch=1,
            )
        )
        left = wrap_layout(vbox(self._table, hbox(add_button, self._remove, None)))
        self.setLayout(hbox(left, self._form, gap=16, stretch=1))
        self.setMinimumHeight(420)
        self.set_cases(cases, 0)

    def draft_text(self) -> str:
        return msgspec.json.encode(self.cases).decode()

    def restore_draft(self, text: str) -> None:
        self.set_cases(msgspec.json.decode(text, type=list[CodeTest]), 0)

    def set_cases(self, cases: Sequence[CodeTest], selected: int) -> None:
        """Replace the list and select an index."""
        self.cases = list(cases)
        self._table.set_rows([*enumerate(cases)])
        self._table.select(min(selected, len(cases) - 1))
        self._show(self._table.selected_row())
        self.draft_changed.emit()

    def append(self, case: CodeTest) -> None:
        """Add a case and start editing it. Unit tests replace the initial blank test."""
        kept = [other for other in self.cases if case.kind is not CaseKind.UNIT or other != _placeholder()]
        self.set_cases([*kept, case], len(kept))
        self._text.setFocus()

    def _set_solution(self, is_solution: bool) -> None:
        kind = CaseKind.SOLUTION if is_solution else CaseKind.SUPPORT
        self.cases[self._index] = replace(self.cases[self._index], kind=kind, hidden=True)
        self.set_cases(self.cases, self._index)

    def _remove_selected(self) -> None:
        self.set_cases([case for index, case in enumerate(self.cases) if index != self._index], self._index)

    def _show(self, row: tuple[int, CodeTest] | None) -> None:
        index, case = row or (None, CodeTest(CaseKind.OUTPUT, ""))
        self._index = None  # filling the form is not an edit
        self._form.setEnabled(row is not None)
        self._remove.setEnabled(row is not None)
        self._name.setText(case.name)
        self._points.setValue(case.points / 100)
        self._points.parentWidget().setVisible(case.is_scored)
        self._hidden.setChecked(case.hidden)
        self._hidden.setEnabled(case.kind is not CaseKind.SOLUTION)
        self._solution.setChecked(case.kind is CaseKind.SOLUTION)
        self._solution.setVisible(not case.is_scored)
        self._text.setPlainText(case.text)
        self._text.setAccessibleName(_("Input") if case.kind is CaseKind.OUTPUT else _("File contents"))
        self._text.parentWidget().findChild(QLabel).setText(self._text.accessibleName())
        self._expected.setPlainText(case.expected)
        self._expected.parentWidget().setVisible(case.kind is CaseKind.OUTPUT)
        self._index = index

    def _on_edit(self, *_value: object) -> None:
        if self._index is not None:
            self.cases[self._index] = case = CodeTest(
                self.cases[self._index].kind,
                self._name.text().strip(),
                _exact_text(self._text),
                _exact_text(self._expected),
                round(self._points.value() * 100),
                self._hidden.isChecked(),
            )
            self._table.update_rows([(self._index, case)])
            self.draft_changed.emit()


class SuiteDialog(Dialog):
    """Edits the tests of an assignment."""

    def __init__(self, page: Page, row: AssignmentRow | Draft[Assignment], suite: CodeTestSuite) -> None:
        title = _("Python tests for “{title}”").format(title=row.content.title)
        super().__init__(page, "suite", title, _("Save"), page.messages, risk="visible", width=1100)
        self._page, self._row, self._base = page, row, suite
        self._has_points = row.content.grading is GradingType.POINTS
        self._script = line_edit("suite.script", _("File to run"), suite.script, 100)
        text = _("Ignore input() prompts when comparing output")
        self._prompts = named(QCheckBox(text), "suite.prompts", text)
        self._prompts.setChecked(suite.ignore_prompts)
        entries = [
            (kind.name.lower(), "plus", _(name), partial(self._add, kind)) for kind, name in _KINDS.items()
        ]
        entries.append(("files", "upload", _("From files ..."), partial(self._choose_files)))
        self._editor = CaseListEditor(
            suite.cases or [_placeholder()], menu_button("suite.add", _("&Add"), entries)
        )
        self._total = label("", "muted", wrap=True)
        self._editor.draft_changed.connect(self._show_total)
        self._show_total()
        settings = hbox(label(_("File to run"), "strong"), self._script, 16, self._prompts, None)
        self.add(settings, self._editor, self._total)
        validate = button(_("&Validate"), "suite.validate", icon_name="check-circle")
        validate.clicked.connect(lambda: self.tasks.start(self._validate(), on_error=self.show_error))
        self.footer.insertWidget(self.footer.indexOf(self.cancel_button), validate)
        self.on_submit = self._save
        FormAutosave(self, page.context, str(_address(row)["assignment"]))

    def _suite(self) -> CodeTestSuite:
        cases = (case if self._has_points else replace(case, points=0) for case in self._editor.cases)
        return replace(
            self._base,
            cases=tuple(cases),
            script=self._script.text().strip(),
            ignore_prompts=self._prompts.isChecked(),
        )

    def _show_total(self) -> None:
        text = _("Points are scaled so that the tests and any other rubric criteria add up to {points}.")
        if not self._has_points:
            text = _("This assignment is not graded with points, so its tests give only feedback.")
        text = text.format(points=format_points_with_unit(self._row.content.points))
        if names := [case.name for case in self._editor.cases if case.kind is CaseKind.SOLUTION]:
            text += " " + _("Students must submit: {names}").format(names=", ".join(names))
        self._total.setText(text)

    def _add(self, kind: CaseKind) -> None:
        script, names = self._suite().script, {case.name for case in self._editor.cases}
        case = {
            CaseKind.OUTPUT: CodeTest(kind, _("Test {number}")),
            CaseKind.UNIT: CodeTest(
                kind, "test_{number}.py", UNIT_TEST_TEMPLATE.format(module=Path(script).stem)
            ),
            CaseKind.SUPPORT: CodeTest(kind, "data{number}.txt", points=0),
            CaseKind.SOLUTION: CodeTest(
                kind, "module{number}.py" if script in names else script, points=0, hidden=True
            ),
        }[kind]
        candidates = (case.name.replace("{number}", str(number)) for number in count(1))
        self._editor.append(replace(case, name=next(name for name in candidates if name not in names)))

    def _choose_files(self) -> None:
        choose_files(
            self,
            _("Add tests"),
            _("Tests (*.py *.in *.out)"),
            lambda paths: self.tasks.start(self._import(paths), on_error=self.show_error),
        )

    async def _import(self, paths: Sequence[Path]) -> None:
        """Add files. One with a known name replaces that entry's text, and keeps its settings."""
        with as_input_error():
            imported = await asyncio.to_thread(read_tests, paths)
        check_suite(CodeTestSuite(tuple(replace(case, kind=CaseKind.OUTPUT) for case in imported)))
        cases = [case for case in self._editor.cases if case != _placeholder()]
        indexes = {case.name: index for index, case in enumerate(cases)}
        for case in map(_classify_import, imported):
            if (index := indexes.get(case.name)) is not None:
                cases[index] = replace(cases[index], text=case.text, expected=case.expected)
            else:
                cases.append(case)
        self._editor.set_cases(cases, len(cases))

    async def _validate(self) -> None:
        suite = self._suite()
        check_suite(suite)
        if not (suite.has_tests and suite.files(CaseKind.SOLUTION)):
            raise InvalidInputError(_("Add a model solution and at least one test first."))

        async def read_solution() -> ProgramFiles:
            return suite.files(CaseKind.SOLUTION)

        RunTestsDialog(self, self.messages, read_solution, suite).open()

    async def _save(self) -> None:
        row, session, suite = self._row, self._page.session, self._suite()
        seen, self._base = self._base, await load_suite(session, **_address(row))
        if self._base not in (seen, suite):
            raise InvalidInputError(
                _("Someone else changed these tests while you were editing."),
                hint=_("Save again to replace their version, or discard your changes to keep it."),
            )
        result, hint = await save_suite(session, suite, row.content, **_address(row)), ""
        if not (result.is_pending or isinstance(row, Draft)):
            roster = await save_rescored_drafts(session, assignment=row.assignment)
            if suite.has_tests and any(student.saved_grade for student in roster.rows):
                hint = _("Autograde to update the existing grades.")
        text = _("Tests saved, waiting to sync") if result.is_pending else _("Tests saved")
        self.messages.success(text, hint=hint)


def _exact_text(edit: QPlainTextEdit) -> str:
    """Unlike `toPlainText`, keep no-break spaces."""
    return edit.document().toRawText().replace("\u2029", "\n").replace("\u2028", "\n")


def _classify_import(case: CodeTest) -> CodeTest:
    if case.kind is not CaseKind.SUPPORT or not case.name.endswith(".py") or case.name == "conftest.py":
        return case
    if case.name.endswith("_test.py"):
        return CodeTest(CaseKind.UNIT, f"test_{case.name.removesuffix('_test.py')}.py", case.text)
    return replace(case, kind=CaseKind.SOLUTION, hidden=True)  # never publish it by mistake


def _placeholder() -> CodeTest:
    return CodeTest(CaseKind.OUTPUT, _("Test {number}").format(number=1))


def _address(item: AssignmentRow | Draft[Assignment]) -> dict[str, int]:
    if isinstance(item, Draft):
        return {"course": item.row.course, "assignment": item.row.stable_id}
    return {"course": item.course, "assignment": item.assignment}


async def edit_suite(page: Page, row: AssignmentRow | Draft[Assignment]) -> None:
    """Load an assignment's tests and open their editor."""
    suite = await load_suite(page.session, **_address(row))
    SuiteDialog(page, row, suite).open()
