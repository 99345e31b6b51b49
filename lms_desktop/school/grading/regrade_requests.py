"""Regrade requests. A request and its reply share a random slot, so nodes do not learn the criterion."""

from typing import Annotated

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school import deadlines
from lms_desktop.school.courses.assignments import require_assignment_staff
from lms_desktop.school.courses.courses import teaches_student_sql
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, RecordSave, Writers
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    register_tables,
    require,
    require_no_row,
    rule,
)
from lms_desktop.school.schema import Command, Database, Number, Timestamp, Trait
from lms_desktop.school.submissions.submission_status import get_current_records

MAX_REQUESTS = 40
"""Per student and assignment."""
MAX_MESSAGE_LENGTH = 4_000
MAX_NOTICES = 50

_Message = Annotated[str, Meta(max_length=MAX_MESSAGE_LENGTH)]


class RegradeWindowSet(Command):
    """Accept regrade requests to the end of the minute ``until``, or none if that is None (course staff)."""

    TRAITS = Trait.RESTORABLE

    assignment: Number
    until: Timestamp | None


class RegradeRequest(RecordContent):
    """A student's request to review one criterion, or the whole grade if ``criterion`` is None."""

    TYPE = "regrade-request"
    POLICY = RecordPolicy(
        N_("Regrade request"),
        Changes.GRADES,
        per_student=True,
        writers=Writers.STUDENT,
        readers=Readers.STUDENT,
        max_slots=MAX_REQUESTS,
    )

    criterion: int | None
    title: _Message
    text: _Message

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Require an open window and a released grade. A request cannot be rewritten."""
        address = command.address
        windows = get_regrade_window(db, address.assignment)
        require(
            windows and not deadlines.has_passed(windows[0].until, ctx.timestamp), Outcome.REGRADES_CLOSED
        )
        require(get_current_records(db, address.assignment, address.student).released, Outcome.NOT_RELEASED)
        sql = """
            SELECT 1 FROM school_records
            WHERE type = ? AND course = ? AND assignment = ? AND student = ? AND slot = ?"""
        require_no_row(db, Outcome.ALREADY_EXISTS, sql, (cls.TYPE, *address))


class RegradeReply(RecordContent):
    """A grader's reply, which closes the request in the same slot."""

    TYPE = "regrade-reply"
    POLICY = RecordPolicy(
        N_("Reply to a regrade request"),
        Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.STUDENT,
    )

    text: _Message


register_tables("""
CREATE TABLE IF NOT EXISTS school_regrade_windows (assignment INTEGER PRIMARY KEY, until INTEGER);
""")


@rule(
    RegradeWindowSet,
    126,
    N_("{who} tried to change the deadline for regrade requests."),
    N_("{who} turned off regrade requests for “{subject}” in “{course}”."),
    N_("{who} allowed regrade requests for “{subject}” in “{course}”."),
)
def _apply_regrade_window_set(db: Database, command: RegradeWindowSet, ctx: CommandContext) -> RuleResult:
    assignment = require_assignment_staff(db, command.assignment, ctx)
    effects = (command.assignment, command.until)
    db.execute("INSERT OR REPLACE INTO school_regrade_windows VALUES (?, ?)", effects)
    return assignment.rule_result(effects, Changes.GRADES, count=int(command.until is not None))


class RegradeWindowRow(Row):
    """The deadline for an assignment's regrade requests."""

    until: int


class RegradeNoticeRow(Row):
    """A request or reply, without its content. ``title`` is the assignment's."""

    item: int
    course: int
    course_title: str
    assignment: int
    title: str
    student: int
    timestamp: int


@query
def get_regrade_window(db: Database, assignment: int) -> list[RegradeWindowRow]:
    """Return the deadline for regrade requests, or no rows if they are not allowed."""
    sql = "SELECT until FROM school_regrade_windows WHERE assignment = ? AND until NOT NULL"
    return fetch_rows(RegradeWindowRow, db.execute(sql, (assignment,)))


def _select_notices(db: Database, members: str, where: str, *arguments: int | str) -> list[RegradeNoticeRow]:
    sql = f"""
        SELECT d.*, i.timestamp, r.title, c.title AS course_title FROM {members} f
        CROSS JOIN school_courses k ON k.course = f.course AND NOT k.archived
        CROSS JOIN school_records d ON d.course = f.course AND d.type = ?
        CROSS JOIN school_items i ON i.item = d.item AND i.staff_wrapped_key <> x'00'
        JOIN school_assignments a ON a.assignment = d.assignment
        JOIN school_revisions r ON r.revision = a.revision
        JOIN school_revisions c ON c.revision = k.revision
        WHERE {where} ORDER BY d.position LIMIT {MAX_NOTICES}"""
    return fetch_rows(RegradeNoticeRow, db.execute(sql, arguments))


@query
def list_open_regrade_requests(db: Database, grader: int) -> list[RegradeNoticeRow]:
    """Return the oldest `MAX_NOTICES` unanswered requests of the students whom a person teaches."""
    where = f"""f.person = ? AND {teaches_student_sql("d.student")} AND NOT EXISTS (
        SELECT 1 FROM school_records y WHERE y.type = ? AND y.course = d.course
            AND y.assignment = d.assignment AND y.student = d.student AND y.slot = d.slot)"""
    return _select_notices(db, "school_staff", where, RegradeRequest.TYPE, grader, RegradeReply.TYPE)


@query
def list_regrade_replies(db: Database, student: int, since: int) -> list[RegradeNoticeRow]:
    """Return the replies that a student has received since a time (Unix ms)."""
    where = "f.student = ? AND d.student = f.student AND i.timestamp >= ?"
    return _select_notices(db, "school_enrolments", where, RegradeReply.TYPE, student, since)
