"""Reads and writes workspaces in the latest-value store, the blob store and the log.

Each value carries its own key, wrapped for the student and their staff, so nothing here needs a quorum.
"""

import asyncio
import contextlib
import hashlib
import zlib
from collections.abc import Iterable, Sequence
from typing import Annotated, Final, TypeVar

from msgspec import Meta
from msgspec.structs import astuple

from lms_desktop.client.encryption import encrypt_item
from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.files.blobs import StoredFiles, fetch_blob, hash_mismatch_error
from lms_desktop.client.latest_values import ReceivedValue, read_values
from lms_desktop.client.records import load_records, read_blob, save_record, upload_blob
from lms_desktop.client.session import Session
from lms_desktop.client.workspaces.state import WorkspaceFile, WorkspaceState
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.encrypted_items import EncryptedItem, ItemPlaintext
from lms_desktop.school.records import blob_file_key
from lms_desktop.school.workspaces.workspaces import Dot, WorkspaceCheckpoint
from lms_desktop.trust.item_encryption import EncryptionContext, decrypt_item, unwrap_item_key
from lms_desktop.trust.latest_value import MAX_VALUE_BYTES
from lms_desktop.wire import InvalidDataError, WireError, decode, encode

UNAVAILABLE: Final = (NodeRequestError, CannotDecryptError)
"""What reading a blob raises if no reachable computer has an intact copy."""

V = TypeVar("V", bound=ItemPlaintext)


def _context(kind: type[ItemPlaintext], row: AssignmentRow, student: int) -> EncryptionContext:
    return EncryptionContext(kind.TYPE, row.course, row.assignment, student, b"", 0)


async def encrypt_value(session: Session, row: AssignmentRow, content: ItemPlaintext) -> bytes:
    """Encrypt a value of the topic `content.TYPE` for the signed-in student and their staff."""
    student, decryptor = session.person.number, session.decryptor
    staff = await decryptor.staff_recipient(row.course, student)
    context = _context(type(content), row, student)
    item = encrypt_item(content, context, staff=staff, student=decryptor.own_recipient())
    return encode(_EncryptedValue(*astuple(item)))


class _EncryptedValue(EncryptedItem):
    ciphertext: Annotated[bytes, Meta(max_length=MAX_VALUE_BYTES)]


async def read_decrypted(
    session: Session, row: AssignmentRow, kind: type[V], student: int = 0, *, thorough: bool = False
) -> list[tuple[ReceivedValue, V]]:
    """Return the values of one student, or of all, that the user can decrypt. See `read_values`."""
    values = []
    for received in await read_values(session, kind.TYPE, row.assignment, author=student, thorough=thorough):
        with contextlib.suppress(InvalidDataError, CannotDecryptError):
            item = decode(_EncryptedValue, received.value.ciphertext, limit=MAX_VALUE_BYTES)
            if received.value.author == session.person.number and item.student is not None:
                wrapped, reader = item.student, session.keys.encryption
            else:
                wrapped = item.staff
                reader = await session.decryptor.course_key(row.course, wrapped.key, item.group)
            context = _context(kind, row, received.value.author)
            key = unwrap_item_key(wrapped.ciphertext, reader, item.commitment, context)
            plaintext = decrypt_item(key, item.ciphertext, context)
            values.append((received, decode(kind, plaintext, limit=MAX_VALUE_BYTES)))
    return values


async def read_file(session: Session, file: WorkspaceFile) -> bytes:
    """Return a file's verified content. Raises one of `UNAVAILABLE`."""
    data = b""
    if file.manifest is not None and file.entry.size:
        stored = StoredFiles(session.link, file.manifest, blob_file_key(file.key) if file.key else None, ())
        # Staff read sizes that a student declared. Deflate never doubles a file.
        size = min(file.deflated_size, 2 * file.entry.size + 1024) or file.entry.size
        data = b"".join([block async for block in stored.read_range(file.offset, size)])
        if file.deflated_size:
            inflater = zlib.decompressobj(-zlib.MAX_WBITS)
            try:
                data = await asyncio.to_thread(inflater.decompress, data, file.entry.size)
            except zlib.error as error:
                raise hash_mismatch_error() from error
    digest = (await asyncio.to_thread(hashlib.sha256, data)).digest()
    if (digest, len(data)) != (file.entry.sha256, file.entry.size):
        raise hash_mismatch_error()
    return data


async def fetch_files(session: Session, state: WorkspaceState) -> None:
    """Bring the student's own files to the local node. Raises one of `UNAVAILABLE`."""
    for manifest in state.blobs:
        await fetch_blob(session.link, manifest)


async def save_checkpoint(session: Session, row: AssignmentRow, state: WorkspaceState) -> None:
    """Put a checkpoint in the outbox, without waiting for it to commit."""
    size, file_list = sum(file.entry.size for file in state.files), await upload_blob(session, encode(state))
    await save_record(
        session,
        WorkspaceCheckpoint(state.dot, await session.now_ms(), len(state.files), size, file_list),
        course=row.course,
        assignment=row.assignment,
        student=session.person.number,
        linked_blobs=state.blobs,
        wait_s=0,
    )


async def list_checkpoints(session: Session, row: AssignmentRow, student: int) -> list[WorkspaceCheckpoint]:
    """Return a student's readable checkpoints, newest first."""
    records = await load_records(
        session,
        WorkspaceCheckpoint,
        course=row.course,
        assignment=row.assignment,
        student=student,
        history=True,
    )
    return sorted(
        (record.content for record in records), key=lambda content: (-content.time, -content.dot[1])
    )


async def read_checkpoint(session: Session, checkpoint: WorkspaceCheckpoint) -> WorkspaceState:
    """Fetch a checkpoint's file list. Raises one of `UNAVAILABLE`."""
    if checkpoint.blob.size <= MAX_VALUE_BYTES:
        with contextlib.suppress(WireError):
            return decode(WorkspaceState, await read_blob(session, checkpoint.blob), limit=MAX_VALUE_BYTES)
    raise hash_mismatch_error()


async def list_changes(session: Session, history: Sequence[WorkspaceCheckpoint]) -> dict[Dot, list[str]]:
    """Return the names that each checkpoint added, edited or deleted. `history` is newest first.

    The oldest is compared with the starter files. Unavailable checkpoints are left out.
    """
    changes, before = {}, None
    for checkpoint in reversed(history):
        with contextlib.suppress(*UNAVAILABLE):
            files = (await read_checkpoint(session, checkpoint)).files
            if before is None:
                before = {(file.entry.name, file.entry.sha256) for file in files if file.is_starter}
            after = {(file.entry.name, file.entry.sha256) for file in files}
            changes[checkpoint.dot], before = sorted({name for name, _sha256 in before ^ after}), after
    return changes


async def find_new_states(
    session: Session,
    autosaves: Iterable[WorkspaceState],
    checkpoints: Iterable[WorkspaceCheckpoint],
    known: WorkspaceState,
) -> tuple[list[WorkspaceState], bool]:
    """Return the states that `known` has not seen, and whether none was left out as unavailable.

    Their blobs are fetched, so that an older complete state takes the place of one that was cut short.
    """
    states, missing, fetched = [known], [], set(known.blobs)
    newest_first = sorted(autosaves, key=lambda state: -sum(counter for _replica, counter in state.clock))
    sources: list[WorkspaceState | WorkspaceCheckpoint] = [*newest_first, *checkpoints]
    for source in sources:
        if not any(state.has_seen(source.dot) for state in states):
            try:
                state = (
                    source if isinstance(source, WorkspaceState) else await read_checkpoint(session, source)
                )
                for manifest in state.blobs.keys() - fetched:
                    await fetch_blob(session.link, manifest)
                    fetched.add(manifest)
                states.append(state)
            except UNAVAILABLE:
                missing.append(source.dot)
    return states[1:], all(any(state.has_seen(dot) for state in states) for dot in missing)
