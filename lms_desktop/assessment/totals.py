"""Course totals, in exact arithmetic on integer hundredths. More points never lower a total.

Dropping the lowest percentage, or whatever is best for one category, breaks that guarantee when items have
different sizes. So the dropped items are those that give the best final total, which as a maximum of
non-decreasing functions is non-decreasing. They are found with Dinkelbach's method; see Kane and Kane,
"Dropping Lowest Grades", Mathematics Magazine 79(3), 2006.
"""

from collections.abc import Iterable, Sequence
from enum import Enum, auto
from fractions import Fraction
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import HUNDRED_PERCENT, GradeItemRule, GradingScheme


class GradeEntry(NamedTuple):
    """One student's result in one grade item. `points` is None until there is a score."""

    rule: GradeItemRule
    possible: int
    points: int | None = None
    exempt: bool = False
    missing: bool = False
    days_late: int = 0


class Treatment(Enum):
    """How an entry enters the total."""

    COUNTED = auto()
    EXTRA_CREDIT = auto()
    DROPPED = auto()
    EXEMPT = auto()
    UNGRADED = auto()
    EXCLUDED = auto()


class Contribution(NamedTuple):
    """An entry's part in the total. The late `penalty` is already deducted from `earned`."""

    treatment: Treatment
    earned: int = 0
    possible: int = 0
    penalty: int = 0


class CategoryTotal(NamedTuple):
    """A category's points, and its effective `share` of the total as a percentage."""

    earned: int
    possible: int
    share: int

    @property
    def percent(self) -> int | None:
        """The category's score in hundredths of a per cent, or None if no grade counts yet."""
        return to_percent(self.earned, self.possible)


class CourseTotal(NamedTuple):
    """A total and its calculation, in the order of the scheme's categories and of the entries.

    `percent` is rounded once, at the end. It is None if nothing counts yet.
    """

    percent: int | None
    earned: int
    possible: int
    categories: tuple[CategoryTotal, ...]
    contributions: tuple[Contribution, ...]


def to_percent(part: int | Fraction, whole: int) -> int | None:
    """Return a ratio in hundredths of a per cent, rounded half up, or None if `whole` is 0."""
    return (2 * HUNDRED_PERCENT * part + whole) // (2 * whole) if whole else None


def compute_total(scheme: GradingScheme, entries: Sequence[GradeEntry]) -> CourseTotal:
    """Compute one student's total.

    Exempt and ungraded entries are left out first. Each category keeps at least one entry, and extra credit
    is never dropped. A weighted category with no points possible is left out; the others share its weight.
    """
    parts = [compute_contribution(scheme, entry) for entry in entries]
    pools = [_Pool([], category.drop_lowest) for category in scheme.categories]
    for index, (entry, part) in enumerate(zip(entries, parts, strict=True)):
        if part.treatment in (Treatment.COUNTED, Treatment.EXTRA_CREDIT):
            pools[entry.rule.category or 0].members.append(index)
    dropped: set[int] = set()
    for ratio_pools in [[pool] for pool in pools] if scheme.weighted else [pools]:
        dropped |= _best_drops(parts, ratio_pools)
    for index in dropped:
        parts[index] = parts[index]._replace(treatment=Treatment.DROPPED)

    sums = [_add(parts, set(pool.members) - dropped) for pool in pools]
    weights = [
        category.weight if scheme.weighted and possible else possible
        for category, (_earned, possible) in zip(scheme.categories, sums, strict=True)
    ]
    weighted = list(zip(sums, weights, strict=True))
    earned, possible = map(sum, zip(*sums, strict=True))
    score = (
        sum(weight * Fraction(*points) for points, weight in weighted if weight)
        if scheme.weighted
        else earned
    )
    categories = (
        CategoryTotal(*points, to_percent(weight, sum(weights)) or 0) for points, weight in weighted
    )
    return CourseTotal(to_percent(score, sum(weights)), earned, possible, tuple(categories), tuple(parts))


class _Pool(NamedTuple):
    members: list[int]
    drop: int


def compute_contribution(scheme: GradingScheme, entry: GradeEntry) -> Contribution:
    """Return an entry's part in a total, before any grades are dropped."""
    if entry.exempt:
        return Contribution(Treatment.EXEMPT)
    is_extra = entry.rule.extra_credit or not entry.possible
    is_required = entry.rule.category is not None and not is_extra
    if entry.points is None and not (entry.missing and scheme.missing_as_zero and is_required):
        return Contribution(Treatment.UNGRADED)
    points = entry.points or 0
    penalty = scheme.late.penalty(points, entry.possible, entry.days_late)
    if is_required:
        return Contribution(Treatment.COUNTED, points - penalty, entry.possible, penalty)
    treatment = Treatment.EXCLUDED if entry.rule.category is None else Treatment.EXTRA_CREDIT
    return Contribution(treatment, points - penalty, 0, penalty)


def _add(parts: Sequence[Contribution], indexes: Iterable[int]) -> tuple[int, int]:
    selected = [parts[index] for index in indexes]
    return sum(part.earned for part in selected), sum(part.possible for part in selected)


def _best_drops(parts: Sequence[Contribution], pools: Sequence[_Pool]) -> set[int]:
    """Return the indexes of the grades to drop so that earned / possible over all `pools` is highest."""
    members = {index for pool in pools for index in pool.members}
    earned = 0
    possible = 1
    while True:
        dropped: set[int] = set()
        for pool in pools:
            surpluses = sorted(
                (parts[index].earned * possible - earned * parts[index].possible, index)
                for index in pool.members
                if pool.drop and parts[index].possible
            )
            dropped.update(index for _surplus, index in surpluses[:-1][: pool.drop])
        new_earned, new_possible = _add(parts, members - dropped)
        if not dropped or new_earned * possible <= earned * new_possible:
            return dropped
        earned = new_earned
        possible = new_possible
