"""Loads and edits the school's terms."""

from collections.abc import Sequence
from datetime import date, timedelta

from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.courses.years import (
    load_years,
    merge_periods,
    name_year,
    new_period_id,
    save_calendar,
    terms_of,
    years_named_by,
)
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.gradebook.terms import SchoolTerm, list_terms
from lms_desktop.school.report_cards.closed_terms import list_closed_terms

SUGGESTED_LENGTH = timedelta(weeks=13)


async def load_terms(session: Session, *, deleted: bool = False) -> list[SchoolTerm]:
    """Return the terms of all school years in date order, and with `deleted` also the deleted ones."""
    return [term for term in await session.query(list_terms) if deleted or not term.deleted]


async def load_closed_terms(session: Session) -> frozenset[int]:
    """Return the IDs of the closed terms."""
    return frozenset(row.term for row in await session.query(list_closed_terms))


def new_term(year: str, name: str, first: date, last: date) -> SchoolTerm:
    """Return an unsaved term with a new ID."""
    return SchoolTerm(new_period_id(), year, name, first.toordinal(), last.toordinal())


def suggest_next_term(terms: Sequence[SchoolTerm], today: date) -> SchoolTerm:
    """Return a term that follows the last of `terms` in its school year, or a first one that starts today."""
    if terms:
        first = terms[-1].last_day + timedelta(days=1)
        year = terms[-1].year
    else:
        first = today
        year = name_year(today, today + 3 * SUGGESTED_LENGTH)
    name = _("Term {number}").format(number=sum(term.year == year for term in terms) + 1)
    return new_term(year, name, first, first + SUGGESTED_LENGTH - timedelta(days=1))


async def save_terms(
    session: Session, terms: Sequence[SchoolTerm], *, loaded: Sequence[SchoolTerm] = ()
) -> None:
    """Add, change, delete or restore terms with `save_calendar`, and raise like it.

    The years that the terms name are added or fitted to them, and a year that loses its last term is deleted.
    """
    await settle_outbox(session)
    saved_years = await load_years(session)
    before = await load_terms(session)
    after = merge_periods(before, [term for term in terms if term not in loaded])
    years = [
        year for year in years_named_by(after, saved_years) if terms_of(year, before) != terms_of(year, after)
    ]
    removed = [year.id for year in saved_years if terms_of(year, before) and not terms_of(year, after)]
    await save_calendar(session, years, terms, loaded=[*loaded, *saved_years], removed=removed)
