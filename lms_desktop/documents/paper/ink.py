"""Separates ink from paper, shadows and scanner streaks. Images are arrays of shape (height, width)."""

from typing import Final

import numpy as np
from PIL import Image, ImageFilter

_STREAK_WINDOW: Final = 15
"""Pixels. Streaks are up to half as wide."""
_STREAK_CONTRAST: Final = 12
"""Grey levels."""
_BLANK_SIDE: Final = 800
"""Pixels along a page: about 70 dpi, which averages out noise and keeps pencil strokes."""
_MAX_DUST_PIXELS: Final = 12


def measure_ink(grey: Image.Image, window: int) -> np.ndarray:
    """Return the share of light that each pixel absorbs, as float32: about 0 for paper and 1 for black.

    The paper's brightness is a morphological closing, which follows the edges of shadows.

    Args:
        grey: In mode "L".
        window: An odd number of pixels. Anything dark that is wider in both directions counts as shadow.
    """
    smooth = np.asarray(grey.filter(ImageFilter.BoxBlur(1)))
    paper = _square_filter(_square_filter(smooth, window, np.maximum), window, np.minimum)
    ink: np.ndarray = 1 - np.asarray(grey, np.float32) / np.maximum(paper, 1)
    ink -= np.median(ink[::4, ::4])  # the closing follows the peaks of the noise
    return ink


def measure_noise(ink: np.ndarray) -> np.ndarray:
    """Return the paper's standard deviation along the last axis, from the pixels that have no ink."""
    noise: np.ndarray = -np.percentile(ink, 10, axis=-1) / 1.28  # a normal distribution's 10th percentile
    return noise.clip(0)


def is_blank(grey: Image.Image) -> bool:
    """Return whether a page has nothing but dust on it. The outer 2%, with the sheet's edges, is ignored."""
    small = grey.reduce(max(round(max(grey.size) / _BLANK_SIDE), 1))
    if np.percentile(np.asarray(small), 10) < 100:  # too dark to tell
        return False
    margin = max(small.size) // 50
    ink = measure_ink(small, 61)[margin:-margin, margin:-margin]
    if not ink.size:
        return False
    inked = ink > np.maximum(0.04, 5 * measure_noise(ink[::4, ::4].ravel()))
    return int(inked.sum()) <= _MAX_DUST_PIXELS


def remove_streaks(grey: Image.Image) -> Image.Image:
    """Paint over the lines that dirt in a sheet feeder leaves. Return `grey` itself if there are none.

    Unlike print or handwriting, they follow a row or a column of pixels from one edge to the other.
    """
    pixels = np.asarray(grey)
    columns = _clean_columns(pixels)
    rows = _clean_columns(pixels.T)
    if np.array_equal(columns, np.arange(grey.width)) and np.array_equal(rows, np.arange(grey.height)):
        return grey
    return Image.fromarray(pixels[rows][:, columns])


def _clean_columns(pixels: np.ndarray) -> np.ndarray:
    """Return the index of the nearest column without a streak, for each column."""
    rows = np.sort(pixels[:: max(len(pixels) // 40, 1)], axis=0)
    brightness = rows[len(rows) * 9 // 10].astype(int)
    padded = np.pad(brightness, _STREAK_WINDOW // 2, "edge")
    around = np.median(np.lib.stride_tricks.sliding_window_view(padded, _STREAK_WINDOW), axis=1)
    clean = np.flatnonzero(around - brightness < _STREAK_CONTRAST)
    nearest = np.interp(np.arange(len(brightness)), clean, np.arange(len(clean))).round().astype(int)
    columns: np.ndarray = clean[nearest]
    return columns


def _square_filter(pixels: np.ndarray, side: int, extreme: np.ufunc) -> np.ndarray:
    """Return the extreme of the square around each pixel, doubling the square's side at each step."""
    pixels = np.pad(pixels, side // 2, "edge")
    covered = 1
    while covered < side:
        step = min(covered, side - covered)
        pixels = extreme(pixels[step:], pixels[:-step])
        pixels = extreme(pixels[:, step:], pixels[:, :-step])
        covered += step
    return pixels
