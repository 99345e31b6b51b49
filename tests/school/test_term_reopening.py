"""Closing a term, or finishing its year, can be undone if the term was still running."""

import pytest

from lms_desktop.school.gradebook.calendar import CalendarSave, YearFinish
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.report_cards.closed_terms import TermClose, TermReopen, list_closed_terms
from lms_desktop.school.years import SchoolYear, utc_day
from tests.school.world import ADMIN, DAY, World, initial_world

YEAR, OTHER_YEAR = 1, 2
ENDED, RUNNING = 1, 2


@pytest.fixture
def school() -> World:
    world = initial_world().copy()
    today = utc_day(world.now)
    years = (SchoolYear(YEAR, "Now", today - 99, today), SchoolYear(OTHER_YEAR, "Old", 10, 99))
    terms = (
        SchoolTerm(ENDED, "Now", "1", today - 99, today - 50),
        SchoolTerm(RUNNING, "Now", "2", today - 49, today),
    )
    world.accept(ADMIN, CalendarSave(years, terms))
    return world


def closed(world: World) -> list[int]:
    return [row.term for row in list_closed_terms(world.db)]


def test_a_running_term_reopens_with_its_own_year_even_much_later(school: World) -> None:
    school.accept(ADMIN, YearFinish(YEAR))
    assert school.reject(ADMIN, TermReopen(RUNNING)) is Outcome.YEAR_FINISHED
    school.accept(ADMIN, YearFinish(OTHER_YEAR, finished=False))
    assert closed(school) == [ENDED, RUNNING]
    school.now += 99 * DAY
    school.accept(ADMIN, YearFinish(YEAR, finished=False))
    assert closed(school) == [ENDED]


@pytest.mark.parametrize("order", [1, -1])
def test_a_term_that_was_closed_on_purpose_does_not_reopen_with_its_year(school: World, order: int) -> None:
    for command in (TermClose((RUNNING,)), YearFinish(YEAR))[::order]:
        school.accept(ADMIN, command)
    school.accept(ADMIN, YearFinish(YEAR, finished=False))
    assert closed(school) == [ENDED, RUNNING]


def test_a_term_can_be_reopened_until_its_last_day(school: World) -> None:
    school.accept(ADMIN, TermClose((ENDED, RUNNING)))
    assert school.reject(ADMIN, TermReopen(ENDED)) is Outcome.TERM_ENDED
    school.accept(ADMIN, TermReopen(RUNNING))
    assert closed(school) == [ENDED]
