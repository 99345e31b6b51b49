"""A school year of three terms."""

from collections.abc import Sequence
from datetime import date, timedelta

from lms_desktop.client.courses.terms import new_term, save_terms
from lms_desktop.client.courses.years import finish_year, load_years, suggest_year_after, years_named_by
from lms_desktop.client.session import Session
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.gradebook.terms import SchoolTerm


def three_terms(today: date) -> list[SchoolTerm]:
    """Return Autumn, Spring and Summer, of 100 days each. `today` is the middle of Autumn."""
    return [
        new_term("This year", name, today + timedelta(days=start), today + timedelta(days=start + 99))
        for name, start in (("Autumn", -50), ("Spring", 50), ("Summer", 150))
    ]


async def define_terms(admin: Session) -> list[SchoolTerm]:
    """Save `three_terms` around the school's present day."""
    terms = three_terms(to_local(await admin.now_ms(), admin.zone).date())
    await save_terms(admin, terms)
    return terms


async def finish_current_year(admin: Session) -> None:
    """Finish the school's first year, which archives its courses. A school without years gets one first."""
    if not await load_years(admin):
        await define_terms(admin)
    year, *_later = await load_years(admin)
    await finish_year(admin, year.id)


def suggest_next_year(terms: Sequence[SchoolTerm]) -> list[SchoolTerm]:
    """Repeat the last school year of `terms`, which are in date order, a year later."""
    _year, following = suggest_year_after(years_named_by(terms)[-1], terms)
    return following
