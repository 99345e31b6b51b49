"""Corrections of the dates on which a student joined and left a course or a class."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.cohorts.cohorts import linked_courses, require_cohort
from lms_desktop.school.courses.courses import require_active_course, require_staff_or_administrator
from lms_desktop.school.courses.memberships import MembershipPeriod, list_membership_periods, replace_periods
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import NAME_ORDER_SQL, Role, require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, require, rule, select_int
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range
from lms_desktop.school.years import is_course_finished, is_year_finished, year_of_cohort

MAX_PERIODS: Final = 50
_CHANGES: Final = Changes.COURSES | Changes.PEOPLE | Changes.GRADES | Changes.ATTENDANCE


class MembershipCorrect(Command):
    """Replace a student's periods in a course (its staff, administrators) or a class (administrators).

    It cannot add or remove a member, so it changes nobody's keys. Correcting a class also corrects those of
    its courses in which the student's dates have followed the class.
    """

    TRAITS = Trait.RESTORABLE

    owner: Number
    student: Number
    periods: Annotated[tuple[MembershipPeriod, ...], length_range(1, MAX_PERIODS)]


@rule(
    MembershipCorrect,
    770,
    N_("{who} tried to correct a student's dates of joining and leaving."),
    N_("{who} corrected the dates of {person} in “{course}”."),
    N_("{who} corrected the dates of {person} in the class “{subject}”."),
)
def _apply_membership_correct(db: Database, command: MembershipCorrect, ctx: CommandContext) -> RuleResult:
    owner = command.owner
    effects = (owner, command.student)
    if not select_int(db, "SELECT count(*) FROM school_cohorts WHERE cohort = ?", (owner,)):
        require_active_course(db, owner)
        require_staff_or_administrator(db, owner, ctx)
        require(not is_course_finished(db, owner), Outcome.YEAR_FINISHED)
        _correct(db, command, ctx)
        return RuleResult(effects, _CHANGES, course=owner, person=command.student, count=0)

    require_administrator(db, ctx)
    title, position = require_cohort(db, owner)
    require(not is_year_finished(db, year_of_cohort(db, owner)), Outcome.YEAR_FINISHED)
    before = _correct(db, command, ctx)
    for course_id in linked_courses(db, owner):
        _follow_class(db, course_id, command, before)
    return RuleResult(
        effects, _CHANGES, person=command.student, count=1, subject=title, subject_index=position
    )


def _correct(db: Database, command: MembershipCorrect, ctx: CommandContext) -> list[MembershipPeriod]:
    """Validate and store the command's periods, and return those that they replace."""
    before = list_membership_periods(db, command.owner, command.student)
    require(before, Outcome.NOT_A_STUDENT)
    is_member = before[-1].is_open
    require(command.periods[-1].is_open == is_member, Outcome.MEMBERSHIP_CHANGED)
    times = [time for period in command.periods for time in (period.joined_at, period.left_at)]
    if is_member:
        times.pop()
    require(all(earlier <= later for earlier, later in pairwise([*times, ctx.timestamp])), Outcome.INVALID)
    replace_periods(db, command.owner, command.student, command.periods)
    return before


def _follow_class(
    db: Database, course_id: int, command: MembershipCorrect, before: Sequence[MembershipPeriod]
) -> None:
    """Apply a class's correction to one of its courses, unless the student has other dates there."""
    periods = list_membership_periods(db, course_id, command.student)
    if not periods:
        return
    # A course in which the class was enrolled later keeps its own start.
    start = 0 if periods[0].joined_at == before[0].joined_at else periods[0].joined_at
    if periods == _from(start, before):
        corrected = _from(start, command.periods) or [MembershipPeriod(start, start)]
        replace_periods(db, course_id, command.student, corrected)


def _from(start: int, periods: Sequence[MembershipPeriod]) -> list[MembershipPeriod]:
    return [
        MembershipPeriod(max(period.joined_at, start), period.left_at)
        for period in periods
        if period.left_at > start
    ]


class DatedMemberRow(Row):
    """One period of a current or former student. See `MembershipPeriod`."""

    student: int
    name: str
    username: str
    joined_at: int
    left_at: int


@query
def list_dated_members(db: Database, owner: int) -> list[DatedMemberRow]:
    """Return every period of a course's or class's students, by name and then oldest first."""
    sql = f"""
        SELECT b.*, p.name, p.username FROM school_memberships b
        CROSS JOIN school_people p ON p.person = b.student
        WHERE b.owner = ? AND p.role = ? ORDER BY {NAME_ORDER_SQL}, b.joined_at"""
    return fetch_rows(DatedMemberRow, db.execute(sql, (owner, Role.STUDENT)))
