"""Prints a quiz, or the teacher's own PDF, with each student's name and the QR codes that identify pages.

A print run is the record of one printing. It says whose each copy is, so that its scans can be sorted.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple, cast, get_args

from PySide6.QtCore import QLocale, QTimeZone
from PySide6.QtGui import QPageSize
from PySide6.QtWidgets import QProgressBar, QTabBar, QWidget
from shiboken6 import isValid

from lms_desktop.assessment.paper.layout import MAX_COPIES
from lms_desktop.client.coursework.printing import (
    PreparedRun,
    PrintChoices,
    PrintSource,
    prepare_run,
    store_run,
)
from lms_desktop.client.exports import remember_export, remember_printout
from lms_desktop.client.files.preflight import read_limited
from lms_desktop.client.files.printouts import safe_file_name, write_file
from lms_desktop.client.paper.print_runs import load_print_runs
from lms_desktop.documents.paper.printing import (
    A4,
    LETTER,
    MAX_PDF_BYTES,
    PageSize,
    PrintOptions,
    SheetsPerPage,
)
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.paper.print_runs_dialog import PrintRunsDialog
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.viewer.pdf_viewer import PdfViewer
from lms_desktop.views.viewer.printing import ExactPrint, print_pdf
from lms_desktop.views.widgets.common import Banner, button, hbox, label, named, relabel, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import (
    Dialog,
    check_box,
    choose_file,
    choose_save_path,
    form_field,
)
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.number_fields import SpinBox
from lms_desktop.views.widgets.people_picker import PeoplePicker, PersonChoice

DEFAULT_SPARES: Final = 2
MAX_SPARES: Final = 200
SETTLE_S: Final = 0.4
"""How long the choices must stay unchanged before the documents are made again."""
PREVIEW_HEIGHT: Final = 430
NOTE_LINES: Final = 3  # reserved, so that the buttons stay in place
CHROME_HEIGHT: Final = 325  # pixels of the window that the preview cannot use
_LETTER_TERRITORIES: Final = frozenset(
    ["BZ", "CA", "CL", "CO", "CR", "GT", "MX", "NI", "PA", "PH", "PR", "SV", "US", "VE"]
)
"""From the `paperSize` data of the Unicode CLDR, which Qt does not expose."""


def default_page_size(zone: str, locale: QLocale) -> PageSize:
    """Return the size of paper that is usual in the country of an IANA time zone, or else of a locale.

    The zone comes first, because computers everywhere are left set to US English.
    """
    territory = QTimeZone(zone.encode()).territory()
    if territory == QLocale.Country.AnyCountry:
        territory = locale.territory()
    return LETTER if QLocale.territoryToCode(territory) in _LETTER_TERRITORIES else A4


class _PrintDocument(NamedTuple):
    """One PDF of a print run. `copies` counts the copies in it, and is 0 for the answer key."""

    name: str
    pdf: bytes
    is_duplex: bool
    copies: int = 0


class _PrintForm(QWidget):
    """The form with the print options. It calls `on_change` after each edit."""

    def __init__(self, context: PageContext, source: PrintSource, on_change: Callable[[], None]) -> None:
        super().__init__()
        self._source = source
        self.choose_pdf = button(_("C&hoose a PDF ..."), "print_test.choose", icon_name="file")
        self.pdf_name = label(_("It is not published, and stays on this computer."), "small", wrap=True)
        own_test = wrap_layout(vbox(hbox(self.choose_pdf, None), self.pdf_name, gap=4))

        count = len(source.expected)
        self._audience = DropDown("print_test.audience", _("Named copies"))
        self._audience.addItem(ngettext("All ({n} student)", "All ({n} students)", count).format(n=count))
        self._audience.addItem(_("Selected students"), "selected")
        self._audience.addItem(_("None (a master to photocopy)"), "master")
        self._students = PeoplePicker("print_test.students", _("Students"), _("No students to select."))
        self._students.set_choices(_list_choices(source))
        self._spares = named(SpinBox(maximum=MAX_SPARES), "print_test.spares", _("Spare copies"))
        self._spares.setValue(DEFAULT_SPARES)
        self._spares.setToolTip(_("They have a line for a name. After scanning, you say whose they are."))

        self._page_size = DropDown("print_test.page_size", _("Paper size"))
        self._page_size.addItems(get_args(PageSize))
        self._page_size.setCurrentText(default_page_size(context.zone, QLocale.system()))
        self._page_size.setCurrentText(context.preferences.page_size)  # if one has been chosen
        self._duplex = check_box("print_test.duplex", _("&Double-sided"), checked=context.preferences.duplex)
        self._answer_sheet = check_box("print_test.answer_sheet", _("Separate ans&wer sheet"))
        note = _("Everyone gets the same questions, on a question paper that you can collect and use again.")
        self._sheet_note = label(note, "small", wrap=True)
        self._per_page = DropDown("print_test.per_page", _("Sheets per page"))
        for per_page in get_args(SheetsPerPage):
            self._per_page.addItem(str(per_page), per_page)
        self._papers = named(SpinBox(maximum=MAX_COPIES), "print_test.papers", _("Question papers"))
        self._papers.setValue(max(count, 1))
        self._papers.setToolTip(_("Print one for each desk, or none if you have them from another class."))
        amounts = (
            form_field(_("Sheets per page"), self._per_page),
            form_field(_("Question papers"), self._papers),
        )
        sheet_options = wrap_layout(hbox(*amounts, None, gap=12))

        sizes = form_field(_("Spare copies"), self._spares), form_field(_("Paper size"), self._page_size)
        self.setLayout(
            vbox(
                own_test,
                hbox(*sizes, None, gap=12),
                vbox(self._duplex, self._answer_sheet, self._sheet_note, gap=2),
                sheet_options,
                form_field(_("Named copies"), self._audience),
                self._students,
                gap=12,
            )
        )
        own_test.setVisible(source.questions is None)
        self._answer_sheet.setVisible(source.questions is not None)
        self._students.hide()
        sheet_options.hide()
        self._answer_sheet.toggled.connect(sheet_options.setVisible)
        self._sheet_note.setVisible(source.questions is not None)
        for signal in (
            self._audience.currentIndexChanged,
            self._answer_sheet.toggled,
            self._per_page.currentIndexChanged,
        ):
            signal.connect(lambda _value: self._show_audience())
        for signal in (
            self._audience.currentIndexChanged,
            self._students.changed,
            self._spares.valueChanged,
            self._page_size.currentIndexChanged,
            self._duplex.toggled,
            self._answer_sheet.toggled,
            self._per_page.currentIndexChanged,
            self._papers.valueChanged,
        ):
            signal.connect(lambda *_arguments: on_change())

    def _show_audience(self) -> None:
        audience = self._audience.currentData()
        self._students.setVisible(audience == "selected")
        if audience == "master":  # A master is one spare copy, or a full page of spare answer sheets.
            self._spares.setValue(self._per_page.currentData() if self._answer_sheet.isChecked() else 1)

    def _named_students(self) -> tuple[int, ...]:
        audience = self._audience.currentData()
        if audience == "master":
            return ()
        return tuple(self._students.selected_people() if audience == "selected" else self._source.expected)

    def value(self, pdf: bytes) -> PrintChoices:
        options = PrintOptions(
            page_size=cast(PageSize, self._page_size.currentText()),
            duplex=self._duplex.isChecked(),
            answer_sheet=self._answer_sheet.isChecked(),
            sheets_per_page=self._per_page.currentData(),
            question_papers=self._papers.value(),
        )
        return PrintChoices(self._named_students(), self._spares.value(), options, pdf)


class PrintTestDialog(Dialog):
    """Previews a print run, and prints or saves its documents one by one. Each change makes a new run."""

    def __init__(self, parent: QWidget, context: PageContext, source: PrintSource) -> None:
        title = _("Print “{title}”").format(title=source.row.content.title)
        super().__init__(parent, "print_test", title, _("Print ..."), context.messages, width=1040)
        self._context = context
        self._source = source
        self._pdf = b""
        self.run: PreparedRun | None = None
        self._stored: PreparedRun | None = None
        self._form_fields = _PrintForm(context, source, self._prepare_again)
        self._form_fields.choose_pdf.clicked.connect(self._choose_pdf)
        self._warnings = Banner()
        self._documents = named(QTabBar(), "print_test.document", _("Document"))
        self._documents.currentChanged.connect(self._on_document_chosen)
        self._sheets = label("", "strong")
        self._notes = label("", "small", wrap=True)
        self.viewer = PdfViewer("print_test.preview")
        self._notes.setMinimumHeight(NOTE_LINES * self._notes.fontMetrics().lineSpacing())
        self.viewer.setMinimumHeight(min(PREVIEW_HEIGHT, parent.window().height() - CHROME_HEIGHT))
        self._save = button(_("&Save as PDF ..."), "print_test.save", on_click=self._choose_destination)
        self.footer.insertWidget(self.footer.indexOf(self.submit_button), self._save)
        self._runs = button(_("&Earlier runs ..."), "print_test.runs", kind="quiet", on_click=self._list_runs)
        self._progress = named(QProgressBar(textVisible=False), "print_test.progress", _("Progress"))
        self._status = label("", "muted", wrap=True)
        self.footer.insertWidget(0, wrap_layout(hbox(self._progress, self._status)), 3)

        preview = vbox(hbox(self._documents, None, self._sheets, gap=12), self.viewer, self._notes, stretch=1)
        choices = vbox(self._form_fields, self._warnings, None, hbox(self._runs, None), gap=12)
        columns = hbox(choices, preview, gap=24)
        columns.setStretch(0, 1)
        columns.setStretch(1, 2)
        self.add(columns)
        self._runs.setVisible(bool(source.runs))
        self.finished.connect(lambda _result: self.viewer.close_document())
        self._prepare_again()

    def _list_runs(self) -> None:
        self.tasks.start(self._open_runs(), key="runs", on_error=self.show_error)

    async def _open_runs(self) -> None:
        row = self._source.row
        runs = await load_print_runs(self._context.session, course=row.course, assignment=row.assignment)
        PrintRunsDialog(self, self._context, row, runs, self._forget_run).open()

    def _forget_run(self, deleted: str) -> None:
        """Forget a deleted print run and prepare a new one, in case the deleted run is being previewed."""
        self._source = replace(
            self._source, runs=tuple(run for run in self._source.runs if run.run != deleted)
        )
        self._prepare_again()

    # Preparing

    def _choose_pdf(self) -> None:
        def load(path: Path) -> None:
            self.tasks.start(self._load_pdf(path), key="load", on_error=self.show_error)

        choose_file(self, _("Choose the test"), _("PDF documents (*.pdf)"), load)

    async def _load_pdf(self, path: Path) -> None:
        self._pdf = await asyncio.to_thread(read_limited, path, MAX_PDF_BYTES)
        self._form_fields.pdf_name.setText(path.name)
        self._prepare_again()

    def _prepare_again(self) -> None:
        self.run = None
        self._set_ready(False)
        self._show_tabs(_name_documents(self._form_fields.value(self._pdf).options, self._source))
        self._sheets.clear()
        self._notes.clear()
        self._status.clear()
        self.error_banner.set_message("")
        self._warnings.set_message(_find_warning(self._source), "warning")
        self.viewer.close_document()
        self.tasks.start(self._prepare(), key="preview", on_error=self._on_failed)

    async def _prepare(self) -> None:
        choices = self._form_fields.value(self._pdf)
        self._show_progress(0, 0)
        if self._source.questions is None and not choices.pdf:
            hint = _("Save it as a PDF first if it is a Word file. Each copy gets a name and corner codes.")
            self.viewer.show_placeholder(_("Choose the test"), hint)
            return
        if not (choices.students or choices.spares):
            self.viewer.show_placeholder(_("Nothing to print"), _("Select students, or add spare copies."))
            return
        self.viewer.show_placeholder(_("Preparing the copies ..."))
        self._show_progress(0, 1)
        await asyncio.sleep(SETTLE_S)
        self.run = await prepare_run(self._source, choices, self._show_progress)
        self._show_progress(0, 0)
        warnings = (_find_warning(self._source), *self.run.printed.warnings)
        self._warnings.set_message("\n".join(filter(None, warnings)), "warning")
        self._notes.setText(" ".join(_list_notes(self.run)))
        await self._preview(self.run, self._document)

    def _show_tabs(self, names: Sequence[str]) -> None:
        while self._documents.count():
            self._documents.removeTab(0)
        for name in names:
            self._documents.addTab(name)

    def _on_failed(self, error: Exception) -> bool:
        self._show_progress(0, 0)
        self.viewer.show_placeholder(_("Nothing to print"))
        return self.show_error(error)

    def _show_progress(self, done: int, total: int) -> None:
        """Show the progress of preparing or printing. A `total` of 0 hides the progress bar."""
        self._progress.setRange(0, max(total, 1))
        self._progress.setValue(done)
        self._progress.setVisible(total > 0)
        self._status.setVisible(total == 0)
        relabel(self.cancel_button, _("Cancel") if total else _("Close"))

    def _set_ready(self, is_ready: bool) -> None:
        self.submit_button.setEnabled(is_ready)
        self._save.setEnabled(is_ready)
        self._documents.setEnabled(self.run is not None)

    @property
    def _document(self) -> _PrintDocument:
        assert self.run is not None
        return _list_documents(self.run)[self._documents.currentIndex()]

    def _on_document_chosen(self) -> None:
        if self.run is not None:
            self.tasks.start(self._preview(self.run, self._document), key="preview", on_error=self.show_error)

    async def _preview(self, run: PreparedRun, document: _PrintDocument) -> None:
        self._set_ready(False)
        await self.viewer.open_bytes(document.pdf)
        pages = self.viewer.pages
        sheets = -(-pages // 2) if document.is_duplex else pages
        parts = [ngettext("{n} sheet", "{n} sheets", sheets).format(n=sheets)]
        if document.copies:
            parts.insert(0, ngettext("{n} copy", "{n} copies", document.copies).format(n=document.copies))
        self._sheets.setText("  ·  ".join(parts))
        self._set_ready(True)

    # Printing and saving

    async def _store(self, run: PreparedRun) -> None:
        """Save the print run, unless it is already saved.

        Call this before printing or exporting any page, because scans of an unsaved run cannot be sorted.
        """
        if self._stored is run:
            return
        sent = await store_run(self._context.session, run)
        self._stored = run
        self._context.preferences.page_size = run.options.page_size
        self._context.preferences.duplex = run.options.duplex
        if sent.is_pending:
            self.messages.warning(
                _("Saved on this computer. It will sync when the school network is available."),
                hint=_("These copies can be sorted after that."),
            )

    def _title_of(self, document: _PrintDocument) -> str:
        return f"{self._source.row.content.title} - {document.name}"

    def submit(self) -> None:
        """Print the document that is shown. The dialog stays open for the others."""
        if self.run is not None:
            self.tasks.start(self._print(self.run, self._document), key="output", on_error=self.show_error)

    async def _print(self, run: PreparedRun, document: _PrintDocument) -> None:
        await self._store(run)
        size = QPageSize(QPageSize.PageSizeId[run.options.page_size])
        exact = ExactPrint(size, document.is_duplex, self._show_printing)
        title = self._title_of(document)
        await print_pdf(
            self,
            document.pdf,
            title,
            tasks=self.tasks,
            messages=self.messages,
            exact=exact,
            on_sent=partial(remember_printout, self._context.session),
        )

    def _show_printing(self, done: int, total: int) -> None:
        if isValid(self):  # A cancelled job reports its end after the dialog has closed.
            self._show_progress(done, total)
            self._form_fields.setEnabled(total == 0)
            self._set_ready(total == 0)
            self._documents.setEnabled(total == 0)

    def _choose_destination(self) -> None:
        run = self.run
        assert run is not None
        document = self._document

        def save(path: Path) -> None:
            self.tasks.start(self._save_to(path, run, document), key="output", on_error=self.show_error)

        name = safe_file_name(self._title_of(document), fallback="test")
        choose_save_path(self, _("Save as PDF"), f"{name}.pdf", save)

    async def _save_to(self, path: Path, run: PreparedRun, document: _PrintDocument) -> None:
        await self._store(run)
        await asyncio.to_thread(write_file, path, document.pdf)
        await remember_export(self._context.session, path)
        self._status.setText(_("Saved: {name}").format(name=path.name))


def _list_choices(source: PrintSource) -> list[PersonChoice]:
    printed_for = source.printed_for
    choices = []
    for status in source.students:
        notes = (_("exempt") if status.exempt else "", _("printed") if status.student in printed_for else "")
        choices.append(
            PersonChoice(status.student, status.name, status.username, ", ".join(filter(None, notes)))
        )
    return choices


def _name_documents(options: PrintOptions, source: PrintSource) -> list[str]:
    if source.questions is None:
        return [_("Students' copies")]
    if options.answer_sheet and not options.question_papers:
        return [_("Answer sheets"), _("Answer key")]
    if options.answer_sheet:
        return [_("Answer sheets"), _("Question paper"), _("Answer key")]
    return [_("Students' copies"), _("Answer key")]


def _list_documents(run: PreparedRun) -> list[_PrintDocument]:
    printed = run.printed
    names = _name_documents(run.options, run.source)
    is_duplex = run.options.duplex
    is_cut = printed.sheets_per_page > 1
    documents = [_PrintDocument(names[0], printed.copies, is_duplex and not is_cut, len(run.students))]
    if printed.questions:
        documents.append(_PrintDocument(names[1], printed.questions, is_duplex, run.options.question_papers))
    if printed.answer_key:
        documents.append(_PrintDocument(names[-1], printed.answer_key, is_duplex))
    return documents


def _list_notes(run: PreparedRun) -> list[str]:
    printed = run.printed
    notes = []
    if printed.questions:
        total = ngettext(
            "Answer sheets and question papers take {n} sheet in all.",
            "Answer sheets and question papers take {n} sheets in all.",
            printed.paper_count,
        )
        notes.append(total.format(n=printed.paper_count))
    if run.options.answer_sheet and printed.sheets_per_page < run.options.sheets_per_page:
        notes.append(_("The answers need more room, so there are fewer sheets per page than you chose."))
    if printed.sheets_per_page > 1:
        notes.append(_("Print the answer sheets single-sided, and cut along the dashed lines."))
    if printed.has_shuffled_options:
        notes.append(
            _(
                "Options are shuffled, even “All of the above”. To keep their order, unpublish the quiz and "
                "turn off “Shuffle options”, or a question's “Options may be shuffled”."
            )
        )
    return notes


def _find_warning(source: PrintSource) -> str:
    if not source.has_outdated_runs:
        return ""
    return _("Do not hand out copies that were printed before the questions changed. They cannot be scored.")
