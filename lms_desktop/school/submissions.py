"""Submissions: what students hand in."""

from typing import Any

from lms_desktop.school import deadlines, limits
from lms_desktop.school.assignments import KnownAssignment, require_assignment
from lms_desktop.school.courses import is_enrolled
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.overrides import ALLOWED, Allowances, Permit, in_sql, permitted_until
from lms_desktop.school.queries import query, rows
from lms_desktop.school.rulebook import (
    ORIGIN,
    CommandContext,
    Done,
    RuleRefusal,
    empties,
    find,
    insert,
    number,
    refuse_any,
    refuse_unless,
    require_new,
    rule,
    tables,
)
from lms_desktop.school.schema import (
    EMPTIED_HASH,
    Command,
    ContentHash,
    Database,
    FileSize,
    Number,
    Stamp,
)
from lms_desktop.school.sealed import COLUMNS, EMPTIED, Sealed, SealedRow, check_sealed, sealed_columns
from lms_desktop.school.standings import FIRST_ACCEPTED, set_standing, standing
from lms_desktop.translation import N_, _
from lms_desktop.trust.receipts import tickets_needed


class Submission(Command):
    """A student hands in files, sealed as one; a lane of its own, seq 0.

    ``replaces`` is the student's version that they saw. ``machine`` made it at ``queued_at`` by its own
    clock. ``size`` is that of its blob before sealing. ``file_commitment`` commits to a nonce and the list
    of the files; ``details`` (that list, a note, the nonce) has both slots. ``permit`` is shown where the
    assignment is closed to others.
    """

    assignment: Number
    replaces: Number | None
    machine: Number
    queued_at: Stamp
    manifest: ContentHash
    size: FileSize
    file_commitment: ContentHash
    details: Sealed
    permit: Permit | None = None


class SubmissionWithdraw(Command):
    """A student takes back the version that counts, until the due time; it stays in the history. ``permit``
    is shown past everybody's due time."""

    submission: Number
    permit: Permit | None = None


tables(f"""
CREATE TABLE IF NOT EXISTS school_submissions (
    submission INTEGER PRIMARY KEY, assignment INTEGER NOT NULL, student INTEGER NOT NULL,
    number INTEGER NOT NULL, replaces INTEGER, machine INTEGER NOT NULL, queued_at INTEGER NOT NULL,
    manifest BLOB NOT NULL, size INTEGER NOT NULL, file_commitment BLOB NOT NULL, {COLUMNS}, {ORIGIN},
    earliest_ticket INTEGER,
    conflicting INTEGER NOT NULL, withdrawn INTEGER);
CREATE INDEX IF NOT EXISTS school_submissions_assignment ON school_submissions (
    assignment, student, staff_group);
CREATE INDEX IF NOT EXISTS school_submissions_student ON school_submissions (student, size);
CREATE INDEX IF NOT EXISTS school_submissions_position ON school_submissions (position);
CREATE TABLE IF NOT EXISTS school_submission_keepers (
    submission INTEGER NOT NULL, keeper INTEGER NOT NULL, PRIMARY KEY (submission, keeper)) WITHOUT ROWID;
""")
_EMPTIED = {"manifest": EMPTIED_HASH, "file_commitment": EMPTIED_HASH, **EMPTIED}


def _require_taking(
    db: Database, number: int, permit: Permit | None, ctx: CommandContext
) -> tuple[KnownAssignment, deadlines.Deadline]:
    """The assignment that the author attends and that takes their work at this time, and their deadline by
    what they show."""
    assignment = require_assignment(db, number)
    refuse_unless(is_enrolled(db, assignment.course, ctx.author), Outcome.NOT_ENROLLED)
    refuse_unless(not assignment.archived, Outcome.ASSIGNMENT_ARCHIVED)
    deadline = deadlines.effective(assignment.due, permitted_until(db, number, ctx.author, permit))
    if not deadlines.takes_work(deadline, closed=assignment.closed, now=ctx.stamp):
        _require_claim(db, number, ctx.author)
    return assignment, deadline


def _require_claim(db: Database, assignment: int, student: int) -> None:
    """A closed assignment takes work again that the school had accepted once, and lost."""
    find(
        db,
        Outcome.ASSIGNMENT_CLOSED,
        "SELECT 1 FROM school_claims WHERE assignment = ? AND student = ?",
        (assignment, student),
    )


def _check_submission(db: Database, command: Submission, ctx: CommandContext) -> KnownAssignment:
    author = ctx.author
    assignment, _deadline = _require_taking(db, command.assignment, command.permit, ctx)
    refuse_unless(command.size <= assignment.largest, Outcome.WORK_TOO_LARGE)
    find(db, Outcome.UNKNOWN_MACHINE, "SELECT 1 FROM school_machines WHERE machine = ?", (command.machine,))
    refuse_unless(command.details.student is not None, Outcome.WRONG_KEY)
    check_sealed(db, assignment.course, author, command.details)
    refuse_unless(
        number(db, "SELECT coalesce(sum(size), 0) FROM school_submissions WHERE student = ?", (author,))
        + command.size
        <= limits.SUBMISSIONS_BYTES,
        Outcome.TOO_MUCH_WORK,
    )
    return assignment


def _conflicts(db: Database, command: Submission, student: int, current: int | None) -> bool:
    """Whether the student made this from a version that no longer counted, while another does.

    A version that the class has not seen may still come, from a longer upload of the same student: what
    replaces it counts, and it will conflict.
    """
    if command.replaces == current:
        return False
    if command.replaces is None:
        return True
    row = db.execute(
        "SELECT assignment, student FROM school_submissions WHERE submission = ?", (command.replaces,)
    ).fetchone()
    refuse_unless(row in (None, (command.assignment, student)), Outcome.UNKNOWN_SUBMISSION)
    return row is not None and current is not None


def _require_holders(db: Database, command: Submission, ctx: CommandContext) -> dict[int, int]:
    """The keepers that hold the file, with the times of their tickets: as many as voters may be lost, besides
    the machine that made it, whose word on its own behalf is worth nothing."""
    holders = {}
    for machine, time in ctx.tickets:
        row = db.execute(
            "SELECT m.keeper AND q.active FROM school_machines m "
            "JOIN school_principals q ON q.number = m.machine WHERE m.machine = ?",
            (machine,),
        ).fetchone()
        if row is not None and row[0] and machine != command.machine:
            holders[machine] = time
    if len(holders) < tickets_needed(ctx.voters):
        raise RuleRefusal(Outcome.TOO_FEW_TICKETS)
    return holders


@rule(
    Submission,
    100,
    N_("{who} tried to hand in work."),
    N_("{who} handed in version {number} of “{subject}” in “{course}”."),
    erase=empties("school_submissions", **_EMPTIED),
)
def _submission(db: Database, command: Submission, ctx: CommandContext) -> Done:
    student = ctx.author
    assignment = _check_submission(db, command, ctx)
    current = standing(db, assignment.number, student).submission
    conflicting = _conflicts(db, command, student, current)
    submission = require_new(db, "school_submissions", "submission", ctx)
    holders = _require_holders(db, command, ctx)
    (versions,) = db.execute(
        "SELECT count(*) FROM school_submissions WHERE assignment = ? AND student = ?",
        (assignment.number, student),
    ).fetchone()
    insert(
        db,
        "school_submissions",
        submission=submission,
        assignment=assignment.number,
        student=student,
        number=versions + 1,
        replaces=command.replaces,
        machine=command.machine,
        queued_at=command.queued_at,
        manifest=command.manifest,
        size=command.size,
        file_commitment=command.file_commitment,
        **sealed_columns(command.details),
        **ctx.origin,
        earliest_ticket=min(holders.values(), default=None),
        conflicting=conflicting,
    )
    db.executemany(
        "INSERT INTO school_submission_keepers VALUES (?, ?)",
        [(submission, keeper) for keeper in holders],
    )
    if not conflicting:
        set_standing(db, assignment.number, student, "submission", submission)
    return assignment.done(
        (submission, versions + 1, conflicting), Changes.SUBMISSIONS | Changes.PROGRESS, count=versions + 1
    )


@rule(
    SubmissionWithdraw,
    101,
    N_("{who} tried to take back work."),
    N_("{who} took back version {number} of “{subject}” in “{course}”."),
)
def _submission_withdraw(db: Database, command: SubmissionWithdraw, ctx: CommandContext) -> Done:
    number, student, version = find(
        db,
        Outcome.UNKNOWN_SUBMISSION,
        "SELECT assignment, student, number FROM school_submissions WHERE submission = ?",
        (command.submission,),
    )
    refuse_unless(student == ctx.author, Outcome.NOT_YOURS)
    assignment, deadline = _require_taking(db, number, command.permit, ctx)
    counts = standing(db, number, student).submission
    refuse_unless(counts == command.submission, Outcome.SUBMISSION_REPLACED)
    refuse_unless(not deadlines.passed(deadline.due, ctx.stamp), Outcome.PAST_DUE)
    refuse_any(
        db,
        Outcome.ALREADY_GRADED,
        "SELECT 1 FROM school_grades WHERE assignment = ? AND student = ? AND submission = ? "
        "AND released IS NOT NULL",
        (number, student, command.submission),
    )
    db.execute(
        "UPDATE school_submissions SET withdrawn = ? WHERE submission = ?", (ctx.stamp, command.submission)
    )
    set_standing(db, number, student, "submission", None)
    return assignment.done((command.submission,), Changes.SUBMISSIONS | Changes.PROGRESS, count=version)


class SubmissionRow(SealedRow):
    """One version that a student handed in (its ``author``); its ``number`` counts from 1, and the one that
    stands ``counts``; ``conflicting``: it was made from one that no longer counted. ``stamp`` is when the
    class accepted it, ``queued_at`` when the student pressed submit, by that machine's clock,
    ``earliest_ticket`` when the first keeper had the file, ``withdrawn`` when the student took it back.

    ``due`` is the student's own due time, and ``released_at`` when a grade of it was released.
    """

    course_title: str
    title: str
    submission: int
    student: int
    number: int
    replaces: int | None
    queued_at: int
    manifest: bytes
    size: int
    file_commitment: bytes
    position: int
    earliest_ticket: int | None
    conflicting: bool
    withdrawn: int | None
    counts: bool
    due: int
    timing: deadlines.Timing
    released_at: int | None

    @property
    def late(self) -> bool:
        """It was accepted after the due time."""
        return self.timing is not deadlines.Timing.IN_TIME

    @property
    def late_text(self) -> str:
        """How late it came, in the reader's language; empty in time."""
        if self.timing is deadlines.Timing.QUEUED_IN_TIME:
            return _("handed in before, accepted after the due time")
        return deadlines.late_by(self.due, self.stamp)


_SUBMISSIONS = f"""{ALLOWED}
SELECT s.*, {FIRST_ACCEPTED} AS stamp, a.course, c.title AS course_title, r.title, r.due,
    u.until AS extended, t.submission IS s.submission AS counts,
    (SELECT max(g.released) FROM school_grades g WHERE g.assignment = s.assignment
        AND g.student = s.student AND g.submission = s.submission) AS released_at
FROM school_submissions s
JOIN school_assignments a ON a.assignment = s.assignment
JOIN school_revisions r ON r.revision = a.revision
JOIN school_courses k ON k.course = a.course
JOIN school_revisions c ON c.revision = k.revision
LEFT JOIN school_standings t ON t.student = s.student AND t.assignment = s.assignment
LEFT JOIN allowances u ON u.student = s.student AND u.assignment = s.assignment
WHERE """


def _submissions(db: Database, allowances: Allowances, where: str, *arguments: int) -> list[SubmissionRow]:
    return rows(SubmissionRow, db.execute(_SUBMISSIONS + where, (in_sql(allowances), *arguments)), _timing)


def _timing(row: dict[str, Any]) -> dict[str, Any]:
    deadline = deadlines.effective(row["due"], row["extended"])
    return {"due": deadline.due, "timing": deadlines.timing(deadline, row["stamp"], row["queued_at"])}


@query
def submissions(
    db: Database, assignment: int, student: int, allowances: Allowances = ()
) -> list[SubmissionRow]:
    """One student's versions, the newest first."""
    where = "s.assignment = ? AND s.student = ? ORDER BY s.number DESC"
    return _submissions(db, allowances, where, assignment, student)


@query
def assignment_submissions(db: Database, assignment: int, allowances: Allowances = ()) -> list[SubmissionRow]:
    """Every version of every student, by student, the newest first."""
    where = "s.assignment = ? ORDER BY s.student, s.number DESC"
    return _submissions(db, allowances, where, assignment)


@query
def my_submissions(db: Database, student: int, allowances: Allowances = ()) -> list[SubmissionRow]:
    """Every version that a student ever handed in, in all courses, the newest first."""
    return _submissions(db, allowances, "s.student = ? ORDER BY s.position DESC", student)


def submission_manifests(db: Database, after: int = 0) -> list[tuple[bytes, int]]:
    """What every keeper holds: the sealed files of submissions, drafts and grades whose ledger index is above
    ``after``, with that index, in the ledger's order."""
    return db.execute(
        "SELECT manifest, position FROM school_submissions "
        "WHERE position > :after AND manifest <> zeroblob(32) UNION ALL "
        "SELECT manifest, position FROM school_grade_files "
        "WHERE position > :after AND manifest <> zeroblob(32) UNION ALL "
        "SELECT manifest, position FROM school_drafts "
        "WHERE position > :after AND manifest <> zeroblob(32) ORDER BY position",
        {"after": after},
    ).fetchall()


def submission_keepers(db: Database, submission: int) -> set[int]:
    """The keepers whose tickets were counted when a submission was accepted."""
    found = db.execute("SELECT keeper FROM school_submission_keepers WHERE submission = ?", (submission,))
    return {keeper for (keeper,) in found}
