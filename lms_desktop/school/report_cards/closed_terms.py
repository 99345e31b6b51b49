"""Closed terms, whose issued grades change only through a correction or an erasure (ADR 0073)."""

from collections.abc import Iterable
from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import PersonRename, require_administrator
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require_row, rule
from lms_desktop.school.schema import ERASED_TEXT, Command, Database, Number, Numbers, Trait, length_range

MAX_TERMS_PER_CLOSING: Final = 500


class TermClose(Command):
    """Close terms for good (administrators). Those that are already closed are skipped."""

    TRAITS = Trait.RESTORABLE

    terms: Annotated[tuple[Number, ...], length_range(1, MAX_TERMS_PER_CLOSING)]


register_tables("""
CREATE TABLE IF NOT EXISTS school_closed_terms (
    term INTEGER PRIMARY KEY,
    position INTEGER NOT NULL,
    timestamp INTEGER NOT NULL
);
""")


@rule(TermClose, 780, N_("{who} tried to close a term."), N_("{who} closed “{subject}”."))
def _apply_term_close(db: Database, command: TermClose, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    sql = "SELECT name || ' ' || year FROM school_terms WHERE id = ? AND NOT deleted"
    names = [require_row(db, Outcome.INVALID, sql, (term_id,))[0] for term_id in command.terms]
    mark_closed(db, command.terms, ctx)
    return RuleResult(command.terms, Changes.SCHOOL | Changes.GRADES, subject=", ".join(names))


def mark_closed(db: Database, term_ids: Iterable[int], ctx: CommandContext) -> None:
    """Close those of these terms that are still open."""
    rows = [(term_id, ctx.index, ctx.timestamp) for term_id in term_ids]
    db.executemany("INSERT OR IGNORE INTO school_closed_terms VALUES (?, ?, ?)", rows)


def is_term_closed(db: Database, term_id: int) -> bool:
    """Return whether an administrator has closed a term. Its dates alone never close it."""
    return db.execute("SELECT 1 FROM school_closed_terms WHERE term = ?", (term_id,)).fetchone() is not None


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
