"""The classes of the school year that a roster fills, and what they imply about a student's row."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date

from lms_desktop.client.session import Session
from lms_desktop.school.cohorts.cohorts import CohortRow, list_year_cohorts
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from lms_desktop.school.rollover.promotions import list_class_moves, list_promotions
from lms_desktop.school.years import SchoolYear


@dataclass(frozen=True, slots=True)
class YearClasses:
    """One year's classes. The defaults describe a school without years. Classes are named by title.

    Attributes:
        year_id: The year's ID, or 0.
        has_started: Its first day has come.
        can_deactivate: Someone who leaves its classes leaves the school. That is not so while the year
            before it is running.
        with_teacher: The classes that have a class teacher. A student belongs to one of them at a time.
        tentative: By student ID, the classes that only the rollover gave her. Empty once the year starts.
        continuing: The classes that kept their students in the rollover, such as a choir.
        earlier_members: The IDs of everyone who had a class in an earlier year.
        promoted: The IDs of the students whom the rollover into this year has handled.
    """

    cohorts: Sequence[CohortRow]
    year_id: int = 0
    has_started: bool = True
    can_deactivate: bool = True
    with_teacher: frozenset[str] = frozenset()
    tentative: Mapping[int, frozenset[str]] = field(default_factory=dict)
    continuing: frozenset[str] = frozenset()
    earlier_members: frozenset[int] = frozenset()
    promoted: frozenset[int] = frozenset()

    def replaced_by(self, student_id: int, listed: Collection[str]) -> frozenset[str]:
        """Return the classes that a student leaves when `listed` in others, even if the file omits them."""
        replaced = self.with_teacher if self.with_teacher.intersection(listed) else frozenset()
        tentative = self.tentative.get(student_id, frozenset())
        if set(listed) - self.continuing and tentative.isdisjoint(listed):
            replaced |= tentative
        return replaced


async def load_year_classes(
    session: Session, year: SchoolYear, years: Sequence[SchoolYear], today: date
) -> YearClasses:
    """Load the classes of `year`, which is one of the school's `years`."""
    cohorts = await session.query(list_year_cohorts, year.id)
    titles = {row.cohort: row.title for row in cohorts}
    earlier_years = [other for other in years if other.first < year.first]
    earlier = [row for other in earlier_years for row in await session.query(list_year_cohorts, other.id)]
    targets = {
        move.source: titles.get(move.target) for move in await session.query(list_class_moves, year.id)
    }
    continuing = frozenset(row.title for row in earlier if targets.get(row.cohort) == row.title)
    tentative = {
        row.student: frozenset(titles[cohort] for cohort in row.cohorts if cohort in titles) - continuing
        for row in await session.query(list_promotions, year.id)
    }
    groups = await session.query(list_tutor_groups)
    has_started = year.first_day <= today
    return YearClasses(
        cohorts=cohorts,
        year_id=year.id,
        has_started=has_started,
        can_deactivate=has_started or all(other.finished for other in earlier_years),
        with_teacher=frozenset(titles[row.cohort] for row in groups if row.cohort in titles),
        tentative={} if has_started else tentative,
        continuing=continuing,
        earlier_members=frozenset(person for row in earlier for person in row.members),
        promoted=frozenset(tentative),
    )
