"""Parsing and formatting of scores, which are stored as integer hundredths of a point."""

import re

from lms_desktop.assessment.items import ItemReview
from lms_desktop.assessment.numbers import plain_digits
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.i18n import _, decimal_separator
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import Assignment, GradingType
from lms_desktop.school.courses.plan_items import ItemSummary


def parse_points(text: str, *, maximum: int) -> int | None:
    """Parse "7", "7.5" or "7,25", in any digits, into hundredths of a point. Blank text gives None.

    Raises:
        InvalidInputError: The text is not a number, or exceeds `maximum` (in hundredths).
    """
    normalized = plain_digits(text).strip().replace(",", ".")
    if not normalized:
        return None
    match = re.fullmatch(r"(\d{1,7})(?:\.(\d{0,2}))?", normalized, re.ASCII)
    if match is None:
        raise InvalidInputError(
            _("“{text}” is not a valid number of points.").format(text=text.strip()),
            location=_("points"),
            hint=_("Enter a number with up to two decimal places, such as 7 or 7.5."),
        )
    points = int(match[1]) * 100 + int((match[2] or "").ljust(2, "0"))
    check_points(points, maximum)
    return points


def parse_points_adjustment(text: str) -> int | None:
    """Parse "2", "+0.5" or "-1" into signed hundredths of a point. Blank text gives None.

    Raises:
        InvalidInputError: The text is not a number, or is out of range.
    """
    normalized = plain_digits(text).strip().replace("\u2212", "-")
    points = parse_points(normalized.removeprefix("-").removeprefix("+"), maximum=limits.MAX_POINTS)
    return -points if points is not None and normalized.startswith("-") else points


def check_points(points: int | None, maximum: int) -> None:
    """Raise InvalidInputError unless `points` is None or between 0 and `maximum`, both in hundredths."""
    if points is not None and not 0 <= points <= maximum:
        raise InvalidInputError(
            _("{points} exceeds the maximum of {possible} points.").format(
                points=format_points(points), possible=format_points(maximum)
            )
            if points > maximum
            else _("Points cannot be negative."),
            location=_("points"),
            hint=_("Enter a number from 0 to {points}.").format(points=format_points(maximum)),
        )


def format_points(points: int | None) -> str:
    """Format hundredths of a point for the current locale: 750 gives "7.5", and None gives "–"."""
    if points is None:
        return "–"
    sign, magnitude = ("-", -points) if points < 0 else ("", points)
    whole, fraction = divmod(magnitude, 100)
    return f"{sign}{whole}" + (f"{decimal_separator()}{fraction:02}".rstrip("0") if fraction else "")


def format_points_with_unit(points: int | None) -> str:
    """Format hundredths of a point as "1 point" or "7.5 points"."""
    return _("1 point") if points == 100 else _("{points} points").format(points=format_points(points))


def format_grade(points: int | None, grading: GradingType) -> str:
    """Format a grade, in hundredths of a point, as "7.5", "Complete", "Incomplete" or "Feedback"."""
    if points is None or grading is GradingType.UNGRADED:
        return _("Feedback")
    if grading is GradingType.COMPLETION:
        return _("Complete") if points else _("Incomplete")
    return format_points(points)


def format_grading(content: Assignment | ItemSummary) -> str:
    """Describe how an assignment is scored, such as "10 points" or "ungraded"."""
    if content.grading is GradingType.UNGRADED:
        return _("ungraded")
    points = format_points_with_unit(content.points)
    if content.grading is GradingType.COMPLETION:
        return _("complete/incomplete, {points}").format(points=points)
    return points


def describe_credit(review: ItemReview, possible: int) -> tuple[str, str]:
    """Return the (text, colour tone) of a response's score, out of `possible` hundredths."""
    if review.credit is None:
        return _("This question is graded by an instructor."), "accent"
    if review.credit == FULL_CREDIT:
        text = _("Correct: {points} / {possible}")
        tone = "success"
    elif review.credit > 0:
        text = _("Partly correct: {points} / {possible}")
        tone = "warning"
    else:
        text = _("Incorrect: {points} / {possible}")
        tone = "danger"
    return text.format(points=format_points(review.points), possible=format_points(possible)), tone
