"""The Import tab: choosing scans, the progress of their import, and what became of each file."""

from collections.abc import Sequence
from pathlib import Path

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QProgressBar, QWidget

from lms_desktop.client.paper.import_job import ScanImportJob
from lms_desktop.client.paper.importing import ScanFileReport
from lms_desktop.i18n import N_, _, format_integer, ngettext
from lms_desktop.views.widgets.common import (
    Banner,
    button,
    hbox,
    label,
    named,
    relabel,
    reserve_space,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import choose_files, choose_folder
from lms_desktop.views.widgets.fields import DropZone
from lms_desktop.views.widgets.notifications import describe_error
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tables import Column, Table

SCAN_FILTER = N_("Scans and photos (*.pdf *.jpg *.jpeg *.png *.tif *.tiff *.heic *.heif *.webp *.bmp)")
BAR_STEPS = 1000
MAX_PAGES_LISTED = 20
MAX_FILES_WHILE_RUNNING = 10
CHOOSER_WIDTH = 340  # pixels


class ImportTab(QWidget):
    """Emits `chosen` with the files and folders to import."""

    chosen = Signal(object)

    def __init__(self) -> None:
        super().__init__()
        self._job: ScanImportJob | None = None
        drop_zone = DropZone("scripts.drop", _("Drop scans here"), name_filter=SCAN_FILTER, multiple=True)
        drop_zone.dropped.connect(self._choose_one)
        drop_zone.dropped_many.connect(self.chosen)
        folder = button(
            _("Choose a &folder ..."),
            "scripts.folder",
            kind="link",
            on_click=lambda: choose_folder(self, _("Choose a folder"), self._choose_one),
        )
        tips = _(
            "Scan in greyscale at 150 to 300 dpi, or take photos. Pages printed from this app may be in any "
            "order. Keep photocopies and other pages in order, student by student."
        )
        self._chooser = wrap_layout(
            vbox(drop_zone, hbox(folder, None), label(tips, "muted", wrap=True), None)
        )
        self._chooser.setFixedWidth(CHOOSER_WIDTH)
        self.summary = label("", "strong", wrap=True)
        self._progress = reserve_space(
            named(QProgressBar(maximum=BAR_STEPS), "scripts.progress", _("Progress"))
        )
        self._progress.setTextVisible(False)
        self._control = button(_("Cancel"), "scripts.import_control", on_click=self._stop_or_continue)
        self._notice = Banner()
        columns: list[Column[ScanFileReport]] = [
            Column(_("File"), lambda file: file.name, 200, strong=True),
            Column(_("New pages"), lambda file: format_integer(file.added), 110, right=True),
            Column(_("Details"), describe_file, tip=describe_file),
        ]
        self.table = Table("scripts.files", _("Imported files"), columns, identity=id, sortable=False)
        self._details = label("", wrap=True, selectable=True)
        self.table.row_selected.connect(
            lambda file: self._details.setText(describe_file(file) if file else "")
        )
        status = hbox(vbox(self.summary, self._progress), reserve_space(self._control), gap=16, stretch=0)
        self._results = wrap_layout(vbox(status, self.table, self._details, self._notice, stretch=1))
        self.setLayout(
            hbox(self._chooser, reserve_space(self._results), gap=24, margins=(0, 12, 0, 0), stretch=1)
        )
        self._results.hide()

    def choose_files(self) -> None:
        choose_files(self, _("Import scans"), _(SCAN_FILTER), self.chosen.emit)

    def show_job(self, job: ScanImportJob | None) -> None:
        """Show the current or last import."""
        self._job = job
        self._results.setVisible(job is not None)
        if job is None:
            return
        self.summary.setText(describe_import(job))
        self._progress.setVisible(job.is_running)
        if progress := job.progress:
            files_done = progress.file_index + progress.done / max(progress.total, 1)
            self._progress.setValue(round(BAR_STEPS * files_done / len(job.files)))
        else:
            self._progress.reset()
        relabel(self._control, _("Cancel") if job.is_running else _("Continue"))
        self._control.setVisible(not job.is_complete)
        self._control.setEnabled(not (job.is_running and job.is_stopping))
        self._show_files(job)
        self._notice.set_message(_advise(job), "danger" if job.error else "warning")
        if not job.is_running:
            announce(self, self.summary.text())

    def _show_files(self, job: ScanImportJob) -> None:
        files = job.report.files
        if job.is_running:
            self.table.set_rows(files[-MAX_FILES_WHILE_RUNNING:])
        else:
            self.table.set_rows(sorted(files, key=lambda file: not (file.error or file.unreadable)))
            if (job.report.failed or job.report.unreadable) and self.table.selected_row() is None:
                self.table.selectRow(0)  # Its remedy is then shown in full.
        self.table.viewport().update()

    def _choose_one(self, path: Path) -> None:
        self.chosen.emit((path,))

    def _stop_or_continue(self) -> None:
        assert self._job is not None
        if self._job.is_running:
            self._job.stop()
        else:
            self.chosen.emit(self._job.paths)


def describe_import(job: ScanImportJob) -> str:
    """Say how far an import is, or what it did."""
    report = job.report
    if job.is_running and job.is_stopping:
        return _("Stopping ...")
    if job.is_running and job.progress is None:
        return _("Importing ...")
    if job.is_running and job.progress is not None:
        return _("Importing page {page} of {pages} in file {file} of {files} ...").format(
            page=min(job.progress.done + 1, job.progress.total),
            pages=job.progress.total,
            file=job.progress.file_index + 1,
            files=len(job.files),
        )
    if not (job.is_complete or report.files):
        return _("The import stopped early.")
    sentences = [] if job.is_complete else [_("The import stopped early.")]
    sentences.append(
        ngettext("{n} page imported.", "{n} pages imported.", report.added).format(n=report.added)
    )
    sentences.append(_format_known(report.known))
    if count := len(report.unreadable):
        text = ngettext("{n} page could not be read.", "{n} pages could not be read.", count)
        sentences.append(text.format(n=count))
    if count := len(report.failed):
        text = ngettext("{n} file could not be read.", "{n} files could not be read.", count)
        sentences.append(text.format(n=count))
    return " ".join(filter(None, sentences))


def describe_file(file: ScanFileReport) -> str:
    """Describe a scan file's import problems: an error, unreadable or repeated pages, or black and white."""
    if file.error is not None:
        return f"{file.error.message.removesuffix('.')}. {file.error.hint}".strip()
    sentences = [_format_unreadable(file.unreadable), _format_known(file.known)]
    if file.bilevel:
        sentences.append(_("Scanned in black and white."))
    return " ".join(filter(None, sentences))


def _format_known(count: int) -> str:
    text = ngettext("{n} page was already imported.", "{n} pages were already imported.", count)
    return text.format(n=count) if count else ""


def _format_unreadable(pages: Sequence[int]) -> str:
    text = ngettext(
        "Page {pages} could not be read. Scan it again.",
        "Pages {pages} could not be read. Scan them again.",
        len(pages),
    )
    more = " …" if len(pages) > MAX_PAGES_LISTED else ""
    return text.format(pages=", ".join(map(str, pages[:MAX_PAGES_LISTED])) + more) if pages else ""


def _advise(job: ScanImportJob) -> str:
    if job.error is not None:
        return describe_error(job.error).full_text
    if not (job.is_running or job.is_complete):
        return _("Some scans were not imported. Choose Continue: no page is added twice.")
    if job.report.bilevel:
        return _(
            "Some pages were scanned in black and white, which can lose light pencil. If you can, scan them "
            "again in greyscale."
        )
    return ""
