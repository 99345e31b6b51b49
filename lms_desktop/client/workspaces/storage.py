"""Reads and writes the files of workspaces in the blob store, and their checkpoints in the log."""

import contextlib
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.autosaves.latest_values import read_values
from lms_desktop.client.autosaves.synced_autosaves import (
    WORKSPACE_TOPIC,
    read_saved,
    release_slot,
    unreadable_work_text,
)
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import (
    CannotDecryptError,
    ClientError,
    NodeRequestError,
    UpdateRequiredError,
    as_update_required,
)
from lms_desktop.client.files.archives import PackedFile
from lms_desktop.client.files.blobs import StoredFiles, fetch_blob, hash_mismatch_error
from lms_desktop.client.files.packed_files import read_packed
from lms_desktop.client.records import decrypt_records, read_blob, save_record, upload_blob
from lms_desktop.client.session import Session
from lms_desktop.client.workspaces.state import WorkspaceFile, WorkspaceState
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.records import RecordRow, blob_file_key, list_records
from lms_desktop.school.workspaces.workspaces import Dot, WorkspaceCheckpoint
from lms_desktop.trust.latest_value import MAX_VALUE_BYTES
from lms_desktop.wire import decode, encode

UNAVAILABLE: Final = (NodeRequestError, CannotDecryptError)
"""What reading a blob raises if no reachable computer has an intact copy."""
RELEASE_AFTER_MS: Final = 14 * DAY
"""How long an autosave is kept although a checkpoint has the same content.

During this time, it can replace a checkpoint that a disaster recovery loses.
"""


async def read_file(session: Session, file: WorkspaceFile) -> bytes:
    """Return a file's verified content. Raises one of `UNAVAILABLE`."""
    stored = None
    if file.manifest is not None:
        stored = StoredFiles(session.link, file.manifest, blob_file_key(file.key) if file.key else None, ())
    return await read_packed(stored, PackedFile(file.entry, file.offset, file.deflated_size))


async def fetch_files(session: Session, state: WorkspaceState) -> None:
    """Bring the student's own files to the local node. Raises one of `UNAVAILABLE`."""
    for manifest in state.blobs:
        await fetch_blob(session.link, manifest)


async def save_checkpoint(session: Session, row: AssignmentRow, state: WorkspaceState) -> None:
    """Put a checkpoint in the outbox, without waiting for it to commit.

    Raises:
        CannotDecryptError: It could push the work from before a passphrase reset out of the history.
    """
    if session.person.key > 1:
        keys = [kept.student_key for kept in await _list_rows(session, row, session.person.number)]
        # Half, because others may still be on their way to the log.
        if (
            len(keys)
            > sum(map(session.decryptor.has_own_key, keys))
            >= WorkspaceCheckpoint.POLICY.versions // 2
        ):
            raise CannotDecryptError(unreadable_work_text(session))
    await session.require_supported(state)
    size = sum(file.entry.size for file in state.files)
    file_list = await upload_blob(session, encode(state))
    await save_record(
        session,
        WorkspaceCheckpoint(state.dot, await session.now_ms(), len(state.files), size, file_list),
        course=row.course,
        assignment=row.assignment,
        student=session.person.number,
        linked_blobs=state.blobs,
        wait_s=0,
    )


async def _list_rows(session: Session, row: AssignmentRow, student: int) -> list[RecordRow]:
    kind = WorkspaceCheckpoint.TYPE
    reader = session.person.number
    return await session.query(list_records, kind, reader, row.course, row.assignment, student, None, True)


async def list_checkpoints(
    session: Session, row: AssignmentRow, student: int
) -> tuple[list[WorkspaceCheckpoint], bool]:
    """Return a student's readable checkpoints, newest first, and whether there are unreadable ones."""
    records = await _list_rows(session, row, student)
    contents = await decrypt_records(session, records, WorkspaceCheckpoint)
    if any(isinstance(content, UpdateRequiredError) for content in contents):
        await session.decryptor.require_current_app()
    # The ledger's times are corrected after the clocks were ahead. Equal times keep the order of the log.
    readable = [
        replace(content, time=min(content.time, record.timestamp))
        for record, content in zip(records, contents, strict=True)
        if isinstance(content, WorkspaceCheckpoint)
    ]
    readable.sort(key=lambda content: content.time)
    return readable[::-1], len(readable) < len(contents)


async def read_state_at(
    session: Session, row: AssignmentRow, student: int, time: int
) -> tuple[WorkspaceState, int] | None:
    """Return the last checkpoint that the log had before `time`, and when it got it (both Unix ms).

    Returns None if there is none, or if it is unavailable.
    """
    records = [record for record in await _list_rows(session, row, student) if record.timestamp < time]
    if not records:
        return None
    record = max(records, key=lambda record: record.position)
    (checkpoint,) = await decrypt_records(session, [record], WorkspaceCheckpoint)
    if isinstance(checkpoint, WorkspaceCheckpoint):
        with contextlib.suppress(*UNAVAILABLE):
            return await read_checkpoint(session, checkpoint), record.timestamp
    return None


async def read_checkpoint(session: Session, checkpoint: WorkspaceCheckpoint) -> WorkspaceState:
    """Fetch a checkpoint's file list. Raises one of `UNAVAILABLE`."""
    if checkpoint.blob.size <= MAX_VALUE_BYTES:
        with as_update_required():
            return decode(WorkspaceState, await read_blob(session, checkpoint.blob), limit=MAX_VALUE_BYTES)
    raise hash_mismatch_error()


async def list_changes(session: Session, history: Sequence[WorkspaceCheckpoint]) -> dict[Dot, list[str]]:
    """Return the names that each checkpoint added, edited or deleted. `history` is newest first.

    The oldest is compared with the starter files. Unavailable checkpoints are left out.
    """
    changes = {}
    before = None
    for checkpoint in reversed(history):
        with contextlib.suppress(*UNAVAILABLE):
            files = (await read_checkpoint(session, checkpoint)).files
            if before is None:
                before = {(file.entry.name, file.entry.sha256) for file in files if file.is_starter}
            after = {(file.entry.name, file.entry.sha256) for file in files}
            changes[checkpoint.dot] = sorted({name for name, _sha256 in before ^ after})
            before = after
    return changes


async def find_new_states(
    session: Session,
    autosaves: Iterable[WorkspaceState],
    checkpoints: Iterable[WorkspaceCheckpoint],
    known: WorkspaceState,
) -> tuple[list[WorkspaceState], list[ClientError]]:
    """Return the states that `known` has not seen, and the errors of those that are unavailable.

    Their blobs are fetched, so that an older complete state takes the place of one that was cut short.
    """
    states = [known]
    missing: dict[Dot, ClientError] = {}
    fetched = set(known.blobs)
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
            except UNAVAILABLE as error:
                missing[source.dot] = error
    errors = [error for dot, error in missing.items() if not any(state.has_seen(dot) for state in states)]
    return states[1:], errors


async def release_checkpointed(session: Session, after_ms: int = RELEASE_AFTER_MS) -> None:
    """Delete the student's old autosaves that equal their workspace's newest checkpoint.

    Autosaves of work never expire. Nodes cannot decrypt them, so only an app can tell that one is redundant.
    """
    student = session.person.number
    values = await read_values(session, WORKSPACE_TOPIC, 0, author=student, thorough=False)
    old = [
        each.value for each in values if each.value.ciphertext and each.witnessed and each.age_ms >= after_ms
    ]
    for assignment in {value.subject for value in old}:
        with contextlib.suppress(ClientError):
            row = await get_assignment(session, assignment)
            history, _has_unreadable = await list_checkpoints(session, row, student)
            if history:
                newest = await read_checkpoint(session, history[0])
                for received, state in (await read_saved(session, row, WorkspaceState, student)).values:
                    if received.value in old and state.has_same_content(newest):
                        await release_slot(session, received.value)
