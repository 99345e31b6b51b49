"""Recovers paragraphs, superscripts, code and tables from the positions of a PDF page's characters."""

import re
from dataclasses import dataclass, field
from itertools import groupby, pairwise
from typing import Any, Final

from pypdfium2 import raw

from lms_desktop.documents.text.complex_scripts import repair_words
from lms_desktop.documents.text.glyphs import Glyph, font_name
from lms_desktop.documents.text.layout import MONOSPACE_FONT, Line, join_lines, script, table_row
from lms_desktop.documents.text.reading_order import read_glyphs

_MAX_ANALYSED_CHARS: Final = 20_000  # per page
_MIN_TABLE_ROWS: Final = 3
_SCRIPT_BASE: Final = re.compile(r"[\w)\]}|.,;:!?'\"’”∑∏∫]")  # not an oversized bullet
_MAX_SCRIPT_CHARS: Final = 20  # more is ordinary text after a drop cap or a large number
_PARAGRAPH_SPACING: Final = 1.25  # as a multiple of the page's line spacing
# As multiples of the font size:
_MIN_LINE_SPACING: Final = 0.9  # closer lines are cells of one row, or parts of a formula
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
    count = text_page.count_chars()
    handle = text_page.raw
    if count <= _MAX_ANALYSED_CHARS:
        if len(text) != count:  # offsets into the text are not character indices
            text = "".join(chr(raw.FPDFText_GetUnicode(handle, index)) for index in range(count))
        text = repair_words(handle, text)
        text = _format_lines(handle, _split_lines(read_glyphs(text_page, text.replace("\x02", "\ufffe"))))
        text = text.encode("utf-16", "surrogatepass").decode("utf-16", "ignore")
    return text.replace("\ufffe", "-\n")  # PDFium's marker for an end-of-line hyphen


def _split_lines(glyphs: list[Glyph]) -> list[_TextLine]:
    builder = _LineBuilder()
    for glyph in glyphs:
        builder.add(glyph)
    builder.end_script()
    return builder.lines


class _LineBuilder:
    """Sorts glyphs, given in reading order, into lines, cells, superscripts and subscripts."""

    def __init__(self) -> None:
        self.lines: list[_TextLine] = []
        self._size = 0.0  # of the line's first glyph
        self._baseline = 0.0
        self._previous_x = 0.0
        self._level = 0  # of the previous glyph
        self._script = ""  # a pending superscript or subscript

    def add(self, glyph: Glyph) -> None:
        level = self._script_level(glyph)
        space = glyph.space
        if self._script and level != self._level:
            self.end_script()
            space = self._space_after_script(glyph)
        if not level:
            self._add_to_line(glyph, space)
        elif self._script and space:
            self._script += f" {glyph.char}"
        else:
            self._script += glyph.char
        self._previous_x = glyph.right - _CHAR_WIDTH * self._size if glyph.is_compound else glyph.left
        self._level = level

    def end_script(self) -> None:
        if self._script:
            self.lines[-1].cells[-1] += _format_script(self._script, self._level)
            self._script = ""

    def _script_level(self, glyph: Glyph) -> int:
        """Return 1 for a superscript, -1 for a subscript, and otherwise 0."""
        shift = glyph.baseline - self._baseline
        is_script = (
            _MIN_SCRIPT_SHIFT * self._size < abs(shift) < _MAX_SCRIPT_SHIFT * self._size
            and abs(glyph.left - self._previous_x) < _COLUMN_GAP * self._size
            and not glyph.is_compound
            and _SCRIPT_BASE.match(self.lines[-1].last.char)
            and glyph.size < _MAX_SCRIPT_SIZE * self.lines[-1].last.size
        )
        if not is_script:
            return 0
        return 1 if shift > 0 else -1

    def _space_after_script(self, glyph: Glyph) -> str:
        """Return the whitespace to put before the glyph that follows a superscript or subscript.

        PDFium reports a false line break where the text returns to its baseline.
        """
        is_on_baseline = abs(glyph.baseline - self._baseline) < _MIN_SCRIPT_SHIFT * self._size
        if "\n" not in glyph.space or not is_on_baseline:
            return glyph.space
        has_gap = " " in glyph.space or glyph.left - self._previous_x > _CHAR_WIDTH * self._size
        return " " if has_gap and glyph.char not in ".,;:)" else ""

    def _add_to_line(self, glyph: Glyph, space: str) -> None:
        if not self.lines or "\n" in space:
            self._size = glyph.size
            self.lines.append(_TextLine(glyph, glyph))
        elif space and glyph.left - self._previous_x > _COLUMN_GAP * self._size:
            self.lines[-1].cells.append("")
        else:
            self.lines[-1].cells[-1] += space
        self.lines[-1].cells[-1] += glyph.char
        self.lines[-1].last = glyph
        self._baseline = glyph.baseline


def _format_script(text: str, level: int) -> str:
    return script(text, raised=level > 0) if len(text) <= _MAX_SCRIPT_CHARS else f" {text}"


def _find_paragraph_starts(lines: list[_TextLine]) -> set[int]:
    """Return the index of the first character of each line that has extra space above it.

    The page's line spacing is the lower quartile of its gaps, because most paragraphs may be a single line.
    A line that starts in lower case continues its sentence: a tall formula can push it down.
    """
    gaps = [(line, _gap_between(above, line)) for above, line in pairwise(lines)]
    spacings = sorted(gap for _line, gap in gaps if gap > _MIN_LINE_SPACING)
    if not spacings:
        return set()
    min_gap = _PARAGRAPH_SPACING * spacings[len(spacings) // 4]
    return {line.first.index for line, gap in gaps if gap > min_gap and not line.first.char.islower()}


def _gap_between(above: _TextLine, line: _TextLine) -> float:
    """Return the distance between two baselines, as a multiple of the smaller font size.

    It is negative at the top of a new column, where the paragraph may go on.
    """
    return (above.last.baseline - line.first.baseline) / min(above.last.size, line.first.size)


def _format_lines(handle: Any, lines: list[_TextLine]) -> str:
    paragraph_starts = _find_paragraph_starts(lines)
    formatted = []
    origin = 0.0
    was_monospace = None
    for columns, group in groupby(lines, lambda line: len(line.cells)):
        rows = list(group)
        is_list = all(len(row.cells[0]) < 4 and not row.cells[0][-1].isalnum() for row in rows)
        is_table = columns > 1 and len(rows) >= _MIN_TABLE_ROWS and not is_list
        for row in rows:
            is_monospace = all(
                MONOSPACE_FONT.search(font_name(handle, end.index)) for end in (row.first, row.last)
            )
            is_in_code = is_monospace and was_monospace  # listings have a line spacing of their own
            width = _CHAR_WIDTH * row.first.size
            if is_monospace != was_monospace:  # align the character grid with the block's first line
                origin = row.first.left % width
                was_monospace = is_monospace
            if is_table and not is_monospace:
                formatted.append(Line(table_row(row.cells)))
            else:
                if row.first.index in paragraph_starts and not is_in_code:
                    formatted.append(Line(""))
                indent = min(round((row.first.left - origin) / width), 200)
                formatted.append(Line(" " * indent + " ".join(row.cells), is_monospace))
    return join_lines(formatted)
