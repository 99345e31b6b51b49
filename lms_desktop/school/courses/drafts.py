"""Drafts and scheduled publishing. Drafts are encrypted for the course staff.

Every machine can see a draft's author, size and scheduled time, but not its content. A scheduled draft
carries a commitment to its content, and its key is also wrapped for the storage nodes. When cluster time
reaches the scheduled time, one of them decrypts it and publishes it on the author's behalf. The rules check
the commitment and the time, so a storage node can read a scheduled draft early but cannot alter it or publish
it early.

A quiz's draft holds its `QuizDefinition`, and its encrypted questions in place of attachments. Its answer key
and an exam's key are separate records, which are never wrapped for storage nodes.
"""

from collections.abc import Collection
from typing import Annotated, ClassVar, NamedTuple, Protocol

from msgspec.structs import replace

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import require_active_course, require_instructor
from lms_desktop.school.courses.embargo import lift_embargo
from lms_desktop.school.courses.plan import clear_plan_record, require_plan_id, set_plan_record
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    ContentState,
    EncryptedItem,
    EncryptedRow,
    ItemPlaintext,
    WrappedKey,
    discard_item,
    is_live_sql,
    item_eraser,
    join_item,
    remove_item,
    require_new_item,
    store_item,
    validate_encrypted_item,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import schedule_erasure
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.revisions import add_first_revision
from lms_desktop.school.rules import (
    ORIGIN_COLUMNS,
    CommandContext,
    PrincipalKind,
    RuleResult,
    RuleViolationError,
    execute_for_entries,
    get_principal,
    insert,
    register_tables,
    require,
    require_no_row,
    require_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    AttachedBlob,
    Command,
    ContentHash,
    Database,
    Erasable,
    Hash,
    Number,
    Timestamp,
    Trait,
    encode_compact,
    length_range,
)
from lms_desktop.trust.embargo import embargo_secret
from lms_desktop.trust.hashes import hash_scheduled_content
from lms_desktop.trust.item_encryption import EncryptionContext, FileKey
from lms_desktop.wire import Record, encode

StorageNodeKeys = Annotated[
    tuple[WrappedKey, ...], length_range(0, limits.MAX_SCHEDULE_RECIPIENTS), Erasable(())
]


class DraftContent(ItemPlaintext):
    """The plaintext of a draft.

    Attributes:
        kind: The kind of command that would publish it.
        content: The encoded content for that command.
        nonce: Blinds the commitment, so that a guess at the content cannot be confirmed. It survives
            edits, because the draft's `embargo_secret` is derived from it.
        key: The item key of its attachments.
        quiz: For a quiz, the questions as they were last scheduled or published.
    """

    TYPE = "draft"

    kind: Number
    content: bytes
    nonce: Hash
    key: Hash
    quiz: QuizDefinition | None = None

    def file_key(self, course: int) -> FileKey:
        """Return the key for the attachments. It survives edits, so they need not be encrypted again."""
        return FileKey(self.key, EncryptionContext("draftfile", course, 0, 0, b"", 0))


def schedule_commitment(
    kind: int, content: Record, nonce: bytes, quiz: QuizDefinition | None = None
) -> bytes:
    """Return the 32-byte commitment to the content that is scheduled for publication."""
    encoded = encode_compact(content)
    if quiz is not None:
        encoded += encode(quiz)  # MessagePack delimits itself.
    return hash_scheduled_content(nonce, kind, encoded)


class PublishSchedule(Record):
    """Authorisation for storage nodes to publish a draft.

    Attributes:
        at: When to publish, as Unix time in ms.
        commitment: The `schedule_commitment` of the content.
        wrapped_keys: The item key for each storage node. Here `WrappedKey.key` is the machine's ID.
    """

    at: Timestamp
    commitment: Hash
    wrapped_keys: StorageNodeKeys


class DraftSave(Command):
    """Save a draft (course staff).

    ``replaces`` is either an earlier draft or a published item. A published item is unpublished, provided
    that it has no student activity. If it no longer exists, the draft is saved as conflicting and is not
    scheduled.

    The draft takes the replaced item's place in the course plan. A new draft gets the entry ``plan_id``,
    which is None for an announcement.

    A new draft takes over the extensions and extra attempts of the deleted item that it ``restores``.
    """

    TRAITS = Trait.RESTORABLE | Trait.KEEPS_ID

    course: Number
    replaces: Number | None
    content: EncryptedItem
    schedule: PublishSchedule | None = None
    files: AttachedBlob | None = None
    plan_id: Number | None = None
    is_section: bool = False
    restores: Number | None = None

    def attached_blob(self) -> AttachedBlob | None:
        return self.files


class DraftDelete(Command):
    """Delete a draft (course staff). Its extensions and extra attempts are kept, to be restored with it."""

    TRAITS = Trait.RESTORABLE

    draft: Number


class DraftReference(Record):
    """Identifies the draft that a command publishes.

    For a scheduled draft, ``nonce`` lets the rule check the content against the hash that was scheduled.

    Attributes:
        secret: Makes the draft's public records, such as its rubric, readable. See `embargo`.
    """

    draft: Number
    nonce: ContentHash
    secret: Hash


def draft_reference(draft: int, payload: DraftContent) -> DraftReference:
    """Build the `DraftReference` for a publish command."""
    return DraftReference(draft, payload.nonce, embargo_secret(payload.nonce))


register_tables(f"""
CREATE TABLE IF NOT EXISTS school_removed_drafts (
    draft INTEGER PRIMARY KEY,
    stable_id INTEGER NOT NULL,
    plan_id INTEGER -- its entry in the course plan, unless another draft took that over
);
CREATE INDEX IF NOT EXISTS school_removed_drafts_plan ON school_removed_drafts (plan_id);
CREATE TABLE IF NOT EXISTS school_drafts (
    draft INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    conflicting INTEGER NOT NULL,
    scheduled_at INTEGER,
    schedule_commitment BLOB,
    wrapped_keys BLOB,
    stable_id INTEGER NOT NULL,
    {ORIGIN_COLUMNS}
);
CREATE INDEX IF NOT EXISTS school_drafts_course ON school_drafts (course, position);
CREATE INDEX IF NOT EXISTS school_drafts_position ON school_drafts (position);
CREATE INDEX IF NOT EXISTS school_drafts_scheduled ON school_drafts (scheduled_at)
    WHERE scheduled_at IS NOT NULL;
CREATE TABLE IF NOT EXISTS school_unpublished_assignments (
    assignment INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    successor INTEGER NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_unpublished_assignments_successor
    ON school_unpublished_assignments (successor);
CREATE TABLE IF NOT EXISTS school_draft_sources (
    item INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    source INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_draft_sources_source ON school_draft_sources (source);
""")
"""An unpublished assignment's ``successor`` is the draft or assignment that it has since become.

The ``source`` of a draft or published item is the one that it replaced or restored.
"""

_WORK_ACTIVITY = """
    SELECT 1 FROM school_submissions WHERE assignment = :id
    UNION ALL SELECT 1 FROM school_grades WHERE assignment = :id
    UNION ALL SELECT 1 FROM school_records WHERE course = :course AND assignment = :id AND student
        AND type <> 'lost-page' -- means nothing without the scans
    UNION ALL SELECT 1 FROM school_claims WHERE assignment = :id
    UNION ALL SELECT 1 FROM school_exchanges WHERE course = :course AND assignment = :id
    UNION ALL SELECT 1 FROM school_threads WHERE course = :course AND assignment = :id AND author = student"""
_QUIZ_ACTIVITY = f"{_WORK_ACTIVITY} UNION ALL SELECT 1 FROM school_attempts WHERE assignment = :id"
_ACTIVITY_QUERIES = {
    "assignment": f"""{_WORK_ACTIVITY}
        UNION ALL SELECT 1 FROM school_overrides WHERE assignment = :id AND addressed = :id
        UNION ALL SELECT 1 FROM school_topic_posts WHERE assignment = :id""",
    "material": "SELECT 1 FROM school_read_marks WHERE item = :id",
    "announcement": "SELECT 1 WHERE 0",
    "section": "SELECT 1 WHERE 0",
}
"""For each item type, a query for activity that prevents unpublishing."""


@rule(
    DraftSave,
    240,
    N_("{who} tried to save a draft."),
    N_("{who} saved a draft in “{course}”."),
    N_("{who} scheduled an item in “{course}”."),
    N_("{who} unpublished “{subject}” in “{course}”."),
    erase=item_eraser("school_drafts", wrapped_keys=encode(())),
)
def _apply_draft_save(db: Database, command: DraftSave, ctx: CommandContext) -> RuleResult:
    require_instructor(db, command.course, ctx)
    require(command.content.student is None, Outcome.FOR_STAFF_ONLY)
    validate_encrypted_item(db, command.course, 0, command.content)
    params = (command.replaces, command.course)
    replaced = db.execute("SELECT draft FROM school_drafts WHERE draft = ? AND course = ?", params).fetchone()
    item_type, title, subject_index = _find_unpublishable(db, *params)
    if replaced is None:
        draft_count = select_int(db, "SELECT count(*) FROM school_drafts WHERE course = ?", (command.course,))
        require(draft_count < limits.MAX_DRAFTS, Outcome.TOO_MANY_DRAFTS)
    draft = require_new_item(db, ctx)
    if command.plan_id is not None:
        plan_id = require_plan_id(db, command.course, command.replaces, command.plan_id)
        set_plan_record(db, command.course, plan_id, draft, is_section=command.is_section)
    stable_id = _carry_over(db, command.course, command.replaces, draft)
    if command.replaces is None:
        restored = command.restores or _last_draft_of(db, command.course, command.plan_id)
        _restore_overrides(db, command.course, restored, draft)
    if item_type:
        _unpublish(db, item_type, command.replaces)
    if item_type == "assignment":
        values = (command.replaces, command.course, draft, ctx.index)
        db.execute("INSERT OR REPLACE INTO school_unpublished_assignments VALUES (?, ?, ?, ?)", values)
    if replaced is not None:
        _delete_draft(db, replaced[0])
    conflicting = command.replaces is not None and replaced is None and not item_type
    schedule = None if conflicting else command.schedule
    store_item(db, command, ctx, DraftContent.TYPE, command.content, course=command.course)
    insert(
        db,
        "school_drafts",
        draft=draft,
        course=command.course,
        stable_id=stable_id,
        conflicting=conflicting,
        scheduled_at=None if schedule is None else schedule.at,
        schedule_commitment=None if schedule is None else schedule.commitment,
        wrapped_keys=encode(() if schedule is None else schedule.wrapped_keys),
        **ctx.origin,
    )
    return RuleResult(
        (draft, command.course, command.replaces, None if schedule is None else schedule.at),
        Changes.DRAFTS | (_PUBLISHED_CONTENT_CHANGES if item_type else Changes.NOTHING),
        course=command.course,
        count=2 if item_type else int(schedule is not None),
        subject=title,
        subject_index=subject_index,
    )


_PUBLISHED_CONTENT_CHANGES = Changes.ASSIGNMENTS | Changes.MATERIALS | Changes.ANNOUNCEMENTS


def _find_unpublishable(db: Database, item: int | None, course: int) -> tuple[str, str, int | None]:
    """Look up a published item that is about to become a draft again, and return (type, title, log index).

    Return ("", "", None) if there is no such item. Reject the command if the item has student activity.
    """
    for item_type, activity_sql in _ACTIVITY_QUERIES.items():
        sql = f"""
            SELECT r.title, r.position FROM school_{item_type}s t
            JOIN school_revisions r ON r.revision = t.revision
            WHERE t.{item_type} = :id AND t.course = :course"""
        row = db.execute(sql, {"id": item, "course": course}).fetchone()
        if row is not None:
            quiz_sql = "SELECT 1 FROM school_assignments WHERE assignment = ? AND quiz IS NOT NULL"
            is_quiz = db.execute(quiz_sql, (item,)).fetchone() is not None
            sql = _QUIZ_ACTIVITY if is_quiz else activity_sql
            require_no_row(db, Outcome.HAS_STUDENT_ACTIVITY, sql, {"id": item, "course": course})
            require_no_scans(db, item)
            title, position = row
            return item_type, title, position
    return "", "", None


def require_no_scans(db: Database, assignment: int | None) -> None:
    """Reject a change that would hide an assignment's scanned pages, including discarded ones."""
    sql = """
        SELECT 1 FROM school_assignments a CROSS JOIN school_records d
            ON d.course = a.course AND d.type = 'scanned-page' AND d.assignment = a.stable_id
        WHERE a.assignment = ? AND d.position NOT IN (SELECT position FROM school_erased)"""
    require_no_row(db, Outcome.HAS_SCANS, sql, (assignment,))


def _carry_over(db: Database, course: int, old: int | None, new: int) -> int:
    """Move settings, overrides, extra attempts and rejected work to an item's new ID. Return its stable ID.

    An item gets a new ID each time it is saved as a draft, published or unpublished.
    """
    params = {"course": course, "old": old, "new": new}
    if old is not None:  # A scheduled item has the ID of its draft, whose source it keeps.
        db.execute("INSERT OR IGNORE INTO school_draft_sources VALUES (:new, :course, :old)", params)
    for table in ("school_current_tutor_settings", "school_tutor_settings", "school_overrides"):
        db.execute(
            f"UPDATE {table} SET assignment = :new WHERE course = :course AND assignment = :old", params
        )
    sql = """
        SELECT stable_id FROM school_drafts WHERE draft = :old AND course = :course
        UNION ALL SELECT stable_id FROM school_assignments WHERE assignment = :old AND course = :course"""
    row = db.execute(sql, params).fetchone()
    if row is None:
        return new
    db.execute("UPDATE school_attempt_grants SET assignment = :new WHERE assignment = :old", params)
    db.execute(
        "UPDATE school_submissions SET assignment = :new WHERE assignment = :old AND rejection", params
    )
    db.execute("UPDATE school_unpublished_assignments SET successor = :new WHERE successor = :old", params)
    return int(row[0])


def _last_draft_of(db: Database, course: int, plan_id: int | None) -> int | None:
    """Return the last draft that a plan entry had. A restored quiz returns to its entry without a draft."""
    sql = """SELECT x.draft FROM school_removed_drafts x CROSS JOIN school_items i ON i.item = x.draft
        WHERE x.plan_id = ? AND i.course = ? ORDER BY i.position DESC LIMIT 1"""
    row = db.execute(sql, (plan_id, course)).fetchone()
    return None if row is None else int(row[0])


def _restore_overrides(db: Database, course: int, restored: int | None, new: int) -> None:
    """Give a new item the overrides and extra attempts of a restored one, unless they are still in use.

    They follow an item through its versions, so they may belong to any successor of the restored version.
    """
    if restored is None:
        return
    sql = """
        WITH RECURSIVE later (item) AS (
            SELECT :restored
            UNION SELECT s.item FROM later CROSS JOIN school_draft_sources s
                ON s.source = later.item AND s.course = :course)
        SELECT item FROM later WHERE item NOT IN (SELECT draft FROM school_drafts)
            AND item NOT IN (SELECT assignment FROM school_assignments)"""
    for (old,) in db.execute(sql, {"restored": restored, "course": course}).fetchall():
        params = {"course": course, "old": old, "new": new}
        db.execute(
            "UPDATE school_overrides SET assignment = :new WHERE course = :course AND assignment = :old",
            params,
        )
        db.execute(
            """UPDATE OR IGNORE school_attempt_grants SET assignment = :new WHERE assignment = :old
            AND EXISTS (SELECT 1 FROM school_items WHERE item = :old AND course = :course)""",
            params,
        )
    db.execute("INSERT OR IGNORE INTO school_draft_sources VALUES (?, ?, ?)", (new, course, restored))


def erase_drafts_of(db: Database, positions: Collection[int]) -> None:
    """Schedule the erasure of the drafts that led to the items published at these log indexes."""
    published = "SELECT revision FROM school_revisions WHERE position"
    sql = """
        WITH RECURSIVE earlier (item, course) AS (
            SELECT item, course FROM school_draft_sources WHERE item = ?
            UNION SELECT s.source, s.course FROM earlier JOIN school_draft_sources s USING (item, course))
        SELECT i.position FROM earlier CROSS JOIN school_items i USING (item, course)
        WHERE i.type = ? AND i.position NOT IN (SELECT position FROM school_erased)"""
    for (item,) in execute_for_entries(db, published, positions):
        for (position,) in db.execute(sql, (item, DraftContent.TYPE)).fetchall():
            schedule_erasure(db, position)


def find_assignment(db: Database, assignment: int) -> tuple[int, int] | None:
    """Return (course, current ID) of an assignment that is or was published. The ID may be a draft's."""
    sql = """
        SELECT course, assignment FROM school_assignments WHERE assignment = :id
        UNION ALL SELECT course, successor FROM school_unpublished_assignments WHERE assignment = :id"""
    row: tuple[int, int] | None = db.execute(sql, {"id": assignment}).fetchone()
    return row


def _delete_draft(db: Database, draft: int) -> None:
    sql = """INSERT INTO school_removed_drafts
        SELECT draft, stable_id, (SELECT p.plan_id FROM school_plan p WHERE p.record = draft)
        FROM school_drafts WHERE draft = ?"""
    db.execute(sql, (draft,))
    db.execute("DELETE FROM school_drafts WHERE draft = ?", (draft,))
    remove_item(db, draft)
    clear_plan_record(db, draft)


def _unpublish(db: Database, item_type: str, item: int | None) -> None:
    """Delete a published item and the records of who has read it. Its revisions stay, to be restored.

    For a quiz, also delete the lists of admitted students and withdrawn questions.
    """
    is_quiz = select_int(db, "SELECT count(quiz) FROM school_assignments WHERE assignment = ?", (item,))
    sql = f"""INSERT INTO school_unpublished_items
        SELECT {item_type}, course, ? FROM school_{item_type}s WHERE {item_type} = ?"""
    db.execute(sql, ("quiz" if is_quiz else item_type, item))
    db.execute(f"DELETE FROM school_{item_type}s WHERE {item_type} = ?", (item,))
    for table in ("sittings", "withdrawn_items", "quiz_changes"):
        db.execute(f"DELETE FROM school_{table} WHERE assignment = ?", (item,))
    db.execute("DELETE FROM school_read_marks WHERE item = ?", (item,))


@rule(
    DraftDelete,
    241,
    N_("{who} tried to delete a draft."),
    N_("{who} deleted a draft in “{course}”."),
)
def _apply_draft_delete(db: Database, command: DraftDelete, ctx: CommandContext) -> RuleResult:
    sql = "SELECT course FROM school_drafts WHERE draft = ?"
    (course,) = require_row(db, Outcome.UNKNOWN_DRAFT, sql, (command.draft,))
    require_instructor(db, course, ctx)
    _delete_draft(db, command.draft)
    db.execute(
        "DELETE FROM school_current_tutor_settings WHERE course = ? AND assignment = ?",
        (course, command.draft),
    )
    return RuleResult((command.draft,), Changes.DRAFTS, course=course)


PUBLISHERS = (PrincipalKind.PERSON, PrincipalKind.MACHINE)
"""Principals that may sign a publish command: staff, or a machine for a scheduled draft."""


class PublishCommand(Protocol):
    """A command that publishes an assignment, material, section or announcement."""

    KIND: ClassVar[int]

    @property
    def content(self) -> Record: ...
    @property
    def draft(self) -> DraftReference | None: ...


class Publication(NamedTuple):
    """A newly published item. ``scheduled_by`` is set only if a node published it on someone's behalf."""

    number: int
    scheduled_by: int | None
    stable_id: int


def publish_to_course(
    db: Database,
    command: PublishCommand,
    course: int,
    ctx: CommandContext,
    plan_id: int | None = None,
    *,
    is_section: bool = False,
    quiz: QuizDefinition | None = None,
) -> Publication:
    """Authorise a publish command, store the item's first revision and delete its draft.

    A scheduled item is published even if its author has since left the course or changed keys, because the
    remaining staff could have deleted it.

    Args:
        plan_id: The item's entry in the course plan, unless its draft already has one. None keeps the item
            out of the plan.
        quiz: The command's quiz definition. Like the content, it must match what was scheduled.
    """
    signer = ctx.signer or get_principal(db, ctx.author)
    scheduled_by = None
    draft = command.draft
    if signer is not None and signer.kind is PrincipalKind.MACHINE:
        if draft is None:
            raise RuleViolationError(Outcome.WRONG_AUTHOR)
        require_active_course(db, course)
        commitment = schedule_commitment(command.KIND, command.content, draft.nonce, quiz)
        scheduled_by, client_session, seq = _require_due(db, draft.draft, commitment, course, ctx)
        ctx = replace(ctx, author=scheduled_by, client_session=client_session, seq=seq, signer=None)
    else:
        require_instructor(db, course, ctx)
        if draft is not None:
            sql = "SELECT 1 FROM school_drafts WHERE draft = ? AND course = ?"
            require_row(db, Outcome.UNKNOWN_DRAFT, sql, (draft.draft, course))
    if plan_id is not None:
        plan_id = require_plan_id(db, course, None if draft is None else draft.draft, plan_id)
    stable_id = item = add_first_revision(db, command.content, ctx)
    if draft is not None:
        stable_id = _carry_over(db, course, draft.draft, item)
        _delete_draft(db, draft.draft)
        if scheduled_by is not None:  # Only a schedule's commitment shows that the item repeats the draft.
            discard_item(db, draft.draft)
        lift_embargo(db, draft.secret)
    else:
        _restore_overrides(db, course, _last_draft_of(db, course, plan_id), item)
    if plan_id is not None:  # last, because a scheduled item has the same ID as its draft
        set_plan_record(db, course, plan_id, item, is_section=is_section)
    return Publication(item, scheduled_by, stable_id)


def _require_due(
    db: Database, draft: int, commitment: bytes, course: int, ctx: CommandContext
) -> tuple[int, bytes, int]:
    """Return (author, client session, seq) of the command that scheduled the content with this commitment.

    Reject content that is not scheduled or not yet due. An erased command's commitment was checked before
    erasure.
    """
    sql = """
        SELECT scheduled_at, schedule_commitment, author, client_session, seq
        FROM school_drafts WHERE draft = ? AND course = ?"""
    scheduled_at, scheduled, *origin = require_row(db, Outcome.UNKNOWN_DRAFT, sql, (draft, course))
    require(scheduled_at is not None, Outcome.NOT_SCHEDULED)
    require(scheduled_at <= ctx.timestamp, Outcome.TOO_EARLY)
    require(ctx.erased or commitment == scheduled, Outcome.NOT_SCHEDULED)
    author, client_session, seq = origin
    return author, client_session, seq


class DraftRow(EncryptedRow):
    """An encrypted draft. ``assignment`` is always 0.

    Attributes:
        conflicting: The item that it was meant to replace no longer existed.
        scheduled_at: When it will be published, as Unix time in ms, or None.
        wrapped_keys: See `PublishSchedule`.
        stable_id: See `AssignmentRow`.
    """

    draft: int
    author_name: str
    conflicting: bool
    scheduled_at: int | None
    wrapped_keys: tuple[WrappedKey, ...]
    manifest: bytes | None
    size: int | None
    stable_id: int


_DRAFTS = f"""
SELECT d.*, {ITEM_COLUMNS}, ei.manifest, ei.size, 0 AS assignment, p.name AS author_name
FROM school_drafts d JOIN school_people p ON p.person = d.author {join_item("d.draft")}
"""


@query
def list_drafts(db: Database, course: int) -> list[DraftRow]:
    """Return a course's drafts in the order in which they were saved."""
    return fetch_rows(DraftRow, db.execute(_DRAFTS + "WHERE d.course = ? ORDER BY d.position", (course,)))


@query
def list_removed_drafts(db: Database, course: int) -> list[DraftRow]:
    """Return a course's replaced, published and deleted drafts, except erased ones, oldest first."""
    sql = f"""
        SELECT d.*, {ITEM_COLUMNS}, x.draft, x.stable_id, p.name AS author_name,
            0 AS conflicting, NULL AS scheduled_at
        FROM school_items d JOIN school_people p ON p.person = d.author {join_item("d.item")}
        CROSS JOIN school_removed_drafts x ON x.draft = d.item
        WHERE d.student = 0 AND d.course = ? AND d.type = ? AND d.state = ? ORDER BY d.position"""
    cursor = db.execute(sql, (course, DraftContent.TYPE, ContentState.REMOVED))
    return fetch_rows(DraftRow, cursor, lambda _row: {"wrapped_keys": ()})


class UnpublishedRevisionRow(Row):
    """A revision of an unpublished assignment, material, section or announcement, still encoded."""

    item: int
    item_type: str
    content: bytes
    author_name: str
    timestamp: int


@query
def list_unpublished_revisions(db: Database, course: int) -> list[UnpublishedRevisionRow]:
    """Return the revisions of a course's unpublished items, except quizzes and erased ones, oldest first."""
    sql = """
        SELECT u.item, u.item_type, r.content, r.timestamp, p.name AS author_name
        FROM school_unpublished_items u
        CROSS JOIN school_revisions r ON r.item = u.item JOIN school_people p ON p.person = r.author
        WHERE u.course = ? AND u.item_type <> 'quiz'
            AND r.position NOT IN (SELECT position FROM school_erased) ORDER BY r.position"""
    return fetch_rows(UnpublishedRevisionRow, db.execute(sql, (course,)))


def list_due_drafts(db: Database, now: int) -> list[DraftRow]:
    """Return the drafts of active courses that are scheduled at or before `now` (Unix ms), earliest first."""
    where = f"""
        JOIN school_courses c ON c.course = d.course AND NOT c.archived
        WHERE d.scheduled_at <= ? AND {is_live_sql("ei")} ORDER BY d.scheduled_at, d.position
        """
    return fetch_rows(DraftRow, db.execute(_DRAFTS + where, (now,)))
