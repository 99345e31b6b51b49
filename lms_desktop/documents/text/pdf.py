"""Recovers superscripts, code indentation and tables from the positions of a PDF page's characters."""

import re
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any, Final

from pypdfium2 import raw

from lms_desktop.documents.text.glyphs import Glyph, font_name
from lms_desktop.documents.text.layout import MONOSPACE_FONT, Line, join_lines, script, table_row
from lms_desktop.documents.text.reading_order import read_glyphs

_MAX_ANALYSED_CHARS: Final = 20_000  # per page
_MIN_TABLE_ROWS: Final = 3
_SCRIPT_BASE: Final = re.compile(r"[\w)\]}|.,;:!?'\"’”∑∏∫]")  # not an oversized bullet
_MAX_SCRIPT_CHARS: Final = 20  # more is ordinary text after a drop cap or a large number
# As multiples of the font size:
_CHAR_WIDTH: Final = 0.6
_COLUMN_GAP: Final = 2.0  # between the origins of two consecutive characters
_MAX_SCRIPT_SIZE: Final = 0.9
_MIN_SCRIPT_SHIFT: Final = 0.07
_MAX_SCRIPT_SHIFT: Final = 0.7


@dataclass(slots=True)
class _TextLine:
    """A line, split into cells at wide gaps."""

    first: Glyph
    last: Glyph
    cells: list[str] = field(default_factory=lambda: [""])


def read_page_text(text_page: Any) -> str:
    """Return the layout text of a `pypdfium2.PdfTextPage`."""
    text: str = text_page.get_text_range()
    count, handle = text_page.count_chars(), text_page.raw
    if count <= _MAX_ANALYSED_CHARS:
        if len(text) != count:  # offsets into the text are not character indices
            text = "".join(chr(raw.FPDFText_GetUnicode(handle, index)) for index in range(count))
        text = _format_lines(handle, _split_lines(read_glyphs(text_page, text.replace("\x02", "\ufffe"))))
        text = text.encode("utf-16", "surrogatepass").decode("utf-16", "ignore")
    return text.replace("\ufffe", "-\n")  # PDFium's marker for an end-of-line hyphen


def _split_lines(glyphs: list[Glyph]) -> list[_TextLine]:
    lines: list[_TextLine] = []
    shifted = ""  # a pending superscript or subscript
    baseline = previous_x = size = 0.0
    previous_level = 0
    for glyph in glyphs:
        char, space = glyph.char, glyph.space
        advance, shift = glyph.left - previous_x, glyph.baseline - baseline
        level = 0  # 1 is raised, -1 lowered
        if (
            _MIN_SCRIPT_SHIFT * size < abs(shift) < _MAX_SCRIPT_SHIFT * size
            and abs(advance) < _COLUMN_GAP * size
            and not glyph.is_compound
            and _SCRIPT_BASE.match(lines[-1].last.char)
            and glyph.size < _MAX_SCRIPT_SIZE * lines[-1].last.size
        ):
            level = 1 if shift > 0 else -1
        if shifted and level != previous_level:
            lines[-1].cells[-1] += _format_script(shifted, previous_level)
            shifted = ""
            if "\n" in space and abs(shift) < _MIN_SCRIPT_SHIFT * size:  # PDFium saw a new line
                space = " " * (char not in ".,;:)" and (" " in space or advance > _CHAR_WIDTH * size))
        if level:
            shifted += " " * bool(shifted and space) + char
        else:
            if not lines or "\n" in space:
                size = glyph.size
                lines.append(_TextLine(glyph, glyph))
            elif space and advance > _COLUMN_GAP * size:
                lines[-1].cells.append("")
            else:
                lines[-1].cells[-1] += space
            lines[-1].cells[-1] += char
            lines[-1].last, baseline = glyph, glyph.baseline
        previous_x = glyph.right - _CHAR_WIDTH * size if glyph.is_compound else glyph.left
        previous_level = level
    if shifted:
        lines[-1].cells[-1] += _format_script(shifted, previous_level)
    return lines


def _format_script(text: str, level: int) -> str:
    return script(text, raised=level > 0) if len(text) <= _MAX_SCRIPT_CHARS else f" {text}"


def _format_lines(handle: Any, lines: list[_TextLine]) -> str:
    formatted = []
    origin, was_monospace = 0.0, None
    for columns, group in groupby(lines, lambda line: len(line.cells)):
        rows = list(group)
        is_list = all(len(row.cells[0]) < 4 and not row.cells[0][-1].isalnum() for row in rows)
        is_table = columns > 1 and len(rows) >= _MIN_TABLE_ROWS and not is_list
        for row in rows:
            is_monospace = all(
                MONOSPACE_FONT.search(font_name(handle, end.index)) for end in (row.first, row.last)
            )
            width = _CHAR_WIDTH * row.first.size
            if is_monospace != was_monospace:  # align the character grid with the block's first line
                origin, was_monospace = row.first.left % width, is_monospace
            if is_table and not is_monospace:
                formatted.append(Line(table_row(row.cells)))
            else:
                indent = min(round((row.first.left - origin) / width), 200)
                formatted.append(Line(" " * indent + " ".join(row.cells), is_monospace))
    return join_lines(formatted)
