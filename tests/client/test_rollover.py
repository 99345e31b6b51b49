"""The moves and dates of a rollover."""

from datetime import date, datetime

import pytest

from lms_desktop.client.courses.calendar_shift import CalendarShift
from lms_desktop.client.courses.dates import suggest_due_date
from lms_desktop.client.courses.terms import new_term
from lms_desktop.client.courses.years import years_named_by
from lms_desktop.client.rollover.planning import LEAVES, find_target, parse_levels
from lms_desktop.school.deadlines import from_local


@pytest.mark.parametrize(
    ("levels", "targets"),
    [
        ("1, 2, 9, 10,", {"9A": "10A", "10A": LEAVES, "2-1": "9-1", "Choir": None, "Class of 2035": None}),
        ("6e, 5e, 4e, 3e", {"6e A": "5e A", "3E B": LEAVES}),
        ("Primary 6; JSS 1; SS 1", {"Primary 6": "JSS 1", "JSS 1B": "SS 1B", "SS 1": LEAVES}),
        ("V, VIII, IX, X", {"VIII A": "IX A", "IX A": "X A", "X A": LEAVES, "VI A": None}),
        ("KG, KG 2, 1", {"KG": "KG 2", "KG 2": "1"}),
        ("९, १०", {"कक्षा ९": "कक्षा १०", "कक्षा १०": LEAVES}),
    ],
)
def test_classes_move_to_the_next_declared_level(levels: str, targets: dict[str, str | None]) -> None:
    assert {title: find_target(title, parse_levels(levels)) for title in targets} == targets


@pytest.mark.parametrize(("day", "hour", "due_day"), [(1, 9, 8), (15, 9, 20), (20, 9, 20), (20, 18, 27)])
def test_the_suggested_due_date_stays_within_the_term(day: int, hour: int, due_day: int) -> None:
    terms = [new_term("2030", "1", date(2030, 1, 7), date(2030, 5, 20))]
    now = from_local(datetime(2030, 5, day, hour), "Europe/Oslo")
    assert suggest_due_date(now, "Europe/Oslo", terms) == from_local(
        datetime(2030, 5, due_day, 17), "Europe/Oslo"
    )


def test_every_day_of_a_january_to_november_year_keeps_its_term_and_order() -> None:
    terms = [
        new_term("2030", "1", date(2030, 1, 7), date(2030, 5, 31)),
        new_term("2030", "2", date(2030, 7, 1), date(2030, 11, 29)),
        new_term("2031", "1", date(2031, 1, 15), date(2031, 5, 9)),
        new_term("2031", "2", date(2031, 5, 19), date(2031, 11, 21)),
    ]
    old, new = years_named_by(terms)
    shift = CalendarShift.between(old, new, terms)

    def term_names(day: int) -> list[str]:
        return [term.name for term in terms if term.first <= day <= term.last]

    days = range(old.first - 20, old.last + 20)
    shifted = [shift.shift_day(day) for day in days]
    assert shifted == sorted(shifted)
    assert list(map(term_names, shifted)) == list(map(term_names, days))
    assert date.fromordinal(shift.shift_day(date(2030, 7, 10).toordinal())) == date(2031, 5, 28)
