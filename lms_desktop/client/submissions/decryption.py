"""Decryption and verification of submissions and grades, shared by the student and grading clients."""

from msgspec.structs import replace

from lms_desktop.client.errors import NodeRequestError, OutdatedKeyError
from lms_desktop.client.files.blobs import StoredFiles, hash_mismatch_error
from lms_desktop.client.keys.encryption import SUBMISSION, GradeContent, SubmissionContent, encryption_context
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import YEAR_ARCHIVED
from lms_desktop.school.grading.grades import GradeRow
from lms_desktop.school.submissions.submissions import Submission, SubmissionRow
from lms_desktop.trust.item_encryption import FileKey
from lms_desktop.trust.receipts import MAX_FILE_LIST_BYTES, SubmissionFiles, file_commitment
from lms_desktop.wire import WireError, decode


class DecryptedSubmission(StoredFiles):
    """Read access to a submission's files and to the student's comment."""

    def __init__(
        self, session: Session, version: SubmissionRow, item_key: bytes, details: SubmissionContent
    ) -> None:
        """Raise CannotDecryptError if the file list does not match the student's signed commitment."""
        if not details.files or file_commitment(details.nonce, details.files) != version.file_commitment:
            raise hash_mismatch_error()
        key = FileKey(item_key, encryption_context(version, SUBMISSION))
        # A modified app must not be able to put runnable programs on a grader's disk.
        files = [replace(file, executable=False) for file in details.files]
        super().__init__(session.link, version.manifest, key, files)
        self.version = version
        self.note = details.note
        self.is_answer_attached = details.is_answer_attached
        self.run_marks = details.run_marks


async def load_file_list(
    session: Session, version: SubmissionRow, item_key: bytes, details: SubmissionContent
) -> SubmissionContent:
    """Return the details with their `files`, fetching the list if it is in the submission's blob.

    Raises:
        CannotDecryptError: The list is malformed, or not the one that the student signed.
        NodeRequestError: No computer that has the blob is reachable.
    """
    if details.file_list is None:
        return details
    key = FileKey(item_key, encryption_context(version, SUBMISSION))
    return replace(details, files=await read_file_list(session, version, key, details))


async def read_file_list(
    session: Session, version: SubmissionRow | Submission, key: FileKey, details: SubmissionContent
) -> SubmissionFiles:
    """Return the files of a submission, which need not be in the ledger. Raises as `load_file_list`."""
    if details.file_list is None:
        return details.files
    files = await read_stored_file_list(session, version.manifest, key, version.size, details.file_list.size)
    if file_commitment(details.nonce, files) != version.file_commitment:
        raise hash_mismatch_error()
    return files


async def read_stored_file_list(
    session: Session, manifest: bytes, key: FileKey, blob_size: int, list_size: int
) -> SubmissionFiles:
    """Return the file list in the last `list_size` bytes of a blob. Raises as `load_file_list`."""
    blob = StoredFiles(session.link, manifest, key, ())
    raw = b"".join([chunk async for chunk in blob.read_range(blob_size - list_size, list_size)])
    try:
        files: SubmissionFiles = decode(SubmissionFiles, raw, limit=MAX_FILE_LIST_BYTES)
    except WireError as error:
        raise hash_mismatch_error() from error
    return files


async def decrypt_own_details(session: Session, version: SubmissionRow) -> SubmissionContent:
    """Decrypt a submission of the signed-in student, with its file list. Raises as `load_file_list`."""
    item_key = session.decryptor.item_key_as_student(version, SUBMISSION)
    details = session.decryptor.decrypt_as_student(version, SubmissionContent)
    return await load_file_list(session, version, item_key, details)


async def decrypt_own_summary(session: Session, version: SubmissionRow) -> SubmissionContent:
    """Like `decrypt_own_details`, but leave `files` empty if a long file list is in a year archive."""
    try:
        return await decrypt_own_details(session, version)
    except NodeRequestError as error:
        if error.code != YEAR_ARCHIVED:
            raise
    return session.decryptor.decrypt_as_student(version, SubmissionContent)


def decrypt_own_grade(session: Session, row: GradeRow) -> GradeContent:
    """Decrypt a grade that was released to the signed-in student.

    If it was encrypted to the student's previous keys, the result has no points and its feedback explains
    why.

    Raises:
        CannotDecryptError: Decryption failed for another reason.
    """
    try:
        return session.decryptor.decrypt_as_student(row, GradeContent)
    except OutdatedKeyError as error:
        return GradeContent(feedback=str(error))
