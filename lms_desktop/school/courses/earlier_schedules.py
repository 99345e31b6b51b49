"""Finds the files that a release before 0.7.0 may have scheduled or published with hidden content.

Release 0.6.0 looked for only some kinds of it, and earlier ones for none.
"""

from typing import Final

from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import active_rules_version
from lms_desktop.school.schema import Database

_CHECKING_VERSION: Final = 4
"""From this rules version on, apps check the files that they schedule or publish for all hidden content."""
_IS_EARLIER: Final = f"""
    (:active < {_CHECKING_VERSION} OR d.position < (
        SELECT position FROM school_audit
        WHERE kind = {RulesUpgrade.KIND} AND code = 0 AND count = {_CHECKING_VERSION}
            AND position > (SELECT min(position) FROM school_drafts WHERE scheduled_at IS NOT NULL)))"""


class ScheduledDraftRow(Row):
    """The IDs of a scheduled draft and of its course."""

    course: int
    draft: int


class PublishedFilesRow(Row):
    """The IDs of a material or an assignment and of its course, and the manifest hash of its files."""

    course: int
    item: int
    manifest: bytes


@query
def list_earlier_files(db: Database, person: int) -> list[PublishedFilesRow]:
    """Return the items of an instructor's active courses that have ever had such files, and which those are.

    An item's later revisions can still have them.
    """
    sql = f"""
        WITH taught AS (
            SELECT s.course FROM school_staff s JOIN school_courses c ON c.course = s.course
            WHERE s.person = :person AND s."group" = 0 AND NOT c.archived),
        items AS (
            SELECT course, material AS item FROM school_materials WHERE course IN taught
            UNION ALL SELECT course, assignment FROM school_assignments WHERE course IN taught)
        SELECT DISTINCT i.course, i.item, r.manifest FROM items i JOIN school_revisions r ON r.item = i.item
        WHERE r.manifest IS NOT NULL AND (:active < {_CHECKING_VERSION} OR r.position < (
            SELECT position FROM school_audit
            WHERE kind = {RulesUpgrade.KIND} AND code = 0 AND count = {_CHECKING_VERSION}
            ORDER BY position DESC))"""
    cursor = db.execute(sql, {"person": person, "active": active_rules_version(db)})
    return fetch_rows(PublishedFilesRow, cursor)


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
