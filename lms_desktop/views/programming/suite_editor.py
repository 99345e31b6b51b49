"""The form in which instructors write an assignment's tests and validate them."""

import asyncio
import hashlib
from collections.abc import Sequence
from functools import partial
from itertools import count
from pathlib import Path
from textwrap import shorten

import msgspec
from msgspec.structs import replace
from PySide6.QtCore import Signal
from PySide6.QtWidgets import QLabel, QPlainTextEdit, QTabWidget, QWidget
from shiboken6 import isValid

from lms_desktop.assessment.code_tests import (
    MAX_PATH_LENGTH,
    UNIT_TEST_TEMPLATE,
    CaseKind,
    CodeTest,
    CodeTestSuite,
    is_query,
)
from lms_desktop.client.errors import InvalidInputError, as_input_error
from lms_desktop.client.grading.grade_drafts import save_rescored_drafts
from lms_desktop.client.grading.points import format_points, format_points_with_unit
from lms_desktop.client.programming.running import ProgramRunner
from lms_desktop.client.programming.suites import check_suite, load_suite, require_visible_files, save_suite
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.import_export.report import ImportRow, ImportStatus
from lms_desktop.sandbox.autograder import describe_model_failures
from lms_desktop.sandbox.folders import read_tests
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType
from lms_desktop.views.programming.console import use_code_font
from lms_desktop.views.programming.suite_options import SuiteOptions, check_box
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page, PageContext
from lms_desktop.views.widgets.common import (
    Banner,
    button,
    hbox,
    label,
    menu_button,
    named,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.composition import displayed_document
from lms_desktop.views.widgets.dialogs import (
    Dialog,
    FormHost,
    choose_files,
    choose_folder,
    form_field,
    line_edit,
    text_edit,
)
from lms_desktop.views.widgets.import_preview import ImportPreview
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.number_fields import DecimalSpinBox
from lms_desktop.views.widgets.tables import Column, Table

_KINDS = {
    CaseKind.OUTPUT: N_("Input/output"),
    CaseKind.UNIT: N_("Unit tests"),
    CaseKind.SUPPORT: N_("Support file"),
    CaseKind.SOLUTION: N_("Model solution"),
}
_MAX_EDITED_CHARS = 100_000
_MAX_AUTOSAVED_BYTES = 500_000
_Contents = tuple[str, str, bytes]


class CaseListEditor(QWidget):
    """The list of tests and files, with a form for the selected one."""

    input_changed = Signal()

    def __init__(self, cases: Sequence[CodeTest], add_button: QWidget) -> None:
        super().__init__()
        self.setObjectName("suite.cases")
        self.cases = list(cases)
        self._index: int | None = None
        self._digests: dict[_Contents, str] = {}
        self._autosaved_bytes = 0
        self.register_files(cases)
        self.notice = Banner()
        columns: list[Column[tuple[int, CodeTest]]] = [
            Column(_("Name"), lambda row: row[1].name, tip=lambda row: row[1].name),
            Column(_("Type"), lambda row: _type(row[1]), width=125, muted=True),
            Column(_("Visibility"), lambda row: _visibility(row[1]), width=85),
            Column(_("Points"), lambda row: format_points(row[1].points or None), width=70, right=True),
        ]
        self._table = Table(
            "suite.list", _("Python tests"), columns, identity=lambda row: row[0], sortable=False
        )
        self._table.row_selected.connect(self._show)
        self._remove = button(_("Remove"), "suite.remove", on_click=self._remove_selected)
        self._name = line_edit("suite.name", _("Name"), "", MAX_PATH_LENGTH)
        self._script = line_edit("suite.case_script", _("File to run"), "", MAX_PATH_LENGTH)
        self._script.setPlaceholderText(_("As in Options"))
        self._any_order = check_box("suite.any_order", _("Lines in any order"))
        self._points = named(DecimalSpinBox(maximum=1_000), "suite.points", _("Points"))
        self._hidden = check_box("suite.hidden", _("Hidden from students"))
        self._solution = check_box("suite.solution", _("Students write this file themselves"))
        self._solution.clicked.connect(self._set_solution)
        self._text = text_edit("suite.text", _("Input"), "", 120)
        self._expected = text_edit("suite.expected", _("Expected output"), "", 120)
        for edit in (self._text, self._expected):
            use_code_font(edit)
            edit.textChanged.connect(self._on_edit)
        for signal in (
            self._name.textChanged,
            self._points.valueChanged,
            self._hidden.toggled,
            self._script.textChanged,
            self._any_order.toggled,
        ):
            signal.connect(self._on_edit)
        name, script, points, text, expected = (
            form_field(field.accessibleName(), field)
            for field in (self._name, self._script, self._points, self._text, self._expected)
        )
        self._form = wrap_layout(
            vbox(
                hbox(name, script, points, stretch=0),
                hbox(text, expected),
                FlowLayout(self._hidden, self._solution, self._any_order, align_left=True),
                stretch=1,
            )
        )
        left = wrap_layout(vbox(self._table, hbox(add_button, self._remove, None)))
        left.setMaximumWidth(460)
        panes = hbox(left, self._form, gap=16, stretch=1, margins=(0, 12, 0, 0))
        panes.setStretch(0, 1)
        self.setLayout(panes)
        self.setMinimumHeight(290)
        self.set_cases(cases, 0)

    def register_files(self, cases: Sequence[CodeTest]) -> None:
        """Register test cases that were loaded or imported instead of typed, to keep autosaves small.

        Once their contents exceed `_MAX_AUTOSAVED_BYTES` in total, autosaves hold only a hash of the rest.
        """
        for contents in sorted(map(_contents, cases), key=lambda contents: sum(map(len, contents))):
            encoded = msgspec.json.encode(contents)
            if self._autosaved_bytes + len(encoded) <= _MAX_AUTOSAVED_BYTES:
                self._autosaved_bytes += len(encoded)
            elif any(contents):
                self._digests[contents] = hashlib.sha256(encoded).hexdigest()

    def input_text(self) -> str:
        pairs = ((case, self._digests.get(_contents(case), "")) for case in self.cases)
        entries = [(_with_contents(case, ("", "", b"")) if key else case, key) for case, key in pairs]
        return msgspec.json.encode(entries).decode()

    def restore_input(self, text: str) -> None:
        known = {digest: contents for contents, digest in self._digests.items()}
        saved = {case.name: _contents(case) for case in self.cases}
        cases = []
        absent = []
        for case, digest in msgspec.json.decode(text, type=list[tuple[CodeTest, str]]):
            if digest and digest not in known:
                absent.append(case.name)
            if contents := known.get(digest, saved.get(case.name)) if digest else _contents(case):
                cases.append(_with_contents(case, contents))
        if absent:
            message = _("These files were too large to autosave. Add them again: {names}")
            self.notice.set_message(message.format(names=shorten(", ".join(absent), 300)), "warning")
        self.set_cases(cases, 0)

    def set_cases(self, cases: Sequence[CodeTest], selected: int) -> None:
        """Replace the list and select an index."""
        self.cases = list(cases)
        self._table.set_rows([*enumerate(cases)])
        self._table.select(min(selected, len(cases) - 1))
        self._show(self._table.selected_row())
        self.input_changed.emit()

    def append(self, case: CodeTest) -> None:
        """Add a case and start editing it. Unit tests and queries replace the initial blank test."""
        replaces = case.kind is CaseKind.UNIT or case.script
        kept = [other for other in self.cases if not replaces or other != _placeholder()]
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
        self._script.setText(case.script)
        self._any_order.setChecked(case.any_order)
        for edit, text in ((self._text, case.text), (self._expected, case.expected)):
            edit.setReadOnly(bool(case.data) or len(text) > _MAX_EDITED_CHARS)
            notice = _("This is too large to edit here, or is not UTF-8 text. It is used unchanged.")
            edit.setPlainText(notice if edit.isReadOnly() else text)
        for field in (self._expected.parentWidget(), self._script.parentWidget(), self._any_order):
            field.setVisible(case.kind is CaseKind.OUTPUT)
        self._label_fields(case)
        self._index = index

    def _label_fields(self, case: CodeTest) -> None:
        title = _("Input") if case.kind is CaseKind.OUTPUT else _("File contents")
        hint = ""
        if is_query(case.script):
            title = _("SQL to run first")
            hint = _("One row per line, such as Rex|3. Leave it empty to use the model solution's rows.")
        self._text.setAccessibleName(title)
        self._text.parentWidget().findChild(QLabel).setText(title)
        self._expected.setPlaceholderText(hint)

    def _on_edit(self, *_value: object) -> None:
        if self._index is not None:
            # Only typing replaces a text, because the fields change its line endings.
            edits = {"text": self._text, "expected": self._expected}
            typed = {
                key: edit for key, edit in edits.items() if edit is self.sender() and not edit.isReadOnly()
            }
            self.cases[self._index] = case = replace(
                self.cases[self._index],
                name=self._name.text().strip(),
                points=round(self._points.value() * 100),
                hidden=self._hidden.isChecked(),
                script=self._script.text().strip(),
                any_order=self._any_order.isChecked(),
                **{key: _exact_text(edit) for key, edit in typed.items()},
            )
            self._label_fields(case)
            self._table.update_rows([(self._index, case)])
            self.input_changed.emit()


class SuiteForm(QWidget):
    """Edits the tests of an assignment."""

    def __init__(
        self,
        host: FormHost,
        context: PageContext,
        course: int,
        content: Assignment,
        suite: CodeTestSuite,
        *,
        is_published: bool,
    ) -> None:
        super().__init__()
        self.setObjectName("suite.form")
        self._context = context
        self._session = context.session
        self.messages = context.messages
        self.tasks = host.tasks
        self.show_error = host.show_error
        self._course = course
        self._content = content
        self._base = suite
        self._is_published = is_published
        self._options = SuiteOptions(suite)
        self._status = Banner()
        entries = [
            (kind.name.lower(), "plus", _(name), partial(self._add, kind)) for kind, name in _KINDS.items()
        ]
        entries.insert(2, ("query", "plus", _("SQL query"), partial(self._add, CaseKind.OUTPUT, "query.sql")))
        entries.append(("files", "upload", _("From files ..."), partial(self._choose_files)))
        entries.append(("folder", "upload", _("From a folder ..."), partial(self._choose_folder)))
        self._editor = CaseListEditor(
            suite.cases or [_placeholder()], menu_button("suite.add", _("Add"), entries)
        )
        self._total = label("", "muted", wrap=True)
        self._editor.input_changed.connect(self._show_total)
        self._show_total()
        self._tabs = named(QTabWidget(), "suite.tabs", _("Python tests"))
        self._tabs.addTab(self._editor, _("Tests and files"))
        self._tabs.addTab(self._options, _("Options"))
        validate = button(_("&Validate"), "suite.validate", icon_name="check-circle")
        validate.clicked.connect(
            lambda: self.tasks.start(self._validate(), busy=validate, on_error=self.show_error)
        )
        footer = hbox(self._total, validate, stretch=0)
        self.setLayout(vbox(self._tabs, self._editor.notice, self._status, footer, stretch=0))

    @property
    def _has_points(self) -> bool:
        return self._content.grading is GradingType.POINTS

    def set_assignment(self, content: Assignment) -> None:
        """Update the displayed total after the assignment's points or grading type have been edited."""
        self._content = content
        self._show_total()

    def validate(self) -> None:
        """Raise `InvalidInputError` if the tests cannot be saved."""
        check_suite(self._suite())

    def _suite(self) -> CodeTestSuite:
        cases = (case if self._has_points else replace(case, points=0) for case in self._editor.cases)
        return self._options.apply(replace(self._base, cases=tuple(cases)))

    def _show_total(self) -> None:
        text = _("Points are scaled so that the tests and any other rubric criteria add up to {points}.")
        if not self._has_points:
            text = _("This assignment is not graded with points, so its tests give only feedback.")
        text = text.format(points=format_points_with_unit(self._content.points))
        if names := [case.name for case in self._editor.cases if case.kind is CaseKind.SOLUTION]:
            text += " " + _("Students must submit: {names}").format(names=shorten(", ".join(names), 300))
        self._total.setText(text)

    def _add(self, kind: CaseKind, query: str = "") -> None:
        names = {case.name for case in self._editor.cases}
        unsolved = (case.script for case in self._editor.cases if case.script and case.script not in names)
        script = next(unsolved, self._options.script)
        case = {
            CaseKind.OUTPUT: CodeTest(kind, _("Test {number}"), script=query, any_order=bool(query)),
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
        choose_files(self, _("Add tests"), _("All files (*)"), self._start_import)

    def _choose_folder(self) -> None:
        choose_folder(self, _("Add tests"), lambda folder: self._start_import([folder]))

    def _start_import(self, paths: Sequence[Path]) -> None:
        self.tasks.start(self._import(paths), busy=self._tabs, on_error=self.show_error)

    async def _import(self, paths: Sequence[Path]) -> None:
        """Preview test files, and add them on confirmation.

        A file with the name of an existing test replaces that test's contents and keeps its settings.
        """
        with as_input_error():
            imported = await asyncio.to_thread(read_tests, paths, self._options.script)
        cases = [case for case in self._editor.cases if case != _placeholder()]
        indexes = {case.name: index for index, case in enumerate(cases)}
        first = len(cases)
        rows = [
            ImportRow((name, "", ""), ImportStatus.SKIPPED, (why,)) for name, why in imported.skipped.items()
        ]
        for case in imported.cases:
            if (index := indexes.get(case.name)) is None:
                cases.append(case)
                rows.append(_preview_row(case, imported.notes.get(case.name, "")))
            elif _contents(cases[index]) == _contents(case):
                rows.append(_preview_row(cases[index], "")._replace(status=ImportStatus.UNCHANGED))
            else:
                cases[index] = _with_contents(cases[index], _contents(case))
                rows.append(_preview_row(cases[index], _("It replaces the contents of the existing entry.")))
        if not rows:
            raise InvalidInputError(_("There are no tests."), location=paths[0].name)

        def add() -> None:
            self._editor.register_files(imported.cases)
            self._editor.set_cases(cases, first)
            self._editor.notice.set_message("")
            if imported.comparison:
                self._options.set_comparison(imported.comparison)

        if len(rows) == len(imported.cases) == 1:  # the form shows it
            add()
            self._editor.notice.set_message(" ".join(rows[0].notes))
            return
        dialog = Dialog(self, "suite_import", _("Add tests"), _("Import"), self.messages, width=1000)
        preview = ImportPreview("suite_import.preview", (_("Name"), _("Type"), _("Visibility")))
        preview.set_rows(rows)
        hint = _(
            "To show a test to students as an example, select it afterwards and clear “Hidden from students”."
        )
        dialog.add(preview, label(hint, "small", wrap=True))
        dialog.submit_button.setEnabled(bool(imported.cases))
        dialog.accepted.connect(add)
        dialog.open()

    async def _calibrate(self) -> tuple[CodeTestSuite, list[str]]:
        """Check the form and run the model solution. See `sandbox.autograder.calibrate`."""
        typed = self._suite()
        check_suite(typed)
        require_visible_files(typed)
        self._tabs.setEnabled(False)
        try:
            with ProgramRunner(typed, self._status.set_message) as runner:
                suite, failures = await runner.calibrate(self._status.set_message)
        finally:
            if isValid(self):
                self._tabs.setEnabled(True)
                self._status.set_message("")
        self._options.show_limits(suite.model_limits)
        return suite, failures

    async def _validate(self) -> None:
        # The editor is slow to import, and every assignment's form imports this module.
        from lms_desktop.client.programming.copies import ModelSolution
        from lms_desktop.views.programming.copy_page import ValidationDialog

        suite, _failures = await self._calibrate()
        if not (suite.has_tests and suite.files(CaseKind.SOLUTION)):
            raise InvalidInputError(_("Add a model solution and at least one test first."))
        ValidationDialog(self, self._context, ModelSolution(self._course, suite)).open()

    async def save(self, assignment: int) -> None:
        """Save the tests, and update the rubric and draft grades."""
        session = self._session
        suite, failures = await self._calibrate()
        seen = self._base
        self._base = await load_suite(session, course=self._course, assignment=assignment)
        if self._base not in (seen, suite):
            raise InvalidInputError(
                _("Someone else changed these tests while you were editing."),
                hint=_("Save again to replace their version, or discard your changes to keep it."),
            )
        result = await save_suite(session, suite, self._content, course=self._course, assignment=assignment)
        hint = ""
        released = 0
        if self._is_published and not result.is_pending:
            grading_list = await save_rescored_drafts(session, assignment=assignment)
            if suite.has_tests and any(student.saved_grade for student in grading_list.rows):
                hint = _("Autograde to update the existing grades.")
            if suite.has_tests and suite != self._base:
                released = sum(student.has_released_automatic_score for student in grading_list.rows)
        if failures:
            hint = describe_model_failures(failures)
        text = _("Tests saved, waiting to sync") if result.is_pending else _("Tests saved")
        self.messages.success(text, hint=hint)
        if released:
            warning = ngettext(
                "{n} released grade for “{title}” comes from the earlier tests. Autograde and release again.",
                "{n} released grades for “{title}” come from the earlier tests. Autograde and release again.",
                released,
            ).format(n=released, title=self._content.title)
            self._context.messages.warning(warning, source=warning)  # It stays until it is dismissed.


def _exact_text(edit: QPlainTextEdit) -> str:
    """Return a field's text with its no-break spaces, which `toPlainText` would turn into spaces."""
    return displayed_document(edit).toRawText().replace("\u2029", "\n").replace("\u2028", "\n")


def _contents(case: CodeTest) -> _Contents:
    return case.text, case.expected, case.data


def _with_contents(case: CodeTest, contents: _Contents) -> CodeTest:
    text, expected, data = contents
    return replace(case, text=text, expected=expected, data=data)


def _type(case: CodeTest) -> str:
    return _("SQL query") if is_query(case.script) else _(_KINDS[case.kind])


def _visibility(case: CodeTest) -> str:
    return _("Hidden") if case.hidden else _("Visible")


def _preview_row(case: CodeTest, note: str) -> ImportRow:
    cells = case.name, _type(case), _visibility(case)
    return ImportRow(cells, ImportStatus.CHANGED, (note,)) if note else ImportRow(cells, ImportStatus.READY)


def _placeholder() -> CodeTest:
    return CodeTest(CaseKind.OUTPUT, _("Test {number}").format(number=1))


class SuiteDialog(Dialog):
    """Edits the tests without leaving the grading page."""

    def __init__(self, page: Page, row: AssignmentRow, suite: CodeTestSuite) -> None:
        title = _("Python tests for “{title}”").format(title=row.content.title)
        super().__init__(page, "suite", title, _("Save"), page.messages, risk="visible", width=1100)
        form = SuiteForm(self, page.context, row.course, row.content, suite, is_published=True)
        form.setMinimumHeight(500)
        self.add(form)
        self.on_submit = partial(form.save, row.assignment)
        FormAutosave(self, page.context, str(row.assignment))


async def edit_suite(page: Page, row: AssignmentRow) -> None:
    """Load an assignment's tests and open their editor."""
    SuiteDialog(
        page, row, await load_suite(page.session, course=row.course, assignment=row.assignment)
    ).open()
