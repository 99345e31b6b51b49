"""Tutor settings, stored exchanges with the tutor, and the course documents that it indexes."""

from enum import IntEnum, StrEnum
from typing import Annotated, Any

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.i18n import N_
from lms_desktop.school import deadlines, limits
from lms_desktop.school.courses.assignments import Assignment, SubmissionType, require_course_assignment
from lms_desktop.school.courses.courses import can_view_student_sql, is_enrolled, is_staff, require_staff
from lms_desktop.school.courses.materials import Files, Material
from lms_desktop.school.courses.plan import section_title_sql
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    EncryptedItem,
    EncryptedRow,
    erase_items,
    join_item,
    require_new_item,
    store_item,
    validate_encrypted_item,
)
from lms_desktop.school.machines.machines import require_known_machine
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope, Viewer, is_author
from lms_desktop.school.revisions import is_conflicting_edit
from lms_desktop.school.rules import (
    ORIGIN_COLUMNS,
    CommandContext,
    RuleResult,
    column_eraser,
    insert,
    register_tables,
    require,
    require_unused_id,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    Command,
    Database,
    Erasable,
    Number,
    Reason,
    Timestamp,
    Trait,
    Value,
    length_range,
)
from lms_desktop.trust.tutor_messages import AnswerStatus
from lms_desktop.wire import decode, values_since

ConversationId = Annotated[bytes, length_range(limits.CONVERSATION_ID_BYTES)]


class TutorMode(IntEnum):
    """How the tutor responds to questions. ``HINTS`` quotes passages without generating an answer."""

    OFF = 0
    ON = 1
    HINTS = 2


class TutorHelpLevel(IntEnum):
    """The most help given to a student who asks for a solution. Levels are offered in order."""

    HINT = 1
    BIGGER_HINT = 2
    WORKED_EXAMPLE = 3


class TutorConfigure(Command):
    """Configure the tutor for a course or one assignment (course staff).

    Attributes:
        assignment: None for the whole course. May be a draft's ID, and the setting then survives publishing.
        replaces: The setting that this one is based on.
        starts: With `ends`, the period in which the setting applies. None leaves that end open.
        per_hour: The question limit per student, or None for the default.
        reason: An explanation shown to students.
    """

    TRAITS = Trait.RESTORABLE

    course: Number
    assignment: Number | None
    replaces: Number | None
    mode: TutorMode
    starts: Timestamp | None
    ends: Timestamp | None
    per_hour: Annotated[int, Meta(ge=1, le=limits.MAX_QUESTIONS_PER_HOUR)] | None
    reason: Annotated[Reason, Erasable("")]
    steps: TutorHelpLevel = TutorHelpLevel.WORKED_EXAMPLE


class TutorExchange(Command):
    """Store the author's question to the tutor and the answer from ``machine`` (students, course staff).

    Attributes:
        conversation: A random ID shared by the exchanges of one conversation.
        status: The answer's `AnswerStatus`, or 0 if there was no answer.
        content: The signed question, the signed answer and the result, encrypted for the author and the
            staff.
    """

    TRAITS = Trait.BOOKKEEPING

    course: Number
    assignment: Number | None
    conversation: ConversationId
    asked_at: Timestamp
    machine: Number
    status: Annotated[int, Meta(ge=0, le=int(max(AnswerStatus)))]
    content: EncryptedItem


register_tables(f"""
CREATE TABLE IF NOT EXISTS school_tutor_settings (
    revision INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    replaces INTEGER,
    mode INTEGER NOT NULL,
    starts INTEGER,
    ends INTEGER,
    per_hour INTEGER,
    reason TEXT NOT NULL,
    steps INTEGER NOT NULL,
    author INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    position INTEGER NOT NULL,
    conflicting INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_tutor_settings_course ON school_tutor_settings (course, assignment);
CREATE TABLE IF NOT EXISTS school_current_tutor_settings (
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    PRIMARY KEY (course, assignment)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_exchanges (
    exchange INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    conversation BLOB NOT NULL,
    asked_at INTEGER NOT NULL,
    machine INTEGER NOT NULL,
    status INTEGER NOT NULL,
    {ORIGIN_COLUMNS}
);
CREATE INDEX IF NOT EXISTS school_exchanges_course ON school_exchanges (course, position);
CREATE INDEX IF NOT EXISTS school_exchanges_author ON school_exchanges (
    author, course, position);
CREATE INDEX IF NOT EXISTS school_exchanges_conversation ON school_exchanges (conversation, position);
""")


def require_own_conversation(db: Database, conversation: bytes, course: int, author: int) -> None:
    """Reject the command if the conversation ID is already used by another person or in another course."""
    row = db.execute(
        "SELECT author, course FROM school_exchanges WHERE conversation = :id "
        "UNION ALL SELECT author, course FROM school_threads WHERE conversation = :id LIMIT 1",
        {"id": conversation},
    ).fetchone()
    require(row in (None, (author, course)), Outcome.NOT_OWNER)


@rule(
    TutorConfigure,
    180,
    N_("{who} tried to change the tutor's settings."),
    N_("{who} disabled the tutor in “{course}”."),
    N_("{who} enabled the tutor in “{course}”."),
    N_("{who} set the tutor to hints only in “{course}”."),
    N_("{who} disabled the tutor for the assignment “{subject}” in “{course}”."),
    N_("{who} enabled the tutor for the assignment “{subject}” in “{course}”."),
    N_("{who} set the tutor to hints only for the assignment “{subject}” in “{course}”."),
    erase=column_eraser("school_tutor_settings", reason=""),
)
def _apply_tutor_configure(db: Database, command: TutorConfigure, ctx: CommandContext) -> RuleResult:
    sql = "SELECT 1 FROM school_drafts WHERE draft = ? AND course = ?"
    is_draft = db.execute(sql, (command.assignment, command.course)).fetchone() is not None
    assignment = require_course_assignment(db, command.course, None if is_draft else command.assignment)
    require_staff(db, command.course, ctx)
    is_valid_range = command.starts is None or command.ends is None or command.starts < command.ends
    require(is_valid_range, Outcome.INVALID_TIME_RANGE)
    scope = {"course": command.course, "assignment": command.assignment or 0}
    row = db.execute(
        "SELECT revision FROM school_current_tutor_settings "
        "WHERE course = :course AND assignment = :assignment",
        scope,
    ).fetchone()
    current = None if row is None else row[0]
    table = "school_tutor_settings"
    conflicting = is_conflicting_edit(
        db, table, command.replaces, current, {"revision": command.replaces, **scope}
    )
    revision = require_unused_id(db, table, "revision", ctx)
    insert(
        db,
        table,
        revision=revision,
        **scope,
        replaces=command.replaces,
        mode=command.mode,
        starts=command.starts,
        ends=command.ends,
        per_hour=command.per_hour,
        reason=command.reason,
        steps=command.steps,
        author=ctx.author,
        timestamp=ctx.timestamp,
        position=ctx.index,
        conflicting=conflicting,
    )
    if not conflicting:
        db.execute(
            "INSERT INTO school_current_tutor_settings VALUES (:course, :assignment, :revision) "
            "ON CONFLICT DO UPDATE SET revision = excluded.revision",
            {**scope, "revision": revision},
        )
    return RuleResult(
        (*scope.values(), revision, conflicting),
        Changes.TUTOR,
        course=command.course,
        count=command.mode if assignment is None else len(TutorMode) + command.mode,
        subject="" if assignment is None else assignment.title,
        subject_index=None if assignment is None else assignment.position,
        audited=not is_draft,
    )


@rule(
    TutorExchange,
    181,
    N_("{who} tried to save a tutor answer."),
    N_("{who} asked the tutor a question in “{course}”."),
    erase=erase_items,
)
def _apply_tutor_exchange(db: Database, command: TutorExchange, ctx: CommandContext) -> RuleResult:
    """Store an exchange. For privacy, it is left out of the audit log."""
    require_course_assignment(db, command.course, command.assignment)
    is_member = is_enrolled(db, command.course, ctx.author) or is_staff(db, command.course, ctx.author)
    require(is_member, Outcome.NOT_IN_COURSE)
    require_known_machine(db, command.machine)
    require(command.content.student is not None, Outcome.WRONG_KEY)
    validate_encrypted_item(db, command.course, ctx.author, command.content)
    require_own_conversation(db, command.conversation, command.course, ctx.author)
    require(
        select_int(
            db,
            "SELECT count(*) FROM school_exchanges WHERE author = ? AND course = ?",
            (ctx.author, command.course),
        )
        < limits.MAX_EXCHANGES,
        Outcome.TOO_MANY_EXCHANGES,
    )
    exchange = require_new_item(db, ctx)
    store_item(
        db,
        command,
        ctx,
        "exchange",
        # Readers fetch the ciphertext from the log. An erased item keeps its placeholder.
        command.content if ctx.erased else replace(command.content, ciphertext=b""),
        course=command.course,
        assignment=command.assignment or 0,
        student=ctx.author,
    )
    insert(
        db,
        "school_exchanges",
        exchange=exchange,
        course=command.course,
        assignment=command.assignment or 0,
        conversation=command.conversation,
        asked_at=command.asked_at,
        machine=command.machine,
        status=command.status,
        **ctx.origin,
    )
    return RuleResult(
        (exchange, command.course), Changes.TUTOR, course=command.course, audited=False, student=ctx.author
    )


class TutorSettingRow(Row):
    """The tutor setting of a course (``assignment`` 0) or an assignment. See `TutorConfigure`.

    ``revision`` is None if it was never configured, in which case the tutor is on.
    """

    course: int
    assignment: int
    title: str
    revision: int | None
    mode: TutorMode
    starts: int | None
    ends: int | None
    per_hour: int | None
    reason: str
    steps: TutorHelpLevel = TutorHelpLevel.WORKED_EXAMPLE

    def is_active_at(self, now: int) -> bool:
        """Return whether the setting applies at `now` (Unix ms)."""
        return (self.starts or 0) <= now and (self.ends is None or not deadlines.has_passed(self.ends, now))


class TutorPolicyRow(Row):
    """The effective tutor policy at some time. It lasts to the end of the minute ``ends``, if set."""

    mode: TutorMode
    reason: str
    ends: int | None
    per_hour: int
    steps: TutorHelpLevel = TutorHelpLevel.WORKED_EXAMPLE


class ExchangeRow(EncryptedRow):
    """An encrypted tutor exchange. ``name`` is its author's.

    ``ciphertext`` is empty unless it was erased. It is stored only in the log entry at ``position``.
    """

    exchange: int
    name: str
    conversation: bytes
    asked_at: int
    machine: int
    status: AnswerStatus
    position: int


@values_since(CLASS_ANSWER=2)
class DocumentKind(StrEnum):
    """The type of a course document."""

    MATERIAL = "material"
    ASSIGNMENT = "assignment"
    SECTION = "section"
    CLASS_ANSWER = "class_answer"


class DocumentRow(Row):
    """A material, heading, assignment or class answer with the text and files that the tutor indexes."""

    document: int
    kind: DocumentKind
    title: str
    text: str
    files: Files
    section: str = ""


_SETTINGS = f"""
SELECT :course AS course, f.assignment, f.title, t.revision, coalesce(t.mode, {TutorMode.ON:d}) AS mode,
    t.starts, t.ends, t.per_hour, coalesce(t.reason, '') AS reason,
    coalesce(t.steps, {TutorHelpLevel.WORKED_EXAMPLE:d}) AS steps
FROM (
    SELECT 0 AS assignment, '' AS title, 0 AS due, 0 AS position
    UNION ALL
    SELECT a.assignment, r.title, r.due, a.position FROM school_assignments a
    JOIN school_revisions r ON r.revision = a.revision WHERE a.course = :course AND NOT a.archived
) f
LEFT JOIN school_current_tutor_settings u ON u.course = :course AND u.assignment = f.assignment
LEFT JOIN school_tutor_settings t ON t.revision = u.revision
ORDER BY f.assignment <> 0, f.due, f.position
"""


@query
def list_tutor_settings(db: Database, course: int) -> list[TutorSettingRow]:
    """Return the course's tutor setting, then each active assignment's, with defaults where unset."""
    return fetch_rows(TutorSettingRow, db.execute(_SETTINGS, {"course": course}))


@query
def list_stored_tutor_settings(db: Database, course: int) -> list[TutorSettingRow]:
    """Return the settings that staff have made in a course, including those of drafts. Titles are empty."""
    sql = """
        SELECT t.*, '' AS title FROM school_current_tutor_settings u
        JOIN school_tutor_settings t ON t.revision = u.revision
        WHERE u.course = ? ORDER BY u.assignment"""
    return fetch_rows(TutorSettingRow, db.execute(sql, (course,)))


_STRICTEST_FIRST = (TutorMode.OFF, TutorMode.HINTS, TutorMode.ON)


@query(remote=Remote(rows=Scope.NONE, arguments=Scope.COURSE | Scope.ASSIGNMENT))
def get_tutor_policy(db: Database, course: int, assignment: int, now: int) -> list[TutorPolicyRow]:
    """Return one row with the tutor policy at `now` (Unix ms) for an assignment, or the course if 0.

    The course and assignment settings are combined by taking the stricter mode, rate limit and help level.
    """
    settings = db.execute(
        """
        SELECT t.mode, t.reason, t.ends, t.per_hour, t.steps FROM school_current_tutor_settings u
        JOIN school_tutor_settings t ON t.revision = u.revision
        WHERE u.course = :course AND u.assignment IN (0, :assignment)
            AND coalesce(t.starts <= :now, 1) AND coalesce(:now / 60000 <= t.ends / 60000, 1)
        ORDER BY u.assignment
        """,
        {"course": course, "assignment": assignment, "now": now},
    ).fetchall()
    per_hour = min(
        (setting[3] for setting in settings if setting[3] is not None),
        default=limits.DEFAULT_QUESTIONS_PER_HOUR,
    )
    steps = TutorHelpLevel(min((setting[4] for setting in settings), default=TutorHelpLevel.WORKED_EXAMPLE))
    if not settings:
        return [TutorPolicyRow(TutorMode.ON, "", None, per_hour, steps)]
    mode, reason, ends, *_ = min(settings, key=lambda setting: _STRICTEST_FIRST.index(setting[0]))
    return [TutorPolicyRow(TutorMode(mode), reason, ends, per_hour, steps)]


def tutor_disabled_assignments(db: Database, course: int, now: int) -> frozenset[int]:
    """Return the IDs of a course's assignments for which the tutor is off at `now` (Unix ms)."""
    cursor = db.execute(
        """
        SELECT u.assignment FROM school_current_tutor_settings u
        JOIN school_tutor_settings t ON t.revision = u.revision
        WHERE u.course = :course AND u.assignment != 0 AND t.mode = :off
            AND coalesce(t.starts <= :now, 1) AND coalesce(:now / 60000 <= t.ends / 60000, 1)
        """,
        {"course": course, "off": int(TutorMode.OFF), "now": now},
    )
    return frozenset(assignment for (assignment,) in cursor)


def current_assignments(db: Database, course: int, student: int, now: int) -> list[int]:
    """Return the IDs of the assignments that are not yet due, or that the student can still make up.

    `now` is Unix time in ms. Those that have not opened are left out.
    """
    sql = """
        SELECT a.assignment FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
        WHERE a.course = :course AND NOT a.archived AND coalesce(r.opens <= :now, 1)
            AND ((NOT a.closed AND :now / 60000 <= r.due / 60000) OR NOT EXISTS (
                SELECT 1 FROM school_submissions s
                WHERE s.assignment = a.assignment AND s.student = :student AND s.withdrawn IS NULL))"""
    cursor = db.execute(sql, {"course": course, "student": student, "now": now})
    past = set(past_assignments(db, course, 0, now))
    return [assignment for (assignment,) in cursor if assignment not in past]


def past_assignments(db: Database, course: int, assignment: int, now: int) -> list[int]:
    """Return the IDs of a course's assignments that nobody can hand in any more at `now` (Unix ms).

    Late work is accepted until an assignment has closed. Reading and work on paper need no closing date, so
    they end with their due date, except for a student who is still asking on the page of `assignment`.
    Extensions are encrypted, so an assignment with any override never counts, as in `embargoed_solutions`.
    """
    sql = """
        SELECT a.assignment, r.submission_type, a.closed OR r.closes / 60000 < :now / 60000,
            r.due / 60000 < :now / 60000 AND a.assignment != :assignment
        FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
        WHERE a.course = :course AND NOT a.archived
            AND NOT EXISTS (SELECT 1 FROM school_overrides o WHERE o.assignment = a.assignment)"""
    cursor = db.execute(sql, {"course": course, "assignment": assignment, "now": now})
    return [
        past
        for past, submission_type, has_closed, is_overdue in cursor
        if has_closed or (is_overdue and not SubmissionType(submission_type).kind.expects_work)
    ]


def published_documents(db: Database, course: int, assignment: int) -> frozenset[int]:
    """Return the IDs of a course's materials, assignments and headings, without drafts and archived ones.

    Assignments for selected students are left out, except for `assignment`, because nodes cannot tell who was
    selected.
    """
    sql = """
        SELECT material FROM school_materials WHERE course = :course AND NOT archived
        UNION ALL SELECT assignment FROM school_assignments JOIN school_revisions USING (revision)
            WHERE course = :course AND NOT archived AND (NOT selected_only OR assignment = :assignment)
        UNION ALL SELECT section FROM school_sections WHERE course = :course"""
    return frozenset(
        document for (document,) in db.execute(sql, {"course": course, "assignment": assignment})
    )


def embargoed_solutions(db: Database, course: int, now: int) -> frozenset[int]:
    """Return the IDs of solution materials that the tutor must not quote, because students can still submit.

    Late work is accepted until an assignment has closed or is archived. Extensions are encrypted, so if a
    closed assignment has any override, staff must lift the embargo themselves. `now` is Unix time in ms.
    """
    cursor = db.execute(
        """
        SELECT m.material FROM school_materials m JOIN school_revisions r ON r.revision = m.revision
        WHERE m.course = ? AND r.solves NOT NULL AND NOT EXISTS (
            SELECT 1 FROM school_assignments a JOIN school_revisions v ON v.revision = a.revision
            WHERE a.stable_id = r.solves AND a.course = m.course
            AND (a.archived OR ((a.closed OR v.closes < ?)
                AND NOT EXISTS (SELECT 1 FROM school_overrides o WHERE o.assignment = a.assignment))))
        """,
        (course, now - now % deadlines.MINUTE),
    )
    return frozenset(material for (material,) in cursor)


_EXCHANGES = f"""
SELECT e.*, {ITEM_COLUMNS}, p.name
FROM school_exchanges e JOIN school_people p ON p.person = e.author {join_item("e.exchange")}
"""


def _select_newest_exchanges(db: Database, where: str, *arguments: Value) -> list[ExchangeRow]:
    newest = f"{_EXCHANGES} WHERE {where} ORDER BY e.position DESC LIMIT {limits.MAX_EXCHANGES_PER_QUERY}"
    return fetch_rows(ExchangeRow, db.execute(newest, arguments))


@query
def list_course_exchanges(db: Database, course: int, person: int, before: int) -> list[ExchangeRow]:
    """Return a page of the course's tutor exchanges that the staff member `person` can see, newest first.

    `before` is an exclusive log index, or 0 for the latest page.
    """
    where = f"e.course = ? AND {can_view_student_sql('e.course', 'e.author')} AND e.position < ?"
    return _select_newest_exchanges(db, where, course, person, before or limits.MAX_NUMBER)


@query(remote=Remote("author", rows=Scope.COURSE | Scope.ASSIGNMENT, arguments=Scope.COURSE))
def list_author_exchanges(db: Database, author: int, course: int, before: int) -> list[ExchangeRow]:
    """Return a page of one person's tutor exchanges in a course, newest first.

    `before` is an exclusive log index, or 0 for the latest page.
    """
    where = "e.author = ? AND e.course = ? AND e.position < ?"
    return _select_newest_exchanges(db, where, author, course, before or limits.MAX_NUMBER)


@query(remote=Remote(rows=Scope.COURSE | Scope.ASSIGNMENT, where=is_author))
def list_conversation_exchanges(db: Database, conversation: bytes) -> list[ExchangeRow]:
    """Return the last `MAX_EXCHANGES_PER_QUERY` exchanges of a conversation, oldest first."""
    return _select_newest_exchanges(db, "e.conversation = ?", conversation)[::-1]


def _is_assigned(viewer: Viewer, row: DocumentRow) -> bool:
    return row.kind is not DocumentKind.ASSIGNMENT or viewer.sees_assignment(row.document)


@query(remote=Remote(rows=Scope.NONE, arguments=Scope.COURSE, where=_is_assigned))
def list_course_documents(db: Database, course: int) -> list[DocumentRow]:
    """Return a course's current assignments, and materials and headings with content, oldest first."""
    cursor = db.execute(
        f"""
        SELECT document, kind, content, {section_title_sql("document")} AS section FROM (
            SELECT m.material AS document, 'material' AS kind, r.content, m.position
            FROM school_materials m JOIN school_revisions r ON r.revision = m.revision
            WHERE m.course = :course AND NOT m.archived
            UNION ALL
            SELECT s.section, 'section', r.content, s.position
            FROM school_sections s JOIN school_revisions r ON r.revision = s.revision
            WHERE s.course = :course
            UNION ALL
            SELECT a.assignment, 'assignment', r.content, a.position
            FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
            WHERE a.course = :course AND NOT a.archived)
        ORDER BY position
        """,
        {"course": course},
    )
    documents = fetch_rows(DocumentRow, cursor, _document_fields)
    return [
        document
        for document in documents
        if document.kind == DocumentKind.ASSIGNMENT or document.text or document.files
    ]


def _document_fields(row: dict[str, Any]) -> dict[str, Any]:
    if row["kind"] == DocumentKind.SECTION:
        heading = decode(Section, row["content"])
        return {"title": heading.title, "text": heading.text, "files": None}
    kind: type[Material] | type[Assignment] = Material if row["kind"] == "material" else Assignment
    content = decode(kind, row["content"])
    return {"title": content.title, "text": content.text, "files": content.files}
