"""The table of encrypted items and their recipients.

Every ciphertext in the ledger is a row of ``school_items``, so erasure, rewrapping and blob replication need
to know no other table. The course staff can read every item. ``school_item_recipients`` lists who else can:
people, groups (their teaching assistants) or `EVERYONE`. An item's ``student`` is whom it is about, or 0.

Nodes cannot check a wrapped key, so a new one must not destroy an earlier one. The author's key for the staff
never changes, and a recipient's earlier keys stay beside the newest. Apps use whichever key matches the
item's commitment. A key is *doubtful* if someone added it to an existing item with personal keys that no
longer work, and so may have been stolen. Staff apps wrap such keys again.
"""

from collections.abc import Sequence
from enum import IntEnum
from typing import Annotated, ClassVar, Final

from msgspec.structs import astuple

from lms_desktop.school import limits
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.erasures import ErasureStamp, require_written_after_erasure
from lms_desktop.school.people.people import key_generation_of
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.quotas import add_declared_bytes
from lms_desktop.school.rules import (
    ORIGIN_COLUMNS,
    CommandContext,
    EraseFunction,
    column_eraser,
    execute_for_entries,
    insert,
    register_tables,
    require,
    require_row,
    require_unused_id,
    select_int,
)
from lms_desktop.school.schema import (
    ERASED_CIPHERTEXT,
    ERASED_HASH,
    Command,
    ContentHash,
    Database,
    Erasable,
    Number,
    Numbers,
    length_range,
)
from lms_desktop.wire import Record, decode, encode, full_size

_MAX_INT_BYTES = 9  # bytes in MessagePack


class ItemPlaintext(Record):
    """Base class of an encrypted item's plaintext. `TYPE` is bound into its context and must not change."""

    TYPE: ClassVar[str]

    @property
    def padding_size(self) -> int:
        """The length in bytes that this plaintext counts as having when it is padded for encryption.

        MessagePack writes small numbers in fewer bytes. Numeric and absent fields count at full width, so
        points, dates and student numbers never move a record into another padded size, which would reveal
        something about them.
        """
        numbers = (value for value in astuple(self) if value is None or isinstance(value, int))
        return full_size(self) + sum(_MAX_INT_BYTES - len(encode(value)) for value in numbers)


WrappedKeyBytes = Annotated[bytes, length_range(1, limits.MAX_WRAPPED_KEY_BYTES)]


class WrappedKey(Record):
    """A key encrypted to one recipient.

    ``key`` is the generation, starting at 1, of the course, group or personal key that can unwrap it.
    """

    key: Number
    ciphertext: WrappedKeyBytes

    @property
    def is_deferred(self) -> bool:
        """Whether this is `DEFERRED_KEY`. Only the generation counts, because a purge erases the rest."""
        return self.key == DEFERRED_KEY.key


DEFERRED_KEY: Final = WrappedKey(limits.MAX_NUMBER, b"\x01")
"""Takes the place of the wrapped key of a student who has never signed in, or is reset or deactivated.

It contains no secret. Its generation is one that nobody reaches.
"""
NO_KEYS: Final = 0
"""A person's key generation before their first sign-in."""


MAX_EARLIER_KEYS: Final = 8
"""How many earlier keys a recipient's row keeps. The oldest stay, so that a flood cannot push one out."""


class EarlierKeys(Record):
    """The keys that one recipient was given for an item before the newest, oldest first."""

    keys: Annotated[tuple[WrappedKey, ...], length_range(0, MAX_EARLIER_KEYS)]


def _without_ciphertext(wrapped_key: WrappedKey) -> WrappedKey:
    return WrappedKey(wrapped_key.key, ERASED_CIPHERTEXT)


ErasableWrappedKey = Annotated[WrappedKey, Erasable(_without_ciphertext)]
"""A wrapped item key. A purge keeps only its key generation."""


class EncryptedItem(Record):
    """A ciphertext with its item key wrapped for each reader.

    Attributes:
        commitment: The commitment to the item key.
        staff: Wrapped for the current key of `group`, or of the course if that is None.
        student: None if the student may not read the item.
        erasure_stamp: The log index of the newest erasure that the author knew of. It shows whether the item
            was written after its student's data was erased.
    """

    ciphertext: Annotated[bytes, length_range(1, limits.MAX_CIPHERTEXT_BYTES), Erasable(ERASED_CIPHERTEXT)]
    commitment: ContentHash
    staff: ErasableWrappedKey
    student: ErasableWrappedKey | None
    group: Number | None = None
    erasure_stamp: ErasureStamp = 0


EVERYONE = 0
"""The recipient of a public item. Its item key is stored unwrapped."""
EMBARGOED = -1
"""The special recipient ID of an item that becomes public when its draft is published.

Until then, the item's key is encrypted under a secret of the draft. See `courses.embargo`.
"""


class ContentState(IntEnum):
    """Whether an item's content is still stored. It never depends on the content."""

    LIVE = 0
    REMOVED = 1
    """Deleted or replaced, but kept with its keys and files, so that staff can restore it."""
    DISCARDED = 2
    """Obsolete. Only the log still has its content."""
    ERASED = 3


def is_live_sql(alias: str) -> str:
    """Return an SQL condition: the ``school_items`` row with this alias is `ContentState.LIVE`."""
    return f"{alias}.state = {ContentState.LIVE:d}"


register_tables(f"""
CREATE TABLE IF NOT EXISTS school_items (
    item INTEGER PRIMARY KEY,
    type TEXT NOT NULL,
    command INTEGER NOT NULL,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    {ORIGIN_COLUMNS},
    state INTEGER NOT NULL,
    manifest BLOB,
    size INTEGER,
    staff_group INTEGER,
    staff_key INTEGER NOT NULL,
    staff_wrapped_key BLOB NOT NULL,
    commitment BLOB NOT NULL,
    ciphertext BLOB NOT NULL
);
CREATE INDEX IF NOT EXISTS school_items_student ON school_items (student, course, staff_group);
CREATE INDEX IF NOT EXISTS school_items_blobs ON school_items (course) WHERE manifest NOT NULL;
CREATE INDEX IF NOT EXISTS school_items_position ON school_items (position, manifest);
CREATE TABLE IF NOT EXISTS school_item_recipients (
    item INTEGER NOT NULL,
    recipient INTEGER NOT NULL,
    key INTEGER NOT NULL,
    wrapped_key BLOB NOT NULL,
    item_course INTEGER NOT NULL, -- so that one course's old keys are found without reading the others
    added_by INTEGER NOT NULL, -- this and the next two are 0 for a key that came with the item
    added_by_key INTEGER NOT NULL,
    added_at INTEGER NOT NULL, -- a log index
    earlier_keys BLOB, -- an encoded EarlierKeys
    PRIMARY KEY (item, recipient)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_item_recipients_key ON school_item_recipients (
    recipient, item_course, key, added_by, added_by_key);
""")

ITEM_COLUMNS = (
    "ei.ciphertext, ei.commitment, ei.staff_key, ei.staff_wrapped_key, ei.staff_group, "
    "er.key AS student_key, er.wrapped_key AS student_wrapped_key, er.earlier_keys AS earlier_student_keys, "
    f"ei.state >= {ContentState.DISCARDED:d} AS is_erased"
)
"""Selects the encrypted fields of an `EncryptedRow` from the tables of `join_item`."""


def join_item(item: str, recipient: str = "ei.student") -> str:
    """Return SQL that joins an item as ``ei`` and one recipient's key as ``er``. The arguments are SQL."""
    return (
        f"JOIN school_items ei ON ei.item = {item} "
        f"LEFT JOIN school_item_recipients er ON er.item = ei.item AND er.recipient = {recipient}"
    )


def is_doubtful_sql(alias: str) -> str:
    """Return an SQL condition: the key in the ``school_item_recipients`` row with this alias is doubtful."""
    return f"""({alias}.added_by <> 0 AND NOT EXISTS (
        SELECT 1 FROM school_people adder WHERE adder.person = {alias}.added_by
            AND adder.key = {alias}.added_by_key AND adder.encryption NOT NULL))"""


def has_sound_key_sql(item: str, recipient: str) -> str:
    """Return an SQL condition: the recipient has a key that is not doubtful. The arguments are SQL."""
    return f"""EXISTS (SELECT 1 FROM school_item_recipients sound
        WHERE sound.item = {item} AND sound.recipient = {recipient} AND NOT {is_doubtful_sql("sound")})"""


def validate_student_wrapped_key(
    db: Database, student: int, wrapped_key: WrappedKey, *, may_defer: bool = False
) -> None:
    """Reject the command if the key is wrapped for a key generation that the student never had.

    Args:
        may_defer: Also accept `DEFERRED_KEY`. The student may have keys by now, because they can sign in
            while the command is queued.
    """
    if may_defer and wrapped_key.is_deferred:
        return
    row = db.execute("SELECT key FROM school_people WHERE person = ?", (student,)).fetchone()
    require(row is not None and wrapped_key.key <= row[0], Outcome.WRONG_KEY)


def is_provisional_key(db: Database, course: int, generation: int) -> bool:
    """Return whether a course key was generated by the office, before any of the course's staff made one.

    Nothing may be encrypted for such a key, even after its rotation, because its author could have kept it.
    """
    sql = f"SELECT 1 FROM school_courses c WHERE c.course = ? AND {provisional_key_sql('?')}"
    return db.execute(sql, (course, generation)).fetchone() is not None


def provisional_key_sql(generation: str) -> str:
    """Return `is_provisional_key` as an SQL condition on the ``school_courses`` row aliased ``c``."""
    return f"""(c.is_provisioned AND NOT EXISTS (
            SELECT 1 FROM school_key_generations g CROSS JOIN school_staff_wrapped_keys w
                ON w.owner = g.owner AND w.generation = g.generation AND w.person = g.author
            WHERE g.owner = c.course AND g.generation <= {generation}))"""


def validate_encrypted_item(
    db: Database, course: int, student: int, item: EncryptedItem, *, may_defer: bool = False
) -> None:
    """Reject the command unless the item is wrapped for key generations that exist.

    An older generation, or any group of the course, is accepted because the author may have been offline. The
    queries in `rewrap` find such items. Unless `student` is 0, an item that was written before that student's
    data was erased is rejected. `may_defer` is as for `validate_student_wrapped_key`.
    """
    require_written_after_erasure(db, student, item.erasure_stamp)
    if item.group is None:
        sql = "SELECT generation, is_provisioned FROM school_courses WHERE course = ?"
        newest, is_provisioned = require_row(db, Outcome.WRONG_GENERATION, sql, (course,))
    else:
        sql = 'SELECT generation FROM school_groups WHERE "group" = ? AND course = ?'
        (newest,) = require_row(db, Outcome.WRONG_GENERATION, sql, (item.group, course))
        is_provisioned = False
    if item.staff.key != newest:  # The numbers have gaps where a restore may have lost a key.
        sql = "SELECT 1 FROM school_key_generations WHERE owner = ? AND generation = ?"
        require_row(db, Outcome.WRONG_GENERATION, sql, (item.group or course, item.staff.key))
    if is_provisioned:
        require(not is_provisional_key(db, course, item.staff.key), Outcome.PROVISIONAL_KEY)
    if item.student is not None:
        validate_student_wrapped_key(db, student, item.student, may_defer=may_defer)


def require_new_item(db: Database, ctx: CommandContext) -> int:
    """Return the ID of the item that the command creates. Reject the command if it was ever used."""
    return require_unused_id(db, "school_items", "item", ctx)


def store_item(  # noqa: PLR0913
    db: Database,
    command: Command,
    ctx: CommandContext,
    item_type: str,
    content: EncryptedItem,
    *,
    course: int,
    assignment: int = 0,
    student: int = 0,
) -> None:
    """Store a command's item and blob reference, after `validate_encrypted_item` and `require_new_item`.

    `item_type`, `course` and `assignment` must be those of the item's encryption context.
    """
    item = ctx.record_id
    blob = command.attached_blob()
    insert(
        db,
        "school_items",
        item=item,
        type=item_type,
        command=command.KIND,
        course=course,
        assignment=assignment,
        student=student,
        **ctx.origin,
        state=ContentState.ERASED if ctx.erased else ContentState.LIVE,
        manifest=None if blob is None else blob.manifest,
        size=None if blob is None else blob.size,
        staff_group=content.group,
        staff_key=content.staff.key,
        staff_wrapped_key=content.staff.ciphertext,
        commitment=content.commitment,
        ciphertext=content.ciphertext,
    )
    if blob is not None:
        add_declared_bytes(db, student, blob.size)
    if content.student is not None:
        release_item(db, item, student, content.student)


def release_item(
    db: Database, item: int, recipient: int, wrapped_key: WrappedKey, ctx: CommandContext | None = None
) -> None:
    """Like `add_recipient`, for a validated key that may be `DEFERRED_KEY`.

    A deferred key is stored under the generation `NO_KEYS`. The student's first sign-in makes it stale, just
    as a reset would, and so staff apps rewrap it. It never replaces a key that the student already has.
    """
    sql = "SELECT 1 FROM school_item_recipients WHERE item = ? AND recipient = ?"
    if not wrapped_key.is_deferred:
        add_recipient(db, item, recipient, wrapped_key, ctx)
    elif db.execute(sql, (item, recipient)).fetchone() is None:
        add_recipient(db, item, recipient, WrappedKey(NO_KEYS, DEFERRED_KEY.ciphertext))


def add_recipient(
    db: Database, item: int, recipient: int, wrapped_key: WrappedKey, ctx: CommandContext | None = None
) -> bool:
    """Add a wrapped key with which a recipient decrypts an existing item, and keep their earlier ones.

    If the item is erased, a placeholder is stored instead, so the result is the same as if the erasure had
    come afterwards.

    Args:
        ctx: The command that supplies the key, or None if the key came with the item.

    Returns:
        False if nothing changed, because the newest key has the same author and generation.
    """
    sql = """
        SELECT i.state, i.course, r.key, r.wrapped_key, r.earlier_keys, r.added_by, r.added_by_key
        FROM school_items i LEFT JOIN school_item_recipients r ON r.item = i.item AND r.recipient = ?
        WHERE i.item = ?"""
    state, course_id, old_key, old_ciphertext, earlier, *old_adder = db.execute(
        sql, (recipient, item)
    ).fetchone()
    adder = [0, 0] if ctx is None else [ctx.author, key_generation_of(db, ctx.author)]
    if old_key == wrapped_key.key and old_adder == adder:
        return False
    ciphertext = wrapped_key.ciphertext
    if state >= ContentState.DISCARDED:
        ciphertext = ERASED_CIPHERTEXT
    elif old_key not in (None, NO_KEYS):
        earlier = _extend_earlier_keys(db, recipient, earlier, WrappedKey(old_key, old_ciphertext))
    db.execute(
        "INSERT OR REPLACE INTO school_item_recipients VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
        (item, recipient, wrapped_key.key, ciphertext, course_id, *adder, ctx.index if ctx else 0, earlier),
    )
    return True


def _extend_earlier_keys(
    db: Database, recipient: int, earlier: bytes | None, added: WrappedKey
) -> bytes | None:
    """Append a key to encoded `EarlierKeys`, and omit those for personal keys that a reset has lost."""
    keys = decode(EarlierKeys, earlier).keys if earlier else ()
    sql = "SELECT coalesce(max(first_key), 0) FROM school_people WHERE person = ?"
    first_key = select_int(db, sql, (recipient,))
    usable = tuple(each for each in (*keys, added) if each.key >= first_key)
    return encode(EarlierKeys(usable[:MAX_EARLIER_KEYS])) if usable else None


def _advance_state(db: Database, item: int, state: ContentState) -> None:
    db.execute("UPDATE school_items SET state = max(state, ?) WHERE item = ?", (state, item))


def remove_item(db: Database, item: int) -> None:
    """Take an item out of use, but keep its content, keys and blob, so that staff can restore it."""
    _advance_state(db, item, ContentState.REMOVED)


def reinstate_item(db: Database, item: int) -> None:
    """Undo `remove_item`, unless the item has been erased."""
    sql = "UPDATE school_items SET state = ? WHERE item = ? AND state = ?"
    db.execute(sql, (ContentState.LIVE, item, ContentState.REMOVED))


def discard_item(db: Database, item: int) -> None:
    """Free the content and blob of an obsolete item. The row stays, so that erasure finds its log entry."""
    _advance_state(db, item, ContentState.DISCARDED)
    db.execute(
        "UPDATE school_items SET ciphertext = x'00', staff_wrapped_key = x'00', manifest = NULL, size = NULL "
        "WHERE item = ?",
        (item,),
    )
    db.execute("DELETE FROM school_item_recipients WHERE item = ?", (item,))


_erase_content = column_eraser(
    "school_items",
    ciphertext=ERASED_CIPHERTEXT,
    commitment=ERASED_HASH,
    staff_wrapped_key=ERASED_CIPHERTEXT,
    manifest=ERASED_HASH,
)


def erase_items(db: Database, positions: Sequence[int]) -> None:
    """Blank the ciphertexts and keys of the items that were created at these log indexes.

    This is the `EraseFunction` of commands whose only content is an encrypted item.
    """
    _erase_content(db, positions)
    execute_for_entries(
        db, "UPDATE school_items SET state = ? WHERE position", positions, ContentState.ERASED
    )
    items = execute_for_entries(db, "SELECT item FROM school_items WHERE position", positions)
    db.executemany(
        "UPDATE school_item_recipients SET wrapped_key = x'00', earlier_keys = NULL WHERE item = ?", items
    )


def item_eraser(table: str, **columns: str | bytes) -> EraseFunction:
    """Return an `EraseFunction` for a command that has an item, and further content in `table`."""
    erase_columns = column_eraser(table, **columns)

    def erase(db: Database, positions: Sequence[int]) -> None:
        erase_items(db, positions)
        erase_columns(db, positions)

    return erase


class EncryptedRow(Row):
    """A stored encrypted item with the fields of its encryption context.

    Attributes:
        assignment: 0 if the item belongs to the whole course.
        staff_key: The generation of the `staff_group` key, or of the course key, that unwraps
            `staff_wrapped_key`.
        student_key: The generation of the student's key that unwraps `student_wrapped_key`. It is `NO_KEYS`
            if the item was released with a deferred key, and None if it has not been released.
        is_erased: The content and its keys were erased or discarded.
    """

    course: int
    assignment: int
    author: int
    client_session: bytes
    seq: int
    timestamp: int
    ciphertext: bytes
    commitment: bytes
    staff_key: int
    staff_wrapped_key: bytes
    student_key: int | None
    student_wrapped_key: bytes | None
    staff_group: int | None
    is_erased: bool
    earlier_student_keys: EarlierKeys | None

    @property
    def context_assignment(self) -> int:
        """The assignment ID in the encryption context."""
        return self.assignment


def key_candidates(
    key: int | None, ciphertext: bytes | None, earlier: EarlierKeys | None
) -> list[WrappedKey]:
    """Return all of a recipient's keys for an item, given the columns of their row. The newest is first."""
    if key is None or ciphertext is None:
        return []
    return [WrappedKey(key, ciphertext), *(earlier.keys if earlier else ())]


class StaffItemKeyRow(Row):
    """An item's keys for one group, or for its course if ``group`` is None."""

    item: int
    group: int | None
    key: int
    wrapped_key: bytes
    earlier_keys: EarlierKeys | None


@query
def list_staff_item_keys(db: Database, items: Numbers) -> list[StaffItemKeyRow]:
    """Return every key that items have for their staff. An `EncryptedRow` carries only one of them."""
    sql = f"""
        SELECT item, staff_group AS "group", staff_key AS key, staff_wrapped_key AS wrapped_key,
            NULL AS earlier_keys
        FROM school_items WHERE item IN {id_list_sql(items)}
        UNION ALL SELECT r.item, r.recipient, r.key, r.wrapped_key, r.earlier_keys
        FROM school_item_recipients r CROSS JOIN school_groups g ON g."group" = r.recipient
        WHERE r.item IN {id_list_sql(items)}"""
    return fetch_rows(StaffItemKeyRow, db.execute(sql))
