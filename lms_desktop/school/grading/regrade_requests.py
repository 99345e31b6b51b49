"""Students' requests to have a grade reviewed, and the graders' replies.

A request and its reply are encrypted records with the same slot. The slot is random, so nodes do not learn
which rubric criterion is disputed.
"""

from typing import Annotated

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school import deadlines
from lms_desktop.school.courses.assignments import assignment_kind, require_assignment_staff
from lms_desktop.school.courses.courses import teaches_student_sql
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, RecordSave, Writers
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    register_tables,
    require,
    require_no_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Number, Timestamp, Trait
from lms_desktop.school.submissions.submission_status import get_current_records
from lms_desktop.wire import Count

MAX_REQUESTS = 40
"""The maximum number of regrade requests per student and assignment."""
MAX_MESSAGE_LENGTH = 4_000
MAX_NOTICES = 50
MAX_WINDOW_DAYS = 365

_Message = Annotated[str, Meta(max_length=MAX_MESSAGE_LENGTH)]


class RegradeWindowSet(Command):
    """Set the period in which students may request a regrade of an assignment (course staff).

    Requests are accepted to the end of the minute ``until``. Without ``until`` or ``days``, none are
    accepted.

    Attributes:
        days: Instead of ``until``, accept requests for this many days after each student's grade was last
            released.
    """

    TRAITS = Trait.RESTORABLE

    assignment: Number
    until: Timestamp | None
    days: Annotated[int, Meta(ge=0, le=MAX_WINDOW_DAYS)] = 0


class RegradeRequest(RecordContent):
    """A student's request to review one criterion, one question of a quiz, or else the whole grade.

    Attributes:
        title: Names the criterion or the question.
        question: The question's `ItemPrompt.item`. The number that a student sees can differ, because it
            depends on which questions were drawn for them.
    """

    TYPE = "regrade-request"
    REMOTE = True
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
    question: Count | None = None

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject a regrade request unless the grade is released and the period for requests is open.

        An existing request cannot be rewritten.
        """
        address = command.address
        windows = get_regrade_window(db, address.assignment)
        require(windows, Outcome.REGRADES_CLOSED)
        grade = get_current_records(db, address.assignment, address.student).released
        released_at = ctx.timestamp
        if grade:
            released_at = select_int(db, "SELECT released FROM school_grades WHERE grade = ?", (grade,))
        until = windows[0].deadline(released_at)
        require(not deadlines.has_passed(until, ctx.timestamp), Outcome.REGRADES_CLOSED)
        require(grade, Outcome.NOT_RELEASED)
        sql = """
            SELECT 1 FROM school_records
            WHERE type = ? AND course = ? AND assignment = ? AND student = ? AND slot = ?"""
        require_no_row(db, Outcome.ALREADY_EXISTS, sql, (cls.TYPE, *address))


class RegradeReply(RecordContent):
    """A grader's reply, which closes the request in the same slot."""

    TYPE = "regrade-reply"
    REMOTE = True
    REMOTE_HISTORY = True
    POLICY = RecordPolicy(
        N_("Reply to a regrade request"),
        Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.STUDENT,
    )

    text: _Message


register_tables("""
CREATE TABLE IF NOT EXISTS school_regrade_windows (
    assignment INTEGER PRIMARY KEY,
    until INTEGER,
    days INTEGER NOT NULL
);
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
    require(command.until is None or not command.days, Outcome.INVALID)
    effects = (command.assignment, command.until)
    db.execute("INSERT OR REPLACE INTO school_regrade_windows VALUES (?, ?, ?)", (*effects, command.days))
    is_allowed = command.until is not None or command.days > 0
    return assignment.rule_result(effects, Changes.GRADES, count=int(is_allowed))


class RegradeWindowRow(Row):
    """When an assignment's regrade requests are accepted. ``until`` is 0 if ``days`` applies instead."""

    until: int
    days: int = 0

    def deadline(self, released_at: int) -> int:
        """Return the deadline for a regrade request about a grade released at `released_at`, in Unix ms."""
        return released_at + self.days * deadlines.DAY if self.days else self.until


class RegradeNoticeRow(Row):
    """A request or reply, without its content. ``title`` is the assignment's."""

    item: int
    course: int
    course_title: str
    assignment: int
    title: str
    student: int
    timestamp: int


@query(remote=Remote(rows=Scope.NONE, arguments=Scope.ASSIGNMENT))
def get_regrade_window(db: Database, assignment: int) -> list[RegradeWindowRow]:
    """Return when regrade requests are accepted, or no rows if they are not allowed."""
    sql = "SELECT until, days FROM school_regrade_windows WHERE assignment = ?"
    if window := db.execute(sql, (assignment,)).fetchone():
        until, days = window
        return [RegradeWindowRow(until or 0, days)] if until is not None or days else []
    default_days = assignment_kind(db, assignment).regrade_days
    return [RegradeWindowRow(0, default_days)] if default_days else []


def _select_notices(db: Database, members: str, where: str, *arguments: int | str) -> list[RegradeNoticeRow]:
    sql = f"""
        SELECT d.*, i.timestamp, r.title, c.title AS course_title FROM {members} f
        CROSS JOIN school_courses k ON k.course = f.course AND NOT k.archived
        CROSS JOIN school_records d ON d.course = f.course AND d.type = ?
        CROSS JOIN school_items i ON i.item = d.item AND {is_live_sql("i")}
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


@query(remote=Remote("student", rows=Scope.OWN_WORK))
def list_regrade_replies(db: Database, student: int, since: int) -> list[RegradeNoticeRow]:
    """Return the replies that a student has received since a time (Unix ms)."""
    where = "f.student = ? AND d.student = f.student AND i.timestamp >= ?"
    return _select_notices(db, "school_enrolments", where, RegradeReply.TYPE, student, since)
