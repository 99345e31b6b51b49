"""Typesets TeX and MathML with ziamath, in the preview subprocess."""

import re
from functools import lru_cache
from typing import Final

from ziamath.config import config
from ziamath.zmath import Latex, Math, loadedfonts

from lms_desktop.documents.preview.content import Formula, FormulaImage
from lms_desktop.documents.preview.svg import rasterize_svg

FONT_PX: Final = 48  # the view scales down to its own font size
MAX_FORMULA_PIXELS: Final = 1_000_000

# Valid TeX that ziamath 0.13 rejects or draws wrongly, with an equivalent that it draws correctly.
_REWRITES: Final = (
    (r"\\(begin|end)\{equation\*?\}|\\label\{[^{}]*\}|\\nonumber|\\notag", ""),
    (r"\\binom\s*(\w)\s*(\w)", r"\\binom{\1}{\2}"),
    (r"\\not\s*=", r"\\neq "),
    (r"\\not\s*\\in\b", r"\\notin "),
)

config.svg2 = False  # QtSvg drops the glyphs of SVG 2 output


@lru_cache(maxsize=256)
def typeset_formula(formula: Formula, font_px: int = FONT_PX) -> FormulaImage | None:
    """Return a formula's image with `font_px` pixels per em, or None if the formula is invalid."""
    zoom = font_px / FONT_PX
    try:
        math = Math(formula.mathml, size=FONT_PX) if formula.mathml else _parse_tex(formula.text)
        svg = math.svgxml()
        _left, top, _width, height = map(float, svg.attrib["viewBox"].split())
        image = rasterize_svg(svg, round(MAX_FORMULA_PIXELS * zoom**2), zoom=zoom)
    except Exception:  # ziamath and latex2mathml have no common base class for their errors
        return None
    image.invertPixels()
    pixels = bytes(image.constBits())
    alpha = bytes(map(max, pixels[0::4], pixels[1::4], pixels[2::4]))  # coloured glyphs are opaque too
    return FormulaImage(alpha, image.width(), image.height(), -top / FONT_PX, (top + height) / FONT_PX)


def missing_formula_glyphs(formula: Formula) -> str:
    """Return the distinct characters of a formula's source that the font of formulas does not have."""
    font = loadedfonts["default"]
    chars = {char for char in formula.text if char.isprintable() and not char.isascii()}
    return "".join(sorted(char for char in chars if not font.glyphindex(char)))


def _parse_tex(text: str) -> Math:
    is_inline = not text.startswith("$$")
    tex = text[1:-1] if is_inline else text[2:-2]
    for pattern, replacement in _REWRITES:
        tex = re.sub(pattern, replacement, tex)
    tex = re.sub(r"\\text\{[^{}]*\}", lambda match: match[0].replace("<", r"}<\text{"), tex)
    tex = re.sub(r"\\tag\{([^{}]*)\}", r"\\qquad\\text{(\1)}", tex)  # ziamath assumes a fixed column width
    return Latex(tex, size=FONT_PX, inline=is_inline)
