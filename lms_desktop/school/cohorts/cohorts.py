"""Cohorts, shown as classes: school-wide sets of people whose students are enrolled in linked courses.

A student who joins a cohort is enrolled in its courses. Leaving ends only enrolments that a cohort created
and that no other cohort covers. Archived courses never change.
"""

from collections.abc import Iterable
from typing import Annotated, Any

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import (
    CourseEnrol,
    add_enrolments,
    end_enrolments,
    is_enrolled,
    require_active_course,
    require_staff_or_administrator,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import NAME_ORDER_SQL, Role, require_administrator, role_of
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    column_eraser,
    register_tables,
    require,
    require_row,
    require_unused_id,
    rule,
    select_int,
)
from lms_desktop.school.schema import ERASED_TEXT, Command, Database, Number, Numbers, Title, length_range

_People = Annotated[tuple[Number, ...], length_range(0, limits.MAX_STUDENTS_PER_COMMAND)]


class CohortSave(Command):
    """Rename a cohort and change its members, or create one if ``cohort`` is None (administrators)."""

    cohort: Number | None
    title: Title
    added: _People
    removed: _People


class CohortDelete(Command):
    """Delete a cohort (administrators). Its students stay enrolled."""

    cohort: Number


class CohortLink(Command):
    """Enrol a cohort in a course, or unenrol it (course staff, administrators)."""

    course: Number
    cohort: Number
    linked: bool


register_tables("""
CREATE TABLE IF NOT EXISTS school_cohorts (
    cohort INTEGER PRIMARY KEY,
    title TEXT NOT NULL,
    position INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_cohort_members (
    cohort INTEGER NOT NULL,
    person INTEGER NOT NULL,
    PRIMARY KEY (cohort, person)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_cohort_courses (
    cohort INTEGER NOT NULL,
    course INTEGER NOT NULL,
    PRIMARY KEY (cohort, course)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_cohort_courses_course ON school_cohort_courses (course);
""")


def cohort_members(db: Database, cohort: int) -> tuple[int, ...]:
    """Return the IDs of a cohort's members in ascending order."""
    sql = "SELECT person FROM school_cohort_members WHERE cohort = ? ORDER BY person"
    return tuple(person for (person,) in db.execute(sql, (cohort,)))


def students_enrolled_by(db: Database, command: Command) -> tuple[int, ...]:
    """Return the IDs of the people whom a command may enrol in a course.

    If a disaster recovery loses the command, their submissions have to wait until it is restored.
    """
    match command:
        case CourseEnrol():
            return command.students
        case CohortSave():
            return command.added
        case CohortLink(linked=True):
            return cohort_members(db, command.cohort)
    return ()


def _linked_courses(db: Database, cohort: int) -> tuple[int, ...]:
    sql = """SELECT course FROM school_cohort_courses JOIN school_courses USING (course)
        WHERE cohort = ? AND NOT archived ORDER BY course"""
    return tuple(course for (course,) in db.execute(sql, (cohort,)))


def require_cohort(db: Database, cohort: int) -> tuple[str, int]:
    """Return a cohort's title and the log index that set it."""
    sql = "SELECT title, position FROM school_cohorts WHERE cohort = ?"
    title, position = require_row(db, Outcome.UNKNOWN_COHORT, sql, (cohort,))
    return title, position


def _enrol(db: Database, course: int, people: Iterable[int], timestamp: int) -> None:
    students = [
        person
        for person in people
        if role_of(db, person) is Role.STUDENT
        and select_int(db, "SELECT active FROM school_principals WHERE number = ?", (person,))
        and not is_enrolled(db, course, person)
    ]
    add_enrolments(db, course, students, timestamp)
    db.executemany(
        "INSERT INTO school_cohort_enrolments VALUES (?, ?)", [(course, student) for student in students]
    )


def enrol_cohort(db: Database, cohort: int, course: int, timestamp: int) -> None:
    """Link a cohort to a course and enrol its students."""
    db.execute("INSERT OR IGNORE INTO school_cohort_courses VALUES (?, ?)", (cohort, course))
    _enrol(db, course, cohort_members(db, cohort), timestamp)


def _unenrol(db: Database, course: int, people: Iterable[int], timestamp: int) -> None:
    sql = """SELECT 1 FROM school_cohort_enrolments e WHERE course = ? AND student = ? AND NOT EXISTS (
        SELECT 1 FROM school_cohort_courses c JOIN school_cohort_members m USING (cohort)
        WHERE c.course = e.course AND m.person = e.student)"""
    students = [person for person in people if db.execute(sql, (course, person)).fetchone()]
    end_enrolments(db, course, students, timestamp)


@rule(
    CohortSave,
    360,
    N_("{who} tried to edit a class."),
    N_("{who} saved the class “{subject}” with {people}."),
    erase=column_eraser("school_cohorts", title=ERASED_TEXT),
)
def _apply_cohort_save(db: Database, command: CohortSave, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    if command.cohort is None:
        require(
            select_int(db, "SELECT count(*) FROM school_cohorts") < limits.MAX_COHORTS,
            Outcome.TOO_MANY_COHORTS,
        )
        cohort = require_unused_id(db, "school_cohorts", "cohort", ctx)
    else:
        cohort = command.cohort
        require_cohort(db, cohort)
    for person in command.added:
        role_of(db, person)
    before = set(cohort_members(db, cohort))
    after = before.union(command.added).difference(command.removed)
    require(len(after) <= limits.MAX_COHORT_MEMBERS, Outcome.COHORT_FULL)
    added = tuple(sorted(after - before))
    removed = tuple(sorted(before - after))
    db.execute("INSERT OR REPLACE INTO school_cohorts VALUES (?, ?, ?)", (cohort, command.title, ctx.index))
    db.executemany("INSERT INTO school_cohort_members VALUES (?, ?)", [(cohort, person) for person in added])
    db.executemany(
        "DELETE FROM school_cohort_members WHERE cohort = ? AND person = ?",
        [(cohort, person) for person in removed],
    )
    courses = _linked_courses(db, cohort)
    for course in courses:
        _enrol(db, course, added, ctx.timestamp)
        _unenrol(db, course, removed, ctx.timestamp)
    changes = Changes.PEOPLE | Changes.COURSES if courses else Changes.PEOPLE
    return RuleResult(
        (cohort, added, removed), changes, count=len(after), subject=command.title, subject_index=ctx.index
    )


@rule(CohortDelete, 361, N_("{who} tried to delete a class."), N_("{who} deleted the class “{subject}”."))
def _apply_cohort_delete(db: Database, command: CohortDelete, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    title, position = require_cohort(db, command.cohort)
    for table in ("school_cohorts", "school_cohort_members", "school_cohort_courses"):
        db.execute(f"DELETE FROM {table} WHERE cohort = ?", (command.cohort,))
    return RuleResult((command.cohort,), Changes.PEOPLE, subject=title, subject_index=position)


@rule(
    CohortLink,
    362,
    N_("{who} tried to enrol or unenrol a class."),
    N_("{who} unenrolled the class “{subject}” from “{course}”."),
    N_("{who} enrolled the class “{subject}” in “{course}”."),
)
def _apply_cohort_link(db: Database, command: CohortLink, ctx: CommandContext) -> RuleResult:
    require_active_course(db, command.course)
    require_staff_or_administrator(db, command.course, ctx)
    title, position = require_cohort(db, command.cohort)
    link = (command.cohort, command.course)
    if command.linked:
        enrol_cohort(db, command.cohort, command.course, ctx.timestamp)
    elif db.execute("DELETE FROM school_cohort_courses WHERE cohort = ? AND course = ?", link).rowcount:
        _unenrol(db, command.course, cohort_members(db, command.cohort), ctx.timestamp)
    return RuleResult(
        (*link, command.linked),
        Changes.COURSES,
        course=command.course,
        count=int(command.linked),
        subject=title,
        subject_index=position,
    )


class CohortRow(Row):
    """A cohort with the IDs of its members and of its linked courses that are not archived."""

    cohort: int
    title: str
    members: Numbers
    courses: Numbers


@query
def list_cohorts(db: Database) -> list[CohortRow]:
    """Return all cohorts, sorted by title."""

    def related(row: dict[str, Any]) -> dict[str, Any]:
        return {"members": cohort_members(db, row["cohort"]), "courses": _linked_courses(db, row["cohort"])}

    return fetch_rows(CohortRow, db.execute("SELECT * FROM school_cohorts ORDER BY title, cohort"), related)


class EnrolmentRow(Row):
    """A student in a course."""

    course: int
    title: str
    student: int
    name: str


@query
def list_cohort_enrolments(db: Database, cohorts: Numbers) -> list[EnrolmentRow]:
    """Return the enrolments that depend on these cohorts, by course title and then by name."""
    sql = f"""
        SELECT DISTINCT e.course, r.title, e.student, p.name
        FROM school_cohort_courses l JOIN school_cohort_members m USING (cohort)
        JOIN school_cohort_enrolments e ON e.course = l.course AND e.student = m.person
        JOIN school_courses c ON c.course = e.course AND NOT c.archived
        JOIN school_revisions r ON r.revision = c.revision
        JOIN school_people p ON p.person = e.student
        WHERE l.cohort IN {id_list_sql(cohorts)} ORDER BY r.title, e.course, {NAME_ORDER_SQL}"""
    return fetch_rows(EnrolmentRow, db.execute(sql))
