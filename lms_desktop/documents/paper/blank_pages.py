"""Recognises blank pages, including the backs of printed sheets.

Staff discard blank pages all at once, so a page that may have faint writing is not blank.
"""

from typing import Final

import numpy as np
from PIL import Image, ImageFilter

from lms_desktop.documents.paper.corner_codes import find_mirrored_code
from lms_desktop.documents.paper.ink import measure_ink, measure_noise

_COARSE_SIDE: Final = 800
"""The longer side, in pixels, to which a page is reduced before looking for ink.

This is about 70 dpi, which averages out noise and keeps pencil strokes.
"""
_MAX_DUST_PIXELS: Final = 12
"""The most dark pixels that a blank page may have, at the resolution of `_COARSE_SIDE`."""
_MIN_INK: Final = 0.04
_MAX_SHOW_THROUGH: Final = 0.16
"""The darkest that print from the sheet's other side may look (0 to 1) on a page that counts as blank.

Darker show-through could hide light pencil.
"""
_TOLERANCE: Final = 1.1
"""The factor by which other print showing through the paper may be darker or sharper than a QR code."""


def is_blank(grey: Image.Image) -> bool:
    """Return whether an "L" image has nothing but dust and print on the other side of the sheet.

    The outer 2%, with the sheet's edges, is ignored.
    """
    factor = max(round(max(grey.size) / _COARSE_SIDE), 1)
    margin = max(grey.size) // 50
    if min(grey.size) <= 2 * margin + factor:
        return False
    inner = grey.crop((margin, margin, grey.width - margin, grey.height - margin))
    coarse = inner.reduce(factor)
    levels = np.asarray(coarse)
    paper = np.median(levels[::4, ::4])
    if paper < 100 or np.count_nonzero(levels < 0.4 * paper) > _MAX_DUST_PIXELS:
        return False  # too dark to tell, or plainly printed
    ink = measure_ink(coarse, 61)
    if np.count_nonzero(ink > max(_MIN_INK, 5 * _noise(ink))) <= _MAX_DUST_PIXELS:
        return True
    return _only_shows_through(inner, max_dust=_MAX_DUST_PIXELS * factor**2)


def _only_shows_through(grey: Image.Image, max_dust: int) -> bool:
    """Return whether everything on the page is print that shows through from the other side.

    That is the case if the page has a faint, mirrored QR code and nothing darker or sharper. The code is
    printed in solid black, so it shows the most that can come through this paper.
    """
    smooth = grey.filter(ImageFilter.BoxBlur(0.5))
    ink = measure_ink(smooth, 81)
    code = find_mirrored_code(ink)
    if code is None:
        return False
    left, top = code.outline.min(0).clip(0).astype(int)
    right, bottom = code.outline.max(0).astype(int)
    in_code = np.s_[top:bottom, left:right]
    if np.percentile(ink[in_code], 90) > _MAX_SHOW_THROUGH:
        return False
    blurred = np.asarray(smooth.filter(ImageFilter.BoxBlur(2)), np.float32)
    detail = 1 - np.asarray(smooth) / np.maximum(blurred, 1)
    is_written = np.zeros(ink.shape, bool)
    for values in (ink, detail):
        limit = _TOLERANCE * np.percentile(values[in_code], 99) + 3 * _noise(values)
        is_written |= values > limit
    return int(is_written.sum()) <= max_dust


def _noise(ink: np.ndarray) -> float:
    """Return the standard deviation of the bare paper, but at least half a grey level."""
    return max(float(measure_noise(ink[::4, ::4].ravel())), 0.5 / 255)
