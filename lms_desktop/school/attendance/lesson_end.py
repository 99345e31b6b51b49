"""End lesson: a teacher's request that the apps of a course's students sign out.

The request is a command, so it is signed, audited and applied exactly once. Each student's app decides
whether it concerns the current sign-in: see `client.attendance.lesson_end`.
"""

from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import (
    is_staff_or_assistant,
    require_active_course,
    teaches_student_sql,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, rule
from lms_desktop.school.schema import Command, Database, Number, Timestamp, Trait


class LessonEnd(Command):
    """Sign out the students whom the author teaches in a course (staff and assistants).

    Attributes:
        requested_at: When the author asked, in cluster time. Without a quorum, it can commit much later.
    """

    TRAITS = Trait.BOOKKEEPING

    course: Number
    requested_at: Timestamp


class LessonEndRow(Row):
    """A request to end a lesson: its log index, and when it was made."""

    position: int
    timestamp: int


register_tables("""
CREATE TABLE IF NOT EXISTS school_lesson_ends (
    course INTEGER NOT NULL,
    author INTEGER NOT NULL,
    position INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    PRIMARY KEY (course, author)
) WITHOUT ROWID;
""")


@rule(
    LessonEnd,
    700,
    N_("{who} tried to end a lesson."),
    N_("{who} ended a lesson in “{course}”."),
)
def _apply_lesson_end(db: Database, command: LessonEnd, ctx: CommandContext) -> RuleResult:
    require_active_course(db, command.course)
    require(is_staff_or_assistant(db, command.course, ctx.author), Outcome.NOT_STAFF)
    requested_at = min(command.requested_at, ctx.timestamp)  # A future time would reach later sign-ins.
    values = (command.course, ctx.author, ctx.index, requested_at)
    db.execute("INSERT OR REPLACE INTO school_lesson_ends VALUES (?, ?, ?, ?)", values)
    return RuleResult(values, Changes.ATTENDANCE, course=command.course)


@query
def list_lesson_ends(db: Database, student: int) -> list[LessonEndRow]:
    """Return the latest request of each of a student's current teachers, in each of their courses."""
    sql = f"""
        SELECT DISTINCT l.position, l.timestamp
        FROM school_enrolments own
        JOIN school_lesson_ends l ON l.course = own.course
        JOIN school_staff f ON f.course = l.course AND f.person = l.author
        WHERE own.student = ? AND own.active AND {teaches_student_sql("own.student")}
        ORDER BY l.position"""
    return fetch_rows(LessonEndRow, db.execute(sql, (student,)))


@query
def list_course_lesson_ends(db: Database, course: int) -> list[LessonEndRow]:
    """Return the latest request of each of a course's instructors. An assistant's is only for a group."""
    sql = """
        SELECT l.position, l.timestamp FROM school_lesson_ends l
        JOIN school_staff f ON f.course = l.course AND f.person = l.author AND f."group" = 0
        WHERE l.course = ? ORDER BY l.position"""
    return fetch_rows(LessonEndRow, db.execute(sql, (course,)))
