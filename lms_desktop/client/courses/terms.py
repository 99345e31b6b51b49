"""Loads and edits the school's terms, and finds the terms of copied work."""

import secrets
from collections.abc import Sequence
from datetime import date, timedelta

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import NO_TERM, GradingScheme, TermWeight
from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.gradebook.terms import SchoolTerm, TermsSave, find_overlap, list_terms
from lms_desktop.school.limits import MAX_NUMBER

SUGGESTED_LENGTH = timedelta(weeks=13)
YEAR_SHIFT = timedelta(weeks=52)
"""How far terms move for the next school year. It is whole weeks, so that they keep their weekdays."""


async def load_terms(session: Session, *, deleted: bool = False) -> list[SchoolTerm]:
    """Return the terms of all school years in date order, and with `deleted` also the deleted ones."""
    return [term for term in await session.query(list_terms) if deleted or not term.deleted]


def new_term(year: str, name: str, first: date, last: date) -> SchoolTerm:
    """Return an unsaved term with a new ID."""
    return SchoolTerm(secrets.randbelow(MAX_NUMBER) + 1, year, name, first.toordinal(), last.toordinal())


def suggest_next_term(terms: Sequence[SchoolTerm], today: date) -> SchoolTerm:
    """Return a term that follows the last of `terms` in its school year, or a first one that starts today."""
    if terms:
        first = terms[-1].last_day + timedelta(days=1)
        year = terms[-1].year
    else:
        first = today
        year = _name_year(today, today + YEAR_SHIFT)
    name = _("Term {number}").format(number=sum(term.year == year for term in terms) + 1)
    return new_term(year, name, first, first + SUGGESTED_LENGTH - timedelta(days=1))


def suggest_next_year(terms: Sequence[SchoolTerm]) -> list[SchoolTerm]:
    """Repeat the last school year of `terms`, which are in date order, a year later."""
    old = [term for term in terms if term.year == terms[-1].year]
    year = _name_year(old[0].first_day + YEAR_SHIFT, old[-1].last_day + YEAR_SHIFT)
    days = [(term.first_day + YEAR_SHIFT, term.last_day + YEAR_SHIFT) for term in old]
    # A year without gaps is a day or two longer than the shift.
    earliest = old[-1].last_day + timedelta(days=1)
    return [
        new_term(year, term.name, max(first, earliest), last)
        for term, (first, last) in zip(old, days, strict=True)
    ]


def _name_year(first: date, last: date) -> str:
    return str(first.year) if first.year == last.year else f"{first.year}–{last:%y}"


async def save_terms(
    session: Session, terms: Sequence[SchoolTerm], *, loaded: Sequence[SchoolTerm] = ()
) -> None:
    """Add, change, delete or restore terms together, and wait until that has committed.

    Args:
        terms: The edited terms. A term that equals its version in `loaded` is not sent.
        loaded: The terms as they were before the user edited them.

    Raises:
        InvalidInputError: A term is incomplete, two overlap or have the same name, somebody else has changed
            one since it was loaded, or there is no quorum.
        CommandRejectedError: The user is not an administrator.
    """
    await settle_outbox(session)
    current = {term.id: term for term in await load_terms(session, deleted=True)}
    changed = [term for term in terms if term not in loaded and term != current.get(term.id)]
    for term in changed:
        _check_term(term)
        if term.id in current and current[term.id] not in loaded:
            raise InvalidInputError(
                _("Another administrator has just changed {term}.").format(term=current[term.id].full_name),
                hint=_("Close this form and open it again to see their changes."),
            )
    _check_together(list((current | {term.id: term for term in changed}).values()))
    if changed:
        await commit(session, await session.send(TermsSave(tuple(changed)), label=_("Terms")))


def _check_term(term: SchoolTerm) -> None:
    if not (term.name and term.year):
        raise InvalidInputError(_("Enter a name and a school year for every term."))
    if term.last < term.first:
        raise InvalidInputError(
            _("{term} ends before it starts.").format(term=term.full_name), hint=_("Correct its dates.")
        )


def _check_together(terms: list[SchoolTerm]) -> None:
    if overlap := find_overlap(terms):
        one, other = overlap
        raise InvalidInputError(
            _("{term} overlaps {other}.").format(term=one.full_name, other=other.full_name),
            hint=_("A term must end before the next one starts."),
        )
    names = [term.full_name for term in terms if not term.deleted]
    for name in names:
        if names.count(name) > 1:
            raise InvalidInputError(
                _("Two terms are called {term}.").format(term=name), hint=_("Rename one of them.")
            )


def shift_term(terms: Sequence[SchoolTerm], chosen: int | None, days: int) -> int | None:
    """Return the `GradeItemRule.term` for a copy whose dates are `days` later.

    The chosen term becomes the one that contains its middle day after the shift. If there is none, nothing is
    chosen for the copy.
    """
    if chosen == NO_TERM:
        return NO_TERM
    old = next((term for term in terms if term.id == chosen), None)
    if old is None:
        return None
    middle = (old.first + old.last) // 2 + days
    return next((term.id for term in terms if term.first <= middle <= term.last), None)


def shift_scheme_terms(scheme: GradingScheme, terms: Sequence[SchoolTerm], days: int) -> GradingScheme:
    """Return a grading scheme for a course copy that is `days` later, with its terms moved by `shift_term`.

    Term weights are dropped unless every weighted term maps to a different new term.
    """
    rules = tuple(replace(rule, term=shift_term(terms, rule.term, days)) for rule in scheme.rules)
    old = {term.id: weight for term in terms if (weight := scheme.term_weight(term.id)) is not None}
    new = {shift_term(terms, term, days): weight for term, weight in old.items()}
    weights = tuple(TermWeight(term, weight) for term, weight in new.items() if term)
    return replace(scheme, rules=rules, term_weights=weights if len(weights) == len(old) else ())
