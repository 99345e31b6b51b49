"""The periods in which a student belonged to a course or a class, which is the membership's *owner*.

Periods answer questions about a date: whether work was required, who is on a lesson's register, and who
reports on a term. They never decide who gets a key, which depends on the current enrolment alone. Staff can
therefore correct them (`school.cohorts.membership_dates`) without giving anyone access.
"""

from collections.abc import Iterable
from typing import Final

from lms_desktop.school.deadlines import NO_DUE_DATE, Absences
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import register_tables, select_int
from lms_desktop.school.schema import Database, Timestamp

OPEN: Final = NO_DUE_DATE
"""The end of a period that has not ended. Only a student's last period can be open."""


class MembershipPeriod(Row):
    """The time from ``joined_at`` up to, but not including, ``left_at``. Both are in Unix ms."""

    joined_at: Timestamp
    left_at: Timestamp = OPEN

    @property
    def is_open(self) -> bool:
        return self.left_at == OPEN


register_tables("""
CREATE TABLE IF NOT EXISTS school_memberships (
    owner INTEGER NOT NULL,
    student INTEGER NOT NULL,
    joined_at INTEGER NOT NULL,
    left_at INTEGER NOT NULL,
    PRIMARY KEY (owner, student, joined_at) ON CONFLICT REPLACE
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_memberships_student ON school_memberships (student);
CREATE TABLE IF NOT EXISTS school_first_rosters (
    owner INTEGER PRIMARY KEY,
    timestamp INTEGER NOT NULL
);
""")


def open_periods(db: Database, owner: int, students: Iterable[int], timestamp: int) -> None:
    """Start a period for each of these students who has no open one."""
    for student in students:
        if not any(period.is_open for period in list_membership_periods(db, owner, student)):
            db.execute(
                "INSERT INTO school_memberships VALUES (?, ?, ?, ?)", (owner, student, timestamp, OPEN)
            )
            db.execute("INSERT OR IGNORE INTO school_first_rosters VALUES (?, ?)", (owner, timestamp))


def close_periods(db: Database, owner: int, students: Iterable[int], timestamp: int) -> None:
    """End the open period of each of these students who has one."""
    sql = "UPDATE school_memberships SET left_at = ? WHERE owner = ? AND student = ? AND left_at = ?"
    db.executemany(sql, [(timestamp, owner, student, OPEN) for student in students])


def replace_periods(db: Database, owner: int, student: int, periods: Iterable[MembershipPeriod]) -> None:
    """Replace all of a student's periods in a course or class."""
    db.execute("DELETE FROM school_memberships WHERE owner = ? AND student = ?", (owner, student))
    rows = [(owner, student, period.joined_at, period.left_at) for period in periods]
    db.executemany("INSERT INTO school_memberships VALUES (?, ?, ?, ?)", rows)


def first_roster_time(db: Database, owner: int) -> int:
    """Return when the first student was added to a course or class (Unix ms), or 0 if none was.

    The app knows nothing about who belonged to it before then. Corrections do not move this time.
    """
    return select_int(db, "SELECT total(timestamp) FROM school_first_rosters WHERE owner = ?", (owner,))


def gaps_between(periods: Iterable[tuple[int, int]]) -> Absences:
    """Return the times outside these (joined_at, left_at) pairs, in order and starting at 0."""
    gaps = []
    start = 0
    for joined_at, left_at in sorted(periods):
        gaps.append((start, joined_at))
        start = left_at
    if start != OPEN:
        gaps.append((start, OPEN))
    return tuple(gaps)


PERIODS_JSON_SQL: Final = """(SELECT json_group_array(json_array(b.joined_at, b.left_at))
    FROM school_memberships b WHERE b.owner = e.course AND b.student = e.student)"""
"""An SQL expression: the periods of the enrolment aliased ``e``, as JSON for `gaps_between`."""


@query
def list_membership_periods(db: Database, owner: int, student: int) -> list[MembershipPeriod]:
    """Return a student's periods in a course or class, oldest first."""
    sql = "SELECT * FROM school_memberships WHERE owner = ? AND student = ? ORDER BY joined_at"
    return fetch_rows(MembershipPeriod, db.execute(sql, (owner, student)))
