"""Attempts at published quizzes, and sittings: the students whom staff have allowed to start an exam.

A quiz is an assignment with a `QuizDefinition`, and an attempt ends with an ordinary `Submission`. Extra time
is encrypted, so no rule enforces a time limit: the staff's apps compare the recorded times with it.
"""

from collections.abc import Collection, Sequence
from typing import Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.quiz import MAX_ATTEMPTS, MAX_BANK_ITEMS, MAX_MINUTES, QuizSettings
from lms_desktop.assessment.scaling import UNSCALED, PointScale
from lms_desktop.i18n import N_
from lms_desktop.locales import Locale, get_locale
from lms_desktop.school import deadlines, limits
from lms_desktop.school.courses.assignments import (
    HAS_SCRIPTS_SQL,
    AssignmentInfo,
    SubmissionType,
    assignment_kind,
    list_assignments,
    require_active_assignment,
    require_assignment_staff,
)
from lms_desktop.school.courses.courses import course_locale, is_enrolled, require_ever_enrolled
from lms_desktop.school.courses.overrides import ExtensionPermit, verify_extension_permit
from lms_desktop.school.courses.work_kinds import WorkKind, kind_from_flags
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    EncryptedItem,
    EncryptedRow,
    ItemPlaintext,
    erase_items,
    join_item,
    require_new_item,
    store_item,
    validate_encrypted_item,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.quizzes.open_practice import is_open_practice
from lms_desktop.school.quizzes.quiz_records import AttemptCheckpoint, PracticeKey, QuizAnswerKey
from lms_desktop.school.records import RecordAddress, unlink_blobs
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    insert,
    register_tables,
    require,
    require_row,
    require_unused_id,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Hash, Number, Trait, length_range
from lms_desktop.wire import decode, encode

LOST_START_WINDOW_MS: Final = 14 * deadlines.DAY
FIXED_SETTINGS: Final = ("practice", "exam_mode", "shuffle_options")
"""The quiz settings that cannot change after publication, because they determine what was distributed."""

_Students = Annotated[tuple[Number, ...], length_range(1, limits.MAX_STUDENTS_PER_COMMAND)]


class SittingStart(Command):
    """Let students start an exam (their staff). Its key is released to them separately."""

    assignment: Number
    students: _Students


class SittingEnd(Command):
    """End these students' open attempts now, and remove them from the sitting (their staff)."""

    assignment: Number
    students: _Students


class AttemptExtend(Command):
    """Add time to these students' open attempts (their staff).

    With ``is_refund``, ``minutes`` is the total given back for interruptions, so repeating it adds nothing.
    """

    assignment: Number
    students: _Students
    minutes: Annotated[int, Meta(ge=1, le=MAX_MINUTES)]
    is_refund: bool = False


class AttemptGrant(Command):
    """Let a student start attempt ``number`` whatever the quiz's limit (course staff).

    For an exam, this also admits the student. A ``number`` of 0 withdraws the extra attempt.
    """

    TRAITS = Trait.RESTORABLE

    assignment: Number
    student: Number
    number: Annotated[int, Meta(ge=0, le=MAX_ATTEMPTS)]


class AttemptReopen(Command):
    """Let these students continue their submitted attempts once, even in a closed quiz (their staff).

    Each starts a new attempt with the same number, so the same questions, and a limit of ``minutes``.
    Once submitted, it counts in place of the earlier one. `SittingEnd` cancels a reopening.
    """

    assignment: Number
    students: _Students
    minutes: Annotated[int, Meta(ge=0, le=MAX_MINUTES)]


class QuizSettingsEdit(Command):
    """Change a published quiz's settings, except `FIXED_SETTINGS` (course staff).

    Attempts in progress get a longer time limit, but never a shorter one.
    """

    TRAITS = Trait.RESTORABLE

    assignment: Number
    settings: QuizSettings


class QuizItemWithdraw(Command):
    """Withdraw a question from all attempts, or reinstate it (course staff)."""

    TRAITS = Trait.RESTORABLE

    assignment: Number
    item: Annotated[int, Meta(ge=0, lt=MAX_BANK_ITEMS)]
    withdrawn: bool


class AttemptSecret(ItemPlaintext):
    """The encryption key for one quiz attempt's autosaves and presence reports."""

    TYPE = "attempt"

    key: Hash


class AttemptStart(Command):
    """Start attempt ``number`` (students). ``permit`` is required once the quiz has closed."""

    TRAITS = Trait.RESENT

    assignment: Number
    number: Annotated[int, Meta(ge=1, le=MAX_ATTEMPTS)]
    secret: EncryptedItem
    permit: ExtensionPermit | None = None


register_tables("""
CREATE TABLE IF NOT EXISTS school_sittings (
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    admitted INTEGER NOT NULL,
    PRIMARY KEY (assignment, student)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_withdrawn_items (
    assignment INTEGER NOT NULL,
    item INTEGER NOT NULL,
    PRIMARY KEY (assignment, item)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_attempt_grants (
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    number INTEGER NOT NULL,
    PRIMARY KEY (assignment, student)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_quiz_changes (
    assignment INTEGER NOT NULL,
    position INTEGER NOT NULL,
    kind TEXT NOT NULL,
    PRIMARY KEY (assignment, position)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_attempts (
    attempt INTEGER PRIMARY KEY,
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    number INTEGER NOT NULL,
    started INTEGER NOT NULL,
    added_minutes INTEGER NOT NULL DEFAULT 0,
    refunded_minutes INTEGER NOT NULL DEFAULT 0,
    ended INTEGER,
    submission INTEGER,
    quiz BLOB NOT NULL,
    reopenings INTEGER NOT NULL,
    reopened_minutes INTEGER
);
CREATE INDEX IF NOT EXISTS school_attempts_assignment ON school_attempts (assignment, student);
CREATE INDEX IF NOT EXISTS school_attempts_student ON school_attempts (student, submission);
""")
_RUNNING: Final = "assignment = ? AND student = ? AND submission IS NULL AND ended IS NULL"
_ADMIT = "INSERT OR REPLACE INTO school_sittings VALUES (?, ?, ?)"
_CLEAR_REOPENING: Final = (
    "UPDATE school_attempts SET reopened_minutes = NULL WHERE assignment = ? AND student = ?"
)


def is_quiz(db: Database, assignment: int) -> bool:
    """Return whether an assignment is a quiz."""
    sql = "SELECT count(quiz) FROM school_assignments WHERE assignment = ?"
    return bool(select_int(db, sql, (assignment,)))


def _require_quiz(db: Database, assignment: int) -> QuizSettings:
    sql = "SELECT quiz FROM school_assignments WHERE assignment = ? AND quiz IS NOT NULL"
    return decode(QuizSettings, require_row(db, Outcome.NOT_A_QUIZ, sql, (assignment,))[0])


def _require_proctor(
    db: Database, command: SittingStart | SittingEnd | AttemptExtend | AttemptReopen, ctx: CommandContext
) -> tuple[AssignmentInfo, list[tuple[int, int]]]:
    """Reject the command unless its author teaches every student in it.

    Return the quiz, and a (quiz ID, student ID) pair for each student.
    """
    for student in command.students:
        quiz = require_assignment_staff(db, command.assignment, ctx, student)
    _require_quiz(db, quiz.number)
    require(len(set(command.students)) == len(command.students), Outcome.DUPLICATE)
    return quiz, [(quiz.number, student) for student in command.students]


@rule(
    SittingStart,
    450,
    N_("{who} tried to start an exam."),
    N_("{who} started the exam “{subject}” in “{course}” for {students}."),
)
def _apply_sitting_start(db: Database, command: SittingStart, ctx: CommandContext) -> RuleResult:
    quiz, pairs = _require_proctor(db, command, ctx)
    db.executemany(_ADMIT, [(*pair, ctx.timestamp) for pair in pairs])
    return quiz.rule_result((quiz.number, command.students), Changes.QUIZZES, count=len(pairs))


@rule(
    SittingEnd,
    451,
    N_("{who} tried to end a quiz."),
    N_("{who} ended the quiz “{subject}” in “{course}” for {students}."),
)
def _apply_sitting_end(db: Database, command: SittingEnd, ctx: CommandContext) -> RuleResult:
    quiz, pairs = _require_proctor(db, command, ctx)
    db.executemany("DELETE FROM school_sittings WHERE assignment = ? AND student = ?", pairs)
    db.executemany(_CLEAR_REOPENING, pairs)
    db.executemany(
        f"UPDATE school_attempts SET ended = ? WHERE {_RUNNING}", [(ctx.timestamp, *pair) for pair in pairs]
    )
    return quiz.rule_result((quiz.number, command.students), Changes.QUIZZES, count=len(pairs))


@rule(
    AttemptExtend,
    452,
    N_("{who} tried to add time to a quiz."),
    N_("{who} added time to the quiz “{subject}” in “{course}” for {students}."),
)
def _apply_attempt_extend(db: Database, command: AttemptExtend, ctx: CommandContext) -> RuleResult:
    quiz, pairs = _require_proctor(db, command, ctx)
    change = (
        "refunded_minutes = max(refunded_minutes, ?)"
        if command.is_refund
        else "added_minutes = added_minutes + ?"
    )
    extended = db.executemany(
        f"UPDATE school_attempts SET {change} WHERE {_RUNNING}", [(command.minutes, *pair) for pair in pairs]
    ).rowcount
    require(extended, Outcome.NO_OPEN_ATTEMPT)
    return quiz.rule_result((quiz.number, command.students, command.minutes), Changes.QUIZZES, count=extended)


@rule(
    QuizItemWithdraw,
    453,
    N_("{who} tried to withdraw a quiz question."),
    N_("{who} reinstated a question of “{subject}” in “{course}”."),
    N_("{who} withdrew a question from “{subject}” in “{course}”."),
)
def _apply_item_withdraw(db: Database, command: QuizItemWithdraw, ctx: CommandContext) -> RuleResult:
    quiz = require_assignment_staff(db, command.assignment, ctx)
    _require_quiz(db, quiz.number)
    db.execute(
        "INSERT OR IGNORE INTO school_withdrawn_items VALUES (?, ?)"
        if command.withdrawn
        else "DELETE FROM school_withdrawn_items WHERE assignment = ? AND item = ?",
        (quiz.number, command.item),
    )
    kind = "withdrawn" if command.withdrawn else "reinstated"
    insert(db, "school_quiz_changes", assignment=quiz.number, position=ctx.index, kind=kind)
    effects = (quiz.number, command.item, command.withdrawn)
    return quiz.rule_result(effects, Changes.QUIZZES, count=int(command.withdrawn))


@rule(
    AttemptGrant,
    455,
    N_("{who} tried to change a student's attempts."),
    N_("{who} withdrew the extra attempt of {person} at “{subject}” in “{course}”."),
    N_("{who} gave {person} another attempt at “{subject}” in “{course}”."),
)
def _apply_attempt_grant(db: Database, command: AttemptGrant, ctx: CommandContext) -> RuleResult:
    quiz = require_assignment_staff(db, command.assignment, ctx)
    require_ever_enrolled(db, quiz.course, command.student)
    settings = _require_quiz(db, quiz.number)
    grant = (quiz.number, command.student, command.number)
    db.execute("INSERT OR REPLACE INTO school_attempt_grants VALUES (?, ?, ?)", grant)
    if settings.exam_mode and command.number:
        db.execute(_ADMIT, (*grant[:2], ctx.timestamp))
    return quiz.rule_result(grant, Changes.QUIZZES, count=int(command.number > 0), person=command.student)


@rule(
    AttemptReopen,
    456,
    N_("{who} tried to reopen a quiz."),
    N_("{who} reopened the quiz “{subject}” in “{course}” for {students}."),
)
def _apply_attempt_reopen(db: Database, command: AttemptReopen, ctx: CommandContext) -> RuleResult:
    quiz, pairs = _require_proctor(db, command, ctx)
    latest = [row for pair in pairs for row in list_attempts(db, *pair)[-1:] if row.submission]
    require(latest, Outcome.UNKNOWN_SUBMISSION)
    db.executemany(
        "UPDATE school_attempts SET reopened_minutes = ? WHERE attempt = ?",
        [(command.minutes, row.attempt) for row in latest],
    )
    return quiz.rule_result(
        (quiz.number, command.students, command.minutes), Changes.QUIZZES, count=len(latest)
    )


@rule(
    QuizSettingsEdit,
    457,
    N_("{who} tried to change the settings of a quiz."),
    N_("{who} changed the settings of the quiz “{subject}” in “{course}”."),
)
def _apply_settings_edit(db: Database, command: QuizSettingsEdit, ctx: CommandContext) -> RuleResult:
    quiz = require_assignment_staff(db, command.assignment, ctx)
    old = _require_quiz(db, quiz.number)
    new = command.settings
    encoded = encode(command.settings)
    require(all(getattr(old, name) == getattr(new, name) for name in FIXED_SETTINGS), Outcome.INVALID)
    db.execute("UPDATE school_assignments SET quiz = ? WHERE assignment = ?", (encoded, quiz.number))
    for row in list_attempts(db, quiz.number):
        is_longer = not new.minutes or 0 < row.quiz.minutes < new.minutes
        if is_longer and not (row.submission or row.ended or row.reopenings):
            db.execute("UPDATE school_attempts SET quiz = ? WHERE attempt = ?", (encoded, row.attempt))
    if old.counted_attempt != new.counted_attempt:
        insert(db, "school_quiz_changes", assignment=quiz.number, position=ctx.index, kind="counted")
    return quiz.rule_result((quiz.number, encoded), Changes.QUIZZES | Changes.ASSIGNMENTS)


@rule(
    AttemptStart,
    454,
    N_("{who} tried to start a quiz."),
    N_("{who} started attempt {number} of “{subject}” in “{course}”."),
    erase=erase_items,
)
def _apply_attempt_start(db: Database, command: AttemptStart, ctx: CommandContext) -> RuleResult:
    quiz = require_active_assignment(db, command.assignment)
    student = ctx.author
    require(is_enrolled(db, quiz.course, student), Outcome.NOT_ENROLLED)
    require(not quiz.archived, Outcome.ASSIGNMENT_ARCHIVED)
    settings = _require_quiz(db, quiz.number)
    require(quiz.kind.has_attempts, Outcome.NOTHING_TO_SUBMIT)
    extension = verify_extension_permit(db, quiz.number, student, command.permit)
    earlier = list_attempts(db, quiz.number, student)
    if not is_reopened(earlier):
        _require_open(quiz, extension, ctx)
        if settings.exam_mode:
            sql = "SELECT 1 FROM school_sittings WHERE assignment = ? AND student = ?"
            require_row(db, Outcome.NOT_IN_SITTING, sql, (quiz.number, student))
    require(
        command.number == next_attempt_number(earlier) and all(row.submission for row in earlier),
        Outcome.ATTEMPT_IN_PROGRESS,
    )
    _require_attempt_left(db, quiz.number, student)
    require(command.secret.student is not None, Outcome.WRONG_KEY)
    validate_encrypted_item(db, quiz.course, student, command.secret)
    attempt = require_unused_id(db, "school_attempts", "attempt", ctx)
    require_new_item(db, ctx)
    store_item(
        db,
        command,
        ctx,
        AttemptSecret.TYPE,
        command.secret,
        course=quiz.course,
        assignment=quiz.number,
        student=student,
    )
    _insert_attempt(db, attempt, quiz.number, student, ctx)
    return quiz.rule_result((attempt, command.number), Changes.QUIZZES, count=command.number, student=student)


def _require_open(quiz: AssignmentInfo, extension: int | None, ctx: CommandContext) -> None:
    availability = quiz.availability(extension)
    require(not availability.is_upcoming(ctx.timestamp), Outcome.ASSIGNMENT_NOT_OPEN)
    require(not availability.has_closed(ctx.timestamp), Outcome.ASSIGNMENT_CLOSED)


def _require_attempt_left(db: Database, assignment: int, student: int) -> None:
    earlier = list_attempts(db, assignment, student)
    sql = "SELECT total(number) FROM school_attempt_grants WHERE assignment = ? AND student = ?"
    allowed = max(_require_quiz(db, assignment).attempts, select_int(db, sql, (assignment, student)))
    require(is_reopened(earlier) or next_attempt_number(earlier) <= allowed, Outcome.NO_ATTEMPTS_LEFT)


def _insert_attempt(db: Database, attempt: int, assignment: int, student: int, ctx: CommandContext) -> None:
    settings = _require_quiz(db, assignment)
    earlier = list_attempts(db, assignment, student)
    number = next_attempt_number(earlier)
    if is_reopened(earlier):
        settings = replace(settings, minutes=earlier[-1].reopened_minutes)
        db.execute(_CLEAR_REOPENING, (assignment, student))
    insert(
        db,
        "school_attempts",
        attempt=attempt,
        assignment=assignment,
        student=student,
        number=number,
        started=ctx.timestamp,
        quiz=encode(settings),
        reopenings=sum(row.number == number for row in earlier),
    )


def require_attempt(
    db: Database, attempt: int, assignment: int, student: int, ctx: CommandContext, *, is_claimed: bool
) -> int | None:
    """Check that a student's attempt can receive a submission. Return its existing submission's ID, if any.

    An unknown attempt is accepted only if a disaster recovery may have lost its start. That bypasses the
    sitting and the time limit, so students can submit such an attempt only to an open quiz, soon after the
    recovery.

    Args:
        is_claimed: A receipt proves that the submission was accepted before, so the closing date is ignored.
    """
    _require_quiz(db, assignment)
    for row in list_attempts(db, assignment, student):
        if row.attempt == attempt:
            return row.submission
    is_collected = ctx.author != student
    sql = """
        SELECT EXISTS (SELECT 1 FROM school_epochs WHERE epoch > 1 AND timestamp >= ?)
            AND NOT EXISTS (SELECT 1 FROM school_attempts WHERE attempt = ?)"""
    since = 0 if is_collected else ctx.timestamp - LOST_START_WINDOW_MS
    require(select_int(db, sql, (since, attempt)), Outcome.NO_OPEN_ATTEMPT)
    if not is_collected:
        quiz = require_active_assignment(db, assignment)
        _require_open(quiz._replace(closes=None) if is_claimed else quiz, None, ctx)
    _require_attempt_left(db, assignment, student)
    return None


def close_attempt(
    db: Database, attempt: int, assignment: int, student: int, submission: int, ctx: CommandContext
) -> None:
    """Record a submission as the result of a quiz attempt.

    The attempt must be the student's own, or be unknown because a disaster recovery lost its start.
    """
    if not select_int(db, "SELECT count(*) FROM school_attempts WHERE attempt = ?", (attempt,)):
        _insert_attempt(db, attempt, assignment, student, ctx)
    db.execute("UPDATE school_attempts SET submission = ? WHERE attempt = ?", (submission, attempt))
    rows = list_attempts(db, assignment, student)
    # Submissions have their own copies of the uploads, but nodes cannot check that staff collected them all.
    if ctx.author == student and rows and all(row.submission for row in rows):
        unlink_blobs(db, AttemptCheckpoint.TYPE, RecordAddress(rows[0].course, assignment, student, 0))


def is_attempt_submitted(db: Database, attempt: int) -> bool:
    """Return whether the log has an attempt's answers. Until then, its autosaves must be kept."""
    return bool(select_int(db, "SELECT count(submission) FROM school_attempts WHERE attempt = ?", (attempt,)))


def current_quiz_manifests(db: Database, now_ms: int, courses: Collection[int] | None = None) -> list[bytes]:
    """Return the manifest hashes of the encrypted quiz questions that a computer should keep on disk.

    With them, a student can start or continue an attempt on that computer.

    They include the latest `PracticeKey` of each quiz, which replaces the published answer key.

    Args:
        courses: The courses to include, or None for all. A quiz of any other course is included if it has an
            open attempt that began in the last six hours.
    """
    sql = f"""
        SELECT a.quiz_manifest, (
            SELECT i.manifest FROM school_records d CROSS JOIN school_items i ON i.item = d.item
            WHERE d.course = a.course AND d.type = '{PracticeKey.TYPE}' AND d.assignment = a.stable_id
                AND d.student = 0 AND d.slot = a.quiz_key_slot AND i.manifest <> zeroblob(32)
            ORDER BY d.position DESC LIMIT 1)
        FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
        WHERE a.quiz_manifest <> zeroblob(32) AND NOT a.archived AND r.due > ?
            AND NOT {HAS_SCRIPTS_SQL} AND (
            ? OR a.course IN (SELECT value FROM json_each(?)) OR EXISTS (
                SELECT 1 FROM school_attempts t
                WHERE t.assignment = a.assignment AND t.submission IS NULL AND t.started > ?))
        ORDER BY r.due"""
    due = now_ms - 14 * deadlines.DAY
    started = now_ms - deadlines.DAY // 4
    rows = db.execute(sql, (due, courses is None, str(list(courses or ())), started))
    return [manifest for row in rows for manifest in row if manifest is not None]


class AttemptRow(Row):
    """One attempt at a quiz. Times are cluster time in Unix ms.

    Attributes:
        quiz: The settings, with the time limit that applies to this attempt.
        refunded_minutes: Given back for interruptions.
        ended: When staff ended it, or None.
        submission: The submission that counts for it, or None while it is open.
        reopenings: How many earlier attempts have the same `number`. See `AttemptReopen`.
        reopened_minutes: Set while the student may continue it although it is submitted.
    """

    course: int
    assignment: int
    quiz: QuizSettings
    attempt: int
    student: int
    number: int
    started: int
    added_minutes: int
    refunded_minutes: int
    ended: int | None
    submission: int | None
    reopenings: int = 0
    reopened_minutes: int | None = None

    def deadline(self, extra_percent: int) -> int | None:
        """Return when the attempt is over, given the student's extra time, or None if it has no limit."""
        if not self.quiz.minutes:
            return self.ended
        minutes = allowed_minutes(self.quiz, extra_percent) + self.added_minutes + self.refunded_minutes
        return min(self.started + minutes * deadlines.MINUTE, self.ended or limits.MAX_TIMESTAMP)


def is_reopened(attempts: Sequence[AttemptRow]) -> bool:
    """Return whether staff have reopened a student's last attempt, so that the next start continues it."""
    return bool(attempts) and attempts[-1].reopened_minutes is not None


def next_attempt_number(attempts: Sequence[AttemptRow]) -> int:
    """Return the number for a student's next `AttemptStart`."""
    return attempts[-1].number + (not is_reopened(attempts)) if attempts else 1


def allowed_minutes(settings: QuizSettings, extra_percent: int) -> int:
    """Return a student's time limit, rounded up, or 0 for none."""
    return -(-settings.minutes * (100 + extra_percent) // 100)


_ATTEMPTS: Final = """
SELECT t.*, a.course FROM school_attempts t JOIN school_assignments a ON a.assignment = t.assignment
"""


def _of_student(student: int) -> str:
    return f"AND t.student = {student:d}" if student else ""


@query
def list_attempts(db: Database, assignment: int, student: int = 0) -> list[AttemptRow]:
    """Return the attempts at a quiz by one student, or by all if `student` is 0, in order per student."""
    sql = f"{_ATTEMPTS} WHERE t.assignment = ? {_of_student(student)} ORDER BY student, number, reopenings"
    return fetch_rows(AttemptRow, db.execute(sql, (assignment,)))


def is_exam_running(db: Database, now_ms: int) -> bool:
    """Return whether any student may still be taking a quiz that is timed or in exam mode.

    An abandoned attempt stays open, so one without a time limit counts for six hours. Extra time is
    encrypted, so a time limit is taken to be doubled.
    """
    sql = f"{_ATTEMPTS} WHERE t.submission IS NULL AND t.ended IS NULL AND t.started > ?"
    for row in fetch_rows(AttemptRow, db.execute(sql, (now_ms - deadlines.DAY,))):
        until = row.deadline(extra_percent=100) or row.started + 6 * deadlines.HOUR
        if (row.quiz.minutes or row.quiz.exam_mode) and now_ms < until:
            return True
    return False


@query
def list_running_exams(db: Database, student: int) -> list[AttemptRow]:
    """Return a student's attempts in exam mode that are neither submitted nor ended."""
    return [row for row in running_attempts(db, student) if row.quiz.exam_mode]


def running_attempts(db: Database, student: int) -> list[AttemptRow]:
    """Return a student's attempts, in any course, that are neither submitted nor ended."""
    sql = f"""{_ATTEMPTS}
        JOIN school_courses c ON c.course = a.course
        JOIN school_enrolments e ON e.course = a.course AND e.student = t.student
        WHERE t.student = ? AND t.submission IS NULL AND t.ended IS NULL
            AND e.active AND NOT a.archived AND NOT c.archived ORDER BY t.started"""
    return fetch_rows(AttemptRow, db.execute(sql, (student,)))


class AttemptSecretRow(EncryptedRow):
    """An encrypted `AttemptSecret`."""

    attempt: int


@query
def list_attempt_secrets(db: Database, assignment: int, student: int = 0) -> list[AttemptSecretRow]:
    """Return the encrypted autosave keys of a quiz's attempts by one student, or by all if `student` is 0.

    An attempt whose start was lost in a disaster recovery has no key.
    """
    sql = f"""
        SELECT t.attempt, ei.*, {ITEM_COLUMNS} FROM school_attempts t {join_item("t.attempt")}
        WHERE t.assignment = ? {_of_student(student)}"""
    return fetch_rows(AttemptSecretRow, db.execute(sql, (assignment,)))


class QuizRow(Row):
    """A published quiz. `QuizDefinition` describes ``manifest``, ``key`` and ``key_slot``.

    Attributes:
        sitting: The students who may start it now, if it is an exam.
        withdrawn: The indexes of withdrawn questions.
        grants: The (student, number) of each `AttemptGrant`.
        retaking: The students who have yet to submit a granted or reopened attempt.
    """

    course: int
    assignment: int
    title: str
    max_bytes: int
    settings: QuizSettings
    manifest: bytes
    key: bytes | None
    sitting: tuple[int, ...]
    withdrawn: tuple[int, ...]
    grants: tuple[tuple[int, int], ...] = ()
    retaking: tuple[int, ...] = ()
    scale: PointScale = UNSCALED
    key_slot: int = 0
    is_on_paper: bool = False
    locale_tag: str = ""

    @property
    def kind(self) -> WorkKind:
        """What this kind of work can do."""
        return kind_from_flags(is_on_paper=self.is_on_paper)

    @property
    def locale(self) -> Locale:
        """The course's language and region."""
        return get_locale(self.locale_tag)

    def allowed_attempts(self, student: int) -> int:
        """Return how many attempts a student may make in all."""
        return max(self.settings.attempts, dict(self.grants).get(student, 0))

    def shows_answers(self, student: int) -> bool:
        """Return whether a student's results may include the answer key."""
        return self.settings.show_answers and student not in self.retaking


_RETAKING: Final = """
SELECT student FROM school_attempts WHERE assignment = :quiz
    AND (reopened_minutes IS NOT NULL OR (reopenings AND submission IS NULL))
UNION SELECT student FROM school_attempt_grants g WHERE assignment = :quiz AND number > (
    SELECT coalesce(max(number), 0) FROM school_attempts t
    WHERE t.assignment = :quiz AND t.student = g.student AND t.submission IS NOT NULL)
"""


@query(
    remote=Remote(
        rows=Scope.COURSE | Scope.ASSIGNMENT,
        arguments=Scope.ASSIGNMENT,
        where=lambda viewer, row: assignment_kind(viewer.db, row.assignment).can_review_at_home,
        blank={"manifest": b"", "key": None, "sitting": (), "grants": (), "retaking": ()},
    )
)
def get_quiz(db: Database, assignment: int) -> list[QuizRow]:
    """Return a quiz, or no rows if the assignment is unknown or of another kind."""
    sql = """
        SELECT a.course, r.title, r.max_bytes, a.quiz, a.quiz_manifest, a.quiz_key, r.scale, a.quiz_key_slot,
            r.submission_type
        FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
        WHERE a.assignment = ? AND a.quiz IS NOT NULL"""

    def numbers(selection: str) -> tuple[int, ...]:
        return tuple(row[0] for row in db.execute(f"SELECT {selection} WHERE assignment = ?", (assignment,)))

    sitting = numbers("student FROM school_sittings")
    withdrawn = numbers("item FROM school_withdrawn_items")
    grants = db.execute(
        "SELECT student, number FROM school_attempt_grants WHERE assignment = ?", (assignment,)
    )
    return [
        QuizRow(
            course,
            assignment,
            title,
            max_bytes,
            decode(QuizSettings, settings),
            manifest,
            key,
            sitting,
            withdrawn,
            tuple(map(tuple, grants)),
            tuple(student for (student,) in db.execute(_RETAKING, {"quiz": assignment})),
            decode(PointScale, scale),
            key_slot=key_slot,
            is_on_paper=kind == SubmissionType.PAPER,
            locale_tag=course_locale(db, course).tag,
        )
        for course, title, max_bytes, settings, manifest, key, scale, key_slot, kind in db.execute(
            sql, (assignment,)
        )
    ]


@query(
    remote=Remote(
        rows=Scope.COURSE | Scope.ASSIGNMENT,
        arguments=Scope.COURSE,
        where=lambda viewer, row: is_open_practice(viewer, row.assignment),
        blank={"sitting": (), "grants": (), "retaking": ()},
    )
)
def list_practice_quizzes(db: Database, course: int, now: int) -> list[QuizRow]:
    """Return a course's practice quizzes that are open at `now` (Unix ms), sorted by due date."""
    return [
        quiz
        for row in list_assignments(db, course)
        if row.quiz is not None and row.quiz.practice and row.availability.is_open(now)
        for quiz in get_quiz(db, row.assignment)
    ]


class QuizChangeRow(Row):
    """An event that can change a quiz's scores, with its log index.

    ``kind`` is "key", "withdrawn", "reinstated" or "counted".
    """

    position: int
    kind: str


@query
def list_quiz_changes(db: Database, assignment: int) -> list[QuizChangeRow]:
    """Return a quiz's changes in log order, starting with its first answer key."""
    sql = """
        SELECT position, kind FROM school_quiz_changes WHERE assignment = :quiz
        UNION ALL SELECT i.position, 'key' FROM school_assignments a
        CROSS JOIN school_items i ON i.student = 0 AND i.course = a.course AND i.assignment = a.stable_id
        WHERE a.assignment = :quiz AND i.type = :type ORDER BY 1"""
    return fetch_rows(QuizChangeRow, db.execute(sql, {"quiz": assignment, "type": QuizAnswerKey.TYPE}))
