"""The school's terms: the periods for which grades are totalled and reported."""

from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise
from typing import Annotated, Final

from lms_desktop.assessment.grading_scheme import Day
from lms_desktop.i18n import N_, _
from lms_desktop.school.deadlines import DaySpan
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import CommandContext, Effects, RuleResult, register_tables, require, rule
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range, single_line
from lms_desktop.school.years import SchoolYear, is_term_closed, list_years

MAX_TERMS: Final = 500
"""The maximum number of terms in all school years together, including deleted terms."""
MAX_TERMS_PER_SAVE: Final = 100
MAX_TERM_NAME_LENGTH: Final = 40

TermName = Annotated[str, single_line(MAX_TERM_NAME_LENGTH)]


class SchoolTerm(Row, DaySpan):
    """A term. Its days are in the school's time zone, and both `first` and `last` belong to it.

    Attributes:
        id: Chosen at random when it is added. It never changes.
        year: The name of its school year, such as "2026–27".
        deleted: A deleted term is kept, so that it can be restored with everything that refers to it.
    """

    id: Number
    year: TermName
    name: TermName
    first: Day
    last: Day
    deleted: bool = False

    @property
    def full_name(self) -> str:
        """The term's name, followed by its school year in parentheses."""
        return _("{term} ({year})").format(term=self.name, year=self.year)


class TermsSave(Command):
    """Atomically add terms, or replace those with the same IDs (administrators). Others stay as they are."""

    TRAITS = Trait.RESTORABLE

    terms: Annotated[tuple[SchoolTerm, ...], length_range(1, MAX_TERMS_PER_SAVE)]


register_tables("""
CREATE TABLE IF NOT EXISTS school_terms (
    id INTEGER PRIMARY KEY,
    year TEXT NOT NULL,
    name TEXT NOT NULL,
    first INTEGER NOT NULL,
    last INTEGER NOT NULL,
    deleted INTEGER NOT NULL
);
""")


@rule(TermsSave, 167, N_("{who} tried to change the terms."), N_("{who} changed the terms."))
def _apply_terms_save(db: Database, command: TermsSave, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    check_terms(db, command.terms, list_years(db))
    return RuleResult(store_terms(db, command.terms), Changes.SCHOOL | Changes.GRADES)


def check_terms(db: Database, changed: Sequence[SchoolTerm], years: Collection[SchoolYear]) -> None:
    """Reject the command unless the `changed` terms can be saved in a school that will have these `years`."""
    require(all(term.first <= term.last for term in changed), Outcome.INVALID)
    saved = {term.id: term for term in list_terms(db)}
    merged = saved | {term.id: term for term in changed}
    require(len(merged) <= MAX_TERMS, Outcome.TOO_MANY_TERMS)
    require(find_overlap(list(merged.values())) is None, Outcome.TERMS_OVERLAP)
    finished = {year.name for year in list_years(db) if year.finished}
    for term in changed:
        if term != saved.get(term.id):
            old_year = saved.get(term.id, term).year
            require(finished.isdisjoint((old_year, term.year)), Outcome.YEAR_FINISHED)
            require(not is_term_closed(db, term.id), Outcome.TERM_CLOSED)
    require(find_term_outside(years, merged.values()) is None, Outcome.TERM_OUTSIDE_YEAR)


def store_terms(db: Database, terms: Sequence[SchoolTerm]) -> Effects:
    """Write terms that have passed `check_terms`, and return their rows."""
    rows = tuple((term.id, term.year, term.name, term.first, term.last, term.deleted) for term in terms)
    db.executemany("INSERT OR REPLACE INTO school_terms VALUES (?, ?, ?, ?, ?, ?)", rows)
    return rows


def find_term_outside(years: Collection[SchoolYear], terms: Iterable[SchoolTerm]) -> SchoolTerm | None:
    """Return the first undeleted term that is not inside the year that it names."""
    by_name = {year.name: year for year in years}
    for term in terms:
        year = by_name.get(term.year)
        is_inside = year is not None and year.first <= term.first and term.last <= year.last
        if not (is_inside or term.deleted):
            return term
    return None


def find_overlap(terms: list[SchoolTerm]) -> tuple[SchoolTerm, SchoolTerm] | None:
    """Return the first two terms that share a day, ignoring deleted ones."""
    ordered = sorted((term for term in terms if not term.deleted), key=lambda term: term.first)
    return next(((one, other) for one, other in pairwise(ordered) if other.first <= one.last), None)


@query(remote=Remote(rows=Scope.NONE))
def list_terms(db: Database) -> list[SchoolTerm]:
    """Return the terms of all school years by first day, including deleted ones."""
    return fetch_rows(SchoolTerm, db.execute("SELECT * FROM school_terms ORDER BY first, id"))
