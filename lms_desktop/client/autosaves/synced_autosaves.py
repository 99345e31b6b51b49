"""Values that a student and their staff can read: workspaces, typed answers and presence in a lesson.

Each value carries its own wrapped key, so saving needs no quorum. Only its author can sign a value, so staff
cannot rewrap one after a passphrase reset. They hand its key to the student in a `RestoredKeys` record.
A save that reaches the storage nodes only after the reset is quarantined until the student confirms it.
"""

import asyncio
import contextlib
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import chain
from typing import Annotated, Final, NamedTuple

from msgspec import Meta
from msgspec.structs import astuple

from lms_desktop.client.autosaves.latest_values import (
    ReceivedValue,
    ValueWriter,
    put_value,
    read_replicas,
    read_values,
)
from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.keys.encryption import encrypt_item
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.latest_values import GetValues
from lms_desktop.school.audit.audit import LastErasureRow, list_last_erasures
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.encrypted_items import EncryptedItem, ItemPlaintext
from lms_desktop.school.workspaces.workspaces import MAX_RESTORED_KEYS, RestoredKeys
from lms_desktop.trust.item_encryption import EncryptionContext, decrypt_item, unwrap_item_key
from lms_desktop.trust.latest_value import KEEP_TTL_S, MAX_VALUE_BYTES, QUARANTINE_PREFIX, LatestValue
from lms_desktop.trust.primitives import EncryptionKey, random_bytes
from lms_desktop.wire import InvalidDataError, WireError, decode, encode

WORKSPACE_TOPIC: Final = "workspace"
TYPED_ANSWER_TOPIC: Final = "typed-answer"
_RELEASED_SLOT_TTL_S: Final = 30 * 86_400
"""How long the tombstone of a freed slot is kept.

It must outlast workstations' copies of the old value, which would otherwise fill the slot again.
"""
_EMPTY_TTL_S: Final = KEEP_TTL_S - 86_400


class _EncryptedValue(EncryptedItem):
    ciphertext: Annotated[bytes, Meta(max_length=MAX_VALUE_BYTES)]


class ValueSubject(NamedTuple):
    """Stands in for the assignment of values that are about something else in a course, such as a poll."""

    course: int
    assignment: int


def _context(topic: str, course: int, assignment: int, student: int) -> EncryptionContext:
    return EncryptionContext(topic, course, assignment, student, b"", 0)


async def encrypt_value(session: Session, row: AssignmentRow | ValueSubject, content: ItemPlaintext) -> bytes:
    """Encrypt a value of the topic `content.TYPE` for the signed-in student and their staff."""
    student = session.person.number
    decryptor = session.decryptor
    staff = await decryptor.staff_recipient(row.course, student)
    context = _context(content.TYPE, row.course, row.assignment, student)
    item = encrypt_item(content, context, staff=staff, student=decryptor.own_recipient())
    return encode(_EncryptedValue(*astuple(item)))


class AutosaveSlot:
    """The slot of the latest-value store in which one sign-in autosaves one piece of work.

    Each sign-in has its own slot, so it never overwrites what was saved on another computer.
    """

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
        self,
        row: AssignmentRow,
        content: ItemPlaintext,
        wait_s: float,
        blobs: dict[bytes, int] | None = None,
        *,
        is_empty: bool = False,
    ) -> bool:
        """Store `content`, and return whether it became durable within `wait_s`. Raises like `put_value`.

        Args:
            is_empty: It contains no work, so it may expire.
        """
        session = self._session
        if self._signed is None or self._signed[0] is not content:
            # Every other counter is left for a later sign-in to free exactly this version.
            self._counter += 2
            writer = ValueWriter(
                session=session,
                topic=content.TYPE,
                subject=row.assignment,
                ttl_s=_EMPTY_TTL_S if is_empty else KEEP_TTL_S,
                slot=self._slot,
                counter=self._counter,
            )
            self._signed = content, await writer.sign(await encrypt_value(session, row, content), blobs)
        try:
            if not (await put_value(session, self._signed[1], wait_s=wait_s)).durable:
                return False
        except NodeRequestError as error:
            if error.code != "superseded":  # It was freed, which means that a successor is durable.
                raise
        while self._merged:
            await release_slot(session, self._merged.pop())
        return True


async def release_slot(session: Session, value: LatestValue) -> None:
    """Replace exactly this version of one of the user's values with a tombstone. A later one stays."""
    writer = ValueWriter(
        session=session,
        topic=value.topic,
        subject=value.subject,
        ttl_s=_RELEASED_SLOT_TTL_S,
        slot=value.slot,
        takeover=value.takeover,
        counter=value.counter,
    )
    with contextlib.suppress(NodeRequestError, WireError):  # That computer has saved again.
        await put_value(session, await writer.sign(b""), wait_s=0)


@dataclass(frozen=True, slots=True)
class SavedValues[V: ItemPlaintext]:
    """The decrypted autosaves that `read_saved` found for an assignment, and what it could not read.

    Attributes:
        quarantined: Saves that a replaced key signed, and that count only once their student confirms them.
        unreadable: The students who have a value that the user cannot decrypt.
        is_complete: A storage node answered.
    """

    values: list[tuple[ReceivedValue, V]]
    quarantined: list[tuple[ReceivedValue, V]]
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


async def own_erasure(session: Session) -> LastErasureRow:
    """Return the latest erasure of the user's content. Local copies must not undo it."""
    (erasure,) = await session.query(list_last_erasures, (session.person.number,))
    return erasure


def unreadable_work_text(session: Session) -> str:
    """Tell the signed-in student that they have saved work which they cannot decrypt."""
    if not session.decryptor.has_own_key(1):
        return _(
            "Work that you saved before your passphrase was reset is kept, but cannot be opened yet. Ask "
            "your instructor to sign in and, if asked, restore your access. Then open it again."
        )
    return _("Some of your saved work is damaged and cannot be opened. Tell your instructor.")


async def read_saved[V: ItemPlaintext](
    session: Session,
    row: AssignmentRow | ValueSubject,
    kind: type[V],
    student: int = 0,
    *,
    thorough: bool = False,
) -> SavedValues[V]:
    """Read and decrypt the values of one student, or of all. See `read_values`."""
    query = GetValues(kind.TYPE, row.assignment, student)
    is_work = kind.TYPE in (WORKSPACE_TOPIC, TYPED_ANSWER_TOPIC)
    values, is_complete = await read_replicas(session, query, thorough=thorough, with_quarantined=is_work)
    return await decrypt_saved(session, row, kind, values, is_complete)


async def decrypt_saved[V: ItemPlaintext](
    session: Session,
    row: AssignmentRow | ValueSubject,
    kind: type[V],
    values: list[ReceivedValue],
    is_complete: bool,
) -> SavedValues[V]:
    """Decrypt an assignment's values among those that `read_replicas` returned for the topic of `kind`."""
    saved: SavedValues[V] = SavedValues([], [], set(), is_complete)
    for received in values:
        value = received.value
        if value.subject == row.assignment and value.ciphertext:  # A freed slot has no ciphertext.
            context = _context(kind.TYPE, row.course, row.assignment, value.author)
            try:
                item = decode(_EncryptedValue, value.ciphertext, limit=MAX_VALUE_BYTES)
                plaintext = decrypt_item(
                    await _unwrap(session, row.course, value, item), item.ciphertext, context
                )
                target = saved.quarantined if value.is_quarantined else saved.values
                target.append((received, decode(kind, plaintext, limit=MAX_VALUE_BYTES)))
            except (InvalidDataError, CannotDecryptError) as error:
                if isinstance(error, WireError):
                    await session.decryptor.require_current_app()
                saved.unreadable.add(value.author)
    return saved


def decrypt_with_key[V: ItemPlaintext](
    key: EncryptionKey, row: AssignmentRow, kind: type[V], value: LatestValue
) -> V:
    """Decrypt a value with a key of its author that the session lacks. Raises `InvalidDataError`."""
    context = _context(kind.TYPE, row.course, row.assignment, value.author)
    item = decode(_EncryptedValue, value.ciphertext, limit=MAX_VALUE_BYTES)
    wrapped = item.student.ciphertext if item.student else b""
    item_key = unwrap_item_key(wrapped, key, item.commitment, context)
    return decode(kind, decrypt_item(item_key, item.ciphertext, context), limit=MAX_VALUE_BYTES)


async def _unwrap(session: Session, course: int, value: LatestValue, item: _EncryptedValue) -> bytes:
    if value.author == session.person.number and item.student is not None:
        wrapped = item.student
        reader = session.decryptor.own_key(wrapped.key)
        if not session.decryptor.has_own_key(wrapped.key):
            restored = await _load_restored_keys(session, course, value.author)
            if item.commitment in restored:
                return restored[item.commitment]
    else:
        wrapped = item.staff
        reader = await session.decryptor.course_key(course, wrapped.key, item.group)
    context = _context(value.original().topic, course, value.subject, value.author)
    return unwrap_item_key(wrapped.ciphertext, reader, item.commitment, context)


async def _load_restored_keys(session: Session, course: int, student: int) -> dict[bytes, bytes]:
    records = await load_records(
        session, RestoredKeys, course=course, student=student, history=True, skip_locked=True
    )
    return {commitment: key for record in records for commitment, key in record.content.keys}


async def list_quarantined_saves(session: Session, student: int, topics: Iterable[str]) -> list[LatestValue]:
    """Return a student's saves that arrived after their passphrase was reset, and await a decision."""
    reads = (
        read_values(session, QUARANTINE_PREFIX + topic, 0, author=student, thorough=False) for topic in topics
    )
    return [received.value for received in chain(*await asyncio.gather(*reads)) if received.value.ciphertext]


async def find_keys_to_restore(session: Session, course: int, student: int, key: int) -> RestoredKeys | None:
    """Return the keys of a student's autosaves from before their passphrase was reset (staff only).

    `key` is the oldest key generation that the student has. Saving the result lets them read that work again.

    Returns:
        None if the student already has the key of every reachable value.
    """
    keys = {}
    for topic in (WORKSPACE_TOPIC, TYPED_ANSWER_TOPIC):
        query = GetValues(topic, 0, student)
        values, _is_complete = await read_replicas(session, query, thorough=False, with_quarantined=True)
        for received in values:
            with contextlib.suppress(InvalidDataError, CannotDecryptError):  # freed, or of another course
                item = decode(_EncryptedValue, received.value.ciphertext, limit=MAX_VALUE_BYTES)
                if item.student is not None and item.student.key < key:
                    keys[item.commitment] = await _unwrap(session, course, received.value, item)
    restored = await _load_restored_keys(session, course, student)
    if keys.keys() <= restored.keys():
        return None
    return RestoredKeys(tuple((keys | restored).items())[:MAX_RESTORED_KEYS])
