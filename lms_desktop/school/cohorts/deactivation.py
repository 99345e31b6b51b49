"""A deactivated student is a former student of her courses and classes until she is reactivated.

She stays on her classes' lists, so that reactivation can return her to their courses. Archived courses and
finished years do not change.
"""

from msgspec.structs import replace

from lms_desktop.i18n import N_
from lms_desktop.school.cohorts.cohorts import enrol_through_cohort, linked_courses
from lms_desktop.school.courses.courses import add_enrolments, end_enrolments, list_groups
from lms_desktop.school.courses.memberships import close_periods, list_membership_periods, open_periods
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people.people import PersonSetActive, Role, role_of, set_account_active
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, rule, select_int
from lms_desktop.school.schema import Database
from lms_desktop.school.years import cohort_finished_sql, course_finished_sql

register_tables("""
CREATE TABLE IF NOT EXISTS school_suspended_enrolments ( -- those that a deactivation ended
    student INTEGER NOT NULL,
    course INTEGER NOT NULL,
    "group" INTEGER NOT NULL,
    through_cohort INTEGER NOT NULL,
    PRIMARY KEY (student, course)
) WITHOUT ROWID;
""")
_IN_RUNNING_COURSE = f"""CROSS JOIN school_courses c ON c.course = e.course
    WHERE e.student = ? AND NOT c.archived AND NOT {course_finished_sql("e.course")}"""


@rule(
    PersonSetActive,
    5,
    N_("{who} tried to activate or deactivate an account."),
    N_("{who} deactivated the account of {person}."),
    N_("{who} reactivated the account of {person}."),
)
def _apply_person_set_active(db: Database, command: PersonSetActive, ctx: CommandContext) -> RuleResult:
    was_active = select_int(
        db, "SELECT total(active) FROM school_principals WHERE number = ?", (command.person,)
    )
    result = set_account_active(db, command, ctx)
    is_student = role_of(db, command.person) is Role.STUDENT
    if is_student and not command.active:
        _suspend(db, command.person, ctx.timestamp)
    elif is_student and not was_active:
        _resume(db, command.person, ctx.timestamp)
    if command.active:
        for cohort_id in _running_cohorts(db, command.person):
            open_periods(db, cohort_id, [command.person], ctx.timestamp)
        db.execute("DELETE FROM school_suspended_enrolments WHERE student = ?", (command.person,))
    return replace(result, changes=result.changes | Changes.COURSES) if is_student else result


def _running_cohorts(db: Database, student: int) -> list[int]:
    sql = f"""SELECT own.cohort FROM school_cohort_members own
        WHERE own.person = ? AND NOT {cohort_finished_sql("own.cohort")} ORDER BY own.cohort"""
    return [cohort_id for (cohort_id,) in db.execute(sql, (student,))]


def _suspend(db: Database, student: int, timestamp: int) -> None:
    sql = f"""
        SELECT e.course, e."group", EXISTS (
            SELECT 1 FROM school_cohort_enrolments k WHERE k.course = e.course AND k.student = e.student)
        FROM school_enrolments e {_IN_RUNNING_COURSE} AND e.active"""
    for course_id, group_id, through_cohort in db.execute(sql, (student,)).fetchall():
        row = (student, course_id, group_id, through_cohort)
        db.execute("INSERT OR REPLACE INTO school_suspended_enrolments VALUES (?, ?, ?, ?)", row)
        end_enrolments(db, course_id, [student], timestamp)
    for cohort_id in _running_cohorts(db, student):
        close_periods(db, cohort_id, [student], timestamp)


def _resume(db: Database, student: int, timestamp: int) -> None:
    sql = f"""SELECT e.course, e."group", e.through_cohort
        FROM school_suspended_enrolments e {_IN_RUNNING_COURSE}"""
    groups = {}
    for course_id, group_id, through_cohort in db.execute(sql, (student,)).fetchall():
        groups[course_id] = group_id
        if not through_cohort:
            add_enrolments(db, course_id, [student], timestamp)
    for cohort_id in _running_cohorts(db, student):
        for course_id in linked_courses(db, cohort_id):
            had_left = course_id not in groups and list_membership_periods(db, course_id, student)
            if not had_left:
                enrol_through_cohort(db, course_id, [student], timestamp)
    for course_id, group_id in groups.items():
        # The key of a group that became empty is no longer rotated, so nobody may return to it.
        if any(row.group == group_id for row in list_groups(db, course_id)):
            sql = 'UPDATE school_enrolments SET "group" = ? WHERE course = ? AND student = ? AND active'
            db.execute(sql, (group_id, course_id, student))
