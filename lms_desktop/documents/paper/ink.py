"""Separates ink from paper, shadows and scanner streaks. Images are arrays of shape (height, width)."""

from typing import Final

import numpy as np
from PIL import Image, ImageFilter

_STREAK_WINDOW: Final = 15
"""The width in pixels over which brightness is compared to find scanner streaks up to half as wide."""
_STREAK_CONTRAST: Final = 12
"""How many grey levels darker than its surroundings a row or column must be to count as a streak."""
_BAND_WIDTH: Final = 3
"""The least width in pixels of a fold's or printer's band. Narrower lines may be handwriting."""
_MAX_BAND_INK: Final = 0.25


def measure_ink(grey: Image.Image, window: int, band_length: int | None = None) -> np.ndarray:
    """Return the share of light that each pixel absorbs, as float32: about 0 for paper and 1 for black.

    The paper's brightness is a morphological closing (Soille, 2003), which follows the edges of shadows.

    Args:
        grey: In mode "L".
        window: An odd number of pixels. Anything dark that is wider in both directions counts as shadow.
        band_length: An odd number of pixels. Light horizontal and vertical bands of this length, which folds
            and worn printers leave, count as shadow too.
    """
    smooth = np.asarray(grey.filter(ImageFilter.BoxBlur(1)))
    paper = _close(smooth, window, window)
    if band_length:
        rows = _close(smooth, _BAND_WIDTH, band_length)
        columns = _close(smooth, band_length, _BAND_WIDTH)
        paper = np.minimum(rows, columns).clip(paper * np.float32(1 - _MAX_BAND_INK), paper)
    ink: np.ndarray = 1 - np.asarray(grey, np.float32) / np.maximum(paper, 1)
    ink -= np.median(ink[::4, ::4])  # the closing follows the peaks of the noise
    return ink


def measure_noise(ink: np.ndarray) -> np.ndarray:
    """Return the paper's standard deviation along the last axis, from the pixels that have no ink."""
    noise: np.ndarray = -np.percentile(ink, 10, axis=-1) / 1.28  # a normal distribution's 10th percentile
    return noise.clip(0)


def remove_specks(ink: np.ndarray) -> np.ndarray:
    """Return the ink without dust and toner specks. The last two axes are an image, which wraps around.

    A stroke survives an opening by a line of three pixels in some direction (Soille, 2003), and
    a speck does not. The opening also weakens fine strokes, so it serves only as a limit.
    """
    strokes = np.zeros_like(ink)
    for step in ((0, 1), (1, 0), (1, 1), (1, -1)):
        strokes = np.maximum(strokes, _line_filter(_line_filter(ink, step, np.minimum), step, np.maximum))
    cleaned: np.ndarray = np.minimum(ink, 2 * strokes)
    return cleaned


def remove_streaks(grey: Image.Image) -> Image.Image:
    """Paint over the lines that dirt in a sheet feeder leaves. Return `grey` itself if there are none.

    Unlike print or handwriting, these streaks follow a row or a column of pixels from one edge to the other.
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


def _close(pixels: np.ndarray, height: int, width: int) -> np.ndarray:
    """Apply a morphological closing: erase dark areas too small to hold a rectangle of this odd size."""
    for extreme in (np.maximum, np.minimum):
        padded = np.pad(pixels, ((height // 2,), (width // 2,)), "edge")
        pixels = _running_extreme(_running_extreme(padded, height, extreme).T, width, extreme).T
    return pixels


def _running_extreme(pixels: np.ndarray, length: int, extreme: np.ufunc) -> np.ndarray:
    """Return the extreme of every `length` consecutive rows, doubling the rows covered at each step."""
    covered = 1
    while covered < length:
        step = min(covered, length - covered)
        pixels = extreme(pixels[step:], pixels[:-step])
        covered += step
    return pixels


def _line_filter(ink: np.ndarray, step: tuple[int, int], extreme: np.ufunc) -> np.ndarray:
    """Return the extreme of each pixel and its two neighbours in one direction."""
    before = np.roll(ink, step, axis=(-2, -1))
    after = np.roll(ink, (-step[0], -step[1]), axis=(-2, -1))
    filtered: np.ndarray = extreme(ink, extreme(before, after))
    return filtered
