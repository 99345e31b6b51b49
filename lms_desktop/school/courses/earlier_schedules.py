"""Finds the scheduled drafts that an earlier release may have saved."""

from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import active_rules_version
from lms_desktop.school.schema import Database


class ScheduledDraftRow(Row):
    """The IDs of a scheduled draft and of its course."""

    course: int
    draft: int


@query
def list_scheduled_before_version(db: Database, person: int, version: int) -> list[ScheduledDraftRow]:
    """Return the scheduled drafts of an instructor's active courses that predate a rules version."""
    sql = """
        SELECT d.course, d.draft FROM school_staff s
        JOIN school_courses c ON c.course = s.course AND NOT c.archived
        JOIN school_drafts d ON d.course = s.course AND d.scheduled_at IS NOT NULL
        WHERE s.person = :person AND s."group" = 0 AND (:active < :version OR d.position < (
            SELECT position FROM school_audit WHERE kind = :kind AND code = 0 AND count = :version
                AND position > (SELECT min(position) FROM school_drafts WHERE scheduled_at IS NOT NULL)))
        ORDER BY d.scheduled_at"""
    params = {
        "person": person,
        "version": version,
        "active": active_rules_version(db),
        "kind": RulesUpgrade.KIND,
    }
    return fetch_rows(ScheduledDraftRow, db.execute(sql, params))
