"""Gives confirmed partners the team's files and annotations. See `school.grading.team_work`."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

from msgspec.structs import astuple, replace

from lms_desktop.client.batch import BatchWrite, send_all
from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.keys.encryption import SUBMISSION, SubmissionContent, encryption_context
from lms_desktop.client.records import decrypt_records, prepare_save
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.grading.team_work import (
    TeamAnnotations,
    TeamVersionRow,
    TeamWork,
    list_team_versions,
    list_uncopied_batches,
)
from lms_desktop.school.records import RecordAddress, RecordContent, RecordSave, get_records, record_label
from lms_desktop.school.submissions.submissions import SubmissionRow, list_submissions_by_id
from lms_desktop.trust.item_encryption import FileKey

_Share = tuple[int, int]
"""A partner's ID, and that of the submission or annotation batch that they are given."""


@dataclass
class _SharingState:
    """A session's lock, and the shares that nodes rejected. Each rejection would trigger another attempt."""

    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    rejected: set[_Share] = field(default_factory=set)


@reads_committed
async def share_team_work(session: Session, assignment: int = 0) -> None:
    """Give confirmed partners whatever they lack. It is safe to interrupt, repeat or run on two computers.

    Nothing is queued without a quorum, because the team may have changed by the time it would commit.

    Args:
        assignment: Without one, all the user's current assignments are covered. Annotations are then copied
            only once they are released, so that a grader's every edit is not written for each member.
    """
    if not session.supports(TeamWork):
        return
    state = session.feature_state(_SharingState)
    async with state.lock:
        if assignment:  # The user asked for it, and may have removed the cause of a rejection.
            state.rejected.clear()
        await _send(session, state, await _prepare_files(session, assignment))
        await _send(session, state, await _prepare_annotations(session, assignment))


async def _send(session: Session, state: _SharingState, writes: dict[_Share, BatchWrite]) -> None:
    due = {share: write for share, write in writes.items() if share not in state.rejected}
    if not due or not (await session.status()).quorum:
        return
    batch = await send_all(session, list(due.values()))
    for share, sent in zip(due, batch.sent, strict=True):
        if sent.item.state is ItemState.REJECTED:
            state.rejected.add(share)


async def _prepare_files(session: Session, assignment: int) -> dict[_Share, BatchWrite]:
    due = await session.query(list_team_versions, session.person.number, assignment, True)
    if not due:
        return {}
    versions = await session.query(list_submissions_by_id, tuple({row.submission for row in due}))
    writes = {}
    for version in versions:
        # Work that this grader cannot open is left to a colleague, and must not hold up the other teams.
        with suppress(CannotDecryptError, InvalidInputError):
            content = await _describe_files(session, version)
            for row in due:
                if row.submission == version.submission:
                    write = await _prepare_write(session, content, row, row.submission, release=True)
                    writes[row.partner, row.submission] = write
    return writes


async def _describe_files(session: Session, version: SubmissionRow) -> TeamWork:
    item_key = await session.decryptor.item_key_as_staff(version, SUBMISSION)
    details = session.decryptor.decrypt_content(item_key, version, SubmissionContent)
    return TeamWork(
        number=version.number,
        manifest=version.manifest,
        size=version.size,
        file_key=FileKey(item_key, encryption_context(version, SUBMISSION)).export(),
        files=details.files,
        file_list_size=details.file_list.size if details.file_list else 0,
        run_marks=details.run_marks,
    )


async def _prepare_annotations(session: Session, assignment: int) -> dict[_Share, BatchWrite]:
    person = session.person.number
    due = await session.query(list_uncopied_batches, person, assignment, bool(assignment))
    if not due:
        return {}
    versions = await session.query(list_team_versions, person, assignment, False)
    shared = {(row.partner, row.submission): row for row in versions if row.is_shared}
    rows = await session.query(get_records, tuple({row.item for row in due}))
    contents = await decrypt_records(session, rows, AnnotationBatch)
    batches = {
        row.item: (row, content)
        for row, content in zip(rows, contents, strict=True)
        if isinstance(content, AnnotationBatch)
    }
    writes = {}
    for uncopied in due:
        if uncopied.item not in batches:
            continue
        original, content = batches[uncopied.item]
        if version := shared.get((uncopied.partner, content.submission)):
            copy = TeamAnnotations(*astuple(content))
            is_visible = original.is_released and version.is_graded
            with suppress(CannotDecryptError):
                write = await _prepare_write(session, copy, version, original.slot, release=is_visible)
                writes[uncopied.partner, uncopied.item] = write
    return writes


async def _prepare_write(
    session: Session, content: RecordContent, version: TeamVersionRow, slot: int, *, release: bool
) -> BatchWrite:
    address = RecordAddress(version.course, version.assignment, version.partner, slot)
    encrypt: Callable[[CommandRef], RecordSave] = await prepare_save(
        session, content, address, None, release=release
    )
    label = record_label(content.TYPE)
    return BatchWrite(
        lambda command_id: replace(encrypt(command_id), parts=(version.submission,)), label, label
    )
