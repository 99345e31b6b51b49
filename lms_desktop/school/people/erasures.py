"""Erasure marks, which tell content written before a person's erasure from content written after it.

A command can wait on an offline computer and commit after its person's data has been erased. Such content
must not reappear.

A person's *mark* is the log index of their latest erasure. Personal content carries a *stamp*: the newest
mark, of any person, that the writer's computer knew. For example, after an erasure at index 500, content
about that person with the stamp 320 is rejected. The stamp is a fencing token (Kleppmann, 2016), so no clock
is involved.
"""

from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import register_tables, require, select_int
from lms_desktop.school.schema import Database
from lms_desktop.wire import Count

ErasureStamp = Count
"""The log index of the newest erasure that a writer knew of when they wrote some content."""
Departure = Count
"""The log index at which a person's account was deactivated.

A command with this field is rejected if the account has been reactivated since. The value 0 skips that check.
"""

register_tables("""
CREATE TABLE IF NOT EXISTS school_erasure_marks (
    person INTEGER PRIMARY KEY,
    position INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_departures (
    person INTEGER PRIMARY KEY,
    position INTEGER NOT NULL,
    timestamp INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_scheduled_erasures (position INTEGER PRIMARY KEY);
""")


def erased_username(person: int) -> str:
    """Return the placeholder that replaces an erased person's username."""
    return f"former.{person}"


def require_not_returned(db: Database, person: int | None, departure: Departure) -> None:
    """Reject the command if the person has been reactivated since their deactivation at index `departure`.

    This applies even if they have left again. A `departure` of 0 skips the check.
    """
    if departure:
        sql = "SELECT count(*) FROM school_departures WHERE person = ? AND position = ?"
        require(select_int(db, sql, (person, departure)), Outcome.PERSON_RETURNED)


def set_erasure_mark(db: Database, person: int, index: int) -> None:
    """Record that the purge at log index `index` erased all of a person's content."""
    db.execute("INSERT OR REPLACE INTO school_erasure_marks VALUES (?, ?)", (person, index))


def erasure_mark(db: Database, person: int) -> int:
    """Return the log index at which a person's data was last erased, or 0.

    Content whose erasure stamp is lower was written before that erasure.
    """
    sql = "SELECT coalesce(max(position), 0) FROM school_erasure_marks WHERE person = ?"
    return select_int(db, sql, (person,))


def is_erased_leaver(db: Database, person: int) -> bool:
    """Return whether a person is deactivated, and their data has been erased since they left."""
    sql = "SELECT count(*) FROM school_departures WHERE person = ? AND position < ?"
    return bool(select_int(db, sql, (person, erasure_mark(db, person))))


def require_written_after_erasure(db: Database, person: int, stamp: int) -> None:
    """Reject the command if its content was written before the data of `person` was last erased.

    `stamp` is the log index of the newest erasure that the writer knew of.
    """
    require(stamp >= erasure_mark(db, person), Outcome.WRITTEN_BEFORE_ERASURE)


def schedule_erasure(db: Database, index: int) -> None:
    """Queue a log entry for an automatic purge by the leader.

    This is used for deleted scans, the drafts of erased items, and content that arrived too late to be
    listed in its person's erasure.
    """
    db.execute("INSERT OR IGNORE INTO school_scheduled_erasures VALUES (?)", (index,))


def scheduled_erasures(db: Database) -> list[int]:
    """Return, in ascending order, the indexes given to `schedule_erasure` that are not purged yet."""
    return [index for (index,) in db.execute("SELECT position FROM school_scheduled_erasures ORDER BY 1")]


class ErasureStampRow(Row):
    """The log index of the newest erasure of any person, or 0 if there has been none."""

    stamp: int


@query(remote=Remote(rows=Scope.NONE))
def get_erasure_stamp(db: Database) -> list[ErasureStampRow]:
    """Return one row with the log index of the newest erasure of any person, or 0.

    Apps attach it to personal content, to prove that the content was written after that erasure.
    """
    return [ErasureStampRow(select_int(db, "SELECT coalesce(max(position), 0) FROM school_erasure_marks"))]
