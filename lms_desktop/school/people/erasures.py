"""Erasure marks, which tell content written before a person's erasure from content written after it.

A person's mark is the log index of their latest erasure. Writers stamp personal content with the newest mark
that their computer has, so the stamp is a fencing token (Kleppmann, 2016) and no clock is involved. Erasures
from before rules version 2 leave no mark, because the apps of that time stamped nothing.
"""

from typing import Annotated

from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row, query
from lms_desktop.school.remote import Remote
from lms_desktop.school.rules import register_tables, require, select_int
from lms_desktop.school.schema import Database
from lms_desktop.wire import Count, Since

ErasureStamp = Annotated[Count, Since(2)]
"""The result of `get_erasure_stamp` when content was written."""
Departure = Annotated[Count, Since(2)]
"""The log index of a person's deactivation, on which a command is conditional, or 0 for no condition."""

register_tables("""
CREATE TABLE IF NOT EXISTS school_erasure_marks (
    person INTEGER PRIMARY KEY,
    position INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_departures (
    person INTEGER PRIMARY KEY,
    position INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    has_unmarked_erasure INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_scheduled_erasures (position INTEGER PRIMARY KEY);
""")


def erased_username(person: int) -> str:
    """Return the placeholder that replaces an erased person's username."""
    return f"former.{person}"


def require_not_returned(db: Database, person: int | None, departure: Departure) -> None:
    """Reject a conditional command if the person has been reactivated since, even if they have left again."""
    if departure:
        sql = "SELECT count(*) FROM school_departures WHERE person = ? AND position = ?"
        require(select_int(db, sql, (person, departure)), Outcome.PERSON_RETURNED)


def set_erasure_mark(db: Database, person: int, index: int) -> None:
    """Record that the purge at log index `index` erased all of a person's content."""
    db.execute("INSERT OR REPLACE INTO school_erasure_marks VALUES (?, ?)", (person, index))


def note_unmarked_erasure(db: Database, person: int) -> None:
    """Remember an erasure under rules version 1, if its person has left, until they return."""
    db.execute("UPDATE school_departures SET has_unmarked_erasure = 1 WHERE person = ?", (person,))


def has_unmarked_erasure(db: Database, person: int) -> bool:
    """Return whether a leaver was erased under rules version 1. All their work must predate that."""
    sql = "SELECT count(*) FROM school_departures WHERE person = ? AND has_unmarked_erasure"
    return bool(select_int(db, sql, (person,)))


def erasure_mark(db: Database, person: int) -> int:
    """Return the log index of a person's latest erasure, or 0. Content with a lower stamp predates it."""
    sql = "SELECT coalesce(max(position), 0) FROM school_erasure_marks WHERE person = ?"
    return select_int(db, sql, (person,))


def require_written_after_erasure(db: Database, person: int, stamp: int) -> None:
    """Reject the command if its content about `person` has a stamp from before their erasure."""
    require(stamp >= erasure_mark(db, person), Outcome.WRITTEN_BEFORE_ERASURE)


def schedule_erasure(db: Database, index: int) -> None:
    """Let a machine purge a log entry that was deleted, or that predates an erasure that did not name it."""
    db.execute("INSERT OR IGNORE INTO school_scheduled_erasures VALUES (?)", (index,))


def scheduled_erasures(db: Database) -> list[int]:
    """Return, in ascending order, the indexes given to `schedule_erasure` that are not purged yet."""
    return [index for (index,) in db.execute("SELECT position FROM school_scheduled_erasures ORDER BY 1")]


class ErasureStampRow(Row):
    """The newest erasure mark of anyone, or 0."""

    stamp: int


@query(remote=Remote())
def get_erasure_stamp(db: Database) -> list[ErasureStampRow]:
    """Return one row, with the stamp for personal content that is written now."""
    return [ErasureStampRow(select_int(db, "SELECT coalesce(max(position), 0) FROM school_erasure_marks"))]
