"""Suggesting and checking school years."""

from datetime import date

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses.terms import new_term
from lms_desktop.client.courses.years import check_calendar, suggest_year_after, years_named_by
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.settings import parse_holidays


@pytest.mark.parametrize("last", [date(2030, 11, 29), date(2030, 12, 31)])
def test_years_that_start_in_january_stay_within_their_calendar_year(last: date) -> None:
    terms = [new_term("2030", "Term", date(2030, 1, 2), last)]
    years = years_named_by(terms)
    for number in range(2031, 2061):
        year, added = suggest_year_after(years[-1], terms)
        assert year.name == str(number)
        years.append(year)
        terms += added
    check_calendar(years, terms)


def test_overlapping_years_are_named_even_if_their_terms_do_not_overlap() -> None:
    terms = [
        new_term(year, f"Term {month}", date(2030, month, 1), date(2030, month, 28))
        for year, month in (("2030", 1), ("2031", 5), ("2030", 9))
    ]
    with pytest.raises(InvalidInputError, match="2030 overlaps 2031"):
        check_calendar(years_named_by(terms), terms)


@pytest.mark.parametrize("text", ["2029-05-01", "2030-04-01/2031-04-14", "2031-10-01"])
def test_a_holiday_with_a_mistyped_year_is_refused(text: str) -> None:
    terms = [new_term("2030", "Term", date(2030, 1, 7), date(2030, 11, 29))]
    (year,) = years_named_by(terms)
    with pytest.raises(InvalidInputError, match="does not fit"):
        check_calendar([replace(year, holidays=parse_holidays(text))], terms)
