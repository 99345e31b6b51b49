"""The figures behind the charts of grades: one student's results, and a class's distribution in a column.

Percentages are integer hundredths.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import Final, NamedTuple

from lms_desktop.assessment.totals import Treatment, to_percent
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine, GradeItem

MAX_RESULTS: Final = 20  # More bars than this cannot be told apart in a chart.


class ItemResult(NamedTuple):
    """A student's result in one column, after any late deduction.

    Attributes:
        is_missing: There is no grade, and the course counts missing work as zero.
    """

    item: GradeItem
    percent: int
    is_missing: bool


def list_results(book: Gradebook, line: GradebookLine) -> list[ItemResult]:
    """Return a student's last `MAX_RESULTS` results in the order of the columns, as their total has them.

    Work that is exempt, not graded yet, unreadable or worth no points has no result.
    """
    if line.total is None:
        return []
    results = []
    for item, cell, part in zip(book.items, line.cells, line.total.contributions, strict=False):
        percent = to_percent(part.earned, item.points)
        if percent is not None and part.treatment not in (Treatment.EXEMPT, Treatment.UNGRADED):
            results.append(ItemResult(item, percent, is_missing=cell.released.points is None))
    return results[-MAX_RESULTS:]


def total_percents(book: Gradebook, term_number: int | None = None) -> list[int]:
    """Return the totals of the students who have one, for the year or for a position in `book.terms`."""
    totals = (line if term_number is None else line.terms[term_number] for line in book.lines)
    return [total.percent for total in totals if total.percent is not None]


def column_percents(book: Gradebook, number: int) -> list[int]:
    """Return the latest grades at a position in `book.items`, after late deductions.

    Drafts count, and exempt students do not.
    """
    possible = book.items[number].points
    marks = (line.cells[number].latest for line in book.lines)
    earned = (
        mark.points - book.scheme.late.penalty(mark.points, possible, mark.days_late)
        for mark in marks
        if mark.points is not None and not mark.exempt
    )
    percents = (to_percent(points, possible) for points in earned)
    return [percent for percent in percents if percent is not None]


def mean_percent(percents: Sequence[int]) -> int | None:
    """Return the mean, rounded half up like every total, or None if there are no values."""
    return int(Fraction(sum(percents), len(percents)) + Fraction(1, 2)) if percents else None
