"""Tutor groups. A class's tutor group (homeroom) is the course that receives its students' term grades.

Any instructor can enrol any student, so an enrolment alone must not make a course the recipient. Only
administrators choose a class's members and its tutor group. Screens never use this term: they show the course
as the class itself, and its instructors as the class teachers.
"""

from typing import Any, NamedTuple

from lms_desktop.school.attendance.attendance import SLOTS_PER_DAY, LessonChange
from lms_desktop.school.cohorts.cohorts import enrol_cohort
from lms_desktop.school.courses.courses import require_active_course
from lms_desktop.school.courses.memberships import OPEN, first_roster_time
from lms_desktop.school.deadlines import DAY, HOUR
from lms_desktop.school.people.erasures import is_erased_leaver
from lms_desktop.school.people.people import NAME_ORDER_SQL
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import register_tables
from lms_desktop.school.schema import Database
from lms_desktop.school.years import (
    UNIX_EPOCH_ORDINAL,
    course_in_year_sql,
    is_term_closed,
    year_of_cohort,
    year_of_term,
)

register_tables("""
CREATE TABLE IF NOT EXISTS school_tutor_groups (
    cohort INTEGER PRIMARY KEY,
    course INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_tutor_group_history ( -- includes the current ones, whose left_at is OPEN
    cohort INTEGER NOT NULL,
    course INTEGER NOT NULL,
    left_at INTEGER NOT NULL,
    PRIMARY KEY (cohort, course)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_tutor_group_history_course ON school_tutor_group_history (course);
""")


def set_tutor_group(db: Database, cohort_id: int, course_id: int | None, timestamp: int) -> None:
    """Make a course a class's tutor group and enrol the class in it, or reject the command.

    If `course_id` is None, the class no longer has a tutor group. Nobody is unenrolled in either case.
    """
    if course_id is None:
        db.execute("DELETE FROM school_tutor_groups WHERE cohort = ?", (cohort_id,))
    else:
        require_active_course(db, course_id)
        enrol_cohort(db, cohort_id, course_id, timestamp)
        db.execute("INSERT OR REPLACE INTO school_tutor_groups VALUES (?, ?)", (cohort_id, course_id))
    _record_history(db, cohort_id, course_id, timestamp)


def _record_history(db: Database, cohort_id: int, course_id: int | None, timestamp: int) -> None:
    """Keep a replaced tutor group for its terms if it is archived or has cards. Otherwise forget it."""
    current = f"cohort = ? AND left_at = {OPEN}"
    sql = f"""
        UPDATE school_tutor_group_history AS g SET left_at = ? WHERE {current} AND (
            (SELECT archived FROM school_courses c WHERE c.course = g.course)
            OR EXISTS (SELECT 1 FROM school_cards d WHERE d.course = g.course))"""
    db.execute(sql, (timestamp, cohort_id))
    db.execute(f"DELETE FROM school_tutor_group_history WHERE {current}", (cohort_id,))
    if course_id is not None:
        sql = "INSERT OR REPLACE INTO school_tutor_group_history VALUES (?, ?, ?)"
        db.execute(sql, (cohort_id, course_id, OPEN))


def time_within(day: int) -> int:
    """Return 10:00 UTC on a day (`date.toordinal`) in Unix ms. It has that date from Hawaii to New Zealand.

    Rules cannot use local time, because nodes may have different versions of the time zone database.
    """
    return (day - UNIX_EPOCH_ORDINAL) * DAY + 10 * HOUR


class TermClass(NamedTuple):
    """The tutor groups of a student's classes for one term, and when she left them (Unix ms, or `OPEN`)."""

    candidates: frozenset[int] = frozenset()
    left_at: int = OPEN

    @property
    def tutor_group(self) -> int:
        """The only candidate, or 0 if there are none or several."""
        return min(self.candidates) if len(self.candidates) == 1 else 0


class _Stay(NamedTuple):
    cohort: int
    joined_at: int
    left_at: int


def find_term_class(db: Database, student: int, term_id: int) -> TermClass:
    """Return the class that makes a student's card for a term.

    It is her class on the term's last day or, if she had left by then, her last class during the term. A
    class that was entered into the app only after the term counts for those who had no other. For an
    unknown term, it is her class today.

    Once the term is closed, the class that last received a grade or signed a card for her stays her class.
    A leaver whose data was erased has no class, so that nobody is asked to make her cards again.
    """
    days = db.execute("SELECT first, last FROM school_terms WHERE id = ?", (term_id,)).fetchone()
    if days is None:
        return _find_current_class(db, student)
    if is_erased_leaver(db, student):
        return TermClass()
    start, end = map(time_within, days)
    year_id = year_of_term(db, term_id)
    sql = """SELECT owner, joined_at, left_at FROM school_memberships
        WHERE student = ? AND left_at > ? AND owner NOT IN (SELECT course FROM school_courses)"""
    stays = [_Stay(*row) for row in db.execute(sql, (student, start))]
    groups = {stay: _tutor_group_at(db, stay.cohort, student, year_id, start, end) for stay in stays}
    taught = [stay for stay in stays if groups[stay]]

    at_end = [stay for stay in stays if stay.joined_at <= end < stay.left_at]
    # A student who has moved on to a class without a class teacher is not a leaver.
    moved_at = max(
        (stay.joined_at for stay in at_end if year_of_cohort(db, stay.cohort) == year_id), default=0
    )
    chosen = (
        [stay for stay in taught if stay in at_end]
        or _left_last([stay for stay in taught if moved_at <= stay.joined_at <= end])
        or _left_last([stay for stay in taught if first_roster_time(db, stay.cohort) > end])
    )
    recorded = _find_recorded_group(db, student, term_id) if is_term_closed(db, term_id) else []
    # If her move was later backdated into the closed term, she also keeps that class's subjects.
    kept = [stay for stay in taught if groups[stay] in recorded and stay.joined_at <= end]
    left_at = max((stay.left_at for stay in kept or chosen), default=OPEN)
    return TermClass(frozenset(recorded or (groups[stay] for stay in chosen)), left_at)


def _find_recorded_group(db: Database, student: int, term_id: int) -> list[int]:
    """Return the tutor group of a student's newest report or card for a term, if she has one."""
    sql = """
        SELECT iif(d.type = 'report-card', d.course,
            (SELECT k.recipient FROM school_item_recipients k
                CROSS JOIN school_courses c ON c.course = k.recipient WHERE k.item = d.item))
        FROM school_enrolments e CROSS JOIN school_records d ON d.course = e.course
            AND d.type IN ('term-report', 'term-correction', 'report-card')
            AND d.assignment = 0 AND d.student = e.student AND d.slot = ?
        WHERE e.student = ? ORDER BY d.position DESC LIMIT 1"""
    return [course_id for (course_id,) in db.execute(sql, (term_id, student))]


def _left_last(stays: list[_Stay]) -> list[_Stay]:
    last = max((stay.left_at for stay in stays), default=0)
    return [stay for stay in stays if stay.left_at == last]


def _tutor_group_at(db: Database, cohort: int, student: int, year_id: int, start: int, end: int) -> int:
    """Return a class's tutor group at the end of a term, or 0 if it had none that ever enrolled `student`."""
    sql = f"""
        SELECT g.course FROM school_tutor_group_history g
        CROSS JOIN school_courses c ON c.course = g.course
        CROSS JOIN school_enrolments e ON e.course = g.course AND e.student = :student
        WHERE g.cohort = :cohort AND {course_in_year_sql("g.course", ":year")}
            AND iif(c.archived, min(c.archived_at, g.left_at) > :start, g.left_at > :end)
        ORDER BY g.left_at <= :end, abs(g.left_at - :end), g.course"""
    arguments = {"cohort": cohort, "student": student, "year": year_id, "start": start, "end": end}
    row = db.execute(sql, arguments).fetchone()
    return int(row[0]) if row else 0


def _find_current_class(db: Database, student: int) -> TermClass:
    """Return the unarchived tutor groups of a student's classes in which she is enrolled."""
    sql = """
        SELECT tg.course FROM school_enrolments te
        CROSS JOIN school_tutor_groups tg ON tg.course = te.course
        CROSS JOIN school_cohort_members tm ON tm.cohort = tg.cohort AND tm.person = te.student
        CROSS JOIN school_courses tc ON tc.course = tg.course AND NOT tc.archived
        WHERE te.student = ? AND te.active"""
    return TermClass(frozenset(course_id for (course_id,) in db.execute(sql, (student,))))


def tutor_group_of(db: Database, student: int, term_id: int) -> int:
    """Return a student's tutor group for a term, or 0 if her classes have none or several."""
    return find_term_class(db, student, term_id).tutor_group


class TutorGroupRow(Row):
    """The tutor group of a cohort."""

    cohort: int
    course: int
    title: str
    archived: bool


@query
def list_tutor_groups(db: Database) -> list[TutorGroupRow]:
    """Return the tutor group of each cohort that has one."""
    sql = """
        SELECT g.cohort, g.course, r.title, c.archived
        FROM school_tutor_groups g CROSS JOIN school_cohorts k ON k.cohort = g.cohort
        CROSS JOIN school_courses c ON c.course = g.course
        CROSS JOIN school_revisions r ON r.revision = c.revision ORDER BY g.cohort"""
    return fetch_rows(TutorGroupRow, db.execute(sql))


class TuteeRow(Row):
    """A current or former student of a course, with the ID of their tutor group, or 0 for none or several.

    Attributes:
        candidates: How many different tutor groups their classes have.
    """

    student: int
    name: str
    username: str
    is_enrolled: bool
    tutor_group: int
    candidates: int
    student_number: str = ""


@query
def list_term_tutees(db: Database, course: int, term_id: int) -> list[TuteeRow]:
    """Return everyone who is or was enrolled in a course, by name, with their tutor groups for a term."""

    def term_class(row: dict[str, Any]) -> dict[str, Any]:
        own = find_term_class(db, row["student"], term_id)
        return {"tutor_group": own.tutor_group, "candidates": len(own.candidates)}

    sql = f"""
        SELECT e.student, p.name, p.username, p.student_number, e.active AS is_enrolled
        FROM school_enrolments e CROSS JOIN school_people p ON p.person = e.student
        WHERE e.course = ? ORDER BY {NAME_ORDER_SQL}"""
    return fetch_rows(TuteeRow, db.execute(sql, (course,)), term_class)


class MovedStudentRow(Row):
    """A student who changed class during a term."""

    student: int


@query
def list_moved_students(db: Database, course: int, first: int, last: int) -> list[MovedStudentRow]:
    """Return a tutor group's students who were also in another one that took attendance during a term.

    `first` and `last` are the term's days, as in `date.toordinal`.
    """
    sql = """
        SELECT DISTINCT e.student FROM school_enrolments e
        CROSS JOIN school_memberships b ON b.student = e.student AND b.owner <> e.course
        CROSS JOIN school_tutor_group_history g ON g.course = b.owner
        WHERE e.course = ? AND b.left_at > ? AND b.joined_at <= ? AND EXISTS (
            SELECT 1 FROM school_records d WHERE d.course = g.course AND d.type = ?
                AND d.assignment = 0 AND d.student = 0 AND d.slot BETWEEN ? AND ?)"""
    slots = (first * SLOTS_PER_DAY, (last + 1) * SLOTS_PER_DAY)
    arguments = (course, time_within(first), time_within(last), LessonChange.TYPE, *slots)
    return fetch_rows(MovedStudentRow, db.execute(sql, arguments))
