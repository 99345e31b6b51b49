"""The rule that defines the school's terms."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.gradebook.calendar import CalendarSave
from lms_desktop.school.gradebook.terms import (
    MAX_TERMS,
    MAX_TERMS_PER_SAVE,
    SchoolTerm,
    TermsSave,
    list_terms,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.years import SchoolYear
from tests.school.world import ADMIN, World

AUTUMN = SchoolTerm(7, "2026–27", "Autumn", 100, 199)
SPRING = SchoolTerm(3, "2026–27", "Spring", 200, 299)


@pytest.fixture
def world() -> World:
    """A school with one long year and no terms."""
    world = World()
    world.accept(ADMIN, CalendarSave((SchoolYear(1, AUTUMN.year, 1, MAX_TERMS + 1),)))
    return world


def test_a_term_needs_a_year() -> None:
    assert World().reject(ADMIN, TermsSave((AUTUMN,))) is Outcome.TERM_OUTSIDE_YEAR


def test_terms_may_touch_but_not_share_a_day(world: World) -> None:
    world.accept(ADMIN, TermsSave((SPRING,)))
    for overlapping in (
        replace(AUTUMN, last=200),
        replace(AUTUMN, last=400),
        replace(AUTUMN, first=299, last=299),
    ):
        assert world.reject(ADMIN, TermsSave((overlapping,))) is Outcome.TERMS_OVERLAP
    assert world.reject(ADMIN, TermsSave((replace(AUTUMN, last=99),))) is Outcome.INVALID
    world.accept(ADMIN, TermsSave((AUTUMN,)))
    assert list_terms(world.db) == [AUTUMN, SPRING]


def test_a_boundary_moves_in_one_command_and_the_terms_keep_their_ids(world: World) -> None:
    world.accept(ADMIN, TermsSave((AUTUMN, SPRING)))
    moved = (replace(AUTUMN, name="Fall", last=209), replace(SPRING, first=210))
    world.accept(ADMIN, TermsSave(moved))
    assert list_terms(world.db) == list(moved)


def test_a_deleted_term_frees_its_days_and_is_restored_only_if_they_are_still_free(world: World) -> None:
    deleted = replace(AUTUMN, deleted=True)
    world.accept(ADMIN, TermsSave((deleted, replace(SPRING, first=150))))
    assert deleted in list_terms(world.db)
    assert world.reject(ADMIN, TermsSave((AUTUMN,))) is Outcome.TERMS_OVERLAP
    world.accept(ADMIN, TermsSave((AUTUMN, SPRING)))


def test_the_number_of_terms_is_bounded(world: World) -> None:
    terms = [SchoolTerm(day, AUTUMN.year, "Day", day, day) for day in range(1, MAX_TERMS + 2)]
    for start in range(0, MAX_TERMS, MAX_TERMS_PER_SAVE):
        world.accept(ADMIN, TermsSave(tuple(terms[start : start + MAX_TERMS_PER_SAVE])))
    assert world.reject(ADMIN, TermsSave((terms[-1],))) is Outcome.TOO_MANY_TERMS
    world.accept(ADMIN, TermsSave((replace(terms[0], name="Renamed"),)))
