"""Checks the quotas on a student's files without adding up years of work for each new file.

Submissions, feedback files, attached blobs and linked blobs have separate quotas. `school_declared_bytes` has
the total of all sizes that were ever stored for a student, and is never reduced. It is therefore an upper
bound on each of them, and the exact usage is needed only if that bound would exceed the quota.
"""

from lms_desktop.school import limits
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.rules import register_tables, require, select_int
from lms_desktop.school.schema import Database

register_tables("""
CREATE TABLE IF NOT EXISTS school_declared_bytes (student INTEGER PRIMARY KEY, total INTEGER NOT NULL);
""")


def add_declared_bytes(db: Database, student: int, size: int) -> None:
    """Count `size` bytes for a student. Every rule that stores a size under a quota must call this."""
    if size:
        sql = "INSERT INTO school_declared_bytes VALUES (?, ?) ON CONFLICT DO UPDATE SET total = total + ?"
        db.execute(sql, (student, size, size))


def is_charged_sql(alias: str) -> str:
    """Return an SQL condition: the row with this alias counts, because its author has not been reset since.

    A reset thus gives back what a stolen key used up. A passphrase change does not: anyone can make one.
    """
    return f"""EXISTS (SELECT 1 FROM school_people payer
        CROSS JOIN school_principals signer ON signer.number = payer.person AND signer.public NOT NULL
        CROSS JOIN school_person_keys oldest ON oldest.person = payer.person AND oldest.key = payer.first_key
        WHERE payer.person = {alias}.author AND oldest.timestamp <= {alias}.timestamp)"""


def require_quota(db: Database, student: int, size: int, usage_sql: str, *values: int) -> None:
    """Reject the command unless `size` more bytes fit in one of a student's quotas.

    Args:
        usage_sql: Selects the bytes in use. Its parameters are `student`, followed by `values`.
    """
    allowed_usage = limits.STUDENT_QUOTA_BYTES - size
    row = db.execute("SELECT total FROM school_declared_bytes WHERE student = ?", (student,)).fetchone()
    upper_bound = 0 if row is None else row[0]
    if upper_bound > allowed_usage:
        require(select_int(db, usage_sql, (student, *values)) <= allowed_usage, Outcome.QUOTA_EXCEEDED)
