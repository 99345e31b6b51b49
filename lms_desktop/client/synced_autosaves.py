"""Values that a student and their staff can read: workspaces, typed answers and presence in a lesson.

Each value carries its own wrapped key, so saving needs no quorum. Only its author can sign a value, so staff
cannot rewrap one after a passphrase reset. They hand its key to the student in a `RestoredKeys` record.
"""

import contextlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated, Final, Generic, TypeVar

from msgspec import Meta
from msgspec.structs import astuple

from lms_desktop.client.encryption import encrypt_item
from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.latest_values import ReceivedValue, ValueWriter, put_value, read_replicas, read_values
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.latest_values import GetValues
from lms_desktop.school.audit.audit import list_erasures
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.encrypted_items import EncryptedItem, ItemPlaintext
from lms_desktop.school.workspaces.workspaces import MAX_RESTORED_KEYS, RestoredKeys
from lms_desktop.trust.item_encryption import EncryptionContext, decrypt_item, unwrap_item_key
from lms_desktop.trust.latest_value import MAX_TTL_S, MAX_VALUE_BYTES, LatestValue
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.wire import InvalidDataError, WireError, decode, encode

WORKSPACE_TOPIC: Final = "workspace"
TYPED_ANSWER_TOPIC: Final = "typed-answer"
_RELEASED_SLOT_TTL_S: Final = 86_400

V = TypeVar("V", bound=ItemPlaintext)


class _EncryptedValue(EncryptedItem):
    ciphertext: Annotated[bytes, Meta(max_length=MAX_VALUE_BYTES)]


def _context(topic: str, course: int, assignment: int, student: int) -> EncryptionContext:
    return EncryptionContext(topic, course, assignment, student, b"", 0)


async def encrypt_value(session: Session, row: AssignmentRow, content: ItemPlaintext) -> bytes:
    """Encrypt a value of the topic `content.TYPE` for the signed-in student and their staff."""
    student = session.person.number
    decryptor = session.decryptor
    staff = await decryptor.staff_recipient(row.course, student)
    context = _context(content.TYPE, row.course, row.assignment, student)
    item = encrypt_item(content, context, staff=staff, student=decryptor.own_recipient())
    return encode(_EncryptedValue(*astuple(item)))


class AutosaveSlot:
    """The register in which one sign-in saves one piece of work, so that it overwrites no other's."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._slot = random_bytes(8)
        self._counter = 0
        self._signed: tuple[ItemPlaintext, LatestValue] | None = None
        self._merged: list[LatestValue] = []

    def supersede(self, values: Iterable[LatestValue]) -> None:
        """Free these values' slots once the next save, which must include their content, is durable."""
        self._merged = [value for value in values if value.slot != self._slot]
        if self._merged:  # Their computers may have freed this slot's last version in turn.
            self._signed = None

    async def save(
        self, row: AssignmentRow, content: ItemPlaintext, wait_s: float, blobs: dict[bytes, int] | None = None
    ) -> bool:
        """Store `content`, and return whether it became durable within `wait_s`. Raises like `put_value`."""
        session = self._session

        def writer(slot: bytes, counter: int, ttl_s: int) -> ValueWriter:
            return ValueWriter(
                session=session,
                topic=content.TYPE,
                subject=row.assignment,
                ttl_s=ttl_s,
                slot=slot,
                counter=counter,
            )

        if self._signed is None or self._signed[0] is not content:
            self._counter += (
                2  # Every other counter is left for a later sign-in to free exactly this version.
            )
            ciphertext = await encrypt_value(session, row, content)
            self._signed = content, await writer(self._slot, self._counter, MAX_TTL_S).sign(ciphertext, blobs)
        try:
            if not (await put_value(session, self._signed[1], wait_s=wait_s)).durable:
                return False
        except NodeRequestError as error:
            if error.code != "superseded":  # It was freed, which means that a successor is durable.
                raise
        while self._merged:
            old = self._merged.pop()
            with contextlib.suppress(NodeRequestError):  # That computer has saved again.
                release = await writer(old.slot, old.counter, _RELEASED_SLOT_TTL_S).sign(b"")
                await put_value(session, release, wait_s=0)
        return True


@dataclass(frozen=True, slots=True)
class SavedValues(Generic[V]):
    """The result of `read_saved`.

    Attributes:
        unreadable: The students who have a value that the user cannot decrypt.
        is_complete: A storage node answered.
    """

    values: list[tuple[ReceivedValue, V]]
    unreadable: set[int]
    is_complete: bool

    def of(self, student: int) -> list[V]:
        """Return the contents of one student's readable values."""
        return [content for received, content in self.values if received.value.author == student]

    def warning(self, session: Session) -> str:
        """Return why the signed-in student may not see all their work, or ""."""
        if self.unreadable:
            return unreadable_work_text(session)
        return "" if self.is_complete else _("Work that you saved earlier may be on computers that are off.")


async def own_erasure_time(session: Session) -> int:
    """Return when the user's content was last erased, in Unix ms, or 0. Local copies must not undo it."""
    erasures = await session.query(list_erasures)
    return max((row.timestamp for row in erasures if row.person == session.person.number), default=0)


def unreadable_work_text(session: Session) -> str:
    """Tell the signed-in student that they have saved work which they cannot decrypt."""
    if session.person.key > 1:
        return _(
            "Work that you saved before your passphrase was reset is kept, but cannot be opened yet. Ask "
            "your instructor to restore your access, then open it again."
        )
    return _("Some of your saved work is damaged and cannot be opened. Tell your instructor.")


async def read_saved(
    session: Session, row: AssignmentRow, kind: type[V], student: int = 0, *, thorough: bool = False
) -> SavedValues[V]:
    """Read and decrypt the values of one student, or of all. See `read_values`."""
    query = GetValues(kind.TYPE, row.assignment, student)
    values, is_complete = await read_replicas(session, query, thorough=thorough)
    saved: SavedValues[V] = SavedValues([], set(), is_complete)
    for received in values:
        value = received.value
        if value.ciphertext:  # A freed slot has none.
            context = _context(kind.TYPE, row.course, row.assignment, value.author)
            try:
                item = decode(_EncryptedValue, value.ciphertext, limit=MAX_VALUE_BYTES)
                plaintext = decrypt_item(
                    await _unwrap(session, row.course, value, item), item.ciphertext, context
                )
                saved.values.append((received, decode(kind, plaintext, limit=MAX_VALUE_BYTES)))
            except (InvalidDataError, CannotDecryptError) as error:
                if isinstance(error, WireError):
                    await session.decryptor.require_current_app()
                saved.unreadable.add(value.author)
    return saved


async def _unwrap(session: Session, course: int, value: LatestValue, item: _EncryptedValue) -> bytes:
    if value.author == session.person.number and item.student is not None:
        wrapped = item.student
        reader = session.keys.encryption
        if wrapped.key != session.person.key:
            restored = await _load_restored_keys(session, course, value.author)
            if item.commitment in restored:
                return restored[item.commitment]
    else:
        wrapped = item.staff
        reader = await session.decryptor.course_key(course, wrapped.key, item.group)
    context = _context(value.topic, course, value.subject, value.author)
    return unwrap_item_key(wrapped.ciphertext, reader, item.commitment, context)


async def _load_restored_keys(session: Session, course: int, student: int) -> dict[bytes, bytes]:
    records = await load_records(
        session, RestoredKeys, course=course, student=student, history=True, skip_locked=True
    )
    return {commitment: key for record in records for commitment, key in record.content.keys}


async def find_keys_to_restore(session: Session, course: int, student: int, key: int) -> RestoredKeys | None:
    """As staff, return the record that opens a student's work from before their key version `key`.

    Returns:
        None if the student already has the key of every reachable value.
    """
    keys = {}
    for topic in (WORKSPACE_TOPIC, TYPED_ANSWER_TOPIC):
        for received in await read_values(session, topic, 0, author=student, thorough=False):
            with contextlib.suppress(InvalidDataError, CannotDecryptError):  # freed, or of another course
                item = decode(_EncryptedValue, received.value.ciphertext, limit=MAX_VALUE_BYTES)
                if item.student is not None and item.student.key < key:
                    keys[item.commitment] = await _unwrap(session, course, received.value, item)
    restored = await _load_restored_keys(session, course, student)
    if keys.keys() <= restored.keys():
        return None
    return RestoredKeys(tuple((keys | restored).items())[:MAX_RESTORED_KEYS])
