"""Totals by term, and the year's total as their weighted mean.

A term is totalled like a course that has only that term's items, as Canvas does for grading periods. So
category weights, dropped grades and extra credit all apply within it.
"""

from collections.abc import Sequence
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import HUNDRED_PERCENT, GradeItemRule, GradingScheme
from lms_desktop.assessment.totals import (
    CategoryTotal,
    Contribution,
    CourseTotal,
    GradeEntry,
    compute_contribution,
    to_percent,
)


class IssuedTotal(NamedTuple):
    """An issued term grade that has taken the place of the calculated total `since` a time (Unix ms).

    A word, such as "Incomplete", has a `label` but no `percent`.
    """

    term: int
    percent: int | None = None
    label: str = ""
    since: int = 0
    unreadable: bool = False


class TermTotal(NamedTuple):
    """One student's total in one term.

    Attributes:
        members: For each of `total.contributions`, the index of its entry in the whole year's entries.
        unreadable: A grade that would count cannot be decrypted, so `total` must not be shown.
    """

    term: int
    members: tuple[int, ...]
    total: CourseTotal
    unreadable: bool = False
    issued: IssuedTotal | None = None

    @property
    def percent(self) -> int | None:
        """The issued total, if there is one. Otherwise the calculated total."""
        if self.issued is not None:
            return self.issued.percent
        return None if self.unreadable else self.total.percent


def weigh_percentages(totals: Sequence[tuple[int | None, int]]) -> int | None:
    """Return the weighted mean of the (percentage, weight) pairs that have a percentage, in hundredths."""
    graded = [(percent, weight) for percent, weight in totals if percent is not None]
    return to_percent(
        sum(percent * weight for percent, weight in graded),
        HUNDRED_PERCENT * sum(weight for _percent, weight in graded),
    )


def weigh_terms(
    scheme: GradingScheme, entries: Sequence[GradeEntry], terms: Sequence[TermTotal]
) -> CourseTotal:
    """Compute the year's total as the weighted mean of the term totals.

    It uses their rounded percentages, so that anyone can check it from a report card. A term without a total
    is left out; the others share its weight. Entries outside the terms that have a weight are excluded.
    """
    weighted = [(term, weight) for term in terms if (weight := scheme.term_weight(term.term))]
    inside: dict[int, Contribution] = {}
    for term, _weight in weighted:
        inside.update(zip(term.members, term.total.contributions, strict=True))
    parts = [inside.get(index) or _exclude(scheme, entry) for index, entry in enumerate(entries)]
    percent = weigh_percentages([(term.percent, weight) for term, weight in weighted])
    totals = [term.total for term, _weight in weighted]
    categories = tuple(
        CategoryTotal(
            sum(total.categories[number].earned for total in totals),
            sum(total.categories[number].possible for total in totals),
            share=0,
        )
        for number in range(len(scheme.categories))
    )
    earned = sum(total.earned for total in totals)
    possible = sum(total.possible for total in totals)
    return CourseTotal(percent, earned, possible, categories, tuple(parts))


def _exclude(scheme: GradingScheme, entry: GradeEntry) -> Contribution:
    return compute_contribution(scheme, entry._replace(rule=GradeItemRule(entry.rule.item, None)))
