"""Closing a term, or finishing its year, can be undone if the term was still running."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.gradebook.calendar import CalendarSave, YearFinish
from lms_desktop.school.gradebook.terms import SchoolTerm, TermsSave, list_terms
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.report_cards.closed_terms import TermClose, TermReopen, list_closed_terms
from lms_desktop.school.years import SchoolYear, utc_day
from tests.school.world import ADMIN, DAY, Classroom, World, initial_world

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


def test_only_administrators_close_and_reopen_terms(classroom: Classroom) -> None:
    for command in (TermClose((RUNNING,)), TermReopen(RUNNING)):
        assert classroom.world.reject(classroom.instructor, command) is Outcome.NOT_ADMINISTRATOR


def test_a_closed_term_cannot_be_deleted_nor_a_deleted_one_closed(school: World) -> None:
    ended, running = (replace(term, deleted=True) for term in list_terms(school.db))
    school.accept(ADMIN, TermClose((ENDED,)))
    assert school.reject(ADMIN, TermsSave((ended,))) is Outcome.TERM_CLOSED
    school.accept(ADMIN, TermsSave((running,)))
    assert school.reject(ADMIN, TermClose((RUNNING,))) is Outcome.INVALID
    school.accept(ADMIN, YearFinish(YEAR))
    assert closed(school) == [ENDED]


def test_finishing_a_year_closes_only_its_terms_that_have_begun(school: World) -> None:
    tomorrow = utc_day(school.now) + 1
    days = tomorrow, tomorrow + 99
    school.accept(ADMIN, CalendarSave((SchoolYear(3, "Next", *days),), (SchoolTerm(3, "Next", "1", *days),)))
    school.accept(ADMIN, YearFinish(3))
    assert closed(school) == []
