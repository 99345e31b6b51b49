"""The school's two terms. The first ended with the fourth week."""

from datetime import timedelta
from typing import Final

from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.courses.terms import load_terms, new_term, save_terms, suggest_next_term
from lms_desktop.client.session import Session
from lms_desktop.demo.content.timeline import school_date, week_start
from lms_desktop.school.gradebook.terms import SchoolTerm

SECOND_TERM_DAY: Final = week_start(5)
_SECOND_TERM_LENGTH: Final = timedelta(weeks=8)


async def define_terms(administrator: Session) -> None:
    """Save the school year and its terms. Their names suit any season."""
    first_day = school_date(week_start(1))
    year = suggest_next_term([], first_day).year
    last_day = school_date(SECOND_TERM_DAY) - timedelta(days=1)
    first = new_term(year, "Term 1", first_day, last_day)
    second = new_term(year, "Term 2", school_date(SECOND_TERM_DAY), last_day + _SECOND_TERM_LENGTH)
    await save_terms(administrator, (first, second))


async def find_current_term(session: Session) -> SchoolTerm:
    """Return the term that the session's clock is in."""
    today = await school_today(session)
    return next(term for term in await load_terms(session) if today <= term.last_day)
