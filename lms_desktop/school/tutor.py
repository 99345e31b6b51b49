"""The tutor: what it may do in a course, what was asked and answered, and what a course consists of."""

from enum import IntEnum, StrEnum
from typing import Annotated, Any

from msgspec import Meta

from lms_desktop.school import deadlines, limits
from lms_desktop.school.assignments import Assignment, require_place
from lms_desktop.school.courses import is_enrolled, is_staff, require_staff, shown
from lms_desktop.school.materials import Files, Material
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, query, rows
from lms_desktop.school.rulebook import (
    ORIGIN,
    CommandContext,
    Done,
    empties,
    find,
    insert,
    number,
    refuse_unless,
    require_new,
    rule,
    tables,
)
from lms_desktop.school.schema import Command, Content, Database, Number, Reason, Stamp, Value, size
from lms_desktop.school.sealed import COLUMNS, EMPTIED, Sealed, SealedRow, check_sealed, sealed_columns
from lms_desktop.school.versions import conflicts
from lms_desktop.translation import N_
from lms_desktop.trust.asks import Verdict
from lms_desktop.trust.wire import decode

Conversation = Annotated[bytes, size(limits.CONVERSATION_BYTES)]


class TutorMode(IntEnum):
    """What the tutor does with a question. ``HINTS`` quotes passages and writes no answer."""

    OFF = 0
    ON = 1
    HINTS = 2


class TutorSteps(IntEnum):
    """How far the tutor goes with who wants their work done: each step comes after those before."""

    HINT = 1
    BIGGER_HINT = 2
    WORKED_EXAMPLE = 3


class TutorSet(Command):
    """Staff set the tutor of a course, or of one assignment, from ``starts`` to ``ends`` (nil: open).

    Outside that span it is as if nothing were set. ``replaces`` is the setting that they saw. ``per_hour``:
    how many questions a student may ask in an hour, nil for the default. ``reason`` is read by students.
    ``assignment`` may be the number of a draft, which keeps the setting when it is published.
    """

    course: Number
    assignment: Number | None
    replaces: Number | None
    mode: TutorMode
    starts: Stamp | None
    ends: Stamp | None
    per_hour: Annotated[int, Meta(ge=1, le=limits.ASKS_PER_HOUR_MAX)] | None
    reason: Annotated[Reason, Content("")]
    steps: TutorSteps = TutorSteps.WORKED_EXAMPLE


class TutorExchange(Command):
    """A student, or a member of staff, keeps what they asked the tutor and what ``machine`` answered.

    ``conversation``: random bytes that exchanges which follow each other share. ``verdict`` is the signed
    answer's, 0 where none came. ``content`` (the signed ask, the signed answer, how it ended; `trust.asks`)
    has the staff's slot and the author's.
    """

    course: Number
    assignment: Number | None
    conversation: Conversation
    asked_at: Stamp
    machine: Number
    verdict: Annotated[int, Meta(ge=0, le=int(max(Verdict)))]
    content: Sealed


tables(f"""
CREATE TABLE IF NOT EXISTS school_tutor_settings (
    revision INTEGER PRIMARY KEY, course INTEGER NOT NULL, assignment INTEGER NOT NULL, replaces INTEGER,
    mode INTEGER NOT NULL, starts INTEGER, ends INTEGER, per_hour INTEGER, reason TEXT NOT NULL,
    steps INTEGER NOT NULL, author INTEGER NOT NULL, stamp INTEGER NOT NULL, position INTEGER NOT NULL,
    conflicting INTEGER NOT NULL);
CREATE INDEX IF NOT EXISTS school_tutor_settings_course ON school_tutor_settings (course, assignment);
CREATE TABLE IF NOT EXISTS school_tutor (
    course INTEGER NOT NULL, assignment INTEGER NOT NULL, revision INTEGER NOT NULL,
    PRIMARY KEY (course, assignment)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_exchanges (
    exchange INTEGER PRIMARY KEY, course INTEGER NOT NULL, assignment INTEGER NOT NULL,
    conversation BLOB NOT NULL, asked_at INTEGER NOT NULL, machine INTEGER NOT NULL,
    verdict INTEGER NOT NULL, {COLUMNS}, {ORIGIN});
CREATE INDEX IF NOT EXISTS school_exchanges_course ON school_exchanges (course, position);
CREATE INDEX IF NOT EXISTS school_exchanges_author ON school_exchanges (
    author, course, position, staff_group);
CREATE INDEX IF NOT EXISTS school_exchanges_conversation ON school_exchanges (conversation, position);
""")


def require_own_conversation(db: Database, conversation: bytes, course: int, author: int) -> None:
    """Refuses a conversation that began as somebody else's, or in another course."""
    row = db.execute(
        "SELECT author, course FROM school_exchanges WHERE conversation = :it "
        "UNION ALL SELECT author, course FROM school_questions WHERE conversation = :it LIMIT 1",
        {"it": conversation},
    ).fetchone()
    refuse_unless(row in (None, (author, course)), Outcome.NOT_YOURS)


@rule(
    TutorSet,
    180,
    N_("{who} tried to change the tutor's settings."),
    N_("{who} switched the tutor off in “{course}”."),
    N_("{who} switched the tutor on in “{course}”."),
    N_("{who} set the tutor to hints only in “{course}”."),
    N_("{who} switched the tutor off for the assignment “{subject}” in “{course}”."),
    N_("{who} switched the tutor on for the assignment “{subject}” in “{course}”."),
    N_("{who} set the tutor to hints only for the assignment “{subject}” in “{course}”."),
    erase=empties("school_tutor_settings", reason=""),
)
def _tutor_set(db: Database, command: TutorSet, ctx: CommandContext) -> Done:
    sql = "SELECT 1 FROM school_drafts WHERE draft = ? AND course = ?"
    is_draft = db.execute(sql, (command.assignment, command.course)).fetchone() is not None
    assignment = require_place(db, command.course, None if is_draft else command.assignment)
    require_staff(db, command.course, ctx)
    spans = command.starts is None or command.ends is None or command.starts < command.ends
    refuse_unless(spans, Outcome.EMPTY_SPAN)
    place = {"course": command.course, "assignment": command.assignment or 0}
    row = db.execute(
        "SELECT revision FROM school_tutor WHERE course = :course AND assignment = :assignment", place
    ).fetchone()
    current = None if row is None else row[0]
    table = "school_tutor_settings"
    conflicting = conflicts(db, table, command.replaces, current, {"revision": command.replaces, **place})
    revision = require_new(db, table, "revision", ctx)
    insert(
        db,
        table,
        revision=revision,
        **place,
        replaces=command.replaces,
        mode=command.mode,
        starts=command.starts,
        ends=command.ends,
        per_hour=command.per_hour,
        reason=command.reason,
        steps=command.steps,
        author=ctx.author,
        stamp=ctx.stamp,
        position=ctx.index,
        conflicting=conflicting,
    )
    if not conflicting:
        db.execute(
            "INSERT INTO school_tutor VALUES (:course, :assignment, :revision) "
            "ON CONFLICT DO UPDATE SET revision = excluded.revision",
            {**place, "revision": revision},
        )
    return Done(
        (*place.values(), revision, conflicting),
        Changes.TUTOR,
        course=command.course,
        count=command.mode if assignment is None else len(TutorMode) + command.mode,
        subject="" if assignment is None else assignment.title,
        quoted=None if assignment is None else assignment.position,
        audited=not is_draft,
    )


@rule(
    TutorExchange,
    181,
    N_("{who} tried to keep an answer of the tutor."),
    N_("{who} asked the tutor in “{course}”."),
    erase=empties("school_exchanges", **EMPTIED),
)
def _tutor_exchange(db: Database, command: TutorExchange, ctx: CommandContext) -> Done:
    """What was asked when stays between its author and the staff: it is not
    in the audit."""
    require_place(db, command.course, command.assignment)
    belongs = is_enrolled(db, command.course, ctx.author) or is_staff(db, command.course, ctx.author)
    refuse_unless(belongs, Outcome.NOT_IN_COURSE)
    find(db, Outcome.UNKNOWN_MACHINE, "SELECT 1 FROM school_machines WHERE machine = ?", (command.machine,))
    refuse_unless(command.content.student is not None, Outcome.WRONG_KEY)
    check_sealed(db, command.course, ctx.author, command.content)
    require_own_conversation(db, command.conversation, command.course, ctx.author)
    refuse_unless(
        number(
            db,
            "SELECT count(*) FROM school_exchanges WHERE author = ? AND course = ?",
            (ctx.author, command.course),
        )
        < limits.EXCHANGES,
        Outcome.TOO_MANY_EXCHANGES,
    )
    exchange = require_new(db, "school_exchanges", "exchange", ctx)
    insert(
        db,
        "school_exchanges",
        exchange=exchange,
        course=command.course,
        assignment=command.assignment or 0,
        conversation=command.conversation,
        asked_at=command.asked_at,
        machine=command.machine,
        verdict=command.verdict,
        **sealed_columns(command.content),
        **ctx.origin,
    )
    return Done((exchange, command.course), Changes.TUTOR, course=command.course, audited=False)


class TutorSettingRow(Row):
    """How the tutor is set for a course, or (``assignment`` not 0, with its ``title``) for an assignment of
    it; see `TutorSet`. There is no ``revision`` where it never was: then it is on."""

    course: int
    assignment: int
    title: str
    revision: int | None
    mode: TutorMode
    starts: int | None
    ends: int | None
    per_hour: int | None
    reason: str
    steps: TutorSteps = TutorSteps.WORKED_EXAMPLE

    def holds(self, now: int) -> bool:
        """Whether it is in force at a time."""
        return (self.starts or 0) <= now and (self.ends is None or not deadlines.passed(self.ends, now))


class TutorStateRow(Row):
    """What the tutor may do at a time, for a ``reason``, to the end of minute ``ends`` (nil: open)."""

    mode: TutorMode
    reason: str
    ends: int | None
    per_hour: int
    steps: TutorSteps = TutorSteps.WORKED_EXAMPLE


class ExchangeRow(SealedRow):
    """One exchange of its ``author`` (``name``) with the tutor. ``assignment`` 0: on the whole course;
    ``position`` is its index in the ledger."""

    exchange: int
    name: str
    conversation: bytes
    asked_at: int
    machine: int
    verdict: Verdict
    position: int


class DocumentKind(StrEnum):
    """What a document of a course is."""

    MATERIAL = "material"
    ASSIGNMENT = "assignment"


class DocumentRow(Row):
    """What a course consists of: a material or an assignment, with its text and its files."""

    document: int
    kind: DocumentKind
    title: str
    text: str
    files: Files


_SETTINGS = f"""
SELECT :course AS course, f.assignment, f.title, t.revision, coalesce(t.mode, {TutorMode.ON:d}) AS mode,
    t.starts, t.ends, t.per_hour, coalesce(t.reason, '') AS reason,
    coalesce(t.steps, {TutorSteps.WORKED_EXAMPLE:d}) AS steps
FROM (
    SELECT 0 AS assignment, '' AS title, 0 AS due, 0 AS position
    UNION ALL
    SELECT a.assignment, r.title, r.due, a.position FROM school_assignments a
    JOIN school_revisions r ON r.revision = a.revision WHERE a.course = :course AND NOT a.archived
) f
LEFT JOIN school_tutor u ON u.course = :course AND u.assignment = f.assignment
LEFT JOIN school_tutor_settings t ON t.revision = u.revision
ORDER BY f.assignment <> 0, f.due, f.position
"""


@query
def tutor_settings(db: Database, course: int) -> list[TutorSettingRow]:
    """The course's own setting first, then one of each of its assignments, set or never set."""
    return rows(TutorSettingRow, db.execute(_SETTINGS, {"course": course}))


@query
def stored_tutor_settings(db: Database, course: int) -> list[TutorSettingRow]:
    """Return the settings that staff have made in a course, including those of drafts. Titles are empty."""
    sql = """
        SELECT t.*, '' AS title FROM school_tutor u JOIN school_tutor_settings t ON t.revision = u.revision
        WHERE u.course = ? ORDER BY u.assignment"""
    return rows(TutorSettingRow, db.execute(sql, (course,)))


_STRICTEST_FIRST = (TutorMode.OFF, TutorMode.HINTS, TutorMode.ON)


@query
def tutor_setting(db: Database, course: int, assignment: int, now: int) -> list[TutorStateRow]:
    """What holds at a time for questions on an assignment (0: on the course): one row.

    Of the course's setting and the assignment's the stricter one decides, and the fewer questions an hour
    and steps of help.
    """
    found = db.execute(
        """
        SELECT t.mode, t.reason, t.ends, t.per_hour, t.steps FROM school_tutor u
        JOIN school_tutor_settings t ON t.revision = u.revision
        WHERE u.course = :course AND u.assignment IN (0, :assignment)
            AND coalesce(t.starts <= :now, 1) AND coalesce(:now / 60000 <= t.ends / 60000, 1)
        ORDER BY u.assignment
        """,
        {"course": course, "assignment": assignment, "now": now},
    ).fetchall()
    per_hour = min((each[3] for each in found if each[3] is not None), default=limits.ASKS_PER_HOUR)
    steps = TutorSteps(min((each[4] for each in found), default=TutorSteps.WORKED_EXAMPLE))
    if not found:
        return [TutorStateRow(TutorMode.ON, "", None, per_hour, steps)]
    mode, reason, ends, *_ = min(found, key=lambda setting: _STRICTEST_FIRST.index(setting[0]))
    return [TutorStateRow(TutorMode(mode), reason, ends, per_hour, steps)]


def closed_assignments(db: Database, course: int, now: int) -> frozenset[int]:
    """The assignments of a course for which staff have switched the tutor off at a time."""
    found = db.execute(
        """
        SELECT u.assignment FROM school_tutor u JOIN school_tutor_settings t ON t.revision = u.revision
        WHERE u.course = :course AND u.assignment != 0 AND t.mode = :off
            AND coalesce(t.starts <= :now, 1) AND coalesce(:now / 60000 <= t.ends / 60000, 1)
        """,
        {"course": course, "off": int(TutorMode.OFF), "now": now},
    )
    return frozenset(assignment for (assignment,) in found)


def closed_solutions(db: Database, course: int) -> frozenset[int]:
    """The materials of a course with solutions that somebody may still have time to find.

    Late work is taken until an assignment is closed or archived. How long an extension lasts is sealed: where
    there is any override, only staff know that everybody's time is over, and open the solutions.
    """
    found = db.execute(
        """
        SELECT m.material FROM school_materials m JOIN school_revisions r ON r.revision = m.revision
        WHERE m.course = ? AND r.solves NOT NULL AND NOT EXISTS (
            SELECT 1 FROM school_assignments a WHERE a.stable_id = r.solves AND a.course = m.course
            AND (a.archived OR (a.closed
                AND NOT EXISTS (SELECT 1 FROM school_overrides o WHERE o.assignment = a.assignment))))
        """,
        (course,),
    )
    return frozenset(material for (material,) in found)


_EXCHANGES = """
SELECT e.*, p.name
FROM school_exchanges e JOIN school_people p ON p.person = e.author
"""


def _newest(db: Database, where: str, *arguments: Value) -> list[ExchangeRow]:
    newest = f"{_EXCHANGES} WHERE {where} ORDER BY e.position DESC LIMIT {limits.EXCHANGES_AT_ONCE}"
    return rows(ExchangeRow, db.execute(newest, arguments))


@query
def exchanges(db: Database, course: int, person: int, before: int) -> list[ExchangeRow]:
    """What was asked in a course before a position (0: up to now), for one of its staff, the newest first, a
    bounded number."""
    where = f"e.course = ? AND {shown('e.course', 'e.author')} AND e.position < ?"
    return _newest(db, where, course, person, before or limits.NUMBER)


@query
def my_exchanges(db: Database, author: int, course: int, before: int) -> list[ExchangeRow]:
    """What one person asked in a course before a position (0: up to now), the newest first, a bounded
    number."""
    where = "e.author = ? AND e.course = ? AND e.position < ?"
    return _newest(db, where, author, course, before or limits.NUMBER)


@query
def conversation(db: Database, conversation: bytes) -> list[ExchangeRow]:
    """The newest exchanges of one conversation, a bounded number, the oldest first."""
    return _newest(db, "e.conversation = ?", conversation)[::-1]


@query
def course_documents(db: Database, course: int) -> list[DocumentRow]:
    """The materials and assignments of a course that are not archived, in the order of publishing; no
    links, which lead out of it."""
    found = db.execute(
        """
        SELECT document, kind, content FROM (
            SELECT m.material AS document, 'material' AS kind, r.content, m.position
            FROM school_materials m JOIN school_revisions r ON r.revision = m.revision
            WHERE m.course = :course AND NOT m.archived
            UNION ALL
            SELECT a.assignment, 'assignment', r.content, a.position
            FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
            WHERE a.course = :course AND NOT a.archived)
        ORDER BY position
        """,
        {"course": course},
    )
    documents = rows(DocumentRow, found, _document)
    return [each for each in documents if each.kind == DocumentKind.ASSIGNMENT or each.text or each.files]


def _document(row: dict[str, Any]) -> dict[str, Any]:
    kind: type[Material] | type[Assignment] = Material if row["kind"] == "material" else Assignment
    content = decode(kind, row["content"])
    return {"title": content.title, "text": content.text, "files": content.files}
