"""Undoes the dismissal of rejected work and the review of held changes, which a thief may have signed."""

from lms_desktop.i18n import N_
from lms_desktop.school.audit.held_changes import Review
from lms_desktop.school.courses.courses import require_staff
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, rule
from lms_desktop.school.schema import Command, Database, Number


class DecisionUndo(Command):
    """Put back for review whatever the command at the log index ``decision`` decided (instructors).

    Repeating it has no effect.
    """

    course: Number
    decision: Number


@rule(
    DecisionUndo,
    903,
    N_("{who} tried to reopen a review."),
    N_("{who} reopened the review of rejected work or held changes in “{course}”."),
)
def _apply_decision_undo(db: Database, command: DecisionUndo, ctx: CommandContext) -> RuleResult:
    require_staff(db, command.course, ctx)
    where = "WHERE course = ? AND decision = ?"
    values = (command.course, command.decision)
    sql = f"""UPDATE school_submissions SET held = 1
        WHERE submission IN (SELECT rejection FROM school_rejections {where} AND was_held)"""
    db.execute(sql, values)
    sql = f"""UPDATE school_rejections SET decision = 0, is_dismissed = 0, was_held = 0,
        review = min(review, {Review.UNDECIDED:d}) {where}"""
    db.execute(sql, values)
    return RuleResult(values, Changes.SUBMISSIONS | Changes.GRADES | Changes.PROGRESS, course=command.course)


class DecisionRow(Row):
    """A decision about ``count`` rejected submissions (``is_dismissed``) or held changes."""

    decision: int
    timestamp: int
    author_name: str
    is_dismissed: bool
    count: int


@query
def list_decisions(db: Database, course: int) -> list[DecisionRow]:
    """Return a course's decisions that have not been undone, oldest first."""
    sql = """SELECT j.decision, a.timestamp, p.name AS author_name, j.is_dismissed, count(*) AS count
        FROM school_rejections j CROSS JOIN school_audit a ON a.position = j.decision
        CROSS JOIN school_people p ON p.person = a.author WHERE j.course = ? GROUP BY j.decision"""
    return fetch_rows(DecisionRow, db.execute(sql, (course,)))
