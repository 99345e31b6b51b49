"""The records, columns and validation shared by all encrypted items."""

from typing import Annotated, ClassVar

from msgspec.structs import astuple

from lms_desktop.school import limits
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row
from lms_desktop.school.rules import require
from lms_desktop.school.schema import (
    ERASED_CIPHERTEXT,
    ERASED_HASH,
    ContentHash,
    Database,
    Erasable,
    Number,
    length_range,
)
from lms_desktop.trust.wire import Record, encode

_MAX_INT_BYTES = 9  # bytes in MessagePack


class ItemPlaintext(Record):
    """Base class of an encrypted item's plaintext. `TYPE` is bound into its context and must not change."""

    TYPE: ClassVar[str]

    @property
    def padding_size(self) -> int:
        """The length in bytes that selects the padding bucket.

        MessagePack writes small numbers in fewer bytes. Numeric and absent fields count at full width, so
        points, dates and student numbers never move a record into another bucket.
        """
        numbers = (value for value in astuple(self) if value is None or isinstance(value, int))
        return len(encode(self)) + sum(_MAX_INT_BYTES - len(encode(value)) for value in numbers)


WrappedKeyBytes = Annotated[bytes, length_range(1, limits.MAX_WRAPPED_KEY_BYTES)]


class WrappedKey(Record):
    """A key encrypted to one recipient.

    ``key`` is the generation, starting at 1, of the course, group or personal key that can unwrap it.
    """

    key: Number
    ciphertext: WrappedKeyBytes


def _without_ciphertext(wrapped_key: WrappedKey) -> WrappedKey:
    return WrappedKey(wrapped_key.key, ERASED_CIPHERTEXT)


_ErasableWrappedKey = Annotated[WrappedKey, Erasable(_without_ciphertext)]
"""A wrapped item key. A purge keeps only its key generation."""


class EncryptedItem(Record):
    """A ciphertext with its item key wrapped for each reader.

    Attributes:
        commitment: The commitment to the item key.
        staff: Wrapped for the current key of `group`, or of the course if that is None.
        student: None if the student may not read the item.
    """

    ciphertext: Annotated[bytes, length_range(1, limits.MAX_CIPHERTEXT_BYTES), Erasable(ERASED_CIPHERTEXT)]
    commitment: ContentHash
    staff: _ErasableWrappedKey
    student: _ErasableWrappedKey | None
    group: Number | None = None


ENCRYPTED_COLUMNS = (
    "ciphertext BLOB NOT NULL, commitment BLOB NOT NULL, staff_key INTEGER NOT NULL, "
    "staff_wrapped_key BLOB NOT NULL, student_key INTEGER, student_wrapped_key BLOB, staff_group INTEGER"
)
"""Definitions of the columns that `encrypted_column_values` fills."""
ERASED_ITEM_VALUES = {
    "ciphertext": ERASED_CIPHERTEXT,
    "commitment": ERASED_HASH,
    "staff_wrapped_key": ERASED_CIPHERTEXT,
    "student_wrapped_key": ERASED_CIPHERTEXT,
}
"""The values of those columns after a purge."""


def validate_student_wrapped_key(db: Database, student: int, wrapped_key: WrappedKey) -> None:
    """Reject the command if the key is wrapped for a key generation that the student never had."""
    row = db.execute("SELECT key FROM school_people WHERE person = ?", (student,)).fetchone()
    require(row is not None and wrapped_key.key <= row[0], Outcome.WRONG_KEY)


def validate_encrypted_item(db: Database, course: int, student: int, item: EncryptedItem) -> None:
    """Reject the command unless the item is wrapped for key generations that exist.

    An older generation, or any group of the course, is accepted because the author may have been offline. The
    queries in `rewrap` find such items.
    """
    if item.group is None:
        row = db.execute("SELECT generation FROM school_courses WHERE course = ?", (course,)).fetchone()
    else:
        sql = 'SELECT generation FROM school_groups WHERE "group" = ? AND course = ?'
        row = db.execute(sql, (item.group, course)).fetchone()
    require(row is not None and item.staff.key <= row[0], Outcome.WRONG_GENERATION)
    if item.student is not None:
        validate_student_wrapped_key(db, student, item.student)


def encrypted_column_values(item: EncryptedItem) -> dict[str, bytes | int | None]:
    """Return an encrypted item as keyword arguments for `insert`."""
    student = item.student
    return {
        "ciphertext": item.ciphertext,
        "commitment": item.commitment,
        "staff_key": item.staff.key,
        "staff_wrapped_key": item.staff.ciphertext,
        "student_key": None if student is None else student.key,
        "student_wrapped_key": None if student is None else student.ciphertext,
        "staff_group": item.group,
    }


class EncryptedRow(Row):
    """A stored encrypted item with the fields of its encryption context.

    Attributes:
        assignment: 0 if the item belongs to the whole course.
        staff_key: The generation of the `staff_group` key, or of the course key, that unwraps
            `staff_wrapped_key`.
        student_key: The generation of the student's key that unwraps `student_wrapped_key`.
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
