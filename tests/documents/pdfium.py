"""Reference renderer: plain PDFium with annotations and form fields.

    python -m tests.documents.pdfium FILE FOLDER DPI PAGES

Writes the first PAGES pages to FOLDER as images.
"""

import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import pypdfium2
from pypdfium2 import raw


def open_with_forms(path: Path) -> Any:
    """Open a PDF with a form environment, without which PDFium omits most annotations."""
    document = pypdfium2.PdfDocument(path)
    config = raw.FPDF_FORMFILLINFO(version=2)
    document.formenv = pypdfium2.PdfFormEnv(raw.FPDFDOC_InitFormFillEnvironment(document, config), config)
    return document


def main(file: str, folder: str, dpi: str, pages: str) -> None:
    """Write `page-N.ppm` for each page that renders."""
    document = open_with_forms(Path(file))
    for number in range(min(len(document), int(pages))):
        with suppress(pypdfium2.PdfiumError, ValueError):
            image = document[number].render(scale=int(dpi) / 72, rev_byteorder=True).to_pil()
            image.save(Path(folder) / f"page-{number + 1}.ppm")


if __name__ == "__main__":
    main(*sys.argv[1:])
