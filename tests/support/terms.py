"""A school year of three terms."""

from collections.abc import Sequence
from datetime import date, timedelta

from lms_desktop.client.courses.terms import new_term, save_terms
from lms_desktop.client.courses.years import suggest_year_after, years_named_by
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.gradebook.gradebook import TermOverride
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


async def save_old_override(
    staff: Session, course_id: int, term_id: int, student: int, percent: int | None
) -> None:
    """Save a draft in the gradebook's column for a term's override, as release 0.2.0 did."""
    await save_record(staff, TermOverride(percent), course=course_id, student=student, slot=term_id)


def suggest_next_year(terms: Sequence[SchoolTerm]) -> list[SchoolTerm]:
    """Repeat the last school year of `terms`, which are in date order, a year later."""
    _year, following = suggest_year_after(years_named_by(terms)[-1], terms)
    return following
