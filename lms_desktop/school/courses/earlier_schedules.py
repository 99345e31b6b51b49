"""Finds the scheduled drafts that a release before 0.6.0 may have saved, without checking their files."""

from typing import Final

from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import active_rules_version
from lms_desktop.school.schema import Database

_CHECKING_VERSION: Final = 3
"""From this rules version on, every app checks the files that it schedules for hidden content."""
_IS_EARLIER: Final = f"""
    (:active < {_CHECKING_VERSION} OR d.position < (
        SELECT position FROM school_audit
        WHERE kind = {RulesUpgrade.KIND} AND code = 0 AND count = {_CHECKING_VERSION}
            AND position > (SELECT min(position) FROM school_drafts WHERE scheduled_at IS NOT NULL)))"""


class ScheduledDraftRow(Row):
    """The IDs of a scheduled draft and of its course."""

    course: int
    draft: int


@query
def list_earlier_schedules(db: Database, person: int) -> list[ScheduledDraftRow]:
    """Return such drafts in an instructor's active courses."""
    sql = f"""
        SELECT d.course, d.draft FROM school_staff s
        JOIN school_courses c ON c.course = s.course AND NOT c.archived
        JOIN school_drafts d ON d.course = s.course AND d.scheduled_at IS NOT NULL
        WHERE s.person = :person AND s."group" = 0 AND {_IS_EARLIER}
        ORDER BY d.scheduled_at"""
    cursor = db.execute(sql, {"person": person, "active": active_rules_version(db)})
    return fetch_rows(ScheduledDraftRow, cursor)


def is_earlier_schedule(db: Database, draft: int) -> bool:
    """Return whether a scheduled draft is such a draft."""
    sql = f"SELECT 1 FROM school_drafts d WHERE d.draft = :draft AND {_IS_EARLIER}"
    return db.execute(sql, {"draft": draft, "active": active_rules_version(db)}).fetchone() is not None
