"""Typesets TeX and MathML in the preview subprocess: MathJax lays them out, and Qt paints them."""

import json
from collections.abc import Callable
from functools import cache, lru_cache
from math import ceil, floor
from typing import Final
from xml.etree.ElementTree import Element, fromstring, tostring

from PySide6.QtCore import Qt
from PySide6.QtGui import QFontMetricsF, QImage, QPainter

from lms_desktop.documents.preview.content import Formula, FormulaImage
from lms_desktop.documents.preview.formula_check import parse_formula
from lms_desktop.documents.preview.formula_shapes import (
    UNITS_PER_EM,
    shapes,
    text_font,
    text_outline,
    view_box,
)
from lms_desktop.documents.typeset import init_headless_qt
from lms_desktop.resources import resource
from lms_desktop.text.mathjax import load_function, read_reply
from lms_desktop.text.mathml import FormulaError

FONT_PX: Final = 48  # the view scales down to its own font size
FULL_RESOLUTION_AREA: Final = 450  # square em; a larger formula gets fewer pixels per em
MAX_SIDE: Final = 200  # em
_MARGIN: Final = 0.03 * UNITS_PER_EM


@lru_cache(maxsize=256)
def typeset_formula(formula: Formula, font_px: int = FONT_PX) -> FormulaImage | None:
    """Return a formula's image with `font_px` pixels per em, or None if any part of it cannot be drawn."""
    try:
        return paint_formula(lay_out_formula(formula), font_px)
    except FormulaError, ValueError:  # MathJax passes on lengths that are not numbers
        return None


def lay_out_formula(formula: Formula) -> Element:
    """Return MathJax's SVG, whose baseline is at y = 0. Raises `FormulaError`."""
    mathml = tostring(parse_formula(formula), "unicode")
    return fromstring(read_reply(_layout_engine()(mathml)))


@cache
def _layout_engine() -> Callable[..., str]:
    init_headless_qt()
    scripts = ("mathjax/output/svg.js", "mathjax/font.js", "formulas/layout.js")
    return load_function("mathmlToSvg", *scripts, readFontFile=_read_font_file, measureText=_measure_text)


def _read_font_file(name: str) -> str:
    return resource("mathjax", "font", name).read_text("utf-8")


def _measure_text(text: str) -> str:
    """Return the JSON of the width, height and depth in em of text that MathJax's font lacks."""
    ink = text_outline(text).boundingRect()
    size = {"w": QFontMetricsF(text_font()).horizontalAdvance(text), "h": -ink.top(), "d": ink.bottom()}
    return json.dumps({name: length / UNITS_PER_EM for name, length in size.items()})


def paint_formula(svg: Element, font_px: int) -> FormulaImage:
    """Rasterise the SVG from `lay_out_formula` at up to `font_px` pixels per em.

    Raises:
        FormulaError: A part cannot be drawn, or the formula is wider or taller than `MAX_SIDE`.
        ValueError: A length in the SVG is not a number.
    """
    outlines = [outline for child in svg for outline in shapes(child)]
    box = view_box(svg)
    for outline in outlines:  # overlapping and smashed parts lie outside of it
        box = box.united(outline.boundingRect())
    box.adjust(-_MARGIN, -_MARGIN, _MARGIN, _MARGIN)
    if max(box.width(), box.height()) > MAX_SIDE * UNITS_PER_EM:
        raise FormulaError
    area = box.width() * box.height() / UNITS_PER_EM**2
    pixels_per_em = font_px * min((FULL_RESOLUTION_AREA / area) ** 0.5, 1)
    scale = pixels_per_em / UNITS_PER_EM
    top = floor(box.top() * scale)
    bottom = ceil(box.bottom() * scale)
    width = 4 * ceil(box.width() * scale / 4)  # a multiple of 4, so that Qt does not pad the rows
    image = QImage(width, bottom - top, QImage.Format.Format_Alpha8)
    image.fill(0)
    with QPainter(image) as painter:
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.translate(-box.left() * scale, -top)
        painter.scale(scale, scale)
        for outline in outlines:
            painter.fillPath(outline, Qt.GlobalColor.black)
    alpha = bytes(image.constBits())
    return FormulaImage(alpha, width, image.height(), -top / pixels_per_em, bottom / pixels_per_em)
