"""Which revision of a material, assignment or announcement each person has read.

An item is unread again once its content differs from that of the revision that the person read. Comparing
content, and not revision IDs, means that an edit which is undone notifies nobody.

Under rules version 1, the marks of assignments and announcements name no revision. Such a mark stands for
the current revision, until the first edit under a later version pins it to the revision that is replaced.
"""

from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.rules import CommandContext, active_rules_version, register_tables, require_row
from lms_desktop.school.schema import Database

register_tables("""
CREATE TABLE IF NOT EXISTS school_read_marks (
    item INTEGER NOT NULL,
    person INTEGER NOT NULL,
    revision INTEGER,
    timestamp INTEGER, -- NULL if rules version 1 did not record it
    PRIMARY KEY (item, person)
) WITHOUT ROWID;
""")


def has_read_sql(mark: str, current: str) -> str:
    """Return an SQL condition that is true if a person has read an item as it is now, and otherwise false.

    Args:
        mark: The alias of the person's row in ``school_read_marks``, which an outer join may leave empty.
        current: The alias of the item's current row in ``school_revisions``.
    """
    return f"""({mark}.item NOT NULL AND ({mark}.revision IS NULL OR {mark}.revision = {current}.revision
        OR {current}.content = (
            SELECT shown.content FROM school_revisions shown WHERE shown.revision = {mark}.revision)))"""


def mark_read(db: Database, item: int, revision: int, ctx: CommandContext) -> None:
    """Record that the command's author has read a revision of an item.

    Raises:
        RuleViolationError: It is not a revision of this item.
    """
    sql = "SELECT 1 FROM school_revisions WHERE revision = ? AND item = ?"
    require_row(db, Outcome.UNKNOWN_REVISION, sql, (revision, item))
    sql = "INSERT OR REPLACE INTO school_read_marks VALUES (?, ?, ?, ?)"
    db.execute(sql, (item, ctx.author, revision, ctx.timestamp))


def mark_first_reading(db: Database, item: int, person: int, timestamp: int | None) -> None:
    """Record a mark that names no revision, unless the person already has one for this item."""
    db.execute("INSERT OR IGNORE INTO school_read_marks VALUES (?, ?, NULL, ?)", (item, person, timestamp))


def pin_read_marks(db: Database, item: int, revision: int) -> None:
    """Give an item's marks that name no revision the one that an edit is about to replace.

    Under rules version 1 this does nothing, because the readers could not mark the new revision as read.
    """
    if active_rules_version(db) >= 2:
        sql = "UPDATE school_read_marks SET revision = ? WHERE item = ? AND revision IS NULL"
        db.execute(sql, (revision, item))
