"""Submitting files: validate, encrypt, queue in the outbox and track replication."""

import asyncio
import contextlib
import dataclasses
import hashlib
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.audit.rejections import list_unrecorded_rejections
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.file_requirements import (
    find_missing_files,
    format_hints,
    format_requirements,
    matches_requirements,
)
from lms_desktop.client.courses.overrides import get_permit_if_closing
from lms_desktop.client.errors import (
    CannotDecryptError,
    FileWriteError,
    InvalidFileError,
    InvalidInputError,
    NodeRequestError,
)
from lms_desktop.client.files.autosave_kinds import AutosaveKind
from lms_desktop.client.files.blobs import FileEntry, Progress, upload_files
from lms_desktop.client.files.destinations import Ambiguity, FileDestination
from lms_desktop.client.files.download import copy_for_upload
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.folder_scan import Excluded
from lms_desktop.client.files.preflight import CheckedFile, check_count, check_size, file_problem_error
from lms_desktop.client.keys.encryption import SUBMISSION, FileListRef, SubmissionContent, encrypt_item
from lms_desktop.client.session import CommandRef, Session, rejection_error
from lms_desktop.client.submissions.claims import find_claim_nonce
from lms_desktop.client.submissions.decryption import DecryptedSubmission, decrypt_own_details
from lms_desktop.client.submissions.file_selection import ChosenFolder, select_files
from lms_desktop.client.submissions.run_marks import has_local_workspace, load_local_marks, valid_marks
from lms_desktop.client.submissions.student_assignment import get_outbox_assignment
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _
from lms_desktop.protocol.local import GetEnvelope, IsBlobLost, ItemState, OutboxItem
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, RequiredFile
from lms_desktop.school.deadlines import MINUTE
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.school.people.erasures import ErasureStamp
from lms_desktop.school.submissions.submissions import Submission, SubmissionRow, list_submission_versions
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope
from lms_desktop.trust.item_encryption import FileKey, generate_item_key, unwrap_item_key
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.receipts import (
    MAX_FILES,
    MAX_SUBMISSION_FILES,
    ArrivalReceipt,
    file_commitment,
    generate_file_nonce,
)
from lms_desktop.wire import Record, Since, decode, encode

MAX_COMMENT_CHARS = 4_000
UPLOAD_KEY_PREFIX = AutosaveKind.UPLOAD.prefix


@dataclass(frozen=True, slots=True)
class ReplicaProgress:
    """The bytes of a submission that have been copied to the named storage node."""

    name: str
    done: int
    total: int
    is_disk_full: bool = False


@dataclass(frozen=True, slots=True)
class SubmissionProgress:
    """A submission's progress in bytes: local encryption while `item` is None, then replication."""

    item: OutboxItem | None
    done: int
    total: int
    replicas: tuple[ReplicaProgress, ...] = ()

    @property
    def state(self) -> ItemState | None:
        """The item's state; None while it is being saved on this computer."""
        return None if self.item is None else self.item.state


@dataclass(frozen=True, slots=True)
class PreparedSubmission:
    """A validated set of files, ready to submit.

    Attributes:
        files: The files to submit, sorted by name.
        rejected: An error for each file that cannot be submitted.
        previous_files: The files of the `previous` version, if there is one.
        required: The files that the assignment asks for.
        max_bytes: The assignment's limit on the total size.
        starter_files: The files provided with the assignment.
        excluded: Generated files that the student can still include.
        ambiguous: Paths whose location in the submission the student must confirm.
        previous_unavailable: The previous version's files could not be listed.
        added: Names of the files that have appeared in `folders` since the last check.
        is_attachment: The files accompany a typed answer, which `attach_to_answer` adds when they are sent.
        previous_answer: In that case, the typed answer of `previous`. It is not among `previous_files`.
        name_clash: Says what happens because both a typed answer and a file are named answer.txt, or "".
        is_answer_attached: See `SubmissionContent`. `was_answer_attached` is the same for `previous`.
    """

    files: tuple[CheckedFile, ...]
    rejected: tuple[InvalidFileError, ...] = ()
    previous_files: tuple[FileEntry, ...] = ()
    required: tuple[RequiredFile, ...] = ()
    max_bytes: int = limits.DEFAULT_SUBMISSION_BYTES
    starter_files: tuple[FileEntry, ...] = ()
    excluded: tuple[Excluded, ...] = ()
    ambiguous: tuple[Ambiguity, ...] = ()
    previous_unavailable: bool = False
    previous: SubmissionRow | None = None
    folders: tuple[ChosenFolder, ...] = ()
    added: tuple[str, ...] = ()
    is_attachment: bool = False
    previous_answer: FileEntry | None = None
    name_clash: str = ""
    is_answer_attached: bool = False
    was_answer_attached: bool = False

    def with_previous_files(self, files: Sequence[FileEntry]) -> PreparedSubmission:
        """Return a copy that is compared with `files`, which are all those of the previous version."""
        may_have_answer = self.is_attachment and not self.was_answer_attached
        answers = [file for file in files if may_have_answer and file.name == ANSWER_FILE_NAME]
        others = tuple(file for file in files if file not in answers)
        return dataclasses.replace(self, previous_files=others, previous_answer=next(iter(answers), None))

    @property
    def size(self) -> int:
        """The total size in bytes."""
        return sum(entry.file.size for entry in self.files)

    @property
    def removed(self) -> tuple[FileEntry, ...]:
        """The previous version's files that this selection omits, matched by name."""
        names = {fold_name(name) for entry in self.files for name in (entry.file.name, entry.replaces)}
        return tuple(file for file in self.previous_files if fold_name(file.name) not in names)

    @property
    def changed(self) -> tuple[str, ...]:
        """The names of the files that replace a different one in the previous version."""
        before = {fold_name(file.name): file.sha256 for file in self.previous_files}
        return tuple(
            entry.file.name
            for entry in self.files
            if before.get(fold_name(entry.replaces or entry.file.name), entry.file.sha256)
            != entry.file.sha256
        )

    @property
    def missing(self) -> tuple[RequiredFile, ...]:
        """The required files that are not selected."""
        return find_missing_files(self.required, [entry.file for entry in self.files])

    @property
    def unmodified_starter_files(self) -> tuple[str, ...]:
        """The names of selected files that are identical to a starter file."""
        starter_hashes = {file.sha256 for file in self.starter_files if file.size}
        return tuple(entry.file.name for entry in self.files if entry.file.sha256 in starter_hashes)

    @property
    def is_unchanged(self) -> bool:
        """Whether the selection is identical to the current submission."""
        withdrawn = self.previous is not None and self.previous.withdrawn is not None
        return (
            bool(self.previous_files)
            and not withdrawn
            and tuple(entry.file for entry in self.files) == self.previous_files
        )


class PendingUpload(Record):
    """A write-ahead record of a submission that has not reached the outbox, used to resume after a crash.

    Attributes:
        queued_ms: When the student pressed Submit, in Unix milliseconds.
        missing_file: The name of a selected file that no longer exists, or empty.
        erasure_stamp: From when the student pressed Submit, so that a later erasure covers the work.
        is_answer_attached: See `SubmissionContent`.
    """

    assignment: int
    title: str
    note: str
    files: Annotated[tuple[CheckedFile, ...], Meta(max_length=MAX_SUBMISSION_FILES)]
    client_session: bytes
    queued_ms: int
    missing_file: str = ""
    erasure_stamp: ErasureStamp = 0
    is_answer_attached: Annotated[bool, Since(3)] = False


@dataclass(frozen=True, slots=True)
class UploadKey:
    """A submission's encryption key, kept between upload attempts so that they produce the same chunks.

    Attributes:
        is_used: An earlier attempt may already have stored some of the chunks.
    """

    item_key: bytes
    is_used: bool


async def prepare_submission(
    session: Session,
    *,
    assignment: int,
    paths: Sequence[Path],
    selected: Sequence[CheckedFile] = (),
    placements: Mapping[Path, FileDestination] | None = None,
    include: Sequence[Excluded] = (),
    folders: Sequence[ChosenFolder] = (),
) -> PreparedSubmission:
    """Validate files and folders before they are submitted.

    Args:
        paths: Newly chosen files and folders. Each file takes the name of its older version, if it has one.
        selected: Files chosen earlier. They are checked again, unless a new file replaces them.
        placements: The student's answers to `PreparedSubmission.ambiguous`.
        include: Entries of `PreparedSubmission.excluded` to submit after all.
        folders: Folders chosen earlier. Without `paths` and `include`, their new files are added.

    Raises:
        InvalidFileError: No file can be submitted.
        InvalidInputError: There are no files or too many, or they are too large.
    """
    content = (await get_assignment(session, assignment)).content
    previous = await new_selection(session, assignment=assignment)
    selection = await asyncio.to_thread(
        select_files,
        paths,
        selected=selected,
        submitted=[file.name for file in previous.previous_files],
        required=content.required_files,
        placements=placements or {},
        include=include,
        folders=folders,
    )
    results = [_check_allowed(entry, content) for entry in selection.files]
    files = [entry for entry in results if isinstance(entry, CheckedFile)]
    rejected = tuple(entry for entry in results if isinstance(entry, InvalidFileError))
    prepared = dataclasses.replace(
        previous,
        rejected=rejected,
        excluded=tuple(selection.excluded),
        ambiguous=tuple(selection.ambiguous),
        folders=tuple(selection.folders.values()),
    )
    if not files and (prepared.excluded or prepared.ambiguous):
        return prepared
    if not files and rejected:
        raise rejected[0]
    # Until the student has answered, a folder may be counted together with the one that it replaces.
    if prepared.ambiguous:
        return dataclasses.replace(prepared, files=tuple(files))
    return await _allow_replacing_lost_files(session, _with_files(files, prepared))


async def _allow_replacing_lost_files(session: Session, prepared: PreparedSubmission) -> PreparedSubmission:
    """Stop counting a selection as unchanged if the school has lost the files of the previous version."""
    if prepared.previous is None or not prepared.is_unchanged:
        return prepared
    node = session.link.node
    if node is None or node.remote:  # a gateway would log the request as forbidden
        return prepared
    with contextlib.suppress(NodeRequestError):
        if await session.link.call(IsBlobLost(prepared.previous.manifest)):
            return dataclasses.replace(prepared, previous_files=())
    return prepared


async def compare_with_assignment(
    session: Session, *, assignment: int, results: Sequence[CheckedFile | InvalidFileError]
) -> PreparedSubmission:
    """Compare validated files with the assignment's requirements and the student's last submission.

    Unlike `prepare_submission`, this reads none of the files.
    """
    row, previous = await asyncio.gather(
        get_assignment(session, assignment), new_selection(session, assignment=assignment)
    )
    allowed = [_check_allowed(entry, row.content) for entry in results]
    files = [entry for entry in allowed if isinstance(entry, CheckedFile)]
    rejected = tuple(entry for entry in allowed if isinstance(entry, InvalidFileError))
    if not files and rejected:
        raise rejected[0]
    return _with_files(files, dataclasses.replace(previous, rejected=rejected))


_NEVER_EMPTY: Final = (FileType.PDF, FileType.OFFICE, FileType.IMAGE, FileType.MEDIA)
"""An empty file of these types is a failed save or download, whereas an empty `__init__.py` is intended."""


def list_refusals(
    results: Sequence[CheckedFile | InvalidFileError], content: Assignment | None, *, has_answer: bool
) -> list[str]:
    """Return every reason why validated files cannot be submitted together. It needs no connection.

    Args:
        content: The assignment, if its rules are known.
        has_answer: A typed answer goes with the files, so they may all be empty if their types allow it.
    """
    allowed = [_check_allowed(entry, content) if content else entry for entry in results]
    files = [entry for entry in allowed if isinstance(entry, CheckedFile)]
    errors: list[Exception] = [entry for entry in allowed if isinstance(entry, InvalidFileError)]
    empty_names = [entry.file.name for entry in files if not entry.file.size]
    if errors or has_answer or len(empty_names) < len(files):
        empty_names = [name for name in empty_names if file_type(name) in _NEVER_EMPTY]
    errors += [file_problem_error("empty", name) for name in empty_names]
    if content is not None:
        try:
            _with_files(files, PreparedSubmission((), max_bytes=content.max_bytes))
        except InvalidInputError as error:
            errors.append(error)
    return [str(error) for error in errors]


async def refresh_selection(
    session: Session, *, assignment: int, prepared: PreparedSubmission
) -> PreparedSubmission:
    """Rescan selected files and folders for changes. Raises the same errors as `prepare_submission`."""
    current = await prepare_submission(
        session, assignment=assignment, paths=(), selected=prepared.files, folders=prepared.folders
    )
    listed = {entry.raw_path for entry in prepared.files}
    return dataclasses.replace(
        current,
        excluded=tuple(dict.fromkeys([*prepared.excluded, *current.excluded])),
        added=tuple(entry.file.name for entry in current.files if entry.raw_path not in listed),
    )


async def new_selection(session: Session, *, assignment: int) -> PreparedSubmission:
    """Return an empty selection with the assignment's limits and the last version, even if withdrawn."""
    row = await get_assignment(session, assignment)
    return await empty_selection(session, row, await _list_versions(session, assignment))


async def empty_selection(
    session: Session, row: AssignmentRow, versions: Sequence[SubmissionRow]
) -> PreparedSubmission:
    """Like `new_selection`, given the assignment and the student's `versions`, newest first."""
    content = row.content
    starter_files = content.files.files if content.files is not None else ()
    empty = PreparedSubmission((), (), (), content.required_files, content.max_bytes, starter_files)
    empty = dataclasses.replace(empty, is_attachment=content.kind.takes_text_and_files)
    last = _find_last_version(versions)
    if last is None:
        return empty
    try:
        details = await decrypt_own_details(session, last)
        compared = dataclasses.replace(empty, previous=last, was_answer_attached=details.is_answer_attached)
        return compared.with_previous_files(details.files)
    except CannotDecryptError, NodeRequestError:  # must not keep the student from submitting
        return dataclasses.replace(empty, previous_unavailable=True)


async def add_previous_files(
    session: Session,
    *,
    version: SubmissionRow,
    prepared: PreparedSubmission,
    folder: Path,
    on_progress: Progress | None = None,
) -> PreparedSubmission:
    """Add the files of a previous version that the selection omits.

    Args:
        folder: Receives the decrypted copies.

    Raises:
        CannotDecryptError: The version cannot be decrypted.
        NodeRequestError: No computer that stores it is reachable.
        FileWriteError: The copies cannot be written.
        InvalidInputError: The result exceeds the file count or size limit.
    """
    previous = await open_own_submission(session, version=version)
    copies = await copy_for_upload(previous, prepared.removed, folder, on_progress)
    return _with_files([*prepared.files, *copies], prepared)


async def update_carried_files(
    session: Session, *, assignment: int, prepared: PreparedSubmission, folder: Path
) -> PreparedSubmission:
    """Replace the files that were kept from an earlier version, if the latest one has changed them.

    A form may stay open, or be restored, after the student has submitted on another computer. Takes and
    raises the same as `add_previous_files`.
    """
    latest = await new_selection(session, assignment=assignment)
    kept = {
        fold_name(entry.file.name): entry.file.sha256 for entry in prepared.files if entry.is_carried_over
    }
    newer = tuple(
        file for file in latest.previous_files if kept.get(fold_name(file.name), file.sha256) != file.sha256
    )
    if latest.previous is None or not newer:
        return prepared
    copies = await copy_for_upload(await open_own_submission(session, version=latest.previous), newer, folder)
    replaced = {fold_name(file.name) for file in newer}
    others = [entry for entry in prepared.files if fold_name(entry.file.name) not in replaced]
    return _with_files([*others, *copies], prepared)


async def attach_to_answer(
    session: Session, prepared: PreparedSubmission, answer: CheckedFile | None
) -> PreparedSubmission:
    """Return the whole submission: the typed `answer`, if there is one, and the attached files.

    Raises:
        InvalidInputError: The result exceeds the file count or size limit.
    """
    names = [entry.file.name for entry in prepared.files]
    if answer is not None:
        names = attachment_names(names)
    files = [
        replace(entry, file=replace(entry.file, name=name))
        for entry, name in zip(prepared.files, names, strict=True)
    ]
    previous = filter(None, (*prepared.previous_files, prepared.previous_answer))
    whole = dataclasses.replace(
        prepared,
        previous_files=tuple(sorted(previous, key=lambda file: file.name)),
        is_attachment=False,
        previous_answer=None,
        is_answer_attached=answer is None and ANSWER_FILE_NAME in names,
    )
    return await _allow_replacing_lost_files(
        session, _with_files([*files, answer] if answer else files, whole)
    )


def attachment_names(names: Sequence[str]) -> list[str]:
    """Return the names of attached files, numbering any that would be mistaken for the typed answer."""
    clashes = [name for name in names if fold_name(name) == ANSWER_FILE_NAME]
    others = [name for name in names if name not in clashes]
    numbered = portable_paths([ANSWER_FILE_NAME, *others, *clashes])[1 + len(others) :]
    renamed = dict(zip(clashes, numbered, strict=True))
    return [renamed.get(name, name) for name in names]


def _with_files(files: Sequence[CheckedFile], base: PreparedSubmission) -> PreparedSubmission:
    """Return `base` with `files`, sorted by name. Raises InvalidInputError if they exceed a limit."""
    check_count(len(files), MAX_SUBMISSION_FILES)
    prepared = dataclasses.replace(base, files=tuple(sorted(files, key=lambda entry: entry.file.name)))
    check_size(prepared.size + len(_blob_file_list([entry.file for entry in files])), prepared.max_bytes)
    return prepared


def _blob_file_list(files: Sequence[FileEntry]) -> bytes:
    """Return the encoded list to append to the blob; empty if the list fits in the command."""
    return encode(files) if len(files) > MAX_FILES else b""


def is_allowed_file(content: Assignment, name: str) -> bool:
    """Return whether a submission to this assignment may contain a file of this name."""
    return (
        not content.required_files_only
        or (content.kind.takes_text and name == ANSWER_FILE_NAME)
        or matches_requirements(content.required_files, name)
    )


def _check_allowed(
    result: CheckedFile | InvalidFileError, content: Assignment
) -> CheckedFile | InvalidFileError:
    """Return `result`, or an error if the file is a failed save or the assignment does not allow it."""
    if (
        isinstance(result, CheckedFile)
        and not result.file.size
        and file_type(result.file.name) in _NEVER_EMPTY
    ):
        return file_problem_error("empty", result.file.name)
    if isinstance(result, InvalidFileError) or is_allowed_file(content, result.file.name):
        return result
    advice = _("Allowed files: {files}.").format(files=format_requirements(content.required_files))
    return InvalidFileError(
        _("This file is not allowed for this assignment."),
        location=result.file.name,
        hint=f"{advice} {format_hints(content.required_files)}".strip(),
    )


async def submit_files(
    session: Session,
    *,
    assignment: int,
    prepared: PreparedSubmission,
    note: str = "",
    on_progress: Callable[[SubmissionProgress], None] | None = None,
) -> OutboxItem:
    """Encrypt prepared files and write the submission to the local outbox.

    Returns:
        The outbox item. It survives a crash, but may not be committed yet; see `wait_for_submission`.

    Raises:
        InvalidFileError: A file has changed since it was validated.
        InvalidInputError: The student's comment, `note`, is too long.
        NodeUnreachableError: The local node is not responding.
        NodeRequestError: The local node cannot store the submission.
    """
    check_comment(note)
    record_task = asyncio.create_task(_record_upload(session, assignment, prepared, note))
    try:
        upload = await asyncio.shield(record_task)
    except asyncio.CancelledError:
        await record_task  # Finish the record, so that the upload resumes at the next sign-in.
        raise
    try:
        return await _encrypt_and_queue(session, upload, on_progress)
    except InvalidFileError:  # Cannot be resumed: the student must select the files again.
        await discard_upload(session, upload=upload)
        raise


def check_comment(note: str) -> None:
    """Raise `InvalidInputError` if a student's comment is too long."""
    if len(note) > MAX_COMMENT_CHARS:
        raise InvalidInputError(
            _("The comment is longer than {limit} characters.").format(limit=MAX_COMMENT_CHARS),
            hint=_("Shorten it and try again."),
        )


async def list_pending_uploads(session: Session) -> tuple[PendingUpload, ...]:
    """Return interrupted submissions that have not reached the outbox, for resuming at sign-in.

    An upload is discarded if the student has since submitted from any computer, because resuming it would
    replace the newer work.
    """
    autosaves = await session.local_autosaves.load_all(UPLOAD_KEY_PREFIX, PendingUpload)
    saved = {item.client_session for item in await session.outbox()} if autosaves else set()
    uploads = []
    for name, upload in autosaves.items():
        if upload.client_session in saved or await has_submitted_since(
            session, upload.assignment, upload.queued_ms
        ):
            await session.local_autosaves.delete(name)
        else:
            uploads.append(replace(upload, missing_file=await asyncio.to_thread(_first_missing_file, upload)))
    return tuple(uploads)


def _first_missing_file(upload: PendingUpload) -> str:
    return next((entry.file.name for entry in upload.files if not entry.path.is_file()), "")


async def resume_upload(
    session: Session,
    *,
    upload: PendingUpload,
    key: UploadKey | None = None,
    on_progress: Callable[[SubmissionProgress], None] | None = None,
) -> OutboxItem:
    """Resume an interrupted submission.

    Reusing its client session makes this idempotent: if the node already saved the submission, the existing
    outbox item is returned.

    Raises:
        InvalidFileError: A file is missing or has changed. The upload is discarded.
    """
    try:
        return await _encrypt_and_queue(session, upload, on_progress, key)
    except InvalidFileError:  # Cannot be resumed, so report it only once.
        await discard_upload(session, upload=upload)
        raise
    except NodeRequestError as error:
        if error.code != "seq_used":
            raise
        saved = next(
            (item for item in await session.outbox() if item.client_session == upload.client_session), None
        )
        if saved is None:
            raise
    await discard_upload(session, upload=upload)
    return saved


async def resend_submission(
    session: Session,
    *,
    receipt: ArrivalReceipt,
    contents: Sequence[bytes],
    on_progress: Progress | None = None,
) -> OutboxItem | None:
    """Queue a submission that a gateway has lost, byte for byte, so that its arrival proof still applies.

    Args:
        contents: Its files, in any order.

    Returns:
        None if it must be submitted anew: the student's keys have changed, the receipt lists other files, or
        it went to another gateway whose proof no longer counts.
    """
    envelope = Envelope.parse(receipt.envelope)
    by_hash = {hashlib.sha256(data).digest(): data for data in contents}
    # The gateway supplied the envelope, and must not be able to choose the key that encrypts the files.
    is_own = envelope.verify(session.cluster_id, session.keys.signing.public)
    if not is_own or {file.sha256 for file in receipt.files} != by_hash.keys():
        return None
    command = decode(Submission, envelope.body)
    row = await get_assignment(session, command.assignment)
    details = command.details
    assert details.student is not None
    command_id = CommandRef(envelope.author, envelope.client_session, envelope.seq)
    context = command_id.context(SUBMISSION, row.course, command.assignment)
    item_key = unwrap_item_key(
        details.student.ciphertext, session.keys.encryption, details.commitment, context
    )
    blob = b"".join(by_hash[file.sha256] for file in receipt.files)
    manifest = await upload_files(
        session.link, (), key=FileKey(item_key, context), on_progress=on_progress, trailer=blob
    )
    try:
        return await session.enqueue(envelope, manifest, _outbox_label(row.content.title), receipt.proof)
    except NodeRequestError as error:
        if error.code != "not_gateway":
            raise
        return None


async def list_rejected_submissions(
    session: Session, outbox: Sequence[OutboxItem] | None = None
) -> tuple[OutboxItem, ...]:
    """Return the rejected submissions that only the local outbox knows, and that no later one supersedes.

    Pass `outbox` if it has just been listed.
    """
    rejected = []
    for item in await list_unrecorded_rejections(session, outbox):
        if item.kind == Submission.KIND:
            assignment = await get_outbox_assignment(session, item)
            if assignment is not None and not await _is_superseded(session, assignment, item):
                rejected.append(item)
    return tuple(rejected)


async def restore_upload(session: Session, *, upload: PendingUpload) -> None:
    """Save the record of a discarded upload again, so that it can be resumed. Raises `FileWriteError`."""
    await session.local_autosaves.save(UPLOAD_KEY_PREFIX + upload.client_session.hex(), upload)


async def discard_upload(session: Session, *, upload: PendingUpload) -> None:
    """Delete the record of an upload, so that it is not resumed."""
    await session.local_autosaves.delete(UPLOAD_KEY_PREFIX + upload.client_session.hex())


async def wait_for_submission(
    session: Session,
    *,
    item: OutboxItem,
    until: ItemState = ItemState.DURABLE,
    timeout_s: float = 300.0,
    on_progress: Callable[[SubmissionProgress], None] | None = None,
) -> OutboxItem:
    """Wait until a submission reaches the state `until` or the timeout expires; return the updated item.

    Raises:
        CommandRejectedError: The cluster rejected the submission.
    """
    names = {row.machine: row.name for row in await session.query(list_machines)}

    def on_change(updated: OutboxItem) -> None:
        if on_progress is not None:
            on_progress(_replication_progress(updated, names))

    item = await session.wait_for_state(item, until=until, timeout_s=timeout_s, on_change=on_change)
    if item.state is ItemState.REJECTED:
        raise rejection_error(item, item.label)
    return item


async def open_own_submission(session: Session, *, version: SubmissionRow) -> DecryptedSubmission:
    """Open one of the signed-in student's submissions to read its files.

    Raises:
        CannotDecryptError: The submission cannot be decrypted or verified.
    """
    item_key = session.decryptor.item_key_as_student(version, SUBMISSION)
    return DecryptedSubmission(session, version, item_key, await decrypt_own_details(session, version))


async def cancel_submission(session: Session, *, item: OutboxItem) -> OutboxItem:
    """Cancel an uncommitted submission by signing a no-op with the same sequence number.

    Raises:
        NodeRequestError: With code `too_late`, if the cluster already has the submission.
    """
    try:
        return await session.cancel(item)
    except NodeRequestError as error:
        if error.code != "too_late":
            raise
        raise NodeRequestError(
            error.code,
            _("Your work has already been submitted."),
            hint=_("Close this window to see your options on the assignment page."),
        ) from error


async def _record_upload(
    session: Session, assignment: int, prepared: PreparedSubmission, note: str
) -> PendingUpload:
    """Write a `PendingUpload` record, replacing earlier ones for the assignment.

    This is best effort: the node can store the submission even if the user's folder is full.
    """
    client_session = random_bytes(CLIENT_SESSION_BYTES)
    # Date this submission after every earlier version, even if cluster time is standing still because the
    # clocks are behind.
    versions = await session.query(list_submission_versions, assignment, session.person.number, ())
    queued_ms = max([await session.now_ms(), *(_plausible_queue_time(row) + 1 for row in versions)])
    title = (await get_assignment(session, assignment)).content.title
    stamp = await session.erasure_stamp()
    upload = PendingUpload(
        assignment,
        title,
        note,
        prepared.files,
        client_session,
        queued_ms,
        erasure_stamp=stamp,
        is_answer_attached=prepared.is_answer_attached,
    )
    autosaves = session.local_autosaves
    earlier = await autosaves.load_all(UPLOAD_KEY_PREFIX, PendingUpload)
    with contextlib.suppress(FileWriteError, InvalidInputError):
        await autosaves.save(UPLOAD_KEY_PREFIX + client_session.hex(), upload)
    for name in earlier:
        if earlier[name].assignment == assignment:
            await autosaves.delete(name)
    return upload


async def _encrypt_and_queue(
    session: Session,
    upload: PendingUpload,
    on_progress: Callable[[SubmissionProgress], None] | None,
    key: UploadKey | None = None,
) -> OutboxItem:
    assignment = upload.assignment
    keys = session.keys
    decryptor = session.decryptor
    row = await get_assignment(session, assignment)
    command_id = CommandRef(session.person.number, upload.client_session, 0)
    context = command_id.context(SUBMISSION, row.course, assignment)
    item_key = key.item_key if key else generate_item_key()
    files = tuple(entry.file for entry in upload.files)
    nonce = await find_claim_nonce(session, files) or generate_file_nonce()
    staff = await decryptor.staff_recipient(row.course, session.person.number)
    staff = dataclasses.replace(staff, erasure_stamp=upload.erasure_stamp)
    node = await session.link.hello()
    replaces = await _find_replaced(session, assignment, is_remote=node.remote)
    if node.machine is None:
        raise NodeRequestError("not_ready", _("This computer has not joined a school yet."))

    def report_progress(done: int, total: int) -> None:
        if on_progress is not None:
            on_progress(SubmissionProgress(None, done, total))

    details, file_list = _describe_files(files, upload.note, nonce)
    details = replace(details, run_marks=valid_marks(await _find_run_marks(session, upload), files))
    if row.content.kind.takes_text_and_files:
        details = replace(details, is_answer_attached=upload.is_answer_attached)
    manifest = await upload_files(
        session.link,
        upload.files,
        key=FileKey(item_key, context),
        on_progress=report_progress,
        trailer=file_list,
        is_resumed=key is not None and key.is_used,
    )
    command = Submission(
        assignment,
        replaces,
        node.machine,
        upload.queued_ms,
        manifest,
        sum(file.size for file in files) + len(file_list),
        file_commitment(nonce, files),
        encrypt_item(
            details,
            context,
            staff=staff,
            student=decryptor.own_recipient(),
            item_key=item_key,
        ),
        await get_permit_if_closing(session, row),
        remote=node.remote,
    )
    item = await session.enqueue(
        session.sign(keys, command_id, command), manifest, _outbox_label(row.content.title)
    )
    await discard_upload(session, upload=upload)
    return item


async def _find_run_marks(session: Session, upload: PendingUpload) -> set[bytes]:
    """Return the marks of this computer's workspace, and of a version that files may have come from.

    Without the workspace, as on the web page, a file counts as output if it did in the last version.
    """
    marks: set[bytes] = set()
    if not any(is_program(entry.file.name) for entry in upload.files):
        return marks
    with contextlib.suppress(FileWriteError, CannotDecryptError):  # must not keep her from submitting
        marks.update(await load_local_marks(session, upload.assignment))
        has_carried_files = any(entry.is_carried_over for entry in upload.files)
        follows_last = has_carried_files or not await has_local_workspace(session, upload.assignment)
        if follows_last and (last := await _last_version(session, upload.assignment)):
            marks.update(session.decryptor.decrypt_as_student(last, SubmissionContent).run_marks)
    return marks


async def submit_contents(  # noqa: PLR0913
    session: Session,
    assignment: int,
    student: int,
    contents: Sequence[tuple[FileEntry, bytes]],
    *,
    saved_at: int,
    replaces: int | None,
    attempt: int | None = None,
    is_answer_attached: bool = False,
    received: int | None = None,
    run_marks: Collection[bytes] = (),
) -> OutboxItem:
    """Queue autosaved work as a student's submission. If the user is their staff, it counts as collected.

    Args:
        saved_at: When the student saved it, in Unix ms.
        replaces: See `Submission`, also for `attempt` and `received`.
        is_answer_attached: See `SubmissionContent`, also for `run_marks`.
    """
    row = await get_assignment(session, assignment)
    files = tuple(file for file, _data in contents)
    command_id = session.new_command_id()
    item_key = generate_item_key()
    nonce = generate_file_nonce()
    context = command_id.context(SUBMISSION, row.course, assignment)
    details, file_list = _describe_files(files, "", nonce)
    details = replace(details, run_marks=valid_marks(run_marks, files))
    if row.content.kind.takes_text_and_files:
        details = replace(details, is_answer_attached=is_answer_attached)
    blob = b"".join([*(data for _file, data in contents), file_list])
    manifest = await upload_files(session.link, (), key=FileKey(item_key, context), trailer=blob)
    staff = await session.decryptor.staff_recipient(row.course, student)
    reader = await session.decryptor.student_recipient(row.course, student)
    command = Submission(
        assignment,
        replaces,
        (await session.link.hello()).machine or 0,
        saved_at,
        manifest,
        len(blob),
        file_commitment(nonce, files),
        encrypt_item(details, context, staff=staff, student=reader, item_key=item_key),
        collected_from=None if student == session.person.number else student,
        attempt=attempt,
        received=received,
    )
    return await session.enqueue(
        session.sign(session.keys, command_id, command), manifest, _outbox_label(row.content.title)
    )


def _describe_files(files: tuple[FileEntry, ...], note: str, nonce: bytes) -> tuple[SubmissionContent, bytes]:
    """Return a submission's details, and what to append to its blob."""
    if file_list := _blob_file_list(files):
        return SubmissionContent((), note, nonce, FileListRef(len(files), len(file_list))), file_list
    return SubmissionContent(files, note, nonce), b""


def _outbox_label(title: str) -> str:
    return _("Submission for “{title}”").format(title=title)


async def _last_version(session: Session, assignment: int) -> SubmissionRow | None:
    return _find_last_version(await _list_versions(session, assignment))


async def _list_versions(session: Session, assignment: int) -> list[SubmissionRow]:
    return await session.query(list_submission_versions, assignment, session.person.number, ())


def _find_last_version(versions: Sequence[SubmissionRow]) -> SubmissionRow | None:
    return next((row for row in versions if not row.conflicting), None)


async def _find_replaced(session: Session, assignment: int, *, is_remote: bool) -> int | None:
    """Return the ID of the student's newest submission, which the next one replaces, or None.

    Through the gateway, submissions in the outbox count too, because they may commit during the next upload.
    """
    waiting = await list_waiting_versions(session, assignment) if is_remote else {}
    versions = {command_id.reference: queued_at for command_id, queued_at in waiting.items()}
    if last := await _last_version(session, assignment):
        versions[last.submission] = last.queued_at
    return max(versions, key=versions.__getitem__, default=None)


async def list_waiting_versions(session: Session, assignment: int) -> dict[CommandRef, int]:
    """Return when the student queued each version that is in the outbox and has not committed (Unix ms)."""
    versions = {}
    for item in await session.outbox():
        is_waiting = item.kind == Submission.KIND and not item.state.is_settled
        if is_waiting and (raw := await session.link.call(GetEnvelope(*item.key))):
            command = decode(Submission, Envelope.parse(raw).body)
            if command.assignment == assignment:
                versions[CommandRef(*item.key)] = command.queued_at
    return versions


async def has_submitted_since(session: Session, assignment: int, queued_ms: int) -> bool:
    """Return whether the ledger has a version that the student queued at or after this cluster time."""
    rows = await session.query(list_submission_versions, assignment, session.person.number, ())
    return any(row.queued_at == queued_ms or _plausible_queue_time(row) >= queued_ms for row in rows)


async def _is_superseded(session: Session, assignment: int, item: OutboxItem) -> bool:
    """Return whether the student has made another submission since the one in `item`.

    The comparison uses the cluster time inside the command, because the outbox records only the local clock.
    """
    raw = await session.link.call(GetEnvelope(*item.key))
    queued_ms = decode(Submission, Envelope.parse(raw).body).queued_at if raw else item.queued_ms
    return await has_submitted_since(session, assignment, queued_ms)


def _plausible_queue_time(row: SubmissionRow) -> int:
    """Return when a submission was queued (Unix ms), but at most a minute after its log entry's time.

    A later time can only come from a computer whose clock was ahead.
    """
    return min(row.queued_at, row.timestamp + MINUTE)


def _replication_progress(item: OutboxItem, names: dict[int, str]) -> SubmissionProgress:
    replicas = tuple(
        ReplicaProgress(
            names.get(
                replica.storage_node,
                _("computer {number}").format(number=replica.storage_node),
            ),
            replica.done,
            replica.total,
            replica.full,
        )
        for replica in item.progress
    )
    best = max(replicas, key=lambda replica: replica.done, default=None)
    done, total = (best.done, best.total) if best is not None else (0, 0)
    return SubmissionProgress(item, done, total, replicas)
