"""Reads the text of printouts."""

from pypdf import PageObject


def page_text(page: PageObject) -> str:
    """Return a page's words with single spaces. In Qt's PDFs, a space is extracted as a tab."""
    return " ".join(page.extract_text().split())
