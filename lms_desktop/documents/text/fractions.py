"""Reads the stacked fractions and roots of a PDF page, whose bars are drawn as lines instead of characters.

A line is the bar of a fraction if a row of text is centred above it and another below it, and the text
beside it sits level with the bar (Knuth, The TeXbook, appendix G, rule 15). No text is level with an
underline or with the rule of a table.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import groupby, islice, pairwise, takewhile
from operator import attrgetter
from typing import Any, Final, NamedTuple

from pypdfium2 import raw

from lms_desktop.documents.text.glyphs import WORD_GAP, Glyph
from lms_desktop.documents.text.layout import parenthesize, script

_MAX_PATHS: Final = 1_000  # per page; each line is compared with every glyph
_MAX_THICKNESS_POINTS: Final = 2.5
_RADICAL: Final = "√"
# As multiples of the font size:
_ROW_HEIGHT: Final = 1.4  # from the bar down to the subscripts of the denominator
_AXIS_HEIGHT: Final = 0.3  # of the bar above the baseline of the text beside it
_UNDERLINE_DEPTH: Final = 0.18  # the bar is further below the numerator than this
_HANGING_DEPTH: Final = 0.08  # of the origin of TeX's radical sign below its bar
_SIGN_HEIGHT: Final = 2.0  # of that origin above the baseline, at most
_TOLERANCE: Final = 0.5
_MAX_TERM_GAP: Final = 1.5  # more separates the columns of a table


class _Bar(NamedTuple):
    """A thin horizontal line, in points from the bottom left corner of the page."""

    left: float
    right: float
    height: float

    @property
    def width(self) -> float:
        return self.right - self.left

    @property
    def centre(self) -> float:
        return (self.left + self.right) / 2

    def spans(self, glyph: Glyph) -> bool:
        return self.left < glyph.centre < self.right

    def distance_to(self, glyph: Glyph) -> float:
        """Return the horizontal gap, which is negative where they overlap."""
        return max(glyph.left - self.right, self.left - glyph.right)


def merge_fractions(glyphs: list[Glyph], page: Any) -> list[Glyph]:
    """Replace each fraction and root on a `pypdfium2.PdfPage` with one glyph, such as "(a+b)/2" or "√n"."""
    for bar in _find_bars(page):
        near = [glyph for glyph in glyphs if abs(glyph.baseline - bar.height) < _ROW_HEIGHT * glyph.size]
        near = sorted((glyph for glyph in near if glyph.is_horizontal), key=attrgetter("left"))
        glyphs = _merge_root(glyphs, near, bar) or _merge_fraction(glyphs, near, bar) or glyphs
    return glyphs


def _find_bars(page: Any) -> list[_Bar]:
    """Return the thin lines, shortest first so that fractions can nest."""
    bars = []
    for path in islice(page.get_objects([raw.FPDF_PAGEOBJ_PATH]), _MAX_PATHS):
        left, bottom, right, top = path.get_bounds()
        if top - bottom < min(_MAX_THICKNESS_POINTS, right - left):
            bars.append(_Bar(left, right, (bottom + top) / 2))
    return sorted(bars, key=attrgetter("width"))


def _merge_root(glyphs: list[Glyph], near: Sequence[Glyph], bar: _Bar) -> list[Glyph] | None:
    """Return the glyphs with the root under `bar` merged, or None if no radical sign leads to the bar."""
    sign = next((glyph for glyph in near if _is_radical_sign(glyph, bar)), None)
    if sign is None:
        return None
    following = glyphs[glyphs.index(sign) + 1 :]
    under = list(takewhile(lambda glyph: bar.spans(glyph) and glyph.baseline < bar.height, following))
    if not under:
        return None
    lowest = under[0].baseline - _TOLERANCE * sign.size  # a denominator may follow
    radicand = list(takewhile(lambda glyph: glyph.baseline > lowest, under))
    root = replace(
        max(radicand, key=attrgetter("size")),
        char=_RADICAL + parenthesize(_row_text(radicand)),
        left=sign.left,
        right=bar.right,
    )
    return _substitute(glyphs, [sign, *radicand], root, near)


def _is_radical_sign(glyph: Glyph, bar: _Bar) -> bool:
    """Return whether a glyph is the root sign (√) that leads to `bar`.

    TeX's root signs often have no Unicode value, so a glyph that hangs from the left end of the bar also
    counts.
    """
    hangs = 0 <= bar.height - glyph.baseline < _HANGING_DEPTH * glyph.size
    return (hangs or glyph.char == _RADICAL) and abs(glyph.right - bar.left) < WORD_GAP * glyph.size


def _merge_fraction(glyphs: list[Glyph], near: Sequence[Glyph], bar: _Bar) -> list[Glyph] | None:
    """Return the glyphs with the fraction at `bar` merged, or None if it is some other line."""
    size = max((glyph.size for glyph in near if bar.spans(glyph)), default=0)
    if not size:
        return None
    top = _nearest_row(glyphs, bar, bar.height, bar.height + size)
    bottom = _nearest_row(glyphs, bar, bar.height - _ROW_HEIGHT * size, bar.height)
    if not (_is_centred(top, bar, size) and _is_centred(bottom, bar, size)):
        return None
    beside = _glyphs_beside(near, bar, size)
    is_cut = any(_continues(row, glyph) for row in (top, bottom) for glyph in beside)
    if is_cut and not _are_painted_together(top + bottom, glyphs):
        return None
    level = next((glyph for glyph in beside if _is_level(glyph, bar)), None)
    if level is not None:
        baseline = level.baseline
        size = level.size
    elif not is_cut and _is_tight(top, bottom, bar, size):
        baseline = bar.height - _AXIS_HEIGHT * size
    else:
        return None
    text = f"{parenthesize(_row_text(top))}/{parenthesize(_row_text(bottom))}"
    fraction = replace(top[0], char=text, left=bar.left, right=bar.right, baseline=baseline, size=size)
    return _substitute(glyphs, top + bottom, fraction, near)


def _glyphs_beside(near: Sequence[Glyph], bar: _Bar, size: float) -> list[Glyph]:
    return [glyph for glyph in near if not bar.spans(glyph) and bar.distance_to(glyph) < _MAX_TERM_GAP * size]


def _is_level(glyph: Glyph, bar: _Bar) -> bool:
    return 0 < bar.height - glyph.baseline < _TOLERANCE * glyph.size


def _nearest_row(glyphs: Sequence[Glyph], bar: _Bar, lowest: float, highest: float) -> list[Glyph]:
    """Return the run of glyphs between two heights that is closest to the bar, from left to right.

    A small fraction within a paragraph is also close to the lines above and below it.
    """
    runs = groupby(glyphs, lambda glyph: lowest < glyph.baseline < highest and bar.spans(glyph))
    rows = [sorted(run, key=attrgetter("left")) for is_inside, run in runs if is_inside]
    return min(rows, key=lambda row: min(abs(glyph.baseline - bar.height) for glyph in row), default=[])


def _continues(row: Sequence[Glyph], glyph: Glyph) -> bool:
    """Return whether a glyph could be the next or the previous one of the row's line of text."""
    gap = max(glyph.left - row[-1].right, row[0].left - glyph.right)
    return abs(glyph.baseline - row[0].baseline) < WORD_GAP * glyph.size and gap < _TOLERANCE * glyph.size


def _are_painted_together(parts: Sequence[Glyph], glyphs: Sequence[Glyph]) -> bool:
    indices = {glyph.index for glyph in parts}
    positions = [position for position, glyph in enumerate(glyphs) if glyph.index in indices]
    return positions[-1] - positions[0] < len(parts)


def _is_centred(row: Sequence[Glyph], bar: _Bar, size: float) -> bool:
    """Return whether a row is one run of text in the middle of the bar."""
    if not row or any(after.left - before.right > _MAX_TERM_GAP * size for before, after in pairwise(row)):
        return False
    centre = (row[0].left + row[-1].right) / 2
    return abs(centre - bar.centre) < _TOLERANCE * size


def _is_tight(top: Sequence[Glyph], bottom: Sequence[Glyph], bar: _Bar, size: float) -> bool:
    """Return whether two rows and a bar look like a standalone fraction, not an underline or a table rule.

    A fraction's bar is barely wider than its text, and lies further below the numerator than an underline
    would.
    """
    width = max(row[-1].right - row[0].left for row in (top, bottom))
    is_raised = max(top, key=attrgetter("size")).baseline - bar.height > _UNDERLINE_DEPTH * size
    return is_raised and bar.width - width < _TOLERANCE * size


def _row_text(row: Sequence[Glyph]) -> str:
    """Return a row, from left to right, with its superscripts, subscripts and the spaces between words."""
    base = max(row, key=attrgetter("size"))
    after_space = {
        after.index for before, after in pairwise(row) if after.left - before.right > WORD_GAP * base.size
    }
    parts = []
    for shift, run in groupby(row, lambda glyph: round(glyph.baseline - base.baseline)):
        text = "".join(" " * (glyph.index in after_space) + _term(glyph, row) for glyph in run)
        parts.append(script(text, raised=shift > 0) if shift else text)
    return "".join(parts)


def _term(glyph: Glyph, row: Sequence[Glyph]) -> str:
    """Return a glyph's text, bracketing a fraction that has neighbours so that 1 3/4 does not become 13/4."""
    return f"({glyph.char})" if glyph.is_compound and "/" in glyph.char and len(row) > 1 else glyph.char


def _substitute(
    glyphs: list[Glyph], parts: Sequence[Glyph], whole: Glyph, near: Sequence[Glyph]
) -> list[Glyph]:
    """Return `glyphs` with the `parts` of a fraction or root replaced by the single glyph `whole`.

    `whole` joins the line of the text beside it, whereas PDFium starts a new line for each part.
    """
    merged = {glyph.index for glyph in parts}
    position = next(position for position, glyph in enumerate(glyphs) if glyph.index in merged)
    whole.space = glyphs[position].space
    rest = [glyph for glyph in glyphs if glyph.index not in merged]
    if not whole.is_formula:  # `read_glyphs` moves the browser's whole formula
        line = [glyph for glyph in near if glyph.index not in merged and _is_beside(whole, glyph, _TOLERANCE)]
        position = _join_line(whole, line, rest, position)
    return [*rest[:position], whole, *rest[position:]]


def _join_line(whole: Glyph, line: Sequence[Glyph], rest: list[Glyph], position: int) -> int:
    """Return the index in `rest` that puts `whole` on `line`, and set the spaces around it."""
    before = [glyph for glyph in line if glyph.centre < whole.left]
    after = [glyph for glyph in line if glyph.centre > whole.right]
    previous = rest[position - 1] if position else whole
    if previous.centre < whole.left and _is_beside(whole, previous, _SIGN_HEIGHT):
        whole.space = " "
    elif before:
        position = rest.index(before[-1]) + 1
        whole.space = " "
    elif after:
        position = rest.index(after[0])
        whole.space = after[0].space or "\n"
    if after and rest[position : position + 1] == after[:1]:
        after[0].space = "" if after[0].char in ".,;)" else " "
    return position


def _is_beside(whole: Glyph, other: Glyph, max_shift: float) -> bool:
    """Return whether two glyphs are horizontal neighbours with baselines within `max_shift` font sizes."""
    gap = max(other.left - whole.right, whole.left - other.right)
    return abs(other.baseline - whole.baseline) < max_shift * whole.size and gap < _MAX_TERM_GAP * whole.size
