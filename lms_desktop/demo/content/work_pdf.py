"""Lays out a sample student's homework as a PDF."""

import io
from collections.abc import Iterable
from typing import Final

from reportlab.lib.pagesizes import A4
from reportlab.pdfgen.canvas import Canvas

TITLE_FONT: Final = ("Helvetica-Bold", 18)
HEADING_FONT: Final = ("Helvetica-Bold", 13)
TEXT_FONT: Final = ("Helvetica", 11)
TABLE_FONT: Final = ("Courier", 10)
_MARGIN_PT: Final = 62
WorkLine = tuple[tuple[str, int], str]
"""One of the fonts above, and text that fits the page's width."""


def render_work(lines: Iterable[WorkLine]) -> bytes:
    """Return a PDF of A4 pages. The same lines always give the same bytes."""
    output = io.BytesIO()
    canvas = Canvas(output, pagesize=A4, invariant=True)
    top = A4[1] - _MARGIN_PT
    y = top
    for (font, size), text in lines:
        if y < _MARGIN_PT:
            canvas.showPage()
            y = top
        y -= 2.6 * size - 12  # larger type gets more space above it
        canvas.setFont(font, size)
        canvas.drawString(_MARGIN_PT, y, text)
    canvas.save()
    return output.getvalue()
