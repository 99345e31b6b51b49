"""Puts the characters of a PDF page into reading order.

A PDF lists text in the order in which it is painted. Browsers paint positioned elements last (CSS 2.2,
appendix E), so the formulas of KaTeX and MathJax, and many subscripts, come after the rest of the page.
Only such pieces are moved. Sorting the whole page by position would interleave its columns.
"""

import ctypes
import math
import re
import unicodedata
from dataclasses import dataclass, field, replace
from itertools import groupby, islice, pairwise, takewhile
from typing import Any, Final

from pypdfium2 import raw

from lms_desktop.documents.text.layout import parenthesize, script

_FORMULA_FONT: Final = re.compile("KaTeX|MathJax|MJX")
_MAX_PIECES: Final = 1_000  # per page; placing them takes quadratic time
_MAX_RULE_POINTS: Final = 2.0
# As multiples of the font size:
_ROW_HEIGHT: Final = 1.25  # from the bar of a fraction down to the subscripts of its denominator
_AXIS_HEIGHT: Final = 0.3  # of that bar above the baseline
_WORD_GAP: Final = 0.15
_MAX_GAP: Final = 0.6  # wider than a space, narrower than the gutter between columns
_MAX_SHIFT: Final = 0.75  # of a numerator or an exponent from the baseline


@dataclass(slots=True)
class Glyph:
    """A character or fraction, with PDFium's index and the whitespace before it. Lengths are in points."""

    index: int
    char: str
    space: str
    left: float
    right: float
    baseline: float
    size: float
    is_horizontal: bool
    is_formula: bool

    @property
    def centre(self) -> float:
        return (self.left + self.right) / 2

    @property
    def is_fraction(self) -> bool:
        return len(self.char) > 1


@dataclass(slots=True, eq=False)
class _Piece:
    """Glyphs that lie side by side: a line, a part of one, or a formula. `below` has display formulas."""

    glyphs: list[Glyph]
    left: float
    right: float
    below: list["_Piece"] = field(default_factory=list)

    def touches(self, other: "_Piece") -> bool:
        first, second = self.glyphs[0], other.glyphs[0]
        size = max(first.size, second.size)
        return (
            abs(first.baseline - second.baseline) < _MAX_SHIFT * size
            and max(self.left, other.left) - min(self.right, other.right) < _MAX_GAP * size
            and first.is_horizontal
            and second.is_horizontal
        )

    @property
    def is_formula(self) -> bool:
        return self.glyphs[0].is_formula and self.glyphs[-1].is_formula

    def has_gap_for(self, other: "_Piece") -> bool:
        """Return whether `other` is a formula, subscript or superscript that belongs in this line."""
        first, second = self.glyphs[0], other.glyphs[0]
        is_late = second.index - len(second.space) > self.glyphs[-1].index + 1
        is_script = (
            is_late
            and second.size < first.size
            and 0 < abs(first.baseline - second.baseline) < first.size / 2
        )
        return (
            (other.is_formula or is_script)
            and self.touches(other)
            and not any(other.left < glyph.centre < other.right for glyph in self.glyphs)
        )

    def insert(self, position: int, other: "_Piece") -> None:
        self.glyphs[position:position] = other.glyphs
        self.left, self.right = min(self.left, other.left), max(self.right, other.right)


def read_glyphs(text_page: Any, text: str) -> list[Glyph]:
    """Return the glyphs of a `pypdfium2.PdfTextPage` in reading order. `text` has one character per index."""
    glyphs = _painted_glyphs(text_page.raw, text)
    if any(glyph.is_formula for glyph in glyphs):
        for rule in _horizontal_rules(text_page.page):
            glyphs = _merge_fraction(glyphs, *rule)
    pieces = _split_pieces(glyphs)
    if len(pieces) > _MAX_PIECES or any(unicodedata.bidirectional(char) in ("R", "AL") for char in set(text)):
        return glyphs
    lines: list[_Piece] = []
    for piece in pieces:
        if host := next((line for line in lines if line.has_gap_for(piece)), None):
            _insert_inline(host, piece)
        elif piece.is_formula and (host := _line_above(lines, piece)):
            host.below.append(piece)
        else:
            lines.append(piece)
    ordered = [piece for line in lines for piece in (line, *line.below)]
    for before, after in pairwise(ordered):
        last, first = before.glyphs[-1], after.glyphs[0]
        if first.index - len(first.space) != last.index + 1:  # they were not painted in this order
            shift = abs(before.glyphs[0].baseline - first.baseline)
            first.space = _space_between(last, first) if shift < _MAX_SHIFT * first.size else "\n"
    return [glyph for piece in ordered for glyph in piece.glyphs]


def font_name(handle: Any, index: int) -> str:
    """Return the name of the font of a character on a PDFium text page."""
    name = ctypes.create_string_buffer(128)
    raw.FPDFText_GetFontInfo(handle, index, name, len(name), None)
    return name.value.decode("latin-1")


def _painted_glyphs(handle: Any, text: str) -> list[Glyph]:
    x, y, box, matrix = ctypes.c_double(), ctypes.c_double(), raw.FS_RECTF(), raw.FS_MATRIX()
    glyphs: list[Glyph] = []
    is_formula = False
    for match in re.finditer(r"(\s*)(\S)", text.replace("\u200b", " ").rstrip()):
        index = match.start(2)
        raw.FPDFText_GetCharOrigin(handle, index, x, y)
        raw.FPDFText_GetLooseCharBox(handle, index, box)
        raw.FPDFText_GetMatrix(handle, index, matrix)
        size = abs(raw.FPDFText_GetFontSize(handle, index)) * math.hypot(matrix.c, matrix.d) or 1.0
        is_horizontal = matrix.a > abs(matrix.b)
        if match[1] or not glyphs:  # looking up every character's font is slow
            is_formula = bool(_FORMULA_FONT.search(font_name(handle, index)))
        glyphs.append(
            Glyph(index, match[2], match[1], x.value, box.right, y.value, size, is_horizontal, is_formula)
        )
    return glyphs


def _split_pieces(glyphs: list[Glyph]) -> list[_Piece]:
    pieces: list[_Piece] = []
    for glyph in glyphs:
        piece = _Piece([glyph], glyph.left, glyph.right)
        if pieces and pieces[-1].touches(piece):
            pieces[-1].insert(len(pieces[-1].glyphs), piece)
        else:
            pieces.append(piece)
    for formula in (piece for piece in pieces if piece.is_formula):
        if any(glyph.is_fraction for glyph in formula.glyphs):
            formula.glyphs.sort(key=lambda glyph: glyph.left)
        _restore_spaces(formula.glyphs)
    return pieces


def _insert_inline(line: _Piece, piece: _Piece) -> None:
    position = sum(glyph.centre <= piece.left for glyph in line.glyphs)
    line.insert(position, piece)
    _restore_spaces(line.glyphs[max(0, position - 1) : position + len(piece.glyphs) + 1])


def _restore_spaces(glyphs: list[Glyph]) -> None:
    for before, glyph in pairwise(glyphs):
        glyph.space = _space_between(before, glyph)


def _line_above(lines: list[_Piece], piece: _Piece) -> _Piece | None:
    """Return the last piece of the nearest line above, ignoring any column to the right."""
    baseline = piece.glyphs[0].baseline
    above = (
        line for line in reversed(lines) if line.glyphs[0].baseline > baseline and line.left < piece.right
    )
    nearest = min(above, key=lambda line: line.glyphs[0].baseline, default=None)
    if nearest is None:
        return None
    first = nearest.glyphs[0]
    *_, last = takewhile(
        lambda line: abs(line.glyphs[0].baseline - first.baseline) < _MAX_SHIFT * first.size,
        lines[lines.index(nearest) :],
    )
    return last


def _horizontal_rules(page: Any) -> list[tuple[float, float, float]]:
    """Return the left, right and height of each thin line, shortest first so that fractions can nest."""
    boxes = (path.get_bounds() for path in islice(page.get_objects([raw.FPDF_PAGEOBJ_PATH]), _MAX_PIECES))
    rules = [(left, right, top) for left, bottom, right, top in boxes if top - bottom < _MAX_RULE_POINTS]
    return sorted(rules, key=lambda rule: rule[1] - rule[0])


def _merge_fraction(glyphs: list[Glyph], left: float, right: float, height: float) -> list[Glyph]:
    """If a rule is the bar of a fraction, replace that fraction with one glyph, such as "(a+b)/2"."""
    column = [glyph for glyph in glyphs if glyph.is_formula and left < glyph.centre < right]
    size = max(
        (glyph.size for glyph in column if abs(glyph.baseline - height) < _ROW_HEIGHT * glyph.size), default=0
    )
    top = [glyph for glyph in column if 0 < glyph.baseline - height < size]
    bottom = [glyph for glyph in column if 0 < height - glyph.baseline < _ROW_HEIGHT * size]
    if not (top and bottom) or min(glyph.left for glyph in top + bottom) - left > size:
        return glyphs
    text = "/".join(
        parenthesize(_row_text(sorted(row, key=lambda glyph: glyph.left))) for row in (top, bottom)
    )
    fraction = replace(
        top[0], char=text, left=left, right=right, baseline=height - _AXIS_HEIGHT * size, size=size
    )
    merged = {glyph.index for glyph in top[1:] + bottom}
    return [fraction if glyph is top[0] else glyph for glyph in glyphs if glyph.index not in merged]


def _row_text(row: list[Glyph]) -> str:
    parts = []
    for shift, run in groupby(row, lambda glyph: round(glyph.baseline - row[0].baseline)):
        text = "".join(glyph.char for glyph in run)
        parts.append(script(text, raised=shift > 0) if shift else text)
    return "".join(parts)


def _space_between(before: Glyph, after: Glyph) -> str:
    is_factor = (before.is_fraction or after.is_fraction) and after.char not in ".,;"
    return " " * (is_factor or after.left - before.right > _WORD_GAP * after.size)
