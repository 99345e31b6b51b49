"""Finds the graded paper tests (scripts) that have been returned to a student, for their notifications."""

from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.schema import Database
from lms_desktop.school.years import CURRENT_COURSES


class UnreadScriptRow(Row):
    """A student's returned paper test, without its pages. ``title`` is the assignment's title.

    Attributes:
        is_corrected: The student has opened an earlier version.
    """

    item: int
    course: int
    course_title: str
    assignment: int
    title: str
    released_at: int
    is_corrected: bool


@query(remote=Remote("student", rows=Scope.COURSE | Scope.ASSIGNMENT))
def list_unread_scripts(db: Database, student: int) -> list[UnreadScriptRow]:
    """Return the graded paper tests whose newest released version the student has not opened.

    A script without pages, which records an absence, is left out.
    """
    sql = f"""
        SELECT u.*, r.title, c.title AS course_title, EXISTS (
            SELECT 1 FROM school_items i CROSS JOIN school_seen_records s ON s.item = i.item
            WHERE i.student = :student AND i.course = u.course AND i.assignment = u.assignment
                AND i.type = :type) AS is_corrected
        FROM (
            SELECT d.item, d.course, d.assignment, d.released_at, d.linked_bytes, max(d.position) AS position
            FROM school_items i CROSS JOIN school_records d ON d.item = i.item AND d.is_released
            WHERE i.student = :student AND i.course IN {CURRENT_COURSES.enrolments_sql(student)}
                AND i.type = :type GROUP BY d.assignment
        ) u
        CROSS JOIN school_assignments a ON a.assignment = u.assignment AND NOT a.archived
        CROSS JOIN school_courses k ON k.course = u.course AND NOT k.archived
        CROSS JOIN school_revisions r ON r.revision = a.revision
        CROSS JOIN school_revisions c ON c.revision = k.revision
        WHERE u.linked_bytes AND NOT EXISTS (SELECT 1 FROM school_seen_records s WHERE s.item = u.item)
        ORDER BY u.position"""
    return fetch_rows(UnreadScriptRow, db.execute(sql, {"student": student, "type": Script.TYPE}))
