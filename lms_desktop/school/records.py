"""Versioned, encrypted course records whose types are declared instead of having commands of their own.

A type is a subclass of `RecordContent`. Each `RecordAddress` of a type is a last-writer-wins register that
keeps a bounded history. Nodes see a record's type, address, author and padded size, but not its content.

An address consists of a course, an assignment, a student and a *slot*. The slot is an integer whose meaning
each type chooses, such as a term's ID or a random number. To *release* a version is to give a student its
key.

A version that staff wrote is never destroyed by a deletion or by later saves. It is *removed*: it moves to
``school_removed_records``, where `record_history` and data exports look for it.

See docs/design/keys.md#from-a-passphrase-to-an-item.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Annotated, Any, ClassVar, NamedTuple

import msgspec
from msgspec import Meta

from lms_desktop.i18n import N_, _
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import require_course_assignment
from lms_desktop.school.courses.courses import (
    can_view_student_sql,
    is_enrolled,
    reject_keyless_staff,
    require_active_course,
    require_ever_enrolled,
    require_staff,
    require_staff_for_student,
)
from lms_desktop.school.courses.embargo import store_embargoed_key
from lms_desktop.school.encrypted_items import (
    EMBARGOED,
    EVERYONE,
    ITEM_COLUMNS,
    EncryptedItem,
    EncryptedRow,
    ErasableWrappedKey,
    ItemPlaintext,
    WrappedKey,
    add_recipient,
    discard_item,
    erase_items,
    is_live_sql,
    is_provisional_key,
    join_item,
    reinstate_item,
    release_item,
    remove_item,
    require_new_item,
    store_item,
    validate_encrypted_item,
    validate_student_wrapped_key,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.quotas import add_declared_bytes, is_charged_sql, require_quota
from lms_desktop.school.remote import Remote, Scope, Viewer
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    RuleViolationError,
    active_rules_version,
    execute_for_entries,
    insert,
    register_tables,
    require,
    require_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    ERASED_HASH,
    AttachedBlob,
    Command,
    Database,
    Erasable,
    FileSize,
    Hash,
    Number,
    Numbers,
    Timestamp,
    Trait,
    length_range,
    single_line,
)
from lms_desktop.school.year_archives import archive_year_sql
from lms_desktop.school.years import is_term_closed, require_not_final
from lms_desktop.trust.embargo import EMBARGOED_KEY_BYTES
from lms_desktop.trust.item_encryption import EncryptionContext, FileKey
from lms_desktop.trust.primitives import KEY_BYTES
from lms_desktop.wire import Record

MAX_RECORDS_PER_COMMAND = 300
MAX_LINKED_BLOBS = 1_800
MAX_RECORD_PARTS = 120
MAX_SHARE_REQUIREMENTS = 2
NO_BASE = 1
"""The base of a record's first version. IDs are hashes, so no version has this one."""


class Writers(Enum):
    """Who may save a record. Graders are instructors and teaching assistants."""

    INSTRUCTORS = auto()
    GRADERS = auto()
    STUDENT = auto()


class Readers(Enum):
    """Who may read a record, besides the instructors and the teaching assistants of its student."""

    STAFF = auto()
    ASSISTANTS = auto()
    """All of the course's teaching assistants. Not for per-student records."""
    STUDENT = auto()
    RELEASED = auto()
    """The students to whom a version has been released."""
    WITH_GRADE = auto()
    """Like `RELEASED`, but the record is also released when the student's grade for the assignment is."""
    OTHER_COURSE = auto()
    """The instructors of another course, which `RecordContent.reading_course` names.

    That course must be active, but the record's own course may be archived.
    """
    EVERYONE = auto()
    """Anyone, as for an assignment's instructions. A draft's record becomes readable on publication."""


@dataclass(frozen=True, slots=True)
class RecordPolicy:
    """The rules for one type of record. Nodes enforce them, so they are part of the replicated format.

    Attributes:
        label: Names the type on screen. Mark it with `N_`.
        changes: The areas whose views reload when a record changes.
        per_student: Each record is about one student, and is erased with their data.
        per_term: The slot is a term's ID, and closing the term makes the record final. The versions that
            exist then cannot be deleted, and a new one must pass `RecordContent.validate_amendment`.
        versions: How many versions stay in use. The newest released one is kept in addition.
        max_slots: The maximum number of records per course, assignment and student.
        copied: Course copies include it.
        audited: Saves appear in the audit log.
        allows_archived: It can be saved in an archived course.
        since: The rules version that introduced the type.
    """

    label: str
    changes: Changes
    per_student: bool = False
    per_term: bool = False
    writers: Writers = Writers.INSTRUCTORS
    readers: Readers = Readers.STAFF
    versions: int = 5
    max_slots: int = 1_000
    copied: bool = False
    audited: bool = True
    allows_archived: bool = False
    since: int = 1

    @property
    def is_releasable(self) -> bool:
        """Whether students can read records of this type only after staff release them."""
        return self.readers in (Readers.RELEASED, Readers.WITH_GRADE)


RECORD_TYPES: dict[str, type[RecordContent]] = {}


class RecordContent(ItemPlaintext):
    """Base class of a record's plaintext. A `RecordBlob` in a field named ``blob`` is stored with it."""

    POLICY: ClassVar[RecordPolicy]
    REMOTE: ClassVar[bool] = False
    """Whether students who may read a record of this type may also do so from home, through the gateway."""
    REMOTE_HISTORY: ClassVar[bool] = False
    """Whether students may also list a record's earlier versions from home."""
    STUDENT_RESTORABLE: ClassVar[bool] = False
    """Whether a student may restore such a record after a disaster recovery, even if it is not audited."""
    MERGED: ClassVar[bool] = False
    """Whether readers merge all of a record's versions, so that apps must not drop one for a newer one."""
    EDITABLE: ClassVar[bool] = True
    """Whether people edit the content, so that a replaced version is lost work. See `names_base`.

    It is False if apps derive the content or write it only once, or if saves need a quorum and have `parts`.
    """
    SHOWS_RIVALS: ClassVar[bool] = False
    """Whether the record's own screen reports a colleague's `RecordRow.conflicting` version."""
    APPEND_ONLY: ClassVar[bool] = False
    """Whether neither `RecordDelete` nor later saves remove a version."""
    OUTLIVES_COURSE: ClassVar[bool] = False
    """Whether staff can still save and delete the record once courses are archived."""
    OUTLIVES_AUTHOR: ClassVar[bool] = False
    """Whether the record is kept when its author's data is erased, because other people depend on it.

    Per-student records that staff wrote are always kept in that case.
    """

    def __init_subclass__(cls) -> None:
        if "TYPE" in vars(cls):
            assert cls.TYPE not in RECORD_TYPES, f"duplicate record type {cls.TYPE}"
            RECORD_TYPES[cls.TYPE] = cls
            cls.SINCE = cls.POLICY.since

    @classmethod
    def names_base(cls) -> bool:
        """Return whether staff edit and save the record whole, so that a save must name its base version.

        The base is the save's only part, or `NO_BASE`. `record_history` finds the versions that were replaced
        unseen.
        """
        is_whole = not (cls.MERGED or cls.APPEND_ONLY)
        return is_whole and cls.EDITABLE and cls.POLICY.writers is not Writers.STUDENT

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Apply further rules to a save, raising `RuleViolationError` to reject it. It must not write."""

    @classmethod
    def validate_amendment(cls, db: Database, command: RecordSave) -> None:
        """Apply further rules to a `RecordPolicy.per_term` save in a closed term. The default rejects it."""
        raise RuleViolationError(Outcome.TERM_CLOSED)

    @classmethod
    def is_outdated(cls, db: Database, command: RecordSave, ctx: CommandContext) -> bool:
        """Return whether a valid save has lost a race, and is removed at once. It must not write."""
        return False

    @classmethod
    def is_remote_for(cls, viewer: Viewer, assignment: int, slot: int) -> bool:
        """Return whether `REMOTE`, which allows reading from home, applies to this record."""
        return True

    def reading_course(self, slot: int) -> int:
        """Return the course whose instructors may read this `Readers.OTHER_COURSE` record.

        By default, the record's slot is that course's ID.
        """
        return slot

    @classmethod
    def allowed_reading_course(cls, db: Database, address: RecordAddress) -> int:
        """Return the only other course with which nodes allow the record at `address` to be shared.

        Like `validate`, an override may raise `RuleViolationError` to reject the save.
        """
        return address.slot


def record_label(record_type: str) -> str:
    """Return the localised name of a type of record."""
    return _(RECORD_TYPES[record_type].POLICY.label) if record_type in RECORD_TYPES else record_type


class RecordBlob(Record):
    """An encrypted blob of ``size`` plaintext bytes. Every reader of its record has its key."""

    manifest: Hash
    size: FileSize
    key: Hash

    def __repr__(self) -> str:
        return f"RecordBlob(size={self.size})"

    @property
    def file_key(self) -> FileKey:
        """The key for the blob's chunks."""
        return blob_file_key(self.key)


def blob_file_key(key: bytes) -> FileKey:
    """Derive the key that encrypts the chunks of a `RecordBlob`.

    The key is not bound to a course or command, so versions and copies of a record can share the blob.
    """
    return FileKey(key, EncryptionContext("recordfile", 0, 0, 0, b"", 0))


class RecordAddress(NamedTuple):
    """Identifies a record within its type. Unused parts are 0.

    Without a student, ``assignment`` is the stable ID, so the record survives publishing and unpublishing.
    """

    course: int
    assignment: int
    student: int
    slot: int


class GroupItemKey(Record):
    """An item key, wrapped for the teaching assistants of a group or the instructors of another course."""

    group: Number
    wrapped_key: ErasableWrappedKey


DisclosedKey = Annotated[bytes, length_range(KEY_BYTES, EMBARGOED_KEY_BYTES), Erasable(ERASED_HASH)]


class RecordSave(Command):
    """Save a version of a record (course staff, as its type allows).

    Attributes:
        replaces: The version that this one is based on.
        groups: Only for types that all teaching assistants, or the instructors of another course, read.
        disclosed_key: The item key, only for public types.
        linked_blobs: The manifests of further blobs that the record refers to. Versions can share them.
        linked_bytes: Their total size, for the quota. Rules cannot use the manifests, which are erasable,
            so a modified app can understate it.
        edited_at: When the edit was made. The save is dropped if a later edit by the same author arrived
            first.
        embargo: The `embargo_id` of a draft's secret, under which ``disclosed_key`` is encrypted.
        parts: The IDs of the scanned pages that this version contains or refers to, or of the term reports
            that it repeats. They are not encrypted, because rules check them. For a type that `names_base`,
            it is the base version. Unlike ``replaces``, parts are kept when the version is removed.
            A `LessonPoll` names the step that it follows.
    """

    TRAITS = Trait.RESTORABLE

    type: Annotated[str, single_line(40)]
    course: Number
    assignment: Number | None
    student: Number | None
    slot: Annotated[int, Meta(ge=0, le=limits.MAX_NUMBER)]
    replaces: Number | None
    content: EncryptedItem
    blob: AttachedBlob | None = None
    groups: Annotated[tuple[GroupItemKey, ...], length_range(0, limits.MAX_GROUPS)] = ()
    disclosed_key: DisclosedKey | None = None
    linked_blobs: Annotated[tuple[Hash, ...], length_range(0, MAX_LINKED_BLOBS), Erasable(())] = ()
    linked_bytes: Annotated[int, Meta(ge=0, le=limits.STUDENT_QUOTA_BYTES)] = 0
    edited_at: Timestamp | None = None
    embargo: Number | None = None
    parts: Annotated[tuple[Number, ...], length_range(0, MAX_RECORD_PARTS)] = ()

    @property
    def address(self) -> RecordAddress:
        """The record that this is a version of."""
        return RecordAddress(self.course, self.assignment or 0, self.student or 0, self.slot)

    def attached_blob(self) -> AttachedBlob | None:
        return self.blob


class OwnRecordSave(RecordSave):
    """Save a version of a record about its author (students, as its type allows)."""

    TRAITS = Trait.RESTORABLE | Trait.STUDENT_RESTORABLE | Trait.RESENT


class SharedKey(Record):
    """The key of a record's version, wrapped for a student or a group."""

    item: Number
    recipient: Number
    wrapped_key: WrappedKey


class RecordShare(Command):
    """Atomically add recipients to versions of records (course staff). Obsolete versions are skipped.

    Attributes:
        requires: Items, such as a grade, that each recipient must be able to decrypt once this command has
            been applied. Otherwise the command is rejected.
    """

    TRAITS = Trait.RESTORABLE

    course: Number
    keys: Annotated[tuple[SharedKey, ...], length_range(1, MAX_RECORDS_PER_COMMAND)]
    requires: Annotated[tuple[Number, ...], length_range(0, MAX_SHARE_REQUIREMENTS)] = ()


class RecordDelete(Command):
    """Delete versions of records, and all earlier ones (staff writers). A concurrent edit survives."""

    TRAITS = Trait.RESTORABLE

    course: Number
    items: Annotated[tuple[Number, ...], length_range(1, MAX_RECORDS_PER_COMMAND)]


class RecordSeen(Command):
    """Mark a version of a record as read by its student, which clears the notification on every computer."""

    TRAITS = Trait.BOOKKEEPING | Trait.RESENT

    item: Number


register_tables("""
CREATE TABLE IF NOT EXISTS school_seen_records (item INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS school_records (
    item INTEGER PRIMARY KEY,
    type TEXT NOT NULL,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    slot INTEGER NOT NULL,
    position INTEGER NOT NULL,
    edited_at INTEGER NOT NULL,
    replaces INTEGER,
    conflicting INTEGER NOT NULL,
    is_released INTEGER NOT NULL,
    released_at INTEGER,
    first_key INTEGER NOT NULL DEFAULT 0, -- see _first_key
    linked_bytes INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_records_address ON school_records (
    course, type, assignment, student, slot, position);
CREATE TABLE IF NOT EXISTS school_removed_records (
    item INTEGER PRIMARY KEY,
    type TEXT NOT NULL,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    slot INTEGER NOT NULL,
    position INTEGER NOT NULL,
    linked_bytes INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_removed_records_address ON school_removed_records (
    course, type, assignment, student, slot);
CREATE TABLE IF NOT EXISTS school_linked_blobs (
    position INTEGER NOT NULL,
    manifest BLOB NOT NULL,
    PRIMARY KEY (position, manifest)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_record_parts (
    item INTEGER NOT NULL,
    part INTEGER NOT NULL,
    PRIMARY KEY (item, part)
) WITHOUT ROWID;
""")
_IN_SCOPE = "d.type = ? AND d.course = ? AND d.assignment = ? AND d.student = ?"
_VERSION_COLUMNS = "item, type, course, assignment, student, slot, position, linked_bytes"


def with_removed_sql(select: str) -> str:
    """Extend a SELECT from ``school_records d`` to removed versions. Its parameters must be named."""
    return f"{select} UNION ALL {select.replace('school_records d', 'school_removed_records d')}"


class _Version(NamedTuple):
    item: int
    position: int
    is_released: bool
    client_session: bytes
    author: int
    edited_at: int
    conflicting: bool
    first_key: int


def _first_key(db: Database, policy: RecordPolicy, address: RecordAddress) -> int:
    """Return the student's first key since their last reset, or 0 unless students write this record."""
    if policy.writers is not Writers.STUDENT:
        return 0
    return select_int(db, "SELECT first_key FROM school_people WHERE person = ?", (address.student,))


def _list_versions(db: Database, record_type: str, address: RecordAddress) -> list[_Version]:
    sql = f"""
        SELECT d.item, d.position, d.is_released, i.client_session, i.author, d.edited_at, d.conflicting,
            d.first_key
        FROM school_records d CROSS JOIN school_items i ON i.item = d.item
        WHERE {_IN_SCOPE} AND d.slot = ? ORDER BY d.position DESC"""
    return [_Version(*row) for row in db.execute(sql, (record_type, *address))]


def _find_version(db: Database, course: int, item: int) -> tuple[str, RecordAddress, int] | None:
    """Return a version's type, address and log index, or None if it is obsolete."""
    sql = """
        SELECT d.type, d.assignment, d.student, d.slot, d.position FROM school_items i
        LEFT JOIN school_records d ON d.item = i.item WHERE i.item = ? AND i.course = ?"""
    record_type, *address, position = require_row(db, Outcome.UNKNOWN_ITEM, sql, (item, course))
    return None if record_type is None else (record_type, RecordAddress(course, *address), position)


def command_blobs(command: Command) -> list[bytes]:
    """Return the manifest hashes of a command's own blob and of those that it links to."""
    blob = command.attached_blob()
    links = command.linked_blobs if isinstance(command, RecordSave) else ()
    return [*links] if blob is None else [blob.manifest, *links]


def linked_blob_manifests(db: Database) -> list[bytes]:
    """Return the manifest hashes of the blobs that any retained version of a record refers to."""
    rows = db.execute("SELECT manifest FROM school_linked_blobs")
    return list(dict.fromkeys(manifest for (manifest,) in rows))


def linked_blob_sizes(db: Database, after: int) -> list[tuple[list[bytes], int, int]]:
    """Return (linked manifests, log index, declared total bytes) of the kept versions after index `after`.

    Blobs that have moved to a year archive are omitted.
    """
    sql = f"""
        SELECT l.manifest, l.position, d.linked_bytes FROM school_linked_blobs l
        CROSS JOIN school_items i ON i.position = l.position CROSS JOIN school_records d ON d.item = i.item
        WHERE l.position > :after AND {archive_year_sql("l.manifest", "i.course", "l.position")} IS NULL"""
    versions: dict[int, tuple[list[bytes], int, int]] = {}
    for manifest, position, size in db.execute(with_removed_sql(sql), {"after": after}):
        versions.setdefault(position, ([], position, size))[0].append(manifest)
    return list(versions.values())


def unlink_blobs(db: Database, record_type: str, address: RecordAddress) -> None:
    """Stop keeping the blobs that a record's versions link to, except those from before a reset."""
    first_key = _first_key(db, RECORD_TYPES[record_type].POLICY, address)
    for version in _list_versions(db, record_type, address):
        if version.first_key != first_key:
            continue
        db.execute("DELETE FROM school_linked_blobs WHERE position = ?", (version.position,))
        db.execute("UPDATE school_records SET linked_bytes = 0 WHERE item = ?", (version.item,))


def erase_records(db: Database, positions: Sequence[int]) -> None:
    """The `EraseFunction` of commands that save a record."""
    erase_items(db, positions)
    execute_for_entries(db, "DELETE FROM school_linked_blobs WHERE position", positions)


def remove_version(db: Database, item: int) -> None:
    """Take a version out of use. It keeps its content and files, but only the staff's key."""
    sql = f"INSERT INTO school_removed_records SELECT {_VERSION_COLUMNS} FROM school_records WHERE item = ?"
    db.execute(sql, (item,))
    db.execute("DELETE FROM school_records WHERE item = ?", (item,))
    db.execute("DELETE FROM school_item_recipients WHERE item = ?", (item,))
    remove_item(db, item)


def reinstate_version(db: Database, item: int) -> None:
    """Put a removed version back in its place, unreleased."""
    sql = f"""INSERT INTO school_records ({_VERSION_COLUMNS}, edited_at, conflicting, is_released)
        SELECT {_VERSION_COLUMNS}, 0, 0, 0 FROM school_removed_records WHERE item = ?"""
    db.execute(sql, (item,))
    db.execute("DELETE FROM school_removed_records WHERE item = ?", (item,))
    reinstate_item(db, item)


def _drop_version(db: Database, policy: RecordPolicy, item: int) -> None:
    """Remove a superseded version. A student's is discarded instead, because apps save those constantly."""
    if policy.writers is not Writers.STUDENT:
        remove_version(db, item)
        return
    position = "SELECT position FROM school_records WHERE item = ?"
    db.execute(f"DELETE FROM school_linked_blobs WHERE position = ({position})", (item,))
    db.execute("DELETE FROM school_records WHERE item = ?", (item,))
    db.execute("DELETE FROM school_record_parts WHERE item = ?", (item,))
    discard_item(db, item)


def delete_versions_with_part(db: Database, record_type: str, address: RecordAddress, part: int) -> list[int]:
    """Delete a record's versions that contain `part`, a scanned page's ID, and return the deleted IDs.

    Earlier versions that were never released go too, so that none of them becomes the newest again.
    """
    deleted: list[int] = []
    for version in _list_versions(db, record_type, address):
        sql = "SELECT 1 FROM school_record_parts WHERE item = ? AND part = ?"
        has_part = db.execute(sql, (version.item, part)).fetchone() is not None
        if has_part or (deleted and not version.is_released):
            remove_version(db, version.item)
            deleted.append(version.item)
    return deleted


def find_released_version(db: Database, record_type: str, address: RecordAddress) -> int | None:
    """Return the ID of the version that a record's student sees, if there is one."""
    versions = _list_versions(db, record_type, address)
    return next((version.item for version in versions if version.is_released), None)


def withdraw_released_with_grade(db: Database, address: RecordAddress, *, keep: str) -> None:
    """Take back a student's access to the records that were released with their grade for an assignment.

    Records of the type `keep` stay readable.

    Staff keep the records, and releasing the grade again shares them again.
    """
    for name, kind in RECORD_TYPES.items():
        if kind.POLICY.readers is Readers.WITH_GRADE and name != keep:
            scope = (name, *address[:3])
            items = f"SELECT d.item FROM school_records d WHERE {_IN_SCOPE}"
            sql = f"DELETE FROM school_item_recipients WHERE recipient = ? AND item IN ({items})"
            db.execute(sql, (address.student, *scope))
            sql = f"UPDATE school_records SET is_released = 0, released_at = NULL WHERE item IN ({items})"
            db.execute(sql, scope)


def _require_writer(db: Database, policy: RecordPolicy, address: RecordAddress, ctx: CommandContext) -> None:
    if ctx.author == address.student:
        require(policy.writers is Writers.STUDENT, Outcome.NOT_STAFF)
        require(is_enrolled(db, address.course, ctx.author), Outcome.NOT_ENROLLED)
        return
    require(policy.writers is not Writers.STUDENT, Outcome.NOT_OWNER)
    if policy.writers is Writers.INSTRUCTORS:
        require_staff(db, address.course, ctx)
    elif address.student:
        require_staff_for_student(db, address.course, address.student, ctx)
    else:
        sql = "SELECT 1 FROM school_staff WHERE course = ? AND person = ?"
        require_row(db, Outcome.NOT_STAFF, sql, (address.course, ctx.author))


def _require_writable_course(db: Database, kind: type[RecordContent], address: RecordAddress) -> None:
    if kind.OUTLIVES_COURSE:
        return
    if kind.POLICY.readers is Readers.OTHER_COURSE:
        require_active_course(db, kind.allowed_reading_course(db, address))
    elif not kind.POLICY.allows_archived:
        require_active_course(db, address.course)


def _validate_address(db: Database, policy: RecordPolicy, command: RecordSave) -> None:
    require(policy.per_student == (command.student is not None), Outcome.INVALID)
    if command.student is not None:
        if command.assignment is not None:
            require_course_assignment(db, command.course, command.assignment)
        require_ever_enrolled(db, command.course, command.student)
    elif command.assignment is not None:
        stable_ids = get_stable_id(db, command.course, command.assignment)
        require(StableIdRow(command.assignment) in stable_ids, Outcome.UNKNOWN_ASSIGNMENT)


def _validate_group_key(db: Database, course: int, group: int, wrapped_key: WrappedKey) -> None:
    sql = 'SELECT generation FROM school_groups WHERE "group" = ? AND course = ?'
    (generation,) = require_row(db, Outcome.UNKNOWN_GROUP, sql, (group, course))
    require(wrapped_key.key <= generation, Outcome.WRONG_GENERATION)


def _validate_recipients(db: Database, policy: RecordPolicy, command: RecordSave) -> None:
    content = command.content
    if policy.readers is Readers.STUDENT:
        require(content.student is not None, Outcome.WRONG_KEY)
    else:
        require(content.student is None or policy.is_releasable, Outcome.FOR_STAFF_ONLY)
    require(content.group is None or policy.per_student, Outcome.FOR_STAFF_ONLY)
    require((command.disclosed_key is not None) == (policy.readers is Readers.EVERYONE), Outcome.WRONG_KEY)
    may_defer = (policy.is_releasable or policy.readers is Readers.STUDENT) and policy.per_student
    validate_encrypted_item(db, command.course, command.student or 0, content, may_defer=may_defer)
    if policy.readers is Readers.OTHER_COURSE:
        other = RECORD_TYPES[command.type].allowed_reading_course(db, command.address)
        require([key.group for key in command.groups] == [other], Outcome.WRONG_KEY)
        generation = select_int(db, "SELECT generation FROM school_courses WHERE course = ?", (other,))
        require(command.groups[0].wrapped_key.key <= generation, Outcome.WRONG_GENERATION)
        require(not is_provisional_key(db, other, command.groups[0].wrapped_key.key), Outcome.PROVISIONAL_KEY)
        return
    require(not command.groups or policy.readers is Readers.ASSISTANTS, Outcome.FOR_STAFF_ONLY)
    for key in command.groups:
        _validate_group_key(db, command.course, key.group, key.wrapped_key)


def _check_limits(db: Database, policy: RecordPolicy, command: RecordSave, earlier: list[_Version]) -> None:
    if not earlier:
        sql = f"SELECT count(DISTINCT slot) FROM school_records d WHERE {_IN_SCOPE}"
        slots = select_int(db, sql, (command.type, *command.address[:3]))
        require(slots < policy.max_slots, Outcome.TOO_MANY_RECORDS)
    if command.blob is not None and command.student is not None:
        sql = f"SELECT total(size) FROM school_items i WHERE student = ? AND {is_charged_sql('i')}"
        require_quota(db, command.student, command.blob.size, sql)
    if command.linked_bytes:  # A separate total, so that workspaces cannot block quiz answers or feedback.
        pruned = earlier[policy.versions - 1].item if len(earlier) >= policy.versions else 0
        sql = f"""
            SELECT total(d.linked_bytes) FROM school_items i CROSS JOIN school_records d ON d.item = i.item
            WHERE i.student = ? AND i.item <> ? AND {is_charged_sql("i")}"""
        require_quota(db, command.address.student, command.linked_bytes, sql, pruned)


def _store_content(db: Database, command: RecordSave, ctx: CommandContext, item: int) -> None:
    """Store a record's encrypted content, and the keys of its readers."""
    course, assignment, student, _slot = command.address
    store_item(
        db, command, ctx, command.type, command.content, course=course, assignment=assignment, student=student
    )
    add_declared_bytes(db, student, command.linked_bytes)
    for key in command.groups:
        add_recipient(db, item, key.group, key.wrapped_key)
    if command.disclosed_key is not None and command.embargo is not None:
        store_embargoed_key(db, item, command.embargo, command.disclosed_key)
    elif command.disclosed_key is not None:
        add_recipient(db, item, EVERYONE, WrappedKey(1, command.disclosed_key))


def _prune_versions(
    db: Database, policy: RecordPolicy, earlier: list[_Version], first_key: int, *, is_released: bool
) -> None:
    """Delete a record's oldest versions to make room for a new one.

    Unless the new version `is_released`, the version that the student currently sees is kept. So is a
    student's last version before each reset, because whoever reset them may have used the invitation.
    """
    visible = None if is_released else next((version for version in earlier if version.is_released), None)
    before_resets = {old.first_key: old for old in reversed(earlier) if old.first_key != first_key}
    for version in earlier[policy.versions - 1 :]:
        if version is not visible and version not in before_resets.values():
            _drop_version(db, policy, version.item)


@rule(
    RecordSave,
    300,
    N_("{who} tried to save a course record."),
    N_("{who} saved a record in “{course}”: {subject}."),
    N_("{who} saved a record for {person} in “{course}”: {subject}."),
    erase=erase_records,
)
def apply_record_save(db: Database, command: RecordSave, ctx: CommandContext) -> RuleResult:
    """Store a version of a record, or reject the command."""
    require(command.type in RECORD_TYPES, Outcome.UNKNOWN_KIND)
    kind = RECORD_TYPES[command.type]
    policy = kind.POLICY
    address = command.address
    require(policy.since <= active_rules_version(db), Outcome.UNKNOWN_KIND)
    _require_writable_course(db, kind, address)
    _require_writer(db, policy, address, ctx)
    _validate_address(db, policy, command)
    _validate_recipients(db, policy, command)
    earlier = _list_versions(db, command.type, address)
    _check_limits(db, policy, command, earlier)
    kind.validate(db, command, ctx)
    if policy.per_term and is_term_closed(db, command.slot):
        kind.validate_amendment(db, command)
    item = require_new_item(db, ctx)

    _store_content(db, command, ctx, item)
    is_released = command.content.student is not None
    edited_at = min(command.edited_at or ctx.timestamp, ctx.timestamp)
    first_key = _first_key(db, policy, address)
    conflicting = False
    is_overtaken = False
    is_outdated = kind.is_outdated(db, command, ctx)
    if earlier and earlier[0].item != command.replaces:
        last = earlier[0]
        is_own = last.author == ctx.author
        is_overtaken = is_own and last.client_session != ctx.client_session and edited_at < last.edited_at
        conflicting = not is_own or bool(last.conflicting)
    insert(
        db,
        "school_records",
        item=item,
        type=command.type,
        **address._asdict(),
        position=ctx.index,
        edited_at=edited_at,
        replaces=command.replaces,
        conflicting=conflicting,
        is_released=is_released,
        released_at=ctx.timestamp if is_released else None,
        first_key=first_key,
        linked_bytes=command.linked_bytes,
    )
    links = [(ctx.index, manifest) for manifest in command.linked_blobs]
    db.executemany("INSERT OR IGNORE INTO school_linked_blobs VALUES (?, ?)", links)
    parts = [(item, part) for part in command.parts]
    db.executemany("INSERT OR IGNORE INTO school_record_parts VALUES (?, ?)", parts)
    if not kind.APPEND_ONLY:
        if is_overtaken or is_outdated:
            _drop_version(db, policy, item)
            return RuleResult((item, False), policy.changes, course=address.course, audited=False)
        _prune_versions(db, policy, earlier, first_key, is_released=is_released)
    return RuleResult(
        (item, conflicting),
        policy.changes,
        course=address.course,
        person=command.student,
        count=int(policy.per_student),
        subject=command.type,
        audited=policy.audited,
        assignment=command.assignment if policy.per_student else None,
        student=command.student,
    )


@rule(
    OwnRecordSave,
    301,
    N_("{who} tried to save a course record."),
    N_("{who} saved a record in “{course}”: {subject}."),
    erase=erase_records,
)
def _apply_own_record_save(db: Database, command: OwnRecordSave, ctx: CommandContext) -> RuleResult:
    require(command.student == ctx.author, Outcome.NOT_OWNER)
    return apply_record_save(db, command, ctx)


RECORD_KINDS = (RecordSave.KIND, OwnRecordSave.KIND)
"""The commands whose audit subject is a record type."""


def _check_requirements(db: Database, command: RecordShare, shared: Sequence[SharedKey]) -> None:
    granted = {(key.item, key.recipient) for key in shared}
    needed = {(item, key.recipient) for item in command.requires for key in command.keys}
    sql = "SELECT 1 FROM school_item_recipients WHERE item = ? AND recipient = ?"
    for item, recipient in sorted(needed - granted):
        require_row(db, Outcome.RELEASE_OUTDATED, sql, (item, recipient))


@rule(RecordShare, 302, N_("{who} tried to share course records."), N_("{who} shared {items} in “{course}”."))
def _apply_record_share(db: Database, command: RecordShare, ctx: CommandContext) -> RuleResult:
    reject_keyless_staff(db, command.course, ctx)
    changes = Changes.NOTHING
    shared = []
    for key in command.keys:
        # A group is not an enrolled student, so only instructors pass this for one.
        require_staff_for_student(db, command.course, key.recipient, ctx)
        if (version := _find_version(db, command.course, key.item)) is None:
            continue
        record_type, address, _position = version
        policy = RECORD_TYPES[record_type].POLICY
        if policy.readers is Readers.ASSISTANTS:
            _validate_group_key(db, command.course, key.recipient, key.wrapped_key)
        else:
            require(policy.is_releasable, Outcome.FOR_STAFF_ONLY)
            require(address.student in (0, key.recipient), Outcome.NOT_OWNER)
            if policy.writers is Writers.INSTRUCTORS:
                require_staff(db, command.course, ctx)
            require_ever_enrolled(db, command.course, key.recipient)
            validate_student_wrapped_key(db, key.recipient, key.wrapped_key, may_defer=True)
        changes |= policy.changes
        shared.append((key, policy.is_releasable))
    _check_requirements(db, command, [key for key, _is_released in shared])
    for key, is_released in shared:
        release_item(db, key.item, key.recipient, key.wrapped_key, ctx)
        db.execute(
            "UPDATE school_records SET is_released = ?, released_at = coalesce(released_at, ?) "
            "WHERE item = ?",
            (is_released, ctx.timestamp if is_released else None, key.item),
        )
    effects = tuple((key.item, key.recipient) for key, _is_released in shared)
    return RuleResult(effects, changes, course=command.course, count=len({item for item, _to in effects}))


@rule(RecordSeen, 304, N_("{who} tried to mark a record as read."), N_("{who} read a record."))
def _apply_record_seen(db: Database, command: RecordSeen, ctx: CommandContext) -> RuleResult:
    """Mark a version as read, even if it was replaced or deleted while the command was queued."""
    sql = "SELECT course, student FROM school_items WHERE item = ?"
    course, student = require_row(db, Outcome.UNKNOWN_ITEM, sql, (command.item,))
    require(student == ctx.author, Outcome.NOT_OWNER)
    db.execute("INSERT OR IGNORE INTO school_seen_records VALUES (?)", (command.item,))
    return RuleResult((command.item,), Changes.GRADES, course=course, audited=False, student=student)


@rule(
    RecordDelete, 303, N_("{who} tried to delete course records."), N_("{who} deleted {items} in “{course}”.")
)
def _apply_record_delete(db: Database, command: RecordDelete, ctx: CommandContext) -> RuleResult:
    changes = Changes.NOTHING
    deleted = []
    versions = [version for item in command.items if (version := _find_version(db, command.course, item))]
    for record_type, address, position in versions:
        kind = RECORD_TYPES[record_type]
        policy = kind.POLICY
        if not kind.OUTLIVES_COURSE:
            require_active_course(db, command.course)
        _require_writer(db, policy, address, ctx)
        require(not kind.APPEND_ONLY, Outcome.INVALID)
        # Otherwise a student could replace a request that has been answered, or exceed `max_slots`.
        require(ctx.author != address.student, Outcome.NOT_STAFF)
        changes |= policy.changes
        covered = [old for old in _list_versions(db, record_type, address) if old.position <= position]
        if policy.per_term:
            require_not_final(db, address.slot, covered[-1].position)
        deleted += [old.item for old in covered]
    for item in deleted:
        remove_version(db, item)
    return RuleResult(
        tuple(deleted), changes, course=command.course, count=len(versions), audited=bool(versions)
    )


class RecordRow(EncryptedRow):
    """One version of a record, with the wrapped keys that its reader needs.

    Attributes:
        item: The version's ID.
        conflicting: It replaced a colleague's version that its author had not seen.
        is_released: It has been released to at least one student.
        released_at: When the version was first released to a student.
    """

    item: int
    type: str
    student: int
    slot: int
    position: int
    author_name: str
    conflicting: bool
    is_released: bool
    released_at: int | None


class StableIdRow(Row):
    """The ID that an assignment keeps while it is drafted, published and unpublished."""

    stable_id: int


@query
def get_stable_id(db: Database, course: int, assignment: int) -> list[StableIdRow]:
    """Look up an assignment or draft by its current or stable ID. An unknown one gives no rows."""
    sql = """
        SELECT stable_id FROM school_assignments WHERE course = :course AND :id IN (assignment, stable_id)
        UNION SELECT stable_id FROM school_drafts WHERE course = :course AND :id IN (draft, stable_id)"""
    return fetch_rows(StableIdRow, db.execute(sql, {"course": course, "id": assignment}))


# A teaching assistant gets their group's key in place of the course's.
RECORDS_SQL = f"""
SELECT d.*, {ITEM_COLUMNS}, ei.author, ei.client_session, ei.seq, ei.timestamp, p.name AS author_name,
    coalesce(g.recipient, ei.staff_group) AS staff_group, coalesce(g.key, ei.staff_key) AS staff_key,
    coalesce(g.wrapped_key, ei.staff_wrapped_key) AS staff_wrapped_key
FROM school_records d {join_item("d.item", ":recipient")}
JOIN school_people p ON p.person = ei.author
LEFT JOIN school_item_recipients g ON g.item = d.item AND g.recipient = nullif(:group, 0)
"""


def _is_remote_type(arguments: Mapping[str, Any]) -> bool:
    kind = RECORD_TYPES.get(arguments["record_type"])
    return kind is not None and kind.REMOTE and (kind.REMOTE_HISTORY or not arguments["history"])


def _is_remote_row(viewer: Viewer, row: RecordRow) -> bool:
    return RECORD_TYPES[row.type].is_remote_for(viewer, row.assignment, row.slot)


@query(
    remote=Remote(
        "reader",
        rows=Scope.OWN_WORK,
        arguments=Scope.COURSE | Scope.ASSIGNMENT,
        allows=_is_remote_type,
        where=_is_remote_row,
    )
)
def list_records(  # noqa: PLR0913
    db: Database,
    record_type: str,
    reader: int,
    course: int,
    assignment: int | None = None,
    student: int | None = None,
    slot: int | None = None,
    history: bool = False,
) -> list[RecordRow]:
    """Return the newest version that `reader` may see of each matching record, in log order.

    Erased versions are left out. Only instructors see the public records of a draft.

    Args:
        reader: A person, or 0 for what the instructors see.
        assignment: None matches all, as for `student` and `slot`.
        history: Include the earlier versions that are still kept.
    """
    policy = RECORD_TYPES[record_type].POLICY if record_type in RECORD_TYPES else None
    is_public = policy is not None and policy.readers is Readers.EVERYONE
    if assignment and policy is not None and not policy.per_student:
        assignment = next((row.stable_id for row in get_stable_id(db, course, assignment)), assignment)
    sql = 'SELECT min("group") FROM school_staff WHERE course = ? AND person = ?'
    (group,) = db.execute(sql, (course, reader)).fetchone()
    filters = {
        "course": course,
        "type": record_type,
        "assignment": assignment,
        "student": student,
        "slot": slot,
    }
    where = " AND ".join(f"v.{name} = :{name}" for name, value in filters.items() if value is not None)
    if group:
        where += f" AND (v.student = 0 OR {can_view_student_sql('v.course', 'v.student', ':reader')})"
    if (group is None and reader) or (group and is_public):
        where += """ AND EXISTS (
            SELECT 1 FROM school_item_recipients r WHERE r.item = v.item AND r.recipient = :recipient)
            AND v.assignment NOT IN (SELECT stable_id FROM school_drafts WHERE course = :course)"""
    grouping = "v.item" if history else "v.assignment, v.student, v.slot"
    sql = f"""{RECORDS_SQL} WHERE {is_live_sql("ei")} AND d.item IN (SELECT item FROM (
        SELECT v.item, max(v.position) FROM school_records v WHERE {where} GROUP BY {grouping}))
        ORDER BY d.position"""
    params = {**filters, "reader": reader, "recipient": EVERYONE if is_public else reader, "group": group}
    return fetch_rows(RecordRow, db.execute(sql, params))


class UnreleasedAttachmentRow(Row):
    """A student who has unreleased `Readers.WITH_GRADE` records, and when the oldest was saved (Unix ms)."""

    student: int
    timestamp: int


@query
def list_unreleased_attachments(db: Database, course: int, assignment: int) -> list[UnreleasedAttachmentRow]:
    """Return the students whose records wait for a grade's release. Replaced and erased ones are ignored."""
    types = [name for name, kind in RECORD_TYPES.items() if kind.POLICY.readers is Readers.WITH_GRADE]
    sql = f"""
        SELECT u.student, min(i.timestamp) AS timestamp FROM (
            SELECT item, student, is_released, max(position) FROM school_records
            WHERE course = ? AND type IN (SELECT value FROM json_each(?)) AND assignment = ?
            GROUP BY type, student, slot) u
        CROSS JOIN school_items i ON i.item = u.item
        WHERE NOT u.is_released AND {is_live_sql("i")} GROUP BY u.student"""
    params = (course, msgspec.json.encode(types).decode(), assignment)
    return fetch_rows(UnreleasedAttachmentRow, db.execute(sql, params))


@query
def list_stranded_records(db: Database, course: int) -> list[RecordRow]:
    """Return the public records that are still unreadable although their assignment has been published.

    That happens if the draft is published without the secret that hides them, which nodes cannot check.
    """
    sql = f"""{RECORDS_SQL} WHERE d.item IN (
            SELECT item FROM school_item_recipients WHERE recipient = {EMBARGOED}) AND {is_live_sql("ei")}
        AND d.assignment IN (SELECT stable_id FROM school_assignments WHERE course = :course)
        AND NOT EXISTS (SELECT 1 FROM school_records v WHERE v.position > d.position
            AND (v.course, v.type, v.assignment, v.student, v.slot)
                = (d.course, d.type, d.assignment, d.student, d.slot))"""
    return fetch_rows(RecordRow, db.execute(sql, {"course": course, "recipient": EVERYONE, "group": 0}))


@query
def get_records(db: Database, items: Numbers, other_course: int = 0) -> list[RecordRow]:
    """Return the versions with these IDs that are still kept, as their instructors see them.

    Args:
        other_course: Return the keys of this course's instructors instead. See `Readers.OTHER_COURSE`.
    """
    sql = f"{RECORDS_SQL} WHERE d.item IN (SELECT value FROM json_each(:items)) ORDER BY d.position"
    params = {"items": msgspec.json.encode(items).decode(), "recipient": EVERYONE, "group": other_course}
    return fetch_rows(RecordRow, db.execute(sql, params))
