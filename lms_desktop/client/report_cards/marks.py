"""Converts term grades to the school's scale, and calculates means from the marks that a card prints.

The arithmetic is exact, on integer hundredths. A mark is rounded first, and its level and every mean are
derived from the rounded mark, so that a parent with a calculator gets the card's result.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradingScheme, ScaleStep
from lms_desktop.assessment.numbers import plain_digits
from lms_desktop.client.gradebook.book import MAX_OVERRIDE
from lms_desktop.client.gradebook.settings import fold_scale_label
from lms_desktop.client.grading.points import parse_points
from lms_desktop.school.report_cards.card_style import CardScale, CardStyle
from lms_desktop.school.report_cards.cards import CardMark
from lms_desktop.school.report_cards.term_reports import ReportedTotal

MIN_MARKS_FOR_CLASS_MEAN: Final = 5
_NUMBER: Final = re.compile(
    r"(?P<mark>-?\d+(?:[.,]\d*)?) ?(?:(?P<percent>[%٪])|/ ?(?P<out_of>[1-9]\d{0,3}))? ?(?:\((?P<label>.*)\))?"
)
"""A grade as the screens write it: "14", "70%" or "14/20", perhaps followed by a level in brackets."""


def _divide(dividend: int, divisor: int) -> int:
    """Divide and round half up."""
    return (2 * dividend + divisor) // (2 * divisor)


def ascending_levels(style: CardStyle) -> list[ScaleStep]:
    """Return the school's levels from the lowest, which is worth one point in a mean of levels."""
    return sorted(style.levels, key=lambda level: level.minimum)


def _find_step(steps: Sequence[ScaleStep], text: str) -> ScaleStep | None:
    return next((step for step in steps if fold_scale_label(step.label) == fold_scale_label(text)), None)


def parse_override(text: str, style: CardStyle, scheme: GradingScheme) -> ReportedTotal:
    """Return the total that a typed term grade stands for.

    A bare number is a mark on the school's scale. A level stands for its lowest percentage, and any other
    text for no percentage. In both of these cases, the result's label is `text`.

    Raises:
        InvalidInputError: The text is a number that is out of range or has too many decimals.
    """
    number = _NUMBER.fullmatch(plain_digits(text))
    step = _find_step(scheme.scale if style.scale is CardScale.COURSE else style.levels, text)
    prefers_levels = style.scale in (CardScale.COURSE, CardScale.LEVELS)  # Levels can be named 1 to 6.
    if step and (number is None or prefers_levels):
        return ReportedTotal(100 * step.minimum // style.scale.out_of, text)
    if number is None:
        return ReportedTotal(None, text)
    out_of = 100 if number["percent"] else int(number["out_of"] or style.scale.out_of)
    mark = parse_points(number["mark"], maximum=MAX_OVERRIDE if number["percent"] else 100 * out_of)
    percent = _divide(100 * (mark or 0), out_of)
    label = scheme.scale_label(percent) or number["label"] or ""
    return ReportedTotal(percent, "" if label == text else label)


def _level_label(style: CardStyle, value: int) -> str:
    return GradingScheme(scale=style.levels).scale_label(value)


def _word_mark(style: CardStyle, text: str) -> CardMark:
    levels = ascending_levels(style)
    level = _find_step(levels, text)
    if level and style.scale is CardScale.LEVELS:
        return CardMark(100 * (levels.index(level) + 1), level.label)
    return CardMark(label=text)


def convert_total(style: CardStyle, total: ReportedTotal) -> CardMark:
    """Return a percentage as a mark on the school's scale.

    A percentage with a course's own grade is not rounded. The grade was issued for the exact total, and
    rounding could carry the number across that grade's threshold.
    """
    if total.percent is None:
        return CardMark()
    out_of = style.scale.out_of
    if style.scale is CardScale.COURSE and total.label:
        return CardMark(total.percent, total.label, out_of)
    value = style.rounding * _divide(total.percent * out_of, 100 * style.rounding)
    if style.scale is CardScale.LEVELS:
        return _word_mark(style, _level_label(style, value))
    return CardMark(value, _level_label(style, value), out_of)


def convert_grade(
    style: CardStyle, calculated: ReportedTotal, override: str, typed_total: ReportedTotal | None = None
) -> CardMark:
    """Return the mark for a term grade. The arguments are as in `TermReport`.

    A typed word or level is printed as it is, without a number that the teacher did not give.
    """
    if typed_total is None:
        return convert_total(style, calculated)
    if typed_total.label == override:
        mark = _word_mark(style, override)
        return replace(mark, is_level=mark.value is None and typed_total.percent is not None)
    return convert_total(style, typed_total)


def weighted_mean(style: CardStyle, marks: Iterable[tuple[CardMark, int]]) -> CardMark:
    """Return the mean of (mark, coefficient) pairs to two decimals.

    Words and blanks are left out. The result is blank if a mark that has a weight `voids_mean`.
    """
    weighted = [(mark, weight) for mark, weight in marks if weight]
    counted = [(mark.value, weight) for mark, weight in weighted if mark.value is not None]
    if not counted or any(mark.voids_mean for mark, _weight in weighted):
        return CardMark()
    mean = _divide(
        sum(value * weight for value, weight in counted), sum(weight for _value, weight in counted)
    )
    if style.scale is CardScale.LEVELS:
        nearest = ascending_levels(style)[_divide(mean, 100) - 1]
        return CardMark(mean, nearest.label, len(style.levels))
    return CardMark(mean, _level_label(style, mean), style.scale.out_of)


def class_mean(style: CardStyle, marks: Sequence[CardMark]) -> CardMark:
    """Return the mean of a class's marks, or a blank if it would reveal a classmate's mark.

    It would in a small class, and if all students but one share the lowest or the highest mark, because the
    remaining student could work that out. The mean is omitted whichever mark they share, so that the omission
    does not reveal the mark either.
    """
    values = [mark.value for mark in marks if mark.value is not None]
    if len(values) < MIN_MARKS_FOR_CLASS_MEAN or max(map(values.count, values)) >= len(values) - 1:
        return CardMark()
    return weighted_mean(style, ((mark, 1) for mark in marks))
