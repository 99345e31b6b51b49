"""Drafts: what a course's staff have not shown to its students yet, or took back, sealed for staff alone.

Every machine can tell that there is a draft, whose, how large and for when, but not what it says. What is
planned for a time bears a proof of its content, and its key is sealed to the keepers too. Once the class's
time has come, one of them opens it and publishes it in its author's name. The rules hold that against the
proof and the time: a keeper can read early what is planned, and can neither publish it early nor change it.
"""

from typing import Annotated, ClassVar, NamedTuple, Protocol

from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.courses import open_course, require_teacher
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import query, rows
from lms_desktop.school.rulebook import (
    ORIGIN,
    CommandContext,
    Done,
    PrincipalKind,
    RuleRefusal,
    empties,
    find,
    insert,
    number,
    principal,
    refuse_any,
    refuse_unless,
    require_new,
    rule,
    tables,
)
from lms_desktop.school.schema import (
    EMPTIED_BOX,
    EMPTIED_HASH,
    Command,
    Content,
    ContentHash,
    Database,
    FileSize,
    Hash,
    Number,
    Stamp,
    packed,
    size,
)
from lms_desktop.school.sealed import (
    COLUMNS,
    EMPTIED,
    Sealed,
    SealedContent,
    SealedRow,
    Slot,
    check_sealed,
    sealed_columns,
)
from lms_desktop.school.versions import publish
from lms_desktop.translation import N_
from lms_desktop.trust.primitives import hash_, tag
from lms_desktop.trust.sealing import FileKey, SealingContext
from lms_desktop.trust.wire import Record, encode

_PROOF = tag("planned")

Slots = Annotated[tuple[Slot, ...], size(0, limits.KEEPERS_TOLD), Content(())]


class Unpublished(SealedContent):
    """What is sealed in a draft: the ``content`` of the command of that ``kind`` which would publish it. The
    ``nonce`` keeps who has only the proof from confirming a guess; ``key`` is that of its files."""

    TYPE = "draft"

    kind: Number
    content: bytes
    nonce: Hash
    key: Hash

    def file_key(self, course: int) -> FileKey:
        """What opens the files. They stay as they are while the draft is changed."""
        return FileKey(self.key, SealingContext("draftfile", course, 0, 0, b"", 0))


def proof(kind: int, content: Record, nonce: bytes) -> bytes:
    """What proves later that this was planned: 32 bytes."""
    return hash_(_PROOF, nonce, kind.to_bytes(8, "big"), packed(content))


class Plan(Record):
    """When the students are to see it (UTC), the proof of its content, and its key in slots for keepers: the
    ``key`` of each numbers the machine."""

    at: Stamp
    proof: Hash
    keepers: Slots


class SealedBlob(Record):
    """The sealed files of a draft; ``size`` is theirs before that."""

    manifest: ContentHash
    size: FileSize


class DraftKeep(Command):
    """Staff keep a draft. It takes the place of the draft that it ``replaces``, or of what is published under
    that number, which is taken back so: nobody may have worked on it. Where neither is there any more, it
    is kept as conflicting with what came instead, and nothing is planned.

    With ``reserves_place``, a material is later published at the present end of the course's list, ahead of
    anything added in between.
    """

    course: Number
    replaces: Number | None
    content: Sealed
    plan: Plan | None = None
    files: SealedBlob | None = None
    reserves_place: bool = False


class DraftDrop(Command):
    """Staff delete a draft."""

    draft: Number


class FromDraft(Record):
    """Which draft a command publishes, and the nonce in it, which shows that this was planned."""

    draft: Number
    nonce: ContentHash


tables(f"""
CREATE TABLE IF NOT EXISTS school_drafts (
    draft INTEGER PRIMARY KEY, course INTEGER NOT NULL, conflicting INTEGER NOT NULL, planned INTEGER,
    proof BLOB, keepers BLOB, manifest BLOB, size INTEGER, stable_id INTEGER NOT NULL, place INTEGER,
    {COLUMNS}, {ORIGIN});
CREATE INDEX IF NOT EXISTS school_drafts_course ON school_drafts (course, position);
CREATE INDEX IF NOT EXISTS school_drafts_position ON school_drafts (position);
CREATE INDEX IF NOT EXISTS school_drafts_planned ON school_drafts (planned) WHERE planned IS NOT NULL;
""")

_WORK = {
    "assignment": """
        SELECT 1 FROM school_submissions WHERE assignment = :it
        UNION ALL SELECT 1 FROM school_grades WHERE assignment = :it
        UNION ALL SELECT 1 FROM school_overrides WHERE assignment = :it
        UNION ALL SELECT 1 FROM school_claims WHERE assignment = :it
        UNION ALL SELECT 1 FROM school_exchanges WHERE course = :course AND assignment = :it
        UNION ALL SELECT 1 FROM school_questions WHERE course = :course AND assignment = :it""",
    "material": "SELECT 1 FROM school_reads WHERE material = :it",
    "announcement": "SELECT 1 WHERE 0",
}
"""What can be taken back, each with what counts as work on it. An announcement may have been read."""


@rule(
    DraftKeep,
    240,
    N_("{who} tried to keep a draft."),
    N_("{who} kept a draft in “{course}”."),
    N_("{who} planned something in “{course}”."),
    N_("{who} took back “{subject}” in “{course}”: it is a draft again."),
    erase=empties("school_drafts", **EMPTIED, manifest=EMPTIED_HASH, keepers=encode(())),
)
def _draft_keep(db: Database, command: DraftKeep, ctx: CommandContext) -> Done:
    require_teacher(db, command.course, ctx)
    refuse_unless(command.content.student is None, Outcome.FOR_STAFF_ONLY)
    check_sealed(db, command.course, ctx.author, command.content)
    place = (command.replaces, command.course)
    replaced = db.execute("SELECT 1 FROM school_drafts WHERE draft = ? AND course = ?", place).fetchone()
    what, title, quoted = _published(db, *place)
    if replaced is None:
        drafts = number(db, "SELECT count(*) FROM school_drafts WHERE course = ?", (command.course,))
        refuse_unless(drafts < limits.DRAFTS, Outcome.TOO_MANY_DRAFTS)
    draft = require_new(db, "school_drafts", "draft", ctx)
    stable_id, list_place = _inherit(db, command.course, command.replaces, draft)
    if what:
        _take_back(db, what, command.replaces)
    db.execute("DELETE FROM school_drafts WHERE draft = ? AND course = ?", place)
    conflicting = command.replaces is not None and replaced is None and not what
    plan, files = None if conflicting else command.plan, command.files
    insert(
        db,
        "school_drafts",
        draft=draft,
        course=command.course,
        stable_id=stable_id,
        place=ctx.index if command.reserves_place else list_place,
        conflicting=conflicting,
        planned=None if plan is None else plan.at,
        proof=None if plan is None else plan.proof,
        keepers=encode(() if plan is None else plan.keepers),
        manifest=None if files is None else files.manifest,
        size=None if files is None else files.size,
        **sealed_columns(command.content),
        **ctx.origin,
    )
    return Done(
        (draft, command.course, command.replaces, None if plan is None else plan.at),
        Changes.DRAFTS | (_SHOWN if what else Changes.NOTHING),
        course=command.course,
        count=2 if what else int(plan is not None),
        subject=title,
        quoted=quoted,
    )


_SHOWN = Changes.ASSIGNMENTS | Changes.MATERIALS | Changes.ANNOUNCEMENTS


def _published(db: Database, thing: int | None, course: int) -> tuple[str, str, int | None]:
    """What is published in the course under a number ("assignment", ...), its title, and the entry that this
    came with; nothing where there is none. Refuses what somebody has worked on."""
    for what, work in _WORK.items():
        sql = f"""
            SELECT r.title, r.position FROM school_{what}s t
            JOIN school_revisions r ON r.revision = t.revision
            WHERE t.{what} = :it AND t.course = :course"""
        row = db.execute(sql, {"it": thing, "course": course}).fetchone()
        if row is not None:
            refuse_any(db, Outcome.WORKED_ON, work, {"it": thing, "course": course})
            return what, *row
    return "", "", None


def _inherit(db: Database, course: int, old: int | None, new: int) -> tuple[int, int | None]:
    """Move the tutor settings of an item to its new number, and return its stable id and list position.

    An item is renumbered each time it is saved as a draft, published or unpublished.
    """
    names = {"course": course, "old": old, "new": new}
    for table in ("school_tutor", "school_tutor_settings"):
        db.execute(
            f"UPDATE {table} SET assignment = :new WHERE course = :course AND assignment = :old", names
        )
    sql = """
        SELECT stable_id, place FROM school_drafts WHERE draft = :old AND course = :course
        UNION ALL SELECT stable_id, NULL FROM school_assignments WHERE assignment = :old AND course = :course
        UNION ALL SELECT material, place FROM school_materials WHERE material = :old AND course = :course"""
    stable_id, place = db.execute(sql, names).fetchone() or (new, None)
    return stable_id, place


def _take_back(db: Database, what: str, thing: int | None) -> None:
    """Take something published out of the tables, with its versions and what was seen of it."""
    db.execute(f"DELETE FROM school_{what}s WHERE {what} = ?", (thing,))
    db.execute("DELETE FROM school_revisions WHERE thing = ?", (thing,))
    db.execute("DELETE FROM school_announcements_seen WHERE announcement = ?", (thing,))


@rule(
    DraftDrop,
    241,
    N_("{who} tried to delete a draft."),
    N_("{who} deleted a draft in “{course}”."),
)
def _draft_drop(db: Database, command: DraftDrop, ctx: CommandContext) -> Done:
    sql = "SELECT course FROM school_drafts WHERE draft = ?"
    (course,) = find(db, Outcome.UNKNOWN_DRAFT, sql, (command.draft,))
    require_teacher(db, course, ctx)
    db.execute("DELETE FROM school_drafts WHERE draft = ?", (command.draft,))
    db.execute("DELETE FROM school_tutor WHERE course = ? AND assignment = ?", (course, command.draft))
    return Done((command.draft,), Changes.DRAFTS, course=course)


PUBLISHERS = (PrincipalKind.PERSON, PrincipalKind.MACHINE)
"""Who may sign what publishes something to a course: its staff, and a machine what they have planned."""


class Publishing(Protocol):
    """A command that publishes something."""

    KIND: ClassVar[int]

    @property
    def content(self) -> Record: ...
    @property
    def draft(self) -> FromDraft | None: ...


class Publication(NamedTuple):
    """A newly published item. ``planner`` is the person who scheduled it, if a node published it."""

    number: int
    planner: int | None
    stable_id: int
    place: int


def publish_to(db: Database, command: Publishing, course: int, ctx: CommandContext) -> Publication:
    """Adds the first revision of what a command publishes to a course; the draft that it was is gone then.

    Planned things appear though their author has left the course, or has new keys: its staff could drop them.
    """
    signer = ctx.signer or principal(db, ctx.author)
    planner, draft = None, command.draft
    if signer is not None and signer.kind is PrincipalKind.MACHINE:
        if draft is None:
            raise RuleRefusal(Outcome.WRONG_AUTHOR)
        open_course(db, course)
        planner, lane, seq = _require_due(db, command, draft, course, ctx)
        ctx = replace(ctx, author=planner, lane=lane, seq=seq, signer=None)
    else:
        require_teacher(db, course, ctx)
        if draft is not None:
            known = "SELECT 1 FROM school_drafts WHERE draft = ? AND course = ?"
            find(db, Outcome.UNKNOWN_DRAFT, known, (draft.draft, course))
    made = publish(db, command.content, ctx)
    if draft is None:
        return Publication(made, planner, made, ctx.index)
    stable_id, place = _inherit(db, course, draft.draft, made)
    db.execute("DELETE FROM school_drafts WHERE draft = ?", (draft.draft,))
    return Publication(made, planner, stable_id, place or ctx.index)


def _require_due(
    db: Database, command: Publishing, draft: FromDraft, course: int, ctx: CommandContext
) -> tuple[int, bytes, int]:
    """The place of the command that planned this (author, lane, seq). Refuses what was not, or is for later.
    What is erased by now was judged once."""
    sql = "SELECT planned, proof, author, lane, seq FROM school_drafts WHERE draft = ? AND course = ?"
    planned, proven, *origin = find(db, Outcome.UNKNOWN_DRAFT, sql, (draft.draft, course))
    refuse_unless(planned is not None, Outcome.NOT_PLANNED)
    refuse_unless(planned <= ctx.stamp, Outcome.TOO_EARLY)
    refuse_unless(
        ctx.erased or proven == proof(command.KIND, command.content, draft.nonce), Outcome.NOT_PLANNED
    )
    author, lane, seq = origin
    return author, lane, seq


class DraftRow(SealedRow):
    """A draft by ``author_name``; ``assignment`` is 0. ``planned`` is the time from which on students see it
    (ms UTC), ``conflicting``: it was written in the place of one that was gone by then. The rest as in
    `Plan`, `SealedBlob`, `AssignmentRow` and `MaterialRow`."""

    draft: int
    author_name: str
    conflicting: bool
    planned: int | None
    keepers: tuple[Slot, ...]
    manifest: bytes | None
    size: int | None
    stable_id: int
    place: int | None


_DRAFTS = """
SELECT d.*, 0 AS assignment, p.name AS author_name
FROM school_drafts d JOIN school_people p ON p.person = d.author
"""


@query
def drafts(db: Database, course: int) -> list[DraftRow]:
    """A course's drafts, in the order of their keeping."""
    return rows(DraftRow, db.execute(_DRAFTS + "WHERE d.course = ? ORDER BY d.position", (course,)))


def due_drafts(db: Database, now: int) -> list[DraftRow]:
    """What students should see by now (ms UTC), of open courses, the first planned first."""
    where = """
        JOIN school_courses c ON c.course = d.course AND NOT c.archived
        WHERE d.planned <= ? AND d.box <> ? ORDER BY d.planned, d.position
        """
    return rows(DraftRow, db.execute(_DRAFTS + where, (now, EMPTIED_BOX)))
