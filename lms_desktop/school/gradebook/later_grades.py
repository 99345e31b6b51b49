"""The grades that were released after their student's term grade was issued, and that nobody has seen to.

A teacher sees to one by issuing, correcting or keeping the term grade. A class teacher does so by signing the
card, because signing warns of it. The queries need no keys, so both teachers get the same answer.

Only apps can tell which term an item is in, because the grading scheme is not readable here. They first list
the items, and then the students of those that are in the term.
"""

from typing import Final

from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.gradebook.gradebook import ManualGrade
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
        SELECT d.course, d.student, d.slot AS term, k.recipient AS tutor_group, max(i.timestamp, coalesce((
            SELECT max(ci.timestamp) FROM school_records c CROSS JOIN school_items ci ON ci.item = c.item
            WHERE (c.course, c.type, c.assignment, c.student, c.slot)
                = (k.recipient, '{ReportCard.TYPE}', 0, d.student, d.slot)), 0)) AS seen_at
        FROM reports CROSS JOIN school_records d ON d.item = reports.item
        CROSS JOIN school_items i ON i.item = d.item
        CROSS JOIN school_item_recipients k ON k.item = d.item AND k.recipient IN (
            SELECT course FROM school_courses)
        WHERE {is_live_sql("i")} AND {is_current_report_sql("d")} AND {{where}}
    ), later AS (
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


class LaterGradeRow(Row):
    """A student whose term grade from the course `title` is older than a grade released at `released`.

    Attributes:
        is_own: The instructor teaches that course. Otherwise she is the teacher of the class `tutor_group`.
    """

    title: str
    is_own: bool
    tutor_group: int
    class_title: str
    student: int
    name: str
    released: int


@query
def list_later_grades(
    db: Database, person: int, course: int, term: int, items: Numbers
) -> list[LaterGradeRow]:
    """Return the students behind these rows of `list_later_items`, by name."""
    sql = f"""{_LATER_GRADES.replace("{where}", "d.course = :course AND d.slot = :term")}
        SELECT cr.title, l.course IN taught AS is_own, l.tutor_group, gr.title AS class_title, l.student,
            p.name, max(l.released) AS released
        FROM later l CROSS JOIN school_people p ON p.person = l.student
        CROSS JOIN school_courses c ON c.course = l.course
        CROSS JOIN school_revisions cr ON cr.revision = c.revision
        CROSS JOIN school_courses g ON g.course = l.tutor_group
        CROSS JOIN school_revisions gr ON gr.revision = g.revision
        WHERE l.item IN {id_list_sql(items)} GROUP BY l.student ORDER BY p.name, l.student"""
    return fetch_rows(LaterGradeRow, db.execute(sql, {"person": person, "course": course, "term": term}))
