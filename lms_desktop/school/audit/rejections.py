"""Rejected commands, recorded so that their authors and staff are told on every computer.

Only a command that one of its author's keys signed is recorded. Like the audit log, the table has at most one
row per log entry, and nothing that a purge would remove.

See docs/design/offline-writes.md#work-that-arrives-too-late.
"""

from typing import Annotated, Final

from msgspec.structs import astuple, replace

from lms_desktop.i18n import N_
from lms_desktop.school.audit.held_changes import hold_change, is_grading_or_attendance
from lms_desktop.school.courses.courses import require_staff_for_student, teaches_student_sql
from lms_desktop.school.courses.drafts import find_assignment
from lms_desktop.school.courses.key_holders import CourseRotateKey
from lms_desktop.school.discussions.posts import TopicPost, TopicPostEdit
from lms_desktop.school.encrypted_items import EncryptedItem
from lms_desktop.school.messages.threads import ThreadPost
from lms_desktop.school.outcomes import SEQ_NOT_CONSUMED, Changes, Outcome
from lms_desktop.school.people.erasures import erasure_mark, schedule_erasure
from lms_desktop.school.people.people import Role, get_person
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import RecordSave
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    COMMAND_SPECS,
    ORIGIN_COLUMNS,
    ApplyResult,
    CommandContext,
    RuleResult,
    RuleViolationError,
    active_rules_version,
    decode_command,
    insert,
    is_erasable,
    register_tables,
    require,
    require_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Number, Timestamp, Trait
from lms_desktop.school.submissions.rejected_work import keep_rejected_submission
from lms_desktop.school.submissions.submission_status import supersedes_rejected_sql
from lms_desktop.school.submissions.submissions import Submission, require_listed_assignment
from lms_desktop.wire import Since

MAX_REJECTION_ROWS: Final = 1_000


class RejectionSeen(Command):
    """Mark the notice about one of the author's rejected commands as read, on every computer.

    Earlier notices with the same kind of command, reason, course and assignment are cleared too.
    """

    TRAITS = Trait.BOOKKEEPING | Trait.RESENT

    rejection: Number


class SubmissionDismiss(Command):
    """Decide not to count a submission that the ledger rejected (the student's staff).

    The student's earlier rejected submissions to the assignment are dismissed too. However, if this
    submission has no stored files or was signed with a replaced key, earlier submissions with stored files
    stay undecided. Stored files remain in the history that staff see.
    """

    TRAITS = Trait.RESTORABLE

    submission: Number


class UnsentWorkReport(Command):
    """Report that a submission cannot be sent, and remains on the student's own device (students).

    It is recorded like a rejected submission whose files were not kept.

    Attributes:
        queued_at: When the student submitted.
        is_closed: The gateway's node refused it because the assignment had been closed.
    """

    TRAITS = Trait.RESENT

    assignment: Number
    queued_at: Timestamp
    is_closed: Annotated[bool, Since(3)] = False


register_tables(f"""
CREATE TABLE IF NOT EXISTS school_rejections (
    rejection INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    code INTEGER NOT NULL,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    record_type TEXT NOT NULL,
    queued_at INTEGER,
    is_reported INTEGER NOT NULL,
    is_seen INTEGER NOT NULL DEFAULT 0,
    is_dismissed INTEGER NOT NULL DEFAULT 0,
    review INTEGER NOT NULL DEFAULT 0,
    decision INTEGER NOT NULL DEFAULT 0,
    was_held INTEGER NOT NULL DEFAULT 0,
    {ORIGIN_COLUMNS},
    PRIMARY KEY (position)
);
CREATE INDEX IF NOT EXISTS school_rejections_id ON school_rejections (rejection);
CREATE INDEX IF NOT EXISTS school_rejections_author ON school_rejections (author);
CREATE INDEX IF NOT EXISTS school_rejections_student ON school_rejections (student);
CREATE INDEX IF NOT EXISTS school_rejections_course ON school_rejections (course, kind);
""")
"""In ``school_rejections``, ``rejection`` is the rejected command's record ID.

``student`` is the student whom the command is about. An ID that does not apply is 0. ``decision`` is the log
index of its dismissal or review, and ``was_held`` says whether its files could be accepted until then.
"""


def record_rejection(
    db: Database, kind: int, body: bytes, ctx: CommandContext, result: ApplyResult, *, is_repeat: bool = False
) -> ApplyResult:
    """Record that a person's command was rejected, so that they can be told.

    A rejected submission, or a change that staff signed with an old key, is also kept for review if possible.
    The return value is `result`, plus the change flags that make apps show the notice.

    The caller must have verified the signature, with a former key if the code is `BAD_SIGNATURE`. Nothing is
    recorded for a command that is unreadable or will be retried.

    Args:
        body: The encoded command, or its tombstone.
        is_repeat: The command's ID has been used, so its author already has an outcome.
    """
    command = _recordable_command(db, kind, body, result.code)
    authors = get_person(db, ctx.author)
    if command is None or not authors:
        return result
    student = ctx.author if authors[0].role is Role.STUDENT else _find_student(db, command)
    code = result.code
    if is_erasable(kind) and (
        code == Outcome.WRITTEN_BEFORE_ERASURE or _predates_erasure(db, command, student)
    ):
        code = Outcome.WRITTEN_BEFORE_ERASURE
        schedule_erasure(db, ctx.index)
    # A command with a bad signature consumes no ID, so every computer with a copy delivers it again.
    if result.code == Outcome.BAD_SIGNATURE:
        sql = "SELECT count(*) FROM school_rejections WHERE rejection = ?"
        is_repeat = is_repeat or bool(select_int(db, sql, (ctx.record_id,)))
    is_automatic = Trait.BOOKKEEPING in command.TRAITS or isinstance(command, CourseRotateKey)
    is_reported = not (is_repeat or is_automatic)
    course, current = _insert_rejection(db, command, ctx, code, student, is_reported=is_reported)
    if not is_reported:
        return result
    if isinstance(command, Submission) and code != Outcome.WRITTEN_BEFORE_ERASURE:
        keep_rejected_submission(db, command, ctx, int(code))
    changes = result.changes | Changes.SUBMISSIONS | Changes.PROGRESS
    is_grading = is_grading_or_attendance(kind, command.type if isinstance(command, RecordSave) else "")
    if hold_change(db, course, code, ctx, is_grading=is_grading):
        changes |= Changes.GRADES
    return replace(result, changes=changes, scope=(course or None, current or None, student or ctx.author))


def _insert_rejection(
    db: Database, command: Command, ctx: CommandContext, code: int, student: int, *, is_reported: bool
) -> tuple[int, int]:
    """Insert a rejection, and return (course ID, current assignment ID), with 0 for an absent ID."""
    assignment = _named_id(command, "assignment")
    course, current = find_assignment(db, assignment) or (_named_id(command, "course"), 0)
    insert(
        db,
        "school_rejections",
        rejection=ctx.record_id,
        kind=command.KIND,
        code=int(code),
        course=course,
        assignment=assignment,
        student=student,
        record_type=command.type if isinstance(command, RecordSave) else "",
        queued_at=command.queued_at if isinstance(command, Submission | UnsentWorkReport) else None,
        is_reported=is_reported,
        **ctx.origin,
    )
    return course, current


def _recordable_command(db: Database, kind: int, body: bytes, code: int) -> Command | None:
    is_final = code == Outcome.BAD_SIGNATURE or code not in SEQ_NOT_CONSUMED
    version = active_rules_version(db)
    spec = COMMAND_SPECS.get(kind)
    if not is_final or spec is None or version < spec.command.SINCE:
        return None
    try:
        return decode_command(db, spec.command, body)
    except RuleViolationError:
        return None


def _find_student(db: Database, command: Command) -> int:
    """Return the student whom a staff member's command is about, or 0."""
    if isinstance(command, ThreadPost):
        sql = "SELECT coalesce(max(student), 0) FROM school_threads WHERE question = ?"
        return select_int(db, sql, (command.question,))
    return _named_id(command, "student", "collected_from")


def _named_id(command: Command, *fields: str) -> int:
    """Return the first nonzero ID in the named fields of a command, or 0.

    Values that are not integers are skipped, because some commands use these field names for a key.
    """
    values = (getattr(command, field, None) for field in fields)
    return next((value for value in values if isinstance(value, int) and value), 0)


def _predates_erasure(db: Database, command: Command, student: int) -> bool:
    """Return whether a command must be treated as written before the student's data was erased.

    Only an erasure stamp from after that erasure proves otherwise (see `people.erasures`).
    """
    stamps = (
        getattr(part, "erasure_stamp", 0)
        for part in (command, *astuple(command))
        if isinstance(part, Command | EncryptedItem)
    )
    return max(stamps) < erasure_mark(db, student)


def is_recorded_rejection(db: Database, index: int) -> bool:
    """Return whether the log entry at `index` is a rejected command that `record_rejection` recorded.

    Erasing such an entry must leave a tombstone, so that replaying the log records the rejection again.
    """
    return bool(select_int(db, "SELECT count(*) FROM school_rejections WHERE position = ?", (index,)))


def is_kept_submission(db: Database, submission: int, manifest: bytes) -> bool:
    """Return whether this is a rejected submission that was kept with this blob, and is not erased."""
    sql = """
        SELECT count(*) FROM school_submissions s JOIN school_items i ON i.item = s.submission
        WHERE s.submission = ? AND s.rejection AND i.manifest = ?"""
    return bool(select_int(db, sql, (submission, manifest)))


@rule(
    RejectionSeen,
    560,
    N_("{who} tried to clear a notice."),
    N_("{who} cleared a notice."),
)
def _apply_rejection_seen(db: Database, command: RejectionSeen, ctx: CommandContext) -> RuleResult:
    sql = """
        SELECT kind, record_type, code, course, assignment, position FROM school_rejections
        WHERE rejection = ? AND author = ? AND is_reported"""
    rows = db.execute(sql, (command.rejection, ctx.author)).fetchall()  # An old key can repeat an ID.
    require(rows, Outcome.NOT_OWNER)
    sql = """
        UPDATE school_rejections SET is_seen = 1
        WHERE author = ? AND (kind, record_type, code, course, assignment) = (?, ?, ?, ?, ?)
            AND position <= ?"""
    db.executemany(sql, [(ctx.author, *row) for row in rows])
    changes = Changes.PROGRESS
    # A rejected post is also shown in its topic, which must reload.
    if any(kind in (TopicPost.KIND, TopicPostEdit.KIND) for kind, *_rest in rows):
        changes |= Changes.DISCUSSIONS
    return RuleResult((command.rejection,), changes, audited=False, student=ctx.author)


@rule(
    SubmissionDismiss,
    561,
    N_("{who} tried to dismiss a rejected submission."),
    N_("{who} dismissed a rejected submission by {person} in “{course}”."),
)
def _apply_submission_dismiss(db: Database, command: SubmissionDismiss, ctx: CommandContext) -> RuleResult:
    """Dismiss a rejected submission, even in an archived course.

    The student's rejection notice becomes unread again, so that they learn of the decision.
    """
    sql = f"""
        SELECT course, assignment, student, position, {_IS_KEPT} AND code <> {Outcome.BAD_SIGNATURE:d}
        FROM school_rejections j
        WHERE rejection = ? AND {_IS_STUDENT_WORK} AND {_IS_UNACCEPTED} AND NOT is_dismissed"""
    course, assignment, student, position, covers_earlier_files = require_row(
        db, Outcome.UNKNOWN_SUBMISSION, sql, (command.submission,)
    )
    require_staff_for_student(db, course, student, ctx)
    sql = f"""
        UPDATE school_rejections AS j SET is_dismissed = 1, is_seen = 0,
        decision = :decision, was_held = EXISTS (
            SELECT 1 FROM school_submissions w WHERE w.submission = j.rejection AND w.rejection AND w.held)
        WHERE student = :student AND assignment = :assignment AND position <= :position
            AND (position = :position OR :covers OR NOT {_IS_KEPT})
            AND {_IS_STUDENT_WORK} AND {_IS_UNACCEPTED} AND NOT is_dismissed
        RETURNING rejection"""
    values = {"student": student, "assignment": assignment, "position": position}
    dismissed = db.execute(sql, {**values, "covers": covers_earlier_files, "decision": ctx.index}).fetchall()
    db.executemany("UPDATE school_submissions SET held = 0 WHERE submission = ? AND rejection", dismissed)
    return RuleResult(
        (command.submission,),
        Changes.SUBMISSIONS | Changes.PROGRESS,
        course=course,
        person=student,
        student=student,
    )


@rule(
    UnsentWorkReport,
    562,
    N_("{who} tried to report work that could not be sent."),
    N_("{who} could not send work in “{course}”."),
)
def _apply_unsent_work_report(db: Database, command: UnsentWorkReport, ctx: CommandContext) -> RuleResult:
    course, _current = find_assignment(db, command.assignment) or (0, 0)
    sql = "SELECT 1 FROM school_enrolments WHERE course = ? AND student = ?"
    require_row(db, Outcome.NOT_ENROLLED, sql, (course, ctx.author))
    code = _find_obstacle(db, command.assignment, ctx.author)
    if code is Outcome.NOT_SENT and command.is_closed:
        code = Outcome.ASSIGNMENT_CLOSED
    _insert_rejection(db, command, ctx, code, ctx.author, is_reported=True)
    changes = Changes.SUBMISSIONS | Changes.PROGRESS
    return RuleResult((ctx.record_id, int(code)), changes, course=course, student=ctx.author)


def _find_obstacle(db: Database, assignment: int, student: int) -> Outcome:
    """Return why a student cannot send work from home, as far as the ledger knows."""
    try:
        require_listed_assignment(db, assignment, student)
    except RuleViolationError as violation:
        return violation.code
    return Outcome.NOT_SENT


WORK_KINDS: Final = (Submission.KIND, UnsentWorkReport.KIND)
"""The kinds of rejection that concern a submission."""


class RejectionRow(Row):
    """A rejected command.

    Attributes:
        rejection: The command's record ID.
        position: Its log index.
        code: An `Outcome`.
        timestamp: When it was rejected, in cluster time.
        queued_at: When a submission was made, by the clock of its device.
        assignment: The current ID of its assignment, or 0 if it has none that is published.
        title: The title of its assignment, even an unpublished one, or "".
        author_name: Its author's name.
        recipient_name: The name of the student whom it is about, or "" if that is nobody or its author.
        is_kept: The command is a submission whose files are stored for staff to review.
        is_seen: Its author has cleared the notice.
        is_dismissed: Staff have declined the submission.
        is_resolved: Staff have accepted the submission, or one that the student made later counts.
        record_type: The `RecordContent.TYPE` that it would have saved, or "".
        review: A `Review`, for a change by staff.
    """

    rejection: int
    position: int
    kind: int
    code: int
    timestamp: int
    queued_at: int | None
    course: int
    course_title: str
    assignment: int
    title: str
    author: int
    author_name: str
    recipient_name: str
    is_kept: bool
    is_seen: bool
    is_dismissed: bool
    is_resolved: bool
    record_type: str
    review: int = 0


_IS_STUDENT_WORK = (
    f"j.is_reported AND j.kind IN {WORK_KINDS} AND j.author = j.student "
    f"AND j.code <> {Outcome.WRITTEN_BEFORE_ERASURE:d}"
)
_IS_UNACCEPTED = """NOT EXISTS (
    SELECT 1 FROM school_submissions x WHERE x.submission = j.rejection AND x.accepted_at NOT NULL)"""
_IS_KEPT = """EXISTS (
    SELECT 1 FROM school_submissions x
    WHERE x.submission = j.rejection AND x.rejection AND x.file_commitment <> zeroblob(32))"""
_CURRENT_ASSIGNMENT = """coalesce(
    (SELECT successor FROM school_unpublished_assignments WHERE assignment = j.assignment), j.assignment)"""
_IS_RESOLVED = f"""({_IS_STUDENT_WORK} AND EXISTS (
    SELECT 1 FROM school_submissions x
    WHERE x.assignment = {_CURRENT_ASSIGNMENT} AND x.student = j.student AND NOT x.conflicting
        AND x.position >= j.position AND {supersedes_rejected_sql("x", "j")}))"""
_REJECTIONS = f"""
SELECT j.*, coalesce(a.assignment, 0) AS assignment, coalesce(r.title, d.subject, '') AS title,
    coalesce(c.title, '') AS course_title, p.name AS author_name, {_IS_RESOLVED} AS is_resolved,
    {_IS_KEPT} AS is_kept,
    coalesce((SELECT name FROM school_people WHERE person = j.student AND person <> j.author), '')
        AS recipient_name
FROM school_rejections j
JOIN school_people p ON p.person = j.author
LEFT JOIN school_unpublished_assignments n ON n.assignment = j.assignment
LEFT JOIN school_audit d ON d.position = n.position
LEFT JOIN school_assignments a ON a.assignment = coalesce(n.successor, j.assignment)
LEFT JOIN school_revisions r ON r.revision = a.revision
LEFT JOIN school_courses k ON k.course = j.course
LEFT JOIN school_revisions c ON c.revision = k.revision
WHERE {{where}}
"""


@query(remote=Remote("author", rows=Scope.ANY_COURSE))
def list_own_rejections(db: Database, author: int) -> list[RejectionRow]:
    """Return up to `MAX_REJECTION_ROWS` of a person's rejected commands, newest first.

    Rejections from before the person's latest erasure are left out, unless an erasure was their reason.
    """
    where = (
        f"j.author = ? AND j.is_reported AND (j.position > ? OR j.code = {Outcome.WRITTEN_BEFORE_ERASURE:d})"
    )
    sql = f"{_REJECTIONS.format(where=where)} ORDER BY j.position DESC LIMIT {MAX_REJECTION_ROWS}"
    return fetch_rows(RejectionRow, db.execute(sql, (author, erasure_mark(db, author))))


@query
def list_rejected_work(db: Database, person: int) -> list[RejectionRow]:
    """Return the rejected submissions on which a staff member has yet to decide, newest first.

    Only the newest is returned for each student and assignment, up to `MAX_REJECTION_ROWS` in all.
    """
    where = f"""j.position IN (
        SELECT max(j.position) FROM school_staff f CROSS JOIN school_rejections j ON j.course = f.course
        CROSS JOIN school_enrolments e ON e.course = j.course AND e.student = j.student
        LEFT JOIN school_erasure_marks k ON k.person = j.student
        WHERE f.person = ? AND {_IS_STUDENT_WORK} AND {teaches_student_sql("j.student")}
            AND j.position > coalesce(k.position, 0)
            AND j.position NOT IN (SELECT position FROM school_erased)
            AND NOT j.is_dismissed AND NOT {_IS_RESOLVED}
        GROUP BY j.student, j.assignment)"""
    sql = f"{_REJECTIONS.format(where=where)} ORDER BY j.position DESC LIMIT {MAX_REJECTION_ROWS}"
    return fetch_rows(RejectionRow, db.execute(sql, (person,)))
