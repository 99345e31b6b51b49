"""School years, and the year to which each term, class and course belongs.

A term and a class belong to one year, and a course to one or more. The year ID 0 means no year: a school
without terms has no years.

Only this module decides whether something is finished. That depends on a stored flag and never on the date,
so a wrong clock cannot freeze or reopen a year. The commands are in `school.gradebook.calendar`.

Years are stored, and not inferred from due dates, so that preparing the next year cannot change the last one.
Rules take an entry's date in UTC, so that all nodes agree on the current year.
"""

from collections.abc import Sequence
from typing import Annotated, Any, Final

from lms_desktop.assessment.grading_scheme import MAX_HOLIDAYS, Day, Holiday
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import DAY, DaySpan
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import register_tables, require, require_no_row, require_row, select_int
from lms_desktop.school.schema import Database, Number, length_range, single_line
from lms_desktop.wire import Count, Record

MAX_YEARS: Final = 500
MAX_YEAR_NAME_LENGTH: Final = 40
UNIX_EPOCH_ORDINAL: Final = 719_163

YearIds = Annotated[tuple[Number, ...], length_range(0, MAX_YEARS)]


class SchoolYear(Row, DaySpan):
    """A school year. It contains its terms, and shares no day with another year.

    Attributes:
        id: Chosen at random when the year is added. It never changes.
        name: Such as "2026–27". It is unique, and is the `SchoolTerm.year` of the year's terms.
        finished: Its dates, terms, holidays and classes can no longer change.
    """

    id: Number
    name: Annotated[str, single_line(MAX_YEAR_NAME_LENGTH)]
    first: Day
    last: Day
    holidays: Annotated[tuple[Holiday, ...], length_range(0, MAX_HOLIDAYS)] = ()
    finished: bool = False

    @property
    def label(self) -> str:
        """The year's name, with a note if it is finished."""
        return _("{year} (finished)").format(year=self.name) if self.finished else self.name


register_tables("""
CREATE TABLE IF NOT EXISTS school_years (
    id INTEGER PRIMARY KEY,
    name TEXT NOT NULL,
    first INTEGER NOT NULL,
    last INTEGER NOT NULL,
    finished INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_holidays (
    year INTEGER NOT NULL,
    first INTEGER NOT NULL,
    last INTEGER NOT NULL,
    PRIMARY KEY (year, first, last)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_course_years (
    course INTEGER NOT NULL,
    year INTEGER NOT NULL,
    PRIMARY KEY (course, year)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_cohort_years (
    cohort INTEGER PRIMARY KEY,
    year INTEGER NOT NULL
);
""")


@query(remote=Remote(rows=Scope.NONE))
def list_years(db: Database) -> list[SchoolYear]:
    """Return all school years in date order."""

    def holidays(row: dict[str, Any]) -> dict[str, Any]:
        sql = "SELECT first, last FROM school_holidays WHERE year = ? ORDER BY first, last"
        return {"holidays": tuple(Holiday(*days) for days in db.execute(sql, (row["id"],)))}

    return fetch_rows(SchoolYear, db.execute("SELECT * FROM school_years ORDER BY first"), holidays)


def current_year(years: Sequence[SchoolYear], today: int) -> SchoolYear | None:
    """Return the year to which new classes and courses belong unless the user chooses another.

    This is the first unfinished year that has not ended, or else the last unfinished year. `years` must be in
    date order, and `today` is an ordinal like their days.
    """
    unfinished = [year for year in years if not year.finished]
    if not unfinished:
        return None
    return next((year for year in unfinished if today <= year.last), unfinished[-1])


def with_year(text: str, year_name: str) -> str:
    """Append the name of a year, unless it is empty, to a title or a heading."""
    return _("{title} ({year})").format(title=text, year=year_name) if year_name else text


def utc_day(timestamp: int) -> int:
    """Return a log entry's day as an ordinal. Rules use UTC, because machines' time zone data can differ."""
    return UNIX_EPOCH_ORDINAL + timestamp // DAY


def resolve_year(db: Database, year_id: int, timestamp: int) -> int:
    """Return the year of a new class or course: `year_id`, which must be open, or else the current year."""
    if year_id:
        require_open_year(db, year_id)
        return year_id
    year = current_year(list_years(db), utc_day(timestamp))
    return year.id if year else 0


def require_open_year(db: Database, year_id: int) -> None:
    """Reject the command unless the year exists and is not finished."""
    require_row(db, Outcome.UNKNOWN_YEAR, "SELECT 1 FROM school_years WHERE id = ?", (year_id,))
    require(not is_year_finished(db, year_id), Outcome.YEAR_FINISHED)


def year_of_term(db: Database, term_id: int) -> int:
    """Return the ID of a term's year, or 0."""
    sql = """SELECT coalesce(max(y.id), 0) FROM school_terms t
        JOIN school_years y ON y.name = t.year WHERE t.id = ?"""
    return select_int(db, sql, (term_id,))


def year_of_cohort(db: Database, cohort_id: int) -> int:
    """Return the ID of a cohort's year, or 0."""
    sql = "SELECT coalesce(max(year), 0) FROM school_cohort_years WHERE cohort = ?"
    return select_int(db, sql, (cohort_id,))


def years_of_course(db: Database, course_id: int) -> tuple[int, ...]:
    """Return the IDs of a course's years in date order."""
    sql = "SELECT id FROM school_course_years JOIN school_years ON id = year WHERE course = ? ORDER BY first"
    return tuple(year_id for (year_id,) in db.execute(sql, (course_id,)))


def last_year_sql(course: str) -> str:
    """Return an SQL expression: the ID of the last year of `course`, a qualified column, or 0."""
    return f"""coalesce((SELECT sy.id FROM school_course_years cy JOIN school_years sy ON sy.id = cy.year
        WHERE cy.course = {course} ORDER BY sy.first DESC LIMIT 1), 0)"""


def is_year_finished(db: Database, year_id: int) -> bool:
    """Return whether an administrator has finished this year. The year 0 is never finished."""
    return bool(select_int(db, "SELECT count(*) FROM school_years WHERE id = ? AND finished", (year_id,)))


def is_course_finished(db: Database, course_id: int) -> bool:
    """Return whether a course has years and all are finished. Unarchiving it does not change that."""
    return bool(select_int(db, f"SELECT {course_finished_sql('?')}", (course_id,)))


def course_finished_sql(course: str) -> str:
    """Return `is_course_finished` as an SQL condition. `course` is a parameter or a qualified column."""
    return f"""(SELECT coalesce(min(sy.finished), 0) FROM school_course_years cy
        JOIN school_years sy ON sy.id = cy.year WHERE cy.course = {course})"""


def cohort_finished_sql(cohort: str) -> str:
    """Return an SQL condition: the year of `cohort`, a parameter or a qualified column, is finished."""
    return f"""EXISTS (SELECT 1 FROM school_cohort_years ky
        JOIN school_years sy ON sy.id = ky.year WHERE ky.cohort = {cohort} AND sy.finished)"""


def course_in_year_sql(course: str, year: str) -> str:
    """Return an SQL condition: a course belongs to a year, or has no years, or the year is 0.

    Both arguments are named parameters or qualified columns.
    """
    return f"""(SELECT coalesce(max({year} IN (0, cy.year)), 1)
        FROM school_course_years cy WHERE cy.course = {course})"""


def course_past_sql(course: str) -> str:
    """Return an SQL condition: `course`, a qualified column, is finished and archived.

    A finished course that has been unarchived, as for a resit, is not past.
    """
    return f"""EXISTS (SELECT 1 FROM school_courses pc
        WHERE pc.course = {course} AND pc.archived AND {course_finished_sql("pc.course")})"""


class CourseScope(Record):
    """The courses that a query needs to read. Each field that is set narrows them further.

    A scope only saves work, and grants nothing.

    Attributes:
        is_current: Omit past courses (see `course_past_sql`).
        year: The ID of a year to which the courses belong.
        course: The ID of one course.
        course_of: The ID of a published assignment, which stands for its course.
    """

    is_current: bool = False
    year: Count = 0
    course: Count = 0
    course_of: Count = 0

    def sql(self, course: str) -> str:
        """Return an SQL condition: `course`, a qualified column, is in this scope."""
        conditions = []
        if self.is_current:
            conditions.append(f"NOT {course_past_sql(course)}")
        if self.year:
            rows = f"school_course_years cy WHERE cy.course = {course} AND cy.year = {self.year:d}"
            conditions.append(f"EXISTS (SELECT 1 FROM {rows})")
        if self.course:
            conditions.append(f"{course} = {self.course:d}")
        if self.course_of:
            rows = f"school_assignments ca WHERE ca.assignment = {self.course_of:d}"
            conditions.append(f"{course} = (SELECT ca.course FROM {rows})")
        return " AND ".join(conditions) or "TRUE"

    def enrolments_sql(self, student_id: int) -> str:
        """Return a subquery for the IDs of the courses in this scope that a student takes or took."""
        return f"""(SELECT se.course FROM school_enrolments se
            WHERE se.student = {student_id:d} AND {self.sql("se.course")})"""


ALL_COURSES: Final = CourseScope()
CURRENT_COURSES: Final = CourseScope(is_current=True)


def is_term_closed(db: Database, term_id: int) -> bool:
    """Return whether an administrator has closed a term. Its dates alone never close it."""
    return db.execute("SELECT 1 FROM school_closed_terms WHERE term = ?", (term_id,)).fetchone() is not None


def require_not_final(db: Database, term_id: int, position: int) -> None:
    """Reject taking back the log entry at `position` if its term has been closed since."""
    sql = "SELECT 1 FROM school_closed_terms WHERE term = ? AND position > ?"
    require_no_row(db, Outcome.TERM_CLOSED, sql, (term_id, position))
