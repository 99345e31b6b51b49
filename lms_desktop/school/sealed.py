"""What only some may read: a box under a key of its own, and that key sealed to each who may."""

from typing import Annotated, ClassVar

from msgspec.structs import astuple

from lms_desktop.school import limits
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row
from lms_desktop.school.rulebook import refuse_unless
from lms_desktop.school.schema import EMPTIED_BOX, EMPTIED_HASH, Content, ContentHash, Database, Number, size
from lms_desktop.trust.wire import Record, encode

_WIDEST_NUMBER = 9  # bytes in MessagePack


class SealedContent(Record):
    """The base of what is sealed; `TYPE` is that of its context, part of the format."""

    TYPE: ClassVar[str]

    @property
    def room(self) -> int:
        """The length in bytes that selects the padding bucket.

        MessagePack writes small numbers in fewer bytes. Numeric and absent fields count at full width, so
        points, dates and student numbers never move a record into another bucket.
        """
        numbers = (value for value in astuple(self) if value is None or isinstance(value, int))
        return len(encode(self)) + sum(_WIDEST_NUMBER - len(encode(value)) for value in numbers)


SlotBox = Annotated[bytes, size(1, limits.SLOT_BYTES)]


class Slot(Record):
    """A key sealed to one recipient. ``key`` numbers the recipient's key it was made for: a course key's
    generation, or the count of a person's keys (1 for the first)."""

    key: Number
    box: SlotBox


def _without_box(slot: Slot) -> Slot:
    return Slot(slot.key, EMPTIED_BOX)


_ItemSlot = Annotated[Slot, Content(_without_box)]
"""The slot of a sealed item: a purge leaves whose key it was made for."""


class Sealed(Record):
    """What only some may read: a box under a key of its own, ``commitment`` to that key, and the key
    in slots: the student's where the student may read it, and the staff's. That is for the newest generation
    of the ``group`` that the student is in, or of the course."""

    box: Annotated[bytes, size(1, limits.BOX_BYTES), Content(EMPTIED_BOX)]
    commitment: ContentHash
    staff: _ItemSlot
    student: _ItemSlot | None
    group: Number | None = None


COLUMNS = (
    "box BLOB NOT NULL, commitment BLOB NOT NULL, staff_key INTEGER NOT NULL, staff_box BLOB NOT NULL, "
    "student_key INTEGER, student_box BLOB, staff_group INTEGER"
)
"""A sealed item in a table, as `sealed_columns` gives it."""
EMPTIED = {
    "box": EMPTIED_BOX,
    "commitment": EMPTIED_HASH,
    "staff_box": EMPTIED_BOX,
    "student_box": EMPTIED_BOX,
}
"""What its columns hold once it is erased."""


def check_student_slot(db: Database, student: int, slot: Slot) -> None:
    """Refuses a slot for a key that the student never had."""
    row = db.execute("SELECT key FROM school_people WHERE person = ?", (student,)).fetchone()
    refuse_unless(row is not None and slot.key <= row[0], Outcome.WRONG_KEY)


def check_sealed(db: Database, course: int, student: int, sealed: Sealed) -> None:
    """The slots of a sealed item name keys that exist. An older generation is let pass, and any group of the
    course, because its author may not have heard of the newer one; `queries` show it."""
    if sealed.group is None:
        row = db.execute("SELECT generation FROM school_courses WHERE course = ?", (course,)).fetchone()
    else:
        sql = 'SELECT generation FROM school_groups WHERE "group" = ? AND course = ?'
        row = db.execute(sql, (sealed.group, course)).fetchone()
    refuse_unless(row is not None and sealed.staff.key <= row[0], Outcome.WRONG_GENERATION)
    if sealed.student is not None:
        check_student_slot(db, student, sealed.student)


def sealed_columns(sealed: Sealed) -> dict[str, bytes | int | None]:
    """A sealed item as the columns of a row."""
    student = sealed.student
    return {
        "box": sealed.box,
        "commitment": sealed.commitment,
        "staff_key": sealed.staff.key,
        "staff_box": sealed.staff.box,
        "student_key": None if student is None else student.key,
        "student_box": None if student is None else student.box,
        "staff_group": sealed.group,
    }


class SealedRow(Row):
    """A sealed item with the context it is bound to. ``*_key`` says which key a slot was made for:
    the count of the person's keys for a student; for staff the key generation of the course, or of its group
    ``staff_group``."""

    course: int
    assignment: int
    author: int
    lane: bytes
    seq: int
    stamp: int
    box: bytes
    commitment: bytes
    staff_key: int
    staff_box: bytes
    student_key: int | None
    student_box: bytes | None
    staff_group: int | None
