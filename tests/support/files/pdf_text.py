"""Reads the text of printouts."""

import pypdfium2
from pypdf import PageObject


def page_text(page: PageObject) -> str:
    """Return a page's words with single spaces. In Qt's PDFs, a space is extracted as a tab."""
    return " ".join(page.extract_text().split())


def page_texts(pdf: bytes) -> list[str]:
    """Return the words of each page, as PDFium extracts them, with single spaces."""
    return [" ".join(page.get_textpage().get_text_range().split()) for page in pypdfium2.PdfDocument(pdf)]


def text_of(pdf: bytes) -> str:
    """Return the text of all pages, as PDFium extracts it, with its line breaks."""
    return " ".join(page.get_textpage().get_text_range() for page in pypdfium2.PdfDocument(pdf))
