"""The grades and edits that came after a student's term grade was issued, and that nobody has seen to.

A teacher sees to one by issuing, correcting or keeping the term grade. A class teacher does so by signing the
card, because signing warns of it. The queries need no keys, so both teachers get the same answer.

Only apps can tell which term an item is in, because the grading scheme is not readable here. They first list
the items, and then the students of those that are in the term.
"""

from typing import Final

from lms_desktop.school.courses.assignments import AssignmentArchive
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.gradebook.gradebook import CourseScheme, ManualColumn, ManualGrade
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.term_reports import REPORT_TYPES_SQL, is_current_report_sql
from lms_desktop.school.schema import Database, Numbers
from lms_desktop.school.years import CURRENT_COURSES

_LATER_GRADES: Final = f"""
    WITH taught AS (
        SELECT s.course FROM school_staff s
        WHERE s.person = :person AND s."group" = 0 AND {CURRENT_COURSES.sql("s.course")}
    ), reports AS (
        SELECT d.item FROM taught CROSS JOIN school_records d
            ON d.course = taught.course AND d.type IN {REPORT_TYPES_SQL}
        UNION SELECT k.item FROM taught CROSS JOIN school_item_recipients k ON k.recipient = taught.course
    ), issued AS MATERIALIZED (
        SELECT d.course, d.student, d.slot AS term, k.recipient AS tutor_group, i.timestamp AS issued_at,
        max(i.timestamp, coalesce((
            SELECT max(ci.timestamp) FROM school_records c CROSS JOIN school_items ci ON ci.item = c.item
            WHERE (c.course, c.type, c.assignment, c.student, c.slot)
                = (k.recipient, '{ReportCard.TYPE}', 0, d.student, d.slot)), 0)) AS seen_at
        FROM reports CROSS JOIN school_records d ON d.item = reports.item
        CROSS JOIN school_items i ON i.item = d.item
        CROSS JOIN school_item_recipients k ON k.item = d.item AND k.recipient IN (
            SELECT course FROM school_courses)
        WHERE {is_live_sql("i")} AND {is_current_report_sql("d")} AND {{where}}
    ), later AS MATERIALIZED (
        SELECT u.*, a.stable_id AS item, r.due, r.zone, g.released FROM issued u
        CROSS JOIN school_assignments a ON a.course = u.course AND NOT a.archived
        CROSS JOIN school_submission_status t ON t.student = u.student AND t.assignment = a.assignment
        CROSS JOIN school_grades g ON g.grade = t.released AND g.released > u.seen_at
        CROSS JOIN school_revisions r ON r.revision = a.revision
        UNION ALL SELECT u.*, m.slot, NULL, NULL, m.released_at FROM issued u
        CROSS JOIN school_records m ON (m.course, m.type, m.assignment, m.student)
            = (u.course, '{ManualGrade.TYPE}', 0, u.student)
        WHERE m.released_at > u.seen_at
    )"""


class LaterItemRow(Row):
    """A gradebook column with a grade that is newer than its student's term grade for `term`.

    The column may be in another term. `due` and `zone` are None if its grades are entered by hand.
    """

    course: int
    term: int
    item: int
    due: int | None
    zone: str | None


@query
def list_later_items(db: Database, person: int) -> list[LaterItemRow]:
    """Return those of the current courses that an instructor teaches, or that report to her classes."""
    sql = f"""{_LATER_GRADES.replace("{where}", "TRUE")}
        SELECT DISTINCT course, term, item, due, zone FROM later ORDER BY course, term, item"""
    return fetch_rows(LaterItemRow, db.execute(sql, {"person": person}))


class IssuedTermRow(Row):
    """A term for which a course has issued grades, the oldest of them at `issued_at`."""

    course: int
    term: int
    is_own: bool
    issued_at: int
    closed_at: int | None


@query
def list_issued_terms(db: Database, person: int) -> list[IssuedTermRow]:
    """Return those of the same courses as `list_later_items`, by course."""
    sql = f"""{_LATER_GRADES.replace("{where}", "TRUE")}
        SELECT u.course, u.term, u.course IN taught AS is_own, min(u.issued_at) AS issued_at,
            c.timestamp AS closed_at
        FROM issued u LEFT JOIN school_closed_terms c ON c.term = u.term
        GROUP BY u.course, u.term ORDER BY u.course, u.term"""
    return fetch_rows(IssuedTermRow, db.execute(sql, {"person": person}))


class ItemDateRow(Row):
    """A gradebook column. `assignment`, `due` and `zone` are None if its grades are entered by hand."""

    item: int
    assignment: int | None
    due: int | None
    zone: str | None
    has_grades: bool


@query
def list_item_dates(db: Database, course: int) -> list[ItemDateRow]:
    """Return a course's assignments, even archived ones, and its manual columns that have released grades."""
    sql = f"""
        SELECT a.stable_id AS item, a.assignment, r.due, r.zone, EXISTS (
            SELECT 1 FROM school_submission_status t WHERE t.assignment = a.assignment AND t.released NOT NULL
        ) AS has_grades
        FROM school_assignments a CROSS JOIN school_revisions r ON r.revision = a.revision
        WHERE a.course = :course
        UNION ALL SELECT DISTINCT slot, NULL, NULL, NULL, TRUE FROM school_records
        WHERE course = :course AND type = '{ManualGrade.TYPE}' AND is_released"""
    return fetch_rows(ItemDateRow, db.execute(sql, {"course": course}))


class AssignmentEditRow(Row):
    """An edit of how an assignment counts, or its archiving. `due` and `zone` are from before the edit."""

    item: int
    due: int | None
    zone: str | None
    timestamp: int


@query
def list_assignment_edits(db: Database, course: int, since: int) -> list[AssignmentEditRow]:
    """Return those that a course has had after `since` (Unix ms)."""
    sql = """
        WITH revisions AS (
            SELECT a.stable_id, r.* FROM school_assignments a
            CROSS JOIN school_revisions r ON r.item = a.assignment WHERE a.course = :course
        )
        SELECT r.stable_id AS item, o.due, o.zone, r.timestamp
        FROM revisions r CROSS JOIN school_revisions o ON o.revision = r.replaces
        WHERE r.timestamp > :since AND NOT r.conflicting
            AND (r.points, r.scale, r.grading, r.due, r.selected_only)
                IS NOT (o.points, o.scale, o.grading, o.due, o.selected_only)
        UNION ALL SELECT r.stable_id, r.due, r.zone, u.timestamp
        FROM revisions r CROSS JOIN school_audit u ON u.subject_index = r.position
        WHERE u.timestamp > :since AND u.kind = :archive AND u.code = 0"""
    arguments = {"course": course, "since": since, "archive": AssignmentArchive.KIND}
    return fetch_rows(AssignmentEditRow, db.execute(sql, arguments))


class LaterOverrideRow(Row):
    """When an assignment last got an extension or exemption, for a student whom only its staff can name."""

    assignment: int
    timestamp: int


@query
def list_later_overrides(db: Database, course: int, term: int) -> list[LaterOverrideRow]:
    """Return those that are newer than every grade that a course has issued for a term."""
    sql = f"""
        SELECT assignment, max(timestamp) AS timestamp FROM school_overrides
        WHERE course = :course AND timestamp > (
            SELECT max(i.timestamp) FROM school_records d CROSS JOIN school_items i ON i.item = d.item
            WHERE d.course = :course AND d.type IN {REPORT_TYPES_SQL} AND d.slot = :term)
        GROUP BY assignment"""
    return fetch_rows(LaterOverrideRow, db.execute(sql, {"course": course, "term": term}))


class EditTimeRow(Row):
    """When a version of a record was written, which on a laptop can be long before it arrived."""

    item: int
    edited_at: int


@query
def list_setting_times(db: Database, course: int) -> list[EditTimeRow]:
    """Return those of a course's grading scheme and manual columns."""
    sql = "SELECT item, edited_at FROM school_records WHERE course = ? AND type IN (?, ?)"
    return fetch_rows(EditTimeRow, db.execute(sql, (course, CourseScheme.TYPE, ManualColumn.TYPE)))


class LaterGradeRow(Row):
    """A student who has a term grade from the course `title`.

    Attributes:
        is_own: The instructor teaches that course. Otherwise she is the teacher of the class `tutor_group`.
        seen_at: When the term grade was issued or the card was signed, whichever is later.
        changed_at: When one of the student's grades was last released after that, or 0.
    """

    title: str
    is_own: bool
    tutor_group: int
    class_title: str
    student: int
    name: str
    issued_at: int
    seen_at: int
    changed_at: int


@query
def list_later_grades(
    db: Database, person: int, course: int, term: int, items: Numbers
) -> list[LaterGradeRow]:
    """Return the students who have a term grade, by name. Only the grades of `items` count as changes."""
    sql = f"""{_LATER_GRADES.replace("{where}", "d.course = :course AND d.slot = :term")}
        SELECT cr.title, u.course IN taught AS is_own, u.tutor_group, gr.title AS class_title, u.student,
            p.name, u.issued_at, u.seen_at, coalesce(max(l.released), 0) AS changed_at
        FROM issued u CROSS JOIN school_people p ON p.person = u.student
        CROSS JOIN school_courses c ON c.course = u.course
        CROSS JOIN school_revisions cr ON cr.revision = c.revision
        CROSS JOIN school_courses g ON g.course = u.tutor_group
        CROSS JOIN school_revisions gr ON gr.revision = g.revision
        LEFT JOIN later l ON l.student = u.student AND l.item IN {id_list_sql(items)}
        GROUP BY u.student ORDER BY p.name, u.student"""
    return fetch_rows(LaterGradeRow, db.execute(sql, {"person": person, "course": course, "term": term}))
