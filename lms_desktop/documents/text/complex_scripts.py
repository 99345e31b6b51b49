"""Repairs the Arabic and Indic words that PDFium misreads.

PDFium reverses right-to-left text character by character, which also reverses the letters of a ligature such
as lam-alef. Where a PDF labels its glyphs with `/ActualText`, as Chromium's do, PDFium leaves some Arabic
words backwards and inserts spaces inside Indic words.
"""

import ctypes
import math
import re
import unicodedata
from functools import partial
from itertools import groupby
from typing import Any, Final, NamedTuple

from pypdfium2 import raw

DELETED: Final = "\ufdd0"  # a noncharacter

_ARABIC_LETTER: Final = re.compile("[\u0621-\u064a\u0671-\u06d3][\u064b-\u065f\u0670]*")  # with its marks
_ARABIC_WORD: Final = re.compile(f"(?:{_ARABIC_LETTER.pattern}){{2,}}")
_ORDERED_LIGATURE: Final = re.compile("ل[اأإآ]|الله")  # PDFium expands presentation forms in the right order
_INDIC_SPACE: Final = re.compile("(?<=[\u0900-\u0dff]) (?=[\u0900-\u0dff])")
# As multiples of the font size:
_MIN_WORD_GAP: Final = 0.12
_MIN_GAP_AFTER_CLUSTER: Final = 0.32  # the box of a labelled cluster omits its vowel sign


class _Extent(NamedTuple):
    """Where a character lies along its baseline, which may be rotated. In points."""

    origin: float
    right: float
    size: float


def repair_words(handle: Any, text: str) -> str:
    """Return the text of a PDFium text page, with `DELETED` in place of each false space.

    Both `text` and the result have one character per PDFium index.
    """
    text = _ARABIC_WORD.sub(partial(_order_letters, handle), text)
    return _INDIC_SPACE.sub(lambda space: DELETED if _is_false_space(handle, space) else " ", text)


def _order_letters(handle: Any, word: re.Match[str]) -> str:
    """Return an Arabic word with its letters in reading order, judged by their positions on the page.

    The letters of a ligature share one position, so they are ordered separately.
    """
    letters = _ARABIC_LETTER.finditer(word.string, *word.span())
    edges = {letter: _extent(handle, letter.start()).right for letter in letters}
    ordered = []
    for _, glyph in groupby(sorted(edges, key=edges.__getitem__, reverse=True), edges.get):
        parts = [letter[0] for letter in glyph]
        ordered += parts if _ORDERED_LIGATURE.match("".join(parts)) else parts[::-1]
    return "".join(ordered)


def _is_false_space(handle: Any, space: re.Match[str]) -> bool:
    """Return whether PDFium inserted the space where the page has no gap."""
    index = space.start()
    if not raw.FPDFText_IsGenerated(handle, index):
        return False
    base = _extent(handle, max(0, index - 2))
    last = _extent(handle, index - 1)
    gap = _extent(handle, index + 1).origin - max(base.right, last.right)
    is_cluster = base.origin == last.origin and unicodedata.category(space.string[index - 1]) == "Mc"
    min_gap = _MIN_GAP_AFTER_CLUSTER if is_cluster else _MIN_WORD_GAP
    return -last.size < gap < min_gap * last.size


def _extent(handle: Any, index: int) -> _Extent:
    x = ctypes.c_double()
    y = ctypes.c_double()
    box = raw.FS_RECTF()
    matrix = raw.FS_MATRIX()
    raw.FPDFText_GetCharOrigin(handle, index, x, y)
    raw.FPDFText_GetLooseCharBox(handle, index, box)
    raw.FPDFText_GetMatrix(handle, index, matrix)
    scale = math.hypot(matrix.a, matrix.b) or 1.0
    origin = (x.value * matrix.a + y.value * matrix.b) / scale
    right = max(box.left * matrix.a, box.right * matrix.a) + max(box.bottom * matrix.b, box.top * matrix.b)
    return _Extent(origin, right / scale, abs(raw.FPDFText_GetFontSize(handle, index)) * scale)
