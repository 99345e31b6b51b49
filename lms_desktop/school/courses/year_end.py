"""The year end of release 0.2.0, which `school.rollover` replaces.

The command remains so that old logs replay, and the queries so that apps of that release work during an
update. The rollover's preview also takes its counts of unreleased grades from `list_ending_courses`.
"""

from typing import Annotated

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, require_row, rule
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range

MAX_COURSES = 5_000


class YearEnd(Command):
    """Archive courses atomically, and invite their instructors to copy them (administrators).

    ``awaits_roster`` means that the new year's roster has yet to be imported. The year end then counts as
    unfinished until a later command clears the flag.
    """

    TRAITS = Trait.RESTORABLE

    courses: Annotated[tuple[Number, ...], length_range(0, MAX_COURSES)]
    awaits_roster: bool


@rule(
    YearEnd,
    47,
    N_("{who} tried to end the school year."),
    N_("{who} updated the status of the year end."),
    N_("{who} archived courses at the end of the school year."),
)
def _apply_year_end(db: Database, command: YearEnd, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    for course in command.courses:
        require_row(db, Outcome.UNKNOWN_COURSE, "SELECT 1 FROM school_courses WHERE course = ?", (course,))
    db.executemany(
        "UPDATE school_courses SET archived = 1, archived_at = ?, invites_copy = 1 "
        "WHERE course = ? AND NOT archived",
        [(ctx.timestamp, course) for course in command.courses],
    )
    db.execute("UPDATE school_settings SET awaits_roster = ?", (command.awaits_roster,))
    return RuleResult(
        (command.courses, command.awaits_roster), Changes.COURSES, count=int(bool(command.courses))
    )


class EndingCourseRow(Row):
    """An active course, with its number of students and of their unreleased assignment grades."""

    course: int
    title: str
    students: int
    drafts: int


class CopyInvitationRow(Row):
    """A course that was archived at a year end and has not been copied since."""

    course: int
    title: str
    archived_at: int


@query
def list_ending_courses(db: Database) -> list[EndingCourseRow]:
    """Return the courses that a year end can archive, by title."""
    sql = """
        SELECT c.course, r.title,
            (SELECT count(*) FROM school_enrolments e WHERE e.course = c.course AND e.active) AS students,
            (SELECT count(*) FROM school_assignments a JOIN school_submission_status t USING (assignment)
                WHERE a.course = c.course AND NOT a.archived AND t.grade IS NOT t.released) AS drafts
        FROM school_courses c JOIN school_revisions r ON r.revision = c.revision
        WHERE NOT c.archived ORDER BY r.title, c.course"""
    return fetch_rows(EndingCourseRow, db.execute(sql))


@query
def list_copy_invitations(db: Database, person: int, since: int) -> list[CopyInvitationRow]:
    """Return the archived courses that an instructor is invited to copy for the new school year.

    Only year ends after `since` (Unix ms) count.
    """
    sql = """
        SELECT c.course, r.title, c.archived_at
        FROM school_staff s JOIN school_courses c USING (course)
        JOIN school_revisions r ON r.revision = c.revision
        WHERE s.person = ? AND s."group" = 0 AND c.invites_copy AND c.archived_at > ? ORDER BY r.title"""
    return fetch_rows(CopyInvitationRow, db.execute(sql, (person, since)))
