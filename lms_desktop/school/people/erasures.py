"""Erasure marks, which tell content written before a person's erasure from content written after it.

A person's mark is the log index of their latest erasure. Writers stamp personal content with the newest mark
that their computer has, so the stamp is a fencing token (Kleppmann, 2016) and no clock is involved. Erasures
from before rules version 2 leave no mark, because the apps of that time stamped nothing.
"""

from lms_desktop.school.queries import Row, query
from lms_desktop.school.remote import Remote
from lms_desktop.school.rules import register_tables, select_int
from lms_desktop.school.schema import Database

register_tables("""
CREATE TABLE IF NOT EXISTS school_erasure_marks (
    person INTEGER PRIMARY KEY,
    position INTEGER NOT NULL
);
""")


def set_erasure_mark(db: Database, person: int, index: int) -> None:
    """Record that the purge at log index `index` erased all of a person's content."""
    db.execute("INSERT OR REPLACE INTO school_erasure_marks VALUES (?, ?)", (person, index))


def erasure_mark(db: Database, person: int) -> int:
    """Return the log index of a person's latest erasure, or 0. Content with a lower stamp predates it."""
    sql = "SELECT coalesce(max(position), 0) FROM school_erasure_marks WHERE person = ?"
    return select_int(db, sql, (person,))


class ErasureStampRow(Row):
    """The newest erasure mark of anyone, or 0."""

    stamp: int


@query(remote=Remote())
def get_erasure_stamp(db: Database) -> list[ErasureStampRow]:
    """Return one row, with the stamp for personal content that is written now."""
    return [ErasureStampRow(select_int(db, "SELECT coalesce(max(position), 0) FROM school_erasure_marks"))]
