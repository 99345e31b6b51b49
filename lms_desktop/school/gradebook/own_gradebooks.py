"""The queries from which a student calculates their totals in several courses at once."""

from lms_desktop.school.gradebook.gradebook import (
    CourseScheme,
    LateDefaultRow,
    ManualColumn,
    list_manual_grades,
)
from lms_desktop.school.queries import fetch_rows, query
from lms_desktop.school.records import RecordRow, list_records
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.report_cards.term_reports import list_issued_grades
from lms_desktop.school.schema import Database
from lms_desktop.school.years import CourseScope


class OwnGradebookRow(LateDefaultRow):
    """A course in which a student has a line in the gradebook. A ``former`` student has left the course."""

    course: int
    former: bool


@query(remote=Remote("student", rows=Scope.COURSE))
def list_own_gradebooks(db: Database, student: int, scope: CourseScope) -> list[OwnGradebookRow]:
    """Return the courses that a student takes or took.

    From home, those that they have left are omitted, because their grading schemes are not available there.
    """
    sql = f"""
        SELECT d.*, NOT e.active AS former
        FROM school_enrolments e JOIN school_late_defaults d ON d.course = e.course
        WHERE e.student = ? AND {scope.sql("e.course")}"""
    return fetch_rows(OwnGradebookRow, db.execute(sql, (student,)))


@query(remote=Remote("student", rows=Scope.OWN_WORK))
def list_own_gradebook_records(db: Database, student: int, scope: CourseScope) -> list[RecordRow]:
    """Return the schemes and manual columns of a student's courses, and their manual and issued grades.

    Only released grades are included. A course's records of one type are in log order.
    """
    records = []
    for row in list_own_gradebooks(db, student, scope):
        records += list_records(db, CourseScheme.TYPE, student, row.course)
        records += list_records(db, ManualColumn.TYPE, student, row.course)
        records += [grade for grade in list_manual_grades(db, row.course, (student,)) if grade.is_released]
        records += list_issued_grades(db, row.course, (student,))
    return records
