"""Opens the files that were returned with a grade. The web page uses this without the graders' modules."""

from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.keys.encryption import GRADE_FILE, FeedbackFiles
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.grading.grades import get_grade_file
from lms_desktop.trust.item_encryption import EncryptionContext, FileKey


async def open_returned_files(session: Session, returned: FeedbackFiles) -> StoredFiles:
    """Open the files attached to a decrypted grade.

    Raises:
        CannotDecryptError: Their record has not replicated to this machine yet.
    """
    rows = await session.query(get_grade_file, returned.file)
    if not rows:
        raise CannotDecryptError(
            _("The returned file is not on this computer yet."),
            hint=_("Wait a moment, then open it again."),
        )
    row = rows[0]
    key = FileKey(
        returned.key,
        EncryptionContext(GRADE_FILE, row.course, row.assignment, row.author, row.client_session, row.seq),
    )
    return StoredFiles(session.link, row.manifest, key, returned.files)
