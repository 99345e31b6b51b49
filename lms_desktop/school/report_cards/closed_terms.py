"""Closed terms, whose issued grades change only through a correction or an erasure.

The administrator who closes a term cannot read its totals, so closing only sets a mark, and the reports that
teachers have issued become the record. A correction is a type of its own, which tells it from a report that
was written offline. A term that has ended cannot be reopened, because that would allow unnamed changes.

See docs/design/grades.md#term-reports.
"""

from collections.abc import Iterable
from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import PersonRename, require_administrator
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    register_tables,
    require,
    require_row,
    rule,
)
from lms_desktop.school.schema import ERASED_TEXT, Command, Database, Number, Numbers, Trait, length_range
from lms_desktop.school.years import (
    course_in_year_sql,
    is_term_closed,
    is_year_finished,
    utc_day,
    year_of_term,
)

MAX_TERMS_PER_CLOSING: Final = 500


class TermClose(Command):
    """Close terms (administrators). Once their last day has passed, that cannot be undone."""

    TRAITS = Trait.RESTORABLE

    terms: Annotated[tuple[Number, ...], length_range(1, MAX_TERMS_PER_CLOSING)]


class TermReopen(Command):
    """Reopen a term that was closed early, and has still not ended (administrators)."""

    term: Number


register_tables("""
CREATE TABLE IF NOT EXISTS school_closed_terms (
    term INTEGER PRIMARY KEY,
    position INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    reopens_with_year INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_closed_rosters ( -- who had ever taken the year's courses at the closing
    term INTEGER NOT NULL,
    course INTEGER NOT NULL,
    student INTEGER NOT NULL,
    PRIMARY KEY (term, course, student)
) WITHOUT ROWID;
""")


@rule(TermClose, 780, N_("{who} tried to close a term."), N_("{who} closed “{subject}”."))
def _apply_term_close(db: Database, command: TermClose, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    sql = "SELECT name || ' ' || year FROM school_terms WHERE id = ? AND NOT deleted"
    names = [require_row(db, Outcome.INVALID, sql, (term_id,))[0] for term_id in command.terms]
    mark_closed(db, command.terms, ctx)
    db.execute(
        f"UPDATE school_closed_terms SET reopens_with_year = 0 WHERE term IN {id_list_sql(command.terms)}"
    )
    return RuleResult(command.terms, Changes.SCHOOL | Changes.GRADES, subject=", ".join(names))


def mark_closed(db: Database, term_ids: Iterable[int], ctx: CommandContext) -> None:
    """Close those of these terms that are still open."""
    roster_sql = f"""INSERT INTO school_closed_rosters SELECT :term, e.course, e.student
        FROM school_courses c CROSS JOIN school_enrolments e ON e.course = c.course
        WHERE {course_in_year_sql("c.course", ":year")}"""
    for term_id in term_ids:
        if not is_term_closed(db, term_id):
            db.execute(
                "INSERT INTO school_closed_terms VALUES (?, ?, ?, 0)", (term_id, ctx.index, ctx.timestamp)
            )
            db.execute(roster_sql, {"term": term_id, "year": year_of_term(db, term_id)})


@rule(TermReopen, 902, N_("{who} tried to reopen a term."), N_("{who} reopened “{subject}”."))
def _apply_term_reopen(db: Database, command: TermReopen, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    sql = "SELECT name || ' ' || year, last FROM school_terms WHERE id = ?"
    name, last = require_row(db, Outcome.INVALID, sql, (command.term,))
    require(utc_day(ctx.timestamp) <= last, Outcome.TERM_ENDED)
    require(not is_year_finished(db, year_of_term(db, command.term)), Outcome.YEAR_FINISHED)
    _reopen(db, command.term)
    return RuleResult((command.term,), Changes.SCHOOL | Changes.GRADES, subject=name)


def _reopen(db: Database, term_id: int) -> None:
    db.execute("DELETE FROM school_closed_rosters WHERE term = ?", (term_id,))
    db.execute("DELETE FROM school_closed_terms WHERE term = ?", (term_id,))


def close_with_year(db: Database, year_name: str, ctx: CommandContext) -> None:
    """Close a year's terms that have begun. A running term is closed only until `reopen_with_year`."""
    today = utc_day(ctx.timestamp)
    sql = "SELECT id, last FROM school_terms WHERE year = ? AND first <= ? AND NOT deleted"
    for term_id, last in db.execute(sql, (year_name, today)).fetchall():
        if not is_term_closed(db, term_id):
            mark_closed(db, [term_id], ctx)
            db.execute(
                "UPDATE school_closed_terms SET reopens_with_year = ? WHERE term = ?",
                (today <= last, term_id),
            )


def reopen_with_year(db: Database, year_name: str) -> None:
    """Reopen the term that was running when this year was finished."""
    sql = """SELECT id FROM school_terms JOIN school_closed_terms ON term = id
        WHERE year = ? AND reopens_with_year"""
    for (term_id,) in db.execute(sql, (year_name,)).fetchall():
        _reopen(db, term_id)


def was_enrolled_at_closing(db: Database, term_id: int, course_id: int, student: int) -> bool:
    """Return whether a student had taken a course of the term's year by the time that the term was closed.

    Membership dates cannot answer this, because staff can backdate them.
    """
    sql = "SELECT 1 FROM school_closed_rosters WHERE term = ? AND course = ? AND student = ?"
    return db.execute(sql, (term_id, course_id, student)).fetchone() is not None


class ClosedTermRow(Row):
    """A closed term, and when it was closed."""

    term: int
    timestamp: int


@query(remote=Remote(rows=Scope.NONE))
def list_closed_terms(db: Database) -> list[ClosedTermRow]:
    """Return the closed terms of all school years."""
    return fetch_rows(ClosedTermRow, db.execute("SELECT * FROM school_closed_terms ORDER BY term"))


class ClosingNameRow(Row):
    """The name that a person or course (``owner``) had when a term was closed."""

    owner: int
    name: str


@query
def list_names_at_closing(db: Database, term_id: int, owners: Numbers) -> list[ClosingNameRow]:
    """Return what people and courses were called when a term was closed. An open term gives no rows.

    Erased names are left out, as are people who have not been renamed since.
    """
    # A renaming's audit entry has the previous name. SQLite takes bare columns from the min() or max() row.
    sql = f"""
        SELECT owner, name FROM (
            SELECT a.person AS owner, a.subject AS name, min(a.position)
            FROM school_closed_terms t CROSS JOIN school_audit a
            WHERE t.term = :term AND a.person IN {id_list_sql(owners)}
                AND a.kind = :rename AND a.code = 0 AND a.position > t.position GROUP BY a.person
            UNION ALL
            SELECT r.item, r.title, max(r.position) FROM school_closed_terms t CROSS JOIN school_revisions r
            WHERE t.term = :term AND r.item IN {id_list_sql(owners)}
                AND NOT r.conflicting AND r.position < t.position GROUP BY r.item)
        WHERE name NOT IN ('', :erased)"""
    arguments = {"term": term_id, "rename": PersonRename.KIND, "erased": ERASED_TEXT}
    return fetch_rows(ClosingNameRow, db.execute(sql, arguments))
