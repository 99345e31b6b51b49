"""Tutor groups. A class's tutor group (homeroom) is the course that receives its students' term grades.

Any instructor can enrol any student, so an enrolment alone must not make a course the recipient. Only
administrators choose a class's members and its tutor group.
"""

from lms_desktop.i18n import N_
from lms_desktop.school.cohorts.cohorts import enrol_cohort, require_cohort
from lms_desktop.school.courses.courses import require_active_course
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people.people import NAME_ORDER_SQL, require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, rule
from lms_desktop.school.schema import Command, Database, Number


class TutorGroupSet(Command):
    """Make a course the tutor group of a cohort and enrol the cohort in it (administrators).

    If ``course`` is None, the cohort no longer has a tutor group. Nobody is unenrolled in either case.
    """

    cohort: Number
    course: Number | None


register_tables("""
CREATE TABLE IF NOT EXISTS school_tutor_groups (
    cohort INTEGER PRIMARY KEY,
    course INTEGER NOT NULL
);
""")


@rule(
    TutorGroupSet,
    610,
    N_("{who} tried to choose the tutor group of a class."),
    N_("{who} left the class “{subject}” without a tutor group."),
    N_("{who} made “{course}” the tutor group of the class “{subject}”."),
    since=2,
)
def _apply_tutor_group_set(db: Database, command: TutorGroupSet, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    title, position = require_cohort(db, command.cohort)
    if command.course is None:
        db.execute("DELETE FROM school_tutor_groups WHERE cohort = ?", (command.cohort,))
    else:
        require_active_course(db, command.course)
        enrol_cohort(db, command.cohort, command.course, ctx.timestamp)
        sql = "INSERT OR REPLACE INTO school_tutor_groups VALUES (?, ?)"
        db.execute(sql, (command.cohort, command.course))
    return RuleResult(
        (command.cohort, command.course or 0),
        Changes.COURSES | Changes.PEOPLE,
        course=command.course,
        count=int(command.course is not None),
        subject=title,
        subject_index=position,
    )


def _candidates_sql(student: str) -> str:
    """Return a FROM clause that selects, as ``tg``, the tutor groups of a student's classes.

    Only unarchived courses in which the student is enrolled are included.
    """
    return f"""FROM school_enrolments te
        CROSS JOIN school_tutor_groups tg ON tg.course = te.course
        CROSS JOIN school_cohort_members tm ON tm.cohort = tg.cohort AND tm.person = te.student
        CROSS JOIN school_courses tc ON tc.course = tg.course AND NOT tc.archived
        WHERE te.student = {student} AND te.active"""


def _tutor_group_sql(student: str) -> str:
    return f"(SELECT iif(count(DISTINCT tg.course) = 1, min(tg.course), 0) {_candidates_sql(student)})"


def tutor_group_of(db: Database, student: int) -> int:
    """Return a student's tutor group, or 0 if their classes have none or several."""
    return int(db.execute(f"SELECT {_tutor_group_sql('?')}", (student,)).fetchone()[0])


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


@query
def list_tutees(db: Database, course: int) -> list[TuteeRow]:
    """Return everyone who is or was enrolled in a course, by name."""
    sql = f"""
        SELECT e.student, p.name, p.username, e.active AS is_enrolled,
            {_tutor_group_sql("e.student")} AS tutor_group,
            (SELECT count(DISTINCT tg.course) {_candidates_sql("e.student")}) AS candidates
        FROM school_enrolments e CROSS JOIN school_people p ON p.person = e.student
        WHERE e.course = ? ORDER BY {NAME_ORDER_SQL}"""
    return fetch_rows(TuteeRow, db.execute(sql, (course,)))
