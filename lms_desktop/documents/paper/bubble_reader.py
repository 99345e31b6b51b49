"""Decides which bubbles are marked, and which questions a person must check.

A question is read only if each of its bubbles is clearly marked or clearly empty. Pens and habits differ, so
a mark is compared with the student's other marks on the page.

A question without any mark is always flagged. The student may have underlined the answer instead, or the scan
may have lost light pencil, and neither leaves a trace in the bubbles.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from PIL import Image

from lms_desktop.assessment.paper.layout import BubbleGroup
from lms_desktop.assessment.paper.readings import BubbleReading
from lms_desktop.documents.paper.bubble_ink import BubbleInk, measure_bubbles

_USUAL_CONTRAST: Final = 0.8
"""How dark black print is in a good scan, from 0 to 1. The thresholds below assume this contrast."""
_TRACE: Final = 0.09
"""The least darkness that may be a mark."""
_RIM_TRACE: Final = 0.05
_MIN_INK: Final = 0.07
"""The least mean ink of a clear mark: a fine tick."""
_MIN_DARKNESS: Final = 0.27
"""The least darkness of a clear mark, however lightly the student writes.

A lighter mark could be an erasure, or print on the other side of the sheet.
"""
_MIN_RING: Final = 0.8
"""The share of a bubble's printed outline that must be found. With less, it may be torn, covered or moved."""
_MIN_CROSS: Final = 0.09
"""The least contrast at which an X over a shaded bubble is detected. Shading alone stays below this."""
_MIN_MARKS: Final = 3
"""The fewest marks on a page from which the student's usual way of marking is estimated."""


class _Habit(NamedTuple):
    """How this student marks bubbles: the ranges of `BubbleInk` values that count as a clear mark."""

    min_inside: float
    max_inside: float
    min_darkness: float
    max_outside: float
    max_cross: float


_UNKNOWN_HABIT: Final = _Habit(
    min_inside=0.12, max_inside=np.inf, min_darkness=0.42, max_outside=2, max_cross=_MIN_CROSS
)


def read_bubbles(
    page: Image.Image,
    groups: Sequence[BubbleGroup],
    pixels_per_unit: float,
    *,
    is_bilevel: bool,
    contrast: float = 1,
) -> tuple[BubbleReading, ...]:
    """Return, for each group of bubbles on a straightened page, which are marked and whether to review it.

    Args:
        pixels_per_unit: The image's scale, relative to the groups' coordinates.
        is_bilevel: The scan is black and white, so an empty bubble may have had light pencil in it.
        contrast: The ink of black print, from 0 to 1. A pale scan weakens the marks by as much.
    """
    if not groups:
        return ()
    inks = measure_bubbles(page, groups, pixels_per_unit, gain=max(_USUAL_CONTRAST / max(contrast, 0.2), 1))
    habit = _learn_habit(inks)
    may_have_slipped = _may_have_slipped(inks)
    readings = []
    for group, ink in zip(groups, inks, strict=True):
        marked = ink.inside > 0.7 * habit.min_inside
        is_empty = not marked.any()
        may_lack_marks = is_empty or (is_bilevel and not group.is_single and not marked.all())
        is_clear = (
            (ink.ring > _MIN_RING).all()
            and not may_have_slipped
            and (marked.sum() <= 1 or not group.is_single)
            and _is_clearly_marked(ink, habit)[marked].all()
            and _is_clearly_empty(ink, marked, group.is_single)[~marked].all()
        )
        readings.append(
            BubbleReading(
                tuple(np.flatnonzero(marked).tolist()),
                needs_review=may_lack_marks or not is_clear,
                is_blank=is_empty and bool(is_clear),
            )
        )
    return tuple(readings)


def _learn_habit(inks: Sequence[BubbleInk]) -> _Habit:
    marks = []
    for ink in inks:
        best = ink.inside.argmax()
        if ink.inside[best] > _MIN_INK and ink.ring[best] > _MIN_RING:
            marks.append((ink.inside[best], ink.darkness[best], ink.outside[best], ink.cross[best]))
    if len(marks) < _MIN_MARKS:
        return _UNKNOWN_HABIT
    inside, darkness, outside, cross = np.median(marks, axis=0)
    return _Habit(
        min_inside=max(0.6 * inside, _MIN_INK),
        max_inside=1.8 * inside,  # among crosses, a filled bubble usually cancels one
        min_darkness=max(0.6 * darkness, _MIN_DARKNESS),
        max_outside=outside + 2,
        max_cross=np.inf if cross > _MIN_CROSS else _MIN_CROSS,  # a thick or blurred cross looks shaded
    )


def _is_clearly_marked(ink: BubbleInk, habit: _Habit) -> np.ndarray:
    # Ticks and crosses overshoot the ring, and shading spills over on one side. Lines through it cancel it.
    is_filled = ink.inside > 0.65 * ink.darkness
    is_contained = np.where(
        is_filled, (ink.exits <= 1) & (ink.outside <= 3), ink.outside <= habit.max_outside
    )
    is_crossed_out = (ink.cross > habit.max_cross) & (ink.ground > 0.35 * ink.darkness)
    is_clear: np.ndarray = (
        (ink.inside >= habit.min_inside)
        & (ink.inside <= habit.max_inside)
        & (ink.darkness >= habit.min_darkness)
        & is_contained
        & ~ink.is_struck
        & ~is_crossed_out
    )
    return is_clear


def _is_clearly_empty(ink: BubbleInk, marked: np.ndarray, is_single: bool) -> np.ndarray:
    is_untouched = ink.darkness < _TRACE + 2 * ink.noise
    max_rim = _RIM_TRACE + ink.noise
    max_outside = 0
    if marked.any():  # beside a mark, a much weaker one is an erasure, and a short stroke is the mark's tail
        # If several may be marked, it must be weaker still, since it could be one more mark in light pencil.
        max_inside = (0.25 if is_single else 0.15) * ink.inside[marked].min()
        max_darkness = (0.5 if is_single else 0.22) * ink.darkness[marked].min()
        is_untouched |= (ink.inside < max_inside) & (ink.darkness < max_darkness)
        max_rim += ink.inside
        max_outside = 2
    is_clear: np.ndarray = is_untouched & (ink.rim < max_rim) & (ink.outside <= max_outside)
    return is_clear


def _may_have_slipped(inks: Sequence[BubbleInk]) -> bool:
    """Return whether bent or folded paper may have shifted rows of bubbles onto their neighbours' places.

    Inside a grid, such a shift is invisible. It shows only at the edge, as a question with a missing ring and
    no cleanly printed ring. Rings with strokes around them do not count, because bold text can resemble them.
    """
    for ink in inks:
        has_ring = ink.ring > _MIN_RING
        if not has_ring.all() and not (has_ring & (ink.outside <= 1)).any():
            return True
    return False
