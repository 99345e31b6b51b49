"""Finds the printed rings on a straightened page, and measures the ink in and around each.

Distances are in radii of a ring. Nothing else is printed within 1.85 radii of its centre.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from PIL import Image

from lms_desktop.assessment.paper.layout import BubbleGroup
from lms_desktop.documents.paper.ink import measure_ink, measure_noise

_RADIUS: Final = 8
"""Pixels. The page is scaled to this."""
_HALF: Final = 15
"""Pixels from the centre of a bubble's patch to its edge."""
_MAX_REACH: Final = 10
"""How many pixels bent paper can move a ring."""
_SECTORS: Final = 12
_STROKE_INK: Final = 0.15
"""Lighter pixels may be print on the other side of the sheet."""

_Y, _X = np.mgrid[-_HALF : _HALF + 1, -_HALF : _HALF + 1]
_DISTANCE: Final = np.hypot(_X, _Y) / _RADIUS
_SECTOR: Final = np.floor(np.arctan2(_Y, _X) / (2 * np.pi) * _SECTORS) % _SECTORS


class BubbleInk(NamedTuple):
    """Measurements of one group. Each array has a value per bubble, and ink goes from 0 (paper) to 1 (black).

    Attributes:
        inside: The mean ink within the ring.
        darkness: The ink of the darkest strokes there.
        rim: The mean ink on and beside the ring, less that of an untouched ring.
        outside: In how many of 12 directions there is a stroke in the clear zone around the ring.
        is_struck: A line crosses the whole clear zone.
        is_found: The ring is where it should be, or ink covers it.
        noise: The standard deviation of one pixel of paper.
    """

    inside: np.ndarray
    darkness: np.ndarray
    rim: np.ndarray
    outside: np.ndarray
    is_struck: np.ndarray
    is_found: np.ndarray
    noise: float


def measure_bubbles(
    page: Image.Image, groups: Sequence[BubbleGroup], pixels_per_unit: float
) -> list[BubbleInk]:
    """Measure each group of a straightened page. All its rings have the same radius."""
    ink, centres = _ink_around(page, groups, pixels_per_unit)
    shifts = _find_shifts(ink, centres)
    patches = [_centred_patches(ink, points + shift) for points, shift in zip(centres, shifts, strict=True)]
    everything = np.concatenate(patches)
    plain_rim = float(np.percentile(_mean(everything, 0.7, 1.35), 30))
    plain_ring = float(np.percentile(np.median(_sector_peaks(everything, 0.8, 1.2), axis=1), 30))
    return [_measure(group, plain_rim, plain_ring) for group in patches]


def _ink_around(
    page: Image.Image, groups: Sequence[BubbleGroup], pixels_per_unit: float
) -> tuple[np.ndarray, list[np.ndarray]]:
    """Return the ink of the part of the page that has bubbles, and each group's (x, y) indices into it."""
    centres = [np.array(group.centres) * pixels_per_unit for group in groups]
    scale = _RADIUS / (groups[0].radius * pixels_per_unit)
    margin = (2 * _HALF + _MAX_REACH) / scale
    start = np.floor(np.concatenate(centres).min(0) - margin)
    end = np.ceil(np.concatenate(centres).max(0) + margin)
    size = np.round((end - start) * scale).astype(int)
    part = page.crop((*start, *end)).convert("L").resize(tuple(size), Image.Resampling.HAMMING)
    indices = [((points - start) * size / (end - start)).astype(int) for points in centres]
    return measure_ink(part, 3 * _RADIUS + 3), indices


def _patches(ink: np.ndarray, centres: np.ndarray, half: int) -> np.ndarray:
    return np.stack([ink[y - half : y + half + 1, x - half : x + half + 1] for x, y in centres])


def _ring_kernel() -> np.ndarray:
    """Return a filter that responds to a ring or to the edge of a filled bubble, and ignores the inside."""
    ring = np.exp(-(((_DISTANCE - 1) / 0.12) ** 2))
    used = (_DISTANCE > 0.72) & (_DISTANCE < 1.5)
    kernel: np.ndarray = np.where(used, ring - ring[used].mean(), 0).astype(np.float32)
    return kernel


_RING: Final = _ring_kernel()


def _find_shifts(ink: np.ndarray, centres: list[np.ndarray]) -> np.ndarray:
    """Return how far each group is from its expected place, as (x, y) in pixels.

    The search stops well short of the next ring, so that a group cannot snap onto its neighbour.
    """
    points = np.concatenate(centres) @ (1, 1j)
    distances = np.abs(points[:, None] - points)
    spacing = distances[distances > 0].min(initial=np.inf)
    reach = int(min(_MAX_REACH, 0.35 * spacing))
    # The lower quartile is an empty ring even if most are marked, so that marks do not attract the search.
    rings = np.stack([np.sort(_patches(ink, group, _HALF + reach), 0)[len(group) // 4] for group in centres])
    size = rings.shape[1:]
    scores = np.fft.irfft2(np.fft.rfft2(rings) * np.fft.rfft2(_RING, size).conj(), size)
    scores = scores[:, : 2 * reach + 1, : 2 * reach + 1]
    rows, columns = np.unravel_index(scores.reshape(len(centres), -1).argmax(1), scores.shape[1:])
    return np.column_stack([columns, rows]) - reach


def _centred_patches(ink: np.ndarray, centres: np.ndarray) -> np.ndarray:
    """Return each bubble's patch, moved by up to a pixel onto its own ring."""
    candidates = np.lib.stride_tricks.sliding_window_view(
        _patches(ink, centres, _HALF + 1), _RING.shape, (1, 2)
    )
    candidates = candidates.reshape(len(centres), -1, *_RING.shape)
    best = np.tensordot(candidates, _RING).argmax(1)
    patches: np.ndarray = candidates[np.arange(len(centres)), best]
    return patches


def _measure(patches: np.ndarray, plain_rim: float, plain_ring: float) -> BubbleInk:
    noise = measure_noise(patches[:, _DISTANCE > 1.4])
    stroke = max(_STROKE_INK, 5 * noise)
    inner = np.sort(patches[:, _DISTANCE < 0.68], axis=1)
    far = _sector_peaks(patches, 1.6, 1.8) > stroke
    on_ring = _sector_peaks(patches, 0.8, 1.2) > max(0.4 * plain_ring, 3 * noise, 0.04)
    return BubbleInk(
        inside=inner.mean(1),
        darkness=inner[:, -len(inner.T) // 8 :].mean(1),
        rim=_mean(patches, 0.7, 1.35) - plain_rim,
        outside=(_sector_peaks(patches, 1.45, 1.75) > stroke).sum(1),
        is_struck=(far & np.roll(far, _SECTORS // 2, axis=1)).any(1),
        is_found=on_ring.sum(1) >= _SECTORS - 2,
        noise=noise,
    )


def _mean(patches: np.ndarray, inner: float, outer: float) -> np.ndarray:
    means: np.ndarray = patches[:, (inner < _DISTANCE) & (outer > _DISTANCE)].mean(1)
    return means


def _sector_peaks(patches: np.ndarray, inner: float, outer: float) -> np.ndarray:
    """Return the most ink in each direction between two distances, with shape (bubbles, `_SECTORS`)."""
    band = np.flatnonzero((inner < _DISTANCE) & (outer > _DISTANCE))
    band = band[np.argsort(_SECTOR.flat[band])]
    starts = np.searchsorted(_SECTOR.flat[band], np.arange(_SECTORS))
    return np.maximum.reduceat(patches.reshape(len(patches), -1)[:, band], starts, axis=1)
