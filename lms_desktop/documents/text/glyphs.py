"""The characters of a PDF page, with their positions, in the order in which they are painted."""

import ctypes
import math
import re
from dataclasses import dataclass
from typing import Any, Final

from pypdfium2 import raw

from lms_desktop.documents.text.complex_scripts import DELETED

WORD_GAP: Final = 0.15
"""The narrowest space between words, as a multiple of the font size."""
_FORMULA_FONT: Final = re.compile("KaTeX|MathJax|MJX")


@dataclass(slots=True)
class Glyph:
    """A character, fraction or root, with PDFium's index and the whitespace before it. Lengths are in points.

    `is_formula` means that a browser's formula renderer painted it.
    """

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
    def is_compound(self) -> bool:
        """Whether this glyph stands for a whole fraction or root instead of one character."""
        return len(self.char) > 1


def font_name(handle: Any, index: int) -> str:
    """Return the name of the font of a character on a PDFium text page."""
    name = ctypes.create_string_buffer(128)
    raw.FPDFText_GetFontInfo(handle, index, name, len(name), None)
    return name.value.decode("latin-1")


def painted_glyphs(handle: Any, text: str) -> list[Glyph]:
    """Return the visible characters of a PDFium text page. `text` has one character per index."""
    x = ctypes.c_double()
    y = ctypes.c_double()
    box = raw.FS_RECTF()
    matrix = raw.FS_MATRIX()
    glyphs: list[Glyph] = []
    is_formula = False
    for match in re.finditer(r"(\s*)(\S)", text.replace("\u200b", " ").rstrip()):
        if match[2] == DELETED:
            continue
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
