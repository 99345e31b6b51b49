"""Stand-ins for a printer."""

from pathlib import Path

import pytest
from PySide6.QtPrintSupport import QPrintDialog, QPrinter

from lms_desktop.views.viewer import printing


def pdf_printer(path: Path) -> QPrinter:
    printer = QPrinter(QPrinter.PrinterMode.HighResolution)
    printer.setOutputFormat(QPrinter.OutputFormat.PdfFormat)
    printer.setOutputFileName(str(path))
    printer.setResolution(100)
    return printer


def send_to_refusing_printer(dialog: QPrintDialog, monkeypatch: pytest.MonkeyPatch) -> None:
    """Accept the dialog. Nothing is printed and Qt reports no error, as when CUPS rejects a job."""
    monkeypatch.setattr(printing, "print_pages", lambda *_arguments: 1)
    dialog.printer().setOutputFileName("")
    dialog.done(QPrintDialog.DialogCode.Accepted)
