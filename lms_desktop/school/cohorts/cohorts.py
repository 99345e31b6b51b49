"""Cohorts, shown as classes: school-wide sets of people whose students are enrolled in linked courses.

A student who joins a cohort is enrolled in its courses. Leaving ends only enrolments that a cohort created
and that no other cohort covers. Archived courses never change, and neither do the cohorts and courses of a
finished school year.
"""

from collections.abc import Iterable
from typing import Annotated, Any

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import (
    add_enrolments,
    end_enrolments,
    is_enrolled,
    require_active_course,
    require_staff_or_administrator,
)
from lms_desktop.school.courses.memberships import close_periods, open_periods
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
from lms_desktop.school.schema import (
    ERASED_TEXT,
    Command,
    Database,
    Number,
    Numbers,
    Title,
    Trait,
    length_range,
)
from lms_desktop.school.years import (
    cohort_finished_sql,
    course_finished_sql,
    course_in_year_sql,
    is_course_finished,
    is_year_finished,
    resolve_year,
    year_of_cohort,
)
from lms_desktop.wire import Count

_People = Annotated[tuple[Number, ...], length_range(0, limits.MAX_STUDENTS_PER_COMMAND)]


class CohortCreate(Command):
    """Create a cohort with its first members (administrators).

    ``year`` is the ID of its school year, or 0 for the current one. It never changes.
    """

    TRAITS = Trait.RESTORABLE | Trait.KEEPS_ID

    title: Title
    added: _People
    year: Count = 0


class CohortSave(Command):
    """Rename a cohort and change its members (administrators)."""

    cohort: Number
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
    is_tentative INTEGER NOT NULL DEFAULT 0, -- set by a rollover, and cleared by adding the person again
    PRIMARY KEY (cohort, person)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_cohort_courses (
    cohort INTEGER NOT NULL,
    course INTEGER NOT NULL,
    PRIMARY KEY (cohort, course)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_cohort_courses_course ON school_cohort_courses (course);
CREATE TABLE IF NOT EXISTS school_unlinked_cohorts (
    course INTEGER NOT NULL,
    cohort INTEGER NOT NULL,
    PRIMARY KEY (course, cohort)
) WITHOUT ROWID;
""")


def cohort_members(db: Database, cohort: int) -> tuple[int, ...]:
    """Return the IDs of a cohort's members in ascending order."""
    sql = "SELECT person FROM school_cohort_members WHERE cohort = ? ORDER BY person"
    return tuple(person for (person,) in db.execute(sql, (cohort,)))


def linked_courses(db: Database, cohort: int) -> tuple[int, ...]:
    """Return the IDs of the courses whose enrolments follow a cohort's members."""
    sql = f"""SELECT course FROM school_cohort_courses JOIN school_courses c USING (course)
        WHERE cohort = ? AND NOT archived AND NOT {course_finished_sql("c.course")} ORDER BY course"""
    return tuple(course for (course,) in db.execute(sql, (cohort,)))


def require_cohort(db: Database, cohort: int) -> tuple[str, int]:
    """Return a cohort's title and the log index that set it."""
    sql = "SELECT title, position FROM school_cohorts WHERE cohort = ?"
    title, position = require_row(db, Outcome.UNKNOWN_COHORT, sql, (cohort,))
    return title, position


def _require_unfinished(db: Database, cohort: int) -> None:
    require(not is_year_finished(db, year_of_cohort(db, cohort)), Outcome.YEAR_FINISHED)


def _only_active(db: Database, people: Iterable[int]) -> list[int]:
    sql = "SELECT active FROM school_principals WHERE number = ?"
    return [person for person in people if select_int(db, sql, (person,))]


def enrol_through_cohort(db: Database, course: int, people: Iterable[int], timestamp: int) -> None:
    """Enrol the active students among a cohort's `people`, so that leaving the cohort unenrols them."""
    students = [
        person
        for person in _only_active(db, people)
        if role_of(db, person) is Role.STUDENT and not is_enrolled(db, course, person)
    ]
    add_enrolments(db, course, students, timestamp)
    db.executemany(
        "INSERT INTO school_cohort_enrolments VALUES (?, ?)", [(course, student) for student in students]
    )


def enrol_cohort(db: Database, cohort: int, course: int, timestamp: int) -> None:
    """Link a cohort to a course and enrol its students. Reject the command if their years differ."""
    sql = f"SELECT {course_in_year_sql(':course', ':year')}"
    require(select_int(db, sql, {"course": course, "year": year_of_cohort(db, cohort)}), Outcome.WRONG_YEAR)
    db.execute("INSERT OR IGNORE INTO school_cohort_courses VALUES (?, ?)", (cohort, course))
    enrol_through_cohort(db, course, cohort_members(db, cohort), timestamp)


def _unenrol(db: Database, course: int, people: Iterable[int], timestamp: int) -> None:
    sql = f"""SELECT 1 FROM school_cohort_enrolments e WHERE course = ? AND student = ? AND NOT EXISTS (
        SELECT 1 FROM school_cohort_courses c JOIN school_cohort_members m USING (cohort)
        WHERE c.course = e.course AND m.person = e.student AND NOT {cohort_finished_sql("c.cohort")})"""
    students = [person for person in people if db.execute(sql, (course, person)).fetchone()]
    end_enrolments(db, course, students, timestamp)


def set_cohort_members(
    db: Database, cohort: int, after: set[int], timestamp: int
) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Set a cohort's members, update its courses' enrolments, and return who was added and who removed."""
    before = set(cohort_members(db, cohort))
    added = tuple(sorted(after - before))
    removed = tuple(sorted(before - after))
    db.executemany(
        "INSERT INTO school_cohort_members VALUES (?, ?, 0)", [(cohort, person) for person in added]
    )
    db.executemany(
        "DELETE FROM school_cohort_members WHERE cohort = ? AND person = ?",
        [(cohort, person) for person in removed],
    )
    open_periods(db, cohort, _only_active(db, added), timestamp)
    close_periods(db, cohort, removed, timestamp)
    courses = linked_courses(db, cohort)
    for course in courses:
        enrol_through_cohort(db, course, added, timestamp)
        _unenrol(db, course, removed, timestamp)
    return added, removed


@rule(
    CohortCreate,
    363,
    N_("{who} tried to edit a class."),
    N_("{who} saved the class “{subject}” with {people}."),
    erase=column_eraser("school_cohorts", title=ERASED_TEXT),
)
def _apply_cohort_create(db: Database, command: CohortCreate, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    count = select_int(db, "SELECT count(*) FROM school_cohorts")
    require(count < limits.MAX_COHORTS, Outcome.TOO_MANY_COHORTS)
    cohort_id = require_unused_id(db, "school_cohorts", "cohort", ctx)
    year_id = resolve_year(db, command.year, ctx.timestamp)
    result = _store_cohort(db, CohortSave(cohort_id, command.title, command.added, ()), ctx)
    if year_id:
        db.execute("INSERT OR IGNORE INTO school_cohort_years VALUES (?, ?)", (cohort_id, year_id))
    return result


@rule(
    CohortSave,
    360,
    N_("{who} tried to edit a class."),
    N_("{who} saved the class “{subject}” with {people}."),
    erase=column_eraser("school_cohorts", title=ERASED_TEXT),
)
def _apply_cohort_save(db: Database, command: CohortSave, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    require_cohort(db, command.cohort)
    _require_unfinished(db, command.cohort)
    return _store_cohort(db, command, ctx)


def _store_cohort(db: Database, command: CohortSave, ctx: CommandContext) -> RuleResult:
    """Write a cohort's title and members, or reject the command if a member is unknown or does not fit."""
    cohort = command.cohort
    for person in command.added:
        role_of(db, person)
    before = set(cohort_members(db, cohort))
    after = before.union(command.added).difference(command.removed)
    require(len(after) <= limits.MAX_COHORT_MEMBERS, Outcome.COHORT_FULL)
    db.execute("INSERT OR REPLACE INTO school_cohorts VALUES (?, ?, ?)", (cohort, command.title, ctx.index))
    added, removed = set_cohort_members(db, cohort, after, ctx.timestamp)
    sql = "UPDATE school_cohort_members SET is_tentative = 0 WHERE cohort = ? AND person = ?"
    db.executemany(sql, [(cohort, person) for person in command.added])
    changes = Changes.PEOPLE | Changes.COURSES if linked_courses(db, cohort) else Changes.PEOPLE
    return RuleResult(
        (cohort, added, removed), changes, count=len(after), subject=command.title, subject_index=ctx.index
    )


@rule(CohortDelete, 361, N_("{who} tried to delete a class."), N_("{who} deleted the class “{subject}”."))
def _apply_cohort_delete(db: Database, command: CohortDelete, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    title, position = require_cohort(db, command.cohort)
    _require_unfinished(db, command.cohort)
    close_periods(db, command.cohort, cohort_members(db, command.cohort), ctx.timestamp)
    for table in ("school_cohorts", "school_cohort_years", "school_cohort_members", "school_cohort_courses"):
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
    require(not is_course_finished(db, command.course), Outcome.YEAR_FINISHED)
    link = (command.cohort, command.course)
    if command.linked:
        enrol_cohort(db, command.cohort, command.course, ctx.timestamp)
    elif db.execute("DELETE FROM school_cohort_courses WHERE cohort = ? AND course = ?", link).rowcount:
        db.execute("INSERT OR IGNORE INTO school_unlinked_cohorts (cohort, course) VALUES (?, ?)", link)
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
    """A cohort with the IDs of its members, its linked courses that are not archived, and its year or 0."""

    cohort: int
    title: str
    members: Numbers
    courses: Numbers
    year: int = 0


@query
def list_unlinked_cohorts(db: Database, course: int) -> list[CohortRow]:
    """Return the cohorts that have ever been unenrolled from a course, sorted by title."""
    unlinked = f"SELECT cohort FROM school_unlinked_cohorts WHERE course = {course:d}"
    return _fetch_cohorts(db, f"k.cohort IN ({unlinked})")


@query
def list_cohorts(db: Database) -> list[CohortRow]:
    """Return all cohorts except those of finished years, sorted by title."""
    return _fetch_cohorts(db, f"NOT {cohort_finished_sql('k.cohort')}")


@query
def list_year_cohorts(db: Database, year: int) -> list[CohortRow]:
    """Return the cohorts of a school year, or with 0 those that have none, sorted by title."""
    return _fetch_cohorts(db, "coalesce(y.year, 0) = ?", year)


def _fetch_cohorts(db: Database, condition: str, *arguments: int) -> list[CohortRow]:
    def related(row: dict[str, Any]) -> dict[str, Any]:
        return {"members": cohort_members(db, row["cohort"]), "courses": linked_courses(db, row["cohort"])}

    sql = f"""
        SELECT k.*, coalesce(y.year, 0) AS year
        FROM school_cohorts k LEFT JOIN school_cohort_years y USING (cohort)
        WHERE {condition} ORDER BY k.title, k.cohort"""
    return fetch_rows(CohortRow, db.execute(sql, arguments), related)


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
            AND NOT {course_finished_sql("c.course")}
        JOIN school_revisions r ON r.revision = c.revision
        JOIN school_people p ON p.person = e.student
        WHERE l.cohort IN {id_list_sql(cohorts)} ORDER BY r.title, e.course, {NAME_ORDER_SQL}"""
    return fetch_rows(EnrolmentRow, db.execute(sql))
