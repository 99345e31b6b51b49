"""Opens the files and questions of a change that did not arrive, so that a copy of them can be saved."""

from collections.abc import Sequence

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.keys.encryption import GRADE_FILE, GradeContent
from lms_desktop.client.quizzes.bank.bank import read_batch
from lms_desktop.client.recovery.lost_changes import LostChange, walk_values
from lms_desktop.client.session import Session
from lms_desktop.school.courses.drafts import DraftContent, DraftSave
from lms_desktop.school.courses.materials import FileSet
from lms_desktop.school.grading.grades import GradeFile
from lms_desktop.school.quizzes.bank import BankBatch
from lms_desktop.trust.item_encryption import FileKey


async def open_attachments(
    session: Session, change: LostChange, lost: Sequence[LostChange] = ()
) -> StoredFiles | None:
    """Return the files of a material, assignment, draft or grade, or None if it has none.

    Args:
        lost: The author's lost changes, which may include the upload of a grade's feedback files.

    Raises:
        CannotDecryptError: That upload is neither among them nor in the ledger.
    """
    plaintext = change.plaintext
    if isinstance(plaintext, GradeContent) and plaintext.returned is not None:
        returned = plaintext.returned
        for other in lost:
            if isinstance(other.command, GradeFile) and other.command_id.reference == returned.file:
                context = other.command_id.context(GRADE_FILE, other.course, other.command.assignment)
                key = FileKey(returned.key, context)
                return StoredFiles(session.link, other.command.manifest, key, returned.files)
        return await open_returned_files(session, returned)
    command = change.command
    files = next((each for each in walk_values((change.content, command)) if isinstance(each, FileSet)), None)
    if files is None:
        return None
    if isinstance(command, DraftSave) and command.files and isinstance(plaintext, DraftContent):
        key = plaintext.file_key(command.course)
        return StoredFiles(session.link, command.files.manifest, key, files.files, files.empty_folders)
    return StoredFiles(session.link, files.manifest, None, files.files, files.empty_folders)


async def read_questions(session: Session, changes: Sequence[LostChange]) -> list[QuizItem]:
    """Return the newest version of each question that the changes would have saved in a bank."""
    revisions = [
        revision
        for change in changes
        if isinstance(change.plaintext, BankBatch)
        for revision in await read_batch(session, change.plaintext)
    ]
    revisions.sort(key=lambda revision: (revision.question, revision.version))
    latest = {revision.question: revision.item for revision in revisions}
    return [item for item in latest.values() if item is not None]
