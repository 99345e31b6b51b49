"""Builds the blocks of Qt rich text that printouts consist of, and has them typeset in a subprocess.

A page runs in the direction of the language of its labels, so build and typeset its blocks inside
`locales.printout_language`. Text is escaped.
"""

import re
from collections.abc import Sequence
from html import escape

from lms_desktop.client.errors import FileWriteError
from lms_desktop.documents.preview.embeds import render_block_pages
from lms_desktop.documents.preview.messages import BlockPages, BlockPagesRequest
from lms_desktop.i18n import _, is_right_to_left, override_language
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.text.bidi import is_paragraph_rtl, isolate

_FONT_SIZE = re.compile(r"(<p [^>]*font-size: )([\d.]+)pt")


def line(text: str, style: str = "", *, at_end: bool = False) -> str:
    """Return an HTML paragraph that is aligned with the page's direction, whatever its own language.

    `style` is CSS. With `at_end`, the paragraph is aligned to the opposite margin.
    """
    is_rtl = is_right_to_left()
    return _paragraph(text, style, is_rtl=is_rtl, is_on_right=is_rtl != at_end) if text else ""


def prose(text: str, style: str = "") -> str:
    """Return HTML for text that a person wrote. Each paragraph runs in the direction of its own text."""
    paragraphs = []
    for paragraph in filter(str.strip, text.split("\n")):
        is_rtl = is_paragraph_rtl(paragraph, in_rtl=is_right_to_left())
        paragraphs.append(_paragraph(paragraph, style, is_rtl=is_rtl, is_on_right=is_rtl))
    return "".join(paragraphs)


def verbatim(text: str, style: str = "") -> str:
    """Return an HTML paragraph for text that the reader must type exactly, such as a code.

    Unlike `line`, it always runs from left to right, and no invisible direction marks are added.
    """
    return _paragraph(text, style, is_rtl=False, is_on_right=is_right_to_left())


def _paragraph(text: str, style: str, *, is_rtl: bool, is_on_right: bool) -> str:
    direction = "rtl" if is_rtl else "ltr"
    side = "right" if is_on_right else "left"
    html = escape(isolate(text, in_rtl=is_rtl)).replace("\n", "<br>")
    return f'<p dir="{direction}" align="{side}" style="margin: 0; white-space: pre-wrap; {style}">{html}</p>'


def cell(html: str, percent: int = 100, style: str = "") -> str:
    """Return a cell for `row` that takes this share of the width."""
    return f'<td width="{percent}%" style="{style}">{html}</td>'


def row(*cells: str) -> str:
    """Return cells side by side in reading order. Qt itself never mirrors a table."""
    html = "".join(reversed(cells) if is_right_to_left() else cells)
    return f'<table width="100%" cellspacing="0" cellpadding="0"><tr>{html}</tr></table>'


def enlarge(html: str, factor: float) -> str:
    """Multiply the font sizes of a block's paragraphs. Its text is escaped, and so cannot match."""
    return _FONT_SIZE.sub(lambda match: f"{match[1]}{float(match[2]) * factor:g}pt", html)


async def typeset(
    title: str,
    sections: Sequence[Sequence[str]],
    *,
    footer: str = "",
    is_secret: bool = False,
    table_headings: dict[str, str] | None = None,
) -> BlockPages:
    """Return a PDF. A page with a character that has no font says so in its footer.

    Args:
        sections: Each starts a new page. Its blocks are split only if they are taller than a page.
        is_secret: See `render_block_pages`.
        table_headings: See `BlockPagesRequest`.

    Raises:
        FileWriteError: The subprocess failed.
    """
    note = _("Some characters have no font on this computer. Install one, or print on another computer.")
    request = BlockPagesRequest(
        title=title,
        footer=isolate(footer, in_rtl=is_right_to_left()),
        missing_font_footer=isolate(note, in_rtl=is_right_to_left()),
        sections=[list(filter(None, blocks)) for blocks in sections],
        is_right_to_left=is_right_to_left(),
        table_headings=table_headings or {},
    )
    try:
        return await render_block_pages(request, is_secret=is_secret)
    except ResourceLimitError as error:
        with override_language(None):
            raise FileWriteError(_("The PDF could not be made."), hint=_("Try again.")) from error
