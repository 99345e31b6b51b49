"""Reads the marks in files and pastes, and the maximums that they state. Typed fields use `points` instead.

A mark keeps all its decimal places until it has been scaled, and is then rounded once.
"""

import re
from collections.abc import Collection, Iterator
from decimal import ROUND_HALF_UP, Decimal
from typing import Final, NamedTuple

from lms_desktop.assessment.numbers import plain_digits
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import check_points, format_points
from lms_desktop.client.tables.sheet import HEADING_SEPARATOR
from lms_desktop.i18n import _
from lms_desktop.text.folding import fold_text

PERCENT: Final = 100_00
"""What a percentage is out of, in hundredths."""
MAX_IMPLIED: Final = 1000_00
"""A larger number that is not clearly a maximum is a year, or one of Canvas's IDs."""
_MAX_QUOTED_LENGTH: Final = 60
_MAXIMUM: Final = r"\d{1,7}(?:[.,]\d{1,2}0*)?"
_UNIT: Final = r"(?:points?|pts?\.?|marks?)"
_MAX_WORDS: Final = rf"max(?:imum|\.)?(?: (?:{_UNIT}|score|grade))?"
FULL_MARKS_INITIALS: Final = r"(?:[fm]\. ?m\.?|(?-i:FM|MM))"
"""A pattern for South Asia's "F.M." (full marks) and "M.M." (maximum marks). They can also be a name."""
_MARK: Final = re.compile(
    r"(?P<value>[-+]?(?:\d{1,7}(?:[.,]\d{0,30})?|[.,]\d{1,30})(?:e[-+]?\d{1,2})?)(?:…|\.\.\.)?"
    rf"\s*(?:(?P<percent>%)|(?:(?:/|(?:out )?of)\s*(?P<out_of>{_MAXIMUM}))?\s*{_UNIT}?)",
    re.IGNORECASE,
)
_FRACTIONS: Final = {"¼": ".25", "½": ".5", "¾": ".75"}
_FULLWIDTH: Final = str.maketrans(
    "．，／％（）［］：", ".,/%()[]:"
)  # as Chinese and Japanese keyboards type them
_FRACTION: Final = re.compile(r"\s?([¼½¾])")
_DATE: Final = re.compile(r"\d{1,4}([-/.])\d\d?\1\d{2,4}|\d\d?-[^\W\d]{3,4}\.?|[^\W\d]{3}-\d\d")
_FORMATTED_FRACTION: Final = re.compile(r"\d+/\d+ = [\d.]+")  # as the workbook readers give it
_THOUSANDS: Final = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")
_HEADING_ENDS: Final = tuple(
    re.compile(rf"(?:{pattern})\s*$", re.IGNORECASE)
    for pattern in (
        rf"[(\[]\s*(?:/|{_MAX_WORDS}:?|out of)?\s*(?P<out_of>{_MAXIMUM})\s*{_UNIT}?(?: max\.?)?\s*[)\]]",
        # "Test 12/05" has a date.
        rf"(?:(?<!\d)/|\bout of|\bmax(?:imum|\.)?:?)\s*(?P<out_of>{_MAXIMUM})\s*{_UNIT}?",
        rf"[-–:,]\s+(?P<out_of>{_MAXIMUM})\s*{_UNIT}",  # Without the dash, "Test 2 marks" states nothing.
        rf"\[Total Pts: (?P<out_of>{_MAXIMUM}) Score\](?: \|\d+)?",  # Blackboard
        r"(?P<percent>[(\[]\s*%\s*[)\]]|(?<![\d\s])\s*%|^%)",  # "Essay 30%" has a weight.
    )
)
_MENTIONS: Final = tuple(
    re.compile(pattern, re.IGNORECASE)
    for pattern in (
        rf"\b(?:out of|{_MAX_WORDS}|(?:full|total) {_UNIT}|{FULL_MARKS_INITIALS})"
        rf" ?[-–:=]? ?(?P<out_of>{_MAXIMUM})(?!\d)",
        rf"(?:(?<!\d)/|(?<!\d) / )(?P<out_of>{_MAXIMUM})(?![\w/])",  # not "12/05" or "Year 7 / 8"
        rf"[-–:,(\[] ?(?<!\d,)(?P<out_of>{_MAXIMUM}) ?{_UNIT}(?!\w)",
    )
)
_HEADING_UNIT: Final = re.compile(
    rf"(?i)(?:(?:{HEADING_SEPARATOR}| )?[(\[]{_UNIT}[)\]]|{HEADING_SEPARATOR}(?:pts?\.?|marks?))\s*$"
)
_MAXIMUM_LABEL: Final = re.compile(
    rf"(({_UNIT} |total )?(possible|out of)( {_UNIT}| score)?|{_UNIT} available|full marks?):?"
)
_MAX_LABEL: Final = re.compile(rf"({_UNIT} )?{_MAX_WORDS}:?")


class CellMark(NamedTuple):
    """A mark as a cell has it. `out_of` is the maximum that the cell itself states, in hundredths."""

    value: Decimal
    out_of: int | None = None
    may_be_thousands: bool = False

    def scaled(self, out_of: int, possible: int) -> int:
        """Return hundredths of a point out of `possible`, whatever the range. The cell's own maximum wins."""
        source = self.out_of or out_of
        hundredths = self.value * 100
        if source != possible:
            hundredths = hundredths * possible / source
        return int(hundredths.to_integral_value(ROUND_HALF_UP))

    def points(self, out_of: int, possible: int, limit: int | None = None) -> int:
        """Like `scaled`, but raise `InvalidInputError` if the mark is out of range or ambiguous.

        Args:
            limit: The most points, for an item that allows more than `possible`.
        """
        source = self.out_of or out_of
        if self.may_be_thousands and self.value * 1000 * 100 <= source:
            raise InvalidInputError(
                _("{number} could also mean {thousands}.").format(
                    number=self.value, thousands=int(self.value * 1000)
                ),
                hint=_("Write it without a thousands separator, or with two decimal places."),
            )
        check_points(self.scaled(source, source), source * limit // possible if limit else source)
        return min(max(self.scaled(source, possible), 0), limit or possible)

    def describe(self, out_of: int, possible: int) -> str:
        """Return "18 / 20 → 90 / 100", or only "18 / 20" if the mark is not scaled."""
        source = self.out_of or out_of
        steps = ((self.scaled(source, total), total) for total in dict.fromkeys((source, possible)))
        return " → ".join(f"{format_points(points)} / {format_points(total)}" for points, total in steps)


def find_mark(text: str) -> CellMark | None:
    """Read "16.6666667", "7,5", "15/20" or "60%", in any digits. Return None for anything else."""
    text = plain_digits(_FRACTION.sub(lambda part: _FRACTIONS[part[1]], text)).translate(_FULLWIDTH)
    match = _MARK.fullmatch(text.strip().replace("\N{MINUS SIGN}", "-"))
    if match is None:
        return None
    out_of = _stated_maximum(match)
    value = Decimal(match["value"].replace(",", "."))
    if out_of == 0 or abs(value) >= 10**7:
        return None
    return CellMark(value, out_of, out_of != PERCENT and bool(_THOUSANDS.fullmatch(match["value"])))


def read_mark(text: str) -> CellMark:
    """Like `find_mark`, but raise `InvalidInputError` for other text."""
    mark = find_mark(text)
    if mark is not None:
        return mark
    quoted = text.strip()[:_MAX_QUOTED_LENGTH]
    if _DATE.fullmatch(quoted):
        hint = _(
            "Spreadsheets turn a mark such as 7/10 into a date. Format the column as text, and retype it."
        )
    elif _FORMATTED_FRACTION.fullmatch(quoted):
        hint = _(
            "The cell is formatted as a fraction. Format the column as a percentage if 7/10 means 70%, "
            "or as a number if it means 0.7 points."
        )
    else:
        hint = _("Use a mark such as 7.5, 15/20 or 60%.")
    raise InvalidInputError(_("“{text}” is not a valid number of points.").format(text=quoted), hint=hint)


def may_be_formatted_as_fractions(texts: Collection[str]) -> bool:
    """Return whether a column has only proper fractions, 0 and 1, as marks that are formatted as tenths do.

    A spreadsheet shows and exports such a column's 10/10 as 1.
    """
    marks = [mark for text in texts if (mark := find_mark(text.partition(" = ")[0]))]
    fractions = [mark for mark in marks if mark.out_of not in (None, PERCENT)]
    return (
        bool(fractions)
        and all(mark.value * 100 < (mark.out_of or 0) for mark in fractions)
        and all(mark.value in (0, 1) for mark in marks if mark.out_of is None)
    )


def find_maximum(text: str) -> int | None:
    """Read a cell that holds only a maximum, such as "20" or "/20", into hundredths. It is never 0."""
    mark = find_mark(text)
    if mark is None:
        title, out_of = split_heading(text)
        return None if title else out_of
    hundredths = mark.scaled(1, 1)
    return hundredths if mark.out_of is None and hundredths > 0 else None


def split_heading(heading: str) -> tuple[str, int | None]:
    """Split "Oral /20", "Oral (20)" or "Oral (%)" into the title and the maximum, in hundredths.

    A unit without a number, as in "Oral (points)", is only removed.
    """
    title = _HEADING_UNIT.sub("", heading)
    text = plain_digits(title).translate(_FULLWIDTH)
    for pattern in _HEADING_ENDS:
        if match := pattern.search(text[-_MAX_QUOTED_LENGTH:]):
            out_of = _stated_maximum(match)
            is_bracketed = match[0].startswith(("(", "["))
            if out_of == 0 or (is_bracketed and (out_of or 0) > MAX_IMPLIED):
                break
            return text.removesuffix(match[0]).rstrip(" /-–:,"), out_of
    return title, None


def find_mentioned_maximums(text: str) -> Iterator[int]:
    """Yield the maximums anywhere in a title or note, such as "All marks are out of 20.", in hundredths."""
    text = plain_digits(text).translate(_FULLWIDTH)
    for pattern in _MENTIONS:
        maximums = map(_stated_maximum, pattern.finditer(text))
        yield from (out_of for out_of in maximums if out_of and out_of <= MAX_IMPLIED)


def is_maximum_label(text: str) -> bool:
    """Return whether a cell introduces a row or column of maximums, as "Points Possible" or "Out of" do."""
    label = " ".join(fold_text(text).split())
    return bool(_MAXIMUM_LABEL.fullmatch(label)) or label == fold_text(_("Out of")) or may_mean_highest(text)


def may_mean_highest(text: str) -> bool:
    """Return whether a label such as "Max" can also introduce the highest of the marks."""
    return bool(_MAX_LABEL.fullmatch(" ".join(fold_text(text).split())))


def _stated_maximum(match: re.Match[str]) -> int | None:
    parts = match.groupdict()
    if parts.get("percent"):
        return PERCENT
    return int(Decimal(parts["out_of"].replace(",", ".")) * 100) if parts.get("out_of") else None
