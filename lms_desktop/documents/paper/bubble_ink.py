"""Finds the answer bubbles on a straightened scan, and measures the ink in and around each.

A ring is the printed outline of a bubble, and a group is the bubbles of one answer. Distances are in ring
radii. Nothing else is printed within 1.85 radii of a ring's centre, so ink in that clear zone is the
student's.
"""

from collections.abc import Sequence
from functools import lru_cache
from typing import Final, NamedTuple

import numpy as np
from PIL import Image

from lms_desktop.assessment.paper.layout import BubbleGroup
from lms_desktop.documents.paper.ink import measure_ink, measure_noise, remove_specks

_RADIUS: Final = 8
"""The radius of a bubble in pixels. The scan is resized so that bubbles have this radius."""
_HALF: Final = 15
"""Pixels from the centre of a bubble's patch to its edge."""
_MAX_REACH: Final = 10
_MAX_SHIFT: Final = 36
"""The most pixels by which bent paper can move a group of bubbles from its printed position.

`_MAX_REACH` limits how far a group's shift can differ from that of the nearest group.
"""
_SECTORS: Final = 12
_STROKE_INK: Final = 0.15
"""The least ink (0 to 1) that counts as a stroke. Lighter pixels may be print on the sheet's other side."""

_Y, _X = np.mgrid[-_HALF : _HALF + 1, -_HALF : _HALF + 1]
_DISTANCE: Final = np.hypot(_X, _Y) / _RADIUS
_ANGLE: Final = np.arctan2(_Y, _X)
_SECTOR: Final = np.floor(_ANGLE / (2 * np.pi) * _SECTORS) % _SECTORS


def _rim_weights() -> np.ndarray:
    """Return weights of shape (pixels, `_SECTORS`) that average overlapping arcs of a ring."""
    directions = np.arange(_SECTORS) * 2 * np.pi / _SECTORS
    arcs = np.exp(6 * np.cos(_ANGLE.reshape(-1, 1) - directions))
    weights: np.ndarray = arcs * (np.abs(_DISTANCE - 1) < 0.42).reshape(-1, 1)
    weights /= weights.sum(0)
    return weights


def _ray_weights() -> np.ndarray:
    """Return weights of shape (pixels, stars, 8), for detecting an X drawn in a bubble.

    A star is eight rays from near the bubble's centre, and the weights average the ink along each ray. The
    odd rays are the diagonals, where the arms of an X lie. The stars differ slightly in centre and angle.
    """
    centres = np.array([x + 1j * y for x in (-1, 0, 1) for y in (-1, 0, 1)])
    angles = np.radians([-12, 0, 12])[:, None] + np.arange(8) * np.pi / 4
    offsets = (_X + 1j * _Y).reshape(-1, 1) - centres
    turned = offsets[..., None, None] * np.exp(-1j * angles)  # so that each ray is the positive real axis
    is_along = np.abs(turned.real / _RADIUS - 0.48) < 0.22
    weights: np.ndarray = is_along * np.exp(-((turned.imag / 0.7) ** 2))
    weights /= weights.sum(0)
    weights[weights < 1e-9] = 0  # as subnormal float32 numbers, these would slow every product down
    return weights.reshape(_X.size, -1, 8).astype(np.float32)


_RIM_WEIGHTS: Final = _rim_weights()
_RAY_WEIGHTS: Final = _ray_weights()


class BubbleInk(NamedTuple):
    """Measurements of one group. Each array has a value per bubble, and ink goes from 0 (paper) to 1 (black).

    Attributes:
        inside: The mean ink within the ring.
        darkness: The ink of the darkest strokes there.
        rim: The mean ink on and beside the darkest part of the ring, less that of an untouched ring.
        outside: In how many of 12 directions there is a stroke in the clear zone around the ring.
        exits: How many separate strokes those are.
        is_struck: A line crosses the whole clear zone.
        cross: How much darker the weakest arm of an X within the ring is than the ink on both sides of it.
        ground: The ink between the arms of that X.
        ring: The share of the ring that is where it should be, or that ink covers.
        noise: The standard deviation of one pixel of paper.
    """

    inside: np.ndarray
    darkness: np.ndarray
    rim: np.ndarray
    outside: np.ndarray
    exits: np.ndarray
    is_struck: np.ndarray
    cross: np.ndarray
    ground: np.ndarray
    ring: np.ndarray
    noise: np.ndarray


def measure_bubbles(
    page: Image.Image, groups: Sequence[BubbleGroup], pixels_per_unit: float, gain: float
) -> list[BubbleInk]:
    """Return the ink measurements of each group of bubbles on a straightened page.

    All bubbles must have the same radius. Ink values are multiplied by `gain`, to compensate for a pale scan.
    """
    ink, centres = _ink_around(page, groups, pixels_per_unit)
    rings = _follow_rings(_ring_scores(ink), centres)
    measured = _measure(gain * _patches(ink, np.concatenate(rings), _HALF))
    starts = np.cumsum([len(points) for points in centres[:-1]], dtype=int)
    return [
        BubbleInk(*fields) for fields in zip(*(np.split(field, starts) for field in measured), strict=True)
    ]


def _ink_around(
    page: Image.Image, groups: Sequence[BubbleGroup], pixels_per_unit: float
) -> tuple[np.ndarray, list[np.ndarray]]:
    """Return the ink of the part of the page that has bubbles, and each group's (x, y) indices into it."""
    centres = [np.array(group.centres) * pixels_per_unit for group in groups]
    scale = _RADIUS / (groups[0].radius * pixels_per_unit)
    margin = (_HALF + _MAX_REACH + _MAX_SHIFT + 2) / scale
    start = np.floor(np.concatenate(centres).min(0) - margin)
    end = np.ceil(np.concatenate(centres).max(0) + margin)
    size = np.round((end - start) * scale).astype(int)
    part = page.crop((*start.tolist(), *end.tolist())).convert("L")
    part = part.resize(tuple(size), Image.Resampling.HAMMING)
    indices = [((points - start) * size / (end - start)).astype(int) for points in centres]
    return measure_ink(part, window=4 * _RADIUS + 3, band_length=12 * _RADIUS + 1), indices


def _patches(image: np.ndarray, centres: np.ndarray, half: int) -> np.ndarray:
    return np.stack([image[y - half : y + half + 1, x - half : x + half + 1] for x, y in centres])


def _ring_scores(ink: np.ndarray) -> np.ndarray:
    """Return how much each pixel looks like the centre of a bubble: ink on a ring, and paper around it."""
    size = tuple(-(-side // 64) * 64 for side in ink.shape)  # other sizes are slow
    scores = np.fft.irfft2(np.fft.rfft2(ink, size) * _ring_spectrum(size), size)
    return scores[_HALF:, _HALF:]


@lru_cache(maxsize=4)
def _ring_spectrum(size: tuple[int, ...]) -> np.ndarray:
    ring = np.exp(-(((_DISTANCE - 1) / 0.12) ** 2))
    around = np.exp(-(((_DISTANCE - 1.35) / 0.15) ** 2))
    kernel = (ring / ring.sum() - around / around.sum()).astype(np.float32)
    return np.fft.rfft2(kernel, size)


def _peak(scores: np.ndarray) -> np.ndarray:
    """Return the (x, y) of a square's highest score, relative to its middle."""
    row, column = np.unravel_index(scores.argmax(), scores.shape)
    offset: np.ndarray = np.array([column, row]) - len(scores) // 2
    return offset


def _follow_rings(scores: np.ndarray, centres: list[np.ndarray]) -> list[np.ndarray]:
    """Return where each group's rings are, given where they would be on flat paper.

    Paper bends smoothly, so each search starts from the shift of the nearest group that has been found. It
    stops well short of the next ring, so that a group cannot snap onto its neighbour.
    """
    spacing = _distances(np.concatenate(centres)).min()
    reach = int(min(_MAX_REACH, 0.3 * spacing))
    distances = _distances(np.array([points.mean(0) for points in centres]))
    shifts = {}
    index = 0  # the first group is near a corner code
    start = np.zeros(2, int)
    while True:
        step = _peak(_patches(scores, centres[index] + start, reach).sum(0))
        shifts[index] = (start + step).clip(-_MAX_SHIFT, _MAX_SHIFT)
        if len(shifts) == len(centres):
            return [_refine(scores, points + shifts[number]) for number, points in enumerate(centres)]
        distances[:, index] = np.inf
        found = list(shifts)
        nearest, index = divmod(int(distances[found].argmin()), len(centres))
        start = shifts[found[nearest]]


def _distances(points: np.ndarray) -> np.ndarray:
    """Return the distance between each pair of different points, and infinity on the diagonal."""
    positions = points @ (1, 1j)
    distances: np.ndarray = np.abs(positions[:, None] - positions)
    np.fill_diagonal(distances, np.inf)
    return distances


def _refine(scores: np.ndarray, centres: np.ndarray) -> np.ndarray:
    """Return a group's bubble centres, each moved to the best-matching printed ring nearby.

    The search reaches further in a wide group, because the paper can bend more within it.
    """
    slack = min(1 + int(np.ptp(centres, axis=0).max()) // (15 * _RADIUS), _RADIUS // 2)
    refined: np.ndarray = centres + [_peak(patch) for patch in _patches(scores, centres, slack)]
    return refined


def _measure(patches: np.ndarray) -> BubbleInk:
    noise = measure_noise(patches[:, _DISTANCE > 1.4])
    stroke = np.maximum(_STROKE_INK, 5 * noise)[:, None]
    inner = np.sort(patches[:, _DISTANCE < 0.68], axis=1)
    strokes = remove_specks(patches)
    outside = _sector_peaks(strokes, 1.45, 1.75) > stroke
    far = _sector_peaks(strokes, 1.6, 1.8) > stroke
    # The 30th percentile stands for an unmarked ring. If nearly every bubble is marked, that baseline is too
    # dark, and marks look fainter than they are.
    ring = _sector_peaks(patches, 0.8, 1.2)
    plain_ring = np.percentile(np.median(ring, axis=1), 30)
    on_ring = ring > np.maximum(max(0.4 * plain_ring, 0.04), 3 * noise)[:, None]
    rim = patches.reshape(len(patches), -1) @ _RIM_WEIGHTS
    cross, ground = _measure_cross(patches)
    return BubbleInk(
        inside=inner.mean(1),
        darkness=inner[:, -inner.shape[1] // 8 :].mean(1),
        rim=rim.max(1) - np.percentile(rim.max(1), 30),
        outside=outside.sum(1),
        exits=(outside & ~np.roll(outside, 1, axis=1)).sum(1),
        is_struck=(far & np.roll(far, _SECTORS // 2, axis=1)).any(1),
        cross=cross,
        ground=ground,
        ring=on_ring.mean(1),
        noise=noise,
    )


def _measure_cross(patches: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return `BubbleInk.cross` and `BubbleInk.ground`, for the X that fits each bubble best."""
    rays = np.tensordot(patches.reshape(len(patches), -1), _RAY_WEIGHTS, axes=1)
    arms = rays[..., 1::2]
    gaps = rays[..., ::2]
    contrasts = (arms - np.maximum(gaps, np.roll(gaps, -1, axis=2))).min(2)
    best = (np.arange(len(patches)), contrasts.argmax(1))
    return contrasts[best], gaps[best].mean(1)


def _sector_peaks(patches: np.ndarray, inner: float, outer: float) -> np.ndarray:
    """Return the most ink in each direction between two distances, with shape (bubbles, `_SECTORS`)."""
    band = np.flatnonzero((inner < _DISTANCE) & (outer > _DISTANCE))
    band = band[np.argsort(_SECTOR.flat[band])]
    starts = np.searchsorted(_SECTOR.flat[band], np.arange(_SECTORS))
    return np.maximum.reduceat(patches.reshape(len(patches), -1)[:, band], starts, axis=1)
