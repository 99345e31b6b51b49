"""Work as sealed records: what a student's app and the grading room both do with submissions and grades."""

from collections.abc import Iterable

from msgspec.structs import replace

from lms_desktop.client.errors import EarlierKeys
from lms_desktop.client.files.files import StoredFiles, not_signed_for
from lms_desktop.client.sealed import SUBMISSION, GradeContent, WorkDetails, context_of
from lms_desktop.client.session import Session
from lms_desktop.school.grades import GradeRow
from lms_desktop.school.submissions import SubmissionRow
from lms_desktop.trust.receipts import MAX_LIST, SubmissionFiles, file_commitment
from lms_desktop.trust.sealing import FileKey
from lms_desktop.trust.wire import WireError, decode


class OpenedWork(StoredFiles):
    """A version with the keys to its files, and the note that came with it."""

    def __init__(
        self, session: Session, version: SubmissionRow, item_key: bytes, details: WorkDetails
    ) -> None:
        """Raises CannotOpen where its author committed to other files."""
        if not details.files or file_commitment(details.nonce, details.files) != version.file_commitment:
            raise not_signed_for()
        key = FileKey(item_key, context_of(version, SUBMISSION))
        # A modified app must not be able to put runnable programs on a grader's disk.
        files = [replace(file, executable=False) for file in details.files]
        super().__init__(session.link, version.manifest, key, files)
        self.version = version
        self.note = details.note


async def load_file_list(
    session: Session, version: SubmissionRow, item_key: bytes, details: WorkDetails
) -> WorkDetails:
    """Return the details with their `files`, fetching the list if it is in the submission's blob.

    Raises:
        CannotOpen: The list is malformed, or not the one that the student signed.
        NodeRefused: No computer that has the blob is reachable.
    """
    if details.file_list is None:
        return details
    blob = StoredFiles(session.link, version.manifest, FileKey(item_key, context_of(version, SUBMISSION)), ())
    size = details.file_list.size
    raw = b"".join([piece async for piece in blob.read_range(version.size - size, size)])
    try:
        files = decode(SubmissionFiles, raw, limit=MAX_LIST)
    except WireError as error:
        raise not_signed_for() from error
    if file_commitment(details.nonce, files) != version.file_commitment:
        raise not_signed_for()
    return replace(details, files=files)


async def own_details(session: Session, version: SubmissionRow) -> WorkDetails:
    """Decrypt a submission of the signed-in student, with its file list. Raises CannotOpen, NodeRefused."""
    item_key = session.opener.item_key_as_student(version, SUBMISSION)
    details = session.opener.open_as_student(version, WorkDetails)
    return await load_file_list(session, version, item_key, details)


def overtaken(versions: Iterable[SubmissionRow]) -> SubmissionRow | None:
    """Of a student's versions of one assignment, the one that they handed in last, where it does not count
    though it should: another, handed in before it from another computer, reached the class first."""
    rows = [row for row in versions if row.withdrawn is None]
    counts = next((row for row in rows if row.counts), None)
    last = max(rows, key=lambda row: row.queued_at, default=None)
    is_later = last is not None and counts is not None and last.queued_at > counts.queued_at
    return last if last is not None and last.conflicting and is_later else None


def own_grade(session: Session, row: GradeRow) -> GradeContent:
    """A grade released to the signed-in student; no points, and why, where it was sealed to the student's
    earlier keys. Raises CannotOpen.
    """
    try:
        return session.opener.open_as_student(row, GradeContent)
    except EarlierKeys as error:
        return GradeContent(feedback=str(error))
