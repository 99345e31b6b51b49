"""The suggestions and dates of a rollover."""

from datetime import date

import pytest

from lms_desktop.client.courses.calendar_shift import CalendarShift
from lms_desktop.client.courses.terms import new_term
from lms_desktop.client.courses.years import years_named_by
from lms_desktop.client.rollover.planning import LEAVES, suggest_targets


@pytest.mark.parametrize(
    "targets",
    [
        {"9A": "10A", "10A": LEAVES, "Choir": "Choir", "Class of 2035": "Class of 2035"},
        {"Form 07 East": "Form 08 East"},
        {"कक्षा ९": "कक्षा १०", "कक्षा १०": LEAVES},
    ],
)
def test_classes_are_suggested_to_move_up_one_level(targets: dict[str, str]) -> None:
    assert suggest_targets(targets) == targets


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
