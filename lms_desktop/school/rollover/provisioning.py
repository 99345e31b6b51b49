"""Courses that an administrator creates for their teachers.

The administrator's app generates such a course's first key, and could keep it. Nodes therefore accept no
encrypted content until a teacher has rotated the key (see `encrypted_items.is_provisional_key`). The
teacher's app then copies last year's content, and records how far it got.
"""

from enum import IntEnum
from typing import Any

from msgspec.structs import replace

from lms_desktop.i18n import N_
from lms_desktop.school.cohorts.cohorts import enrol_cohort, require_cohort
from lms_desktop.school.courses.courses import (
    KEEPER_ROLE_SQL,
    Course,
    CourseCreate,
    KeyGeneration,
    apply_course_create,
    require_instructor,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.report_cards.class_teachers import ClassTeachersSet, apply_class_teachers_set
from lms_desktop.school.revisions import revision_eraser
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, require_row, rule
from lms_desktop.school.schema import Command, Database, Number, Numbers, Trait
from lms_desktop.school.years import year_of_cohort
from lms_desktop.wire import Count


class CopyStage(IntEnum):
    """How much of its predecessor's content a course has received."""

    NOTHING = 0
    PUBLISHED = 1
    COMPLETE = 2


class CourseProvision(Command):
    """Create a course of ``year`` for the members of ``generation``, and enrol ``cohorts`` (administrators).

    If there is a ``source``, the course waits for a copy of its content. The command is rejected if that
    course already has a successor in the year.

    With ``class_teachers``, who must be members, the course also becomes the tutor group of ``cohorts``.
    """

    TRAITS = Trait.RESTORABLE | Trait.KEEPS_ID

    content: Course
    generation: KeyGeneration
    year: Count
    source: Number | None = None
    cohorts: Numbers = ()
    class_teachers: Numbers = ()


class CourseCopyAdvance(Command):
    """Record how much a provisioned course has received (its instructors). The stage never goes back."""

    TRAITS = Trait.RESTORABLE

    course: Number
    stage: CopyStage


register_tables("""
CREATE TABLE IF NOT EXISTS school_copy_stages (
    course INTEGER PRIMARY KEY,
    stage INTEGER NOT NULL
);
""")


@rule(
    CourseProvision,
    790,
    N_("{who} tried to create a course."),
    N_("{who} created the course “{course}” for its teachers."),
    erase=revision_eraser(Course),
)
def _apply_course_provision(db: Database, command: CourseProvision, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    require(set(command.class_teachers) <= set(command.generation.members), Outcome.STAFF_MISMATCH)
    for cohort in command.cohorts:
        require_cohort(db, cohort)
        require(year_of_cohort(db, cohort) == command.year, Outcome.WRONG_YEAR)
    source = command.source
    if source is not None:
        require_row(db, Outcome.UNKNOWN_COURSE, "SELECT 1 FROM school_courses WHERE course = ?", (source,))
        require(command.year, Outcome.UNKNOWN_YEAR)
        require(
            all(row.source != source for row in list_successors(db, command.year)), Outcome.ALREADY_EXISTS
        )

    result = apply_course_create(
        db, CourseCreate(command.content, command.generation, None, command.year), ctx
    )
    course_id = ctx.record_id
    sql = "UPDATE school_courses SET is_provisioned = 1, copy_of = ? WHERE course = ?"
    db.execute(sql, (source, course_id))
    if source is not None:
        db.execute("INSERT INTO school_copy_stages VALUES (?, ?)", (course_id, CopyStage.NOTHING))
    for cohort in command.cohorts:
        enrol_cohort(db, cohort, course_id, ctx.timestamp)
        if command.class_teachers:
            apply_class_teachers_set(db, ClassTeachersSet(cohort, course_id, command.class_teachers), ctx)
    return replace(result, changes=Changes.COURSES | Changes.PEOPLE)


@rule(
    CourseCopyAdvance,
    791,
    N_("{who} tried to set up a course for the new year."),
    N_("{who} set up “{course}” for the new year."),
)
def _apply_course_copy_advance(db: Database, command: CourseCopyAdvance, ctx: CommandContext) -> RuleResult:
    require_instructor(db, command.course, ctx)
    sql = "UPDATE school_copy_stages SET stage = max(stage, ?) WHERE course = ?"
    db.execute(sql, (command.stage, command.course))
    return RuleResult((command.course, int(command.stage)), Changes.COURSES, course=command.course)


class SuccessorRow(Row):
    """A ``course`` that was provisioned or copied from ``source``."""

    source: int
    course: int


@query
def list_successors(db: Database, year: int) -> list[SuccessorRow]:
    """Return the courses of a year that succeed another course, oldest first."""
    sql = """SELECT c.copy_of AS source, c.course
        FROM school_courses c JOIN school_course_years y USING (course)
        WHERE y.year = ? AND c.copy_of NOT NULL ORDER BY c.position"""
    return fetch_rows(SuccessorRow, db.execute(sql, (year,)))


class TeachingRow(Row):
    """A course's instructors, without the records keeper, and its classes, even if it is archived."""

    course: int
    teachers: Numbers
    cohorts: Numbers


@query
def list_teaching(db: Database, year: int) -> list[TeachingRow]:
    """Return who teaches whom in each course of a year. The year 0 gives unarchived courses without one."""

    def related(row: dict[str, Any]) -> dict[str, Any]:
        staff = (
            f'SELECT person FROM school_staff s WHERE course = ? AND "group" = 0 AND NOT {KEEPER_ROLE_SQL}'
        )
        links = "SELECT cohort FROM school_cohort_courses WHERE course = ?"
        return {
            "teachers": tuple(person for (person,) in db.execute(staff, (row["course"],))),
            "cohorts": tuple(cohort for (cohort,) in db.execute(links, (row["course"],))),
        }

    sql = """SELECT c.course FROM school_courses c LEFT JOIN school_course_years y USING (course)
        WHERE y.year = :year OR (:year = 0 AND y.year IS NULL AND NOT c.archived)"""
    return fetch_rows(TeachingRow, db.execute(sql, {"year": year}), related)


class PendingCopyRow(Row):
    """A course that lacks some of the content of ``source``."""

    course: int
    title: str
    source: int
    stage: CopyStage
    timestamp: int


@query
def list_pending_copies(db: Database, person: int) -> list[PendingCopyRow]:
    """Return an instructor's unarchived courses that still wait for content, by title."""
    sql = """
        SELECT c.course, r.title, c.copy_of AS source, p.stage, c.timestamp
        FROM school_staff s
        CROSS JOIN school_copy_stages p ON p.course = s.course AND p.stage < ?
        CROSS JOIN school_courses c ON c.course = s.course AND NOT c.archived
        CROSS JOIN school_revisions r ON r.revision = c.revision
        WHERE s.person = ? AND s."group" = 0 ORDER BY r.title, c.course"""
    return fetch_rows(PendingCopyRow, db.execute(sql, (CopyStage.COMPLETE, person)))
