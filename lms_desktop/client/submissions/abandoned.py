"""Report the submissions that a restore lost and that nodes cannot resend, and give their files back.

The restored ledger may not know the key that signed such a submission, so nothing proves who made it, or
when. The app therefore only saves the files. The student checks them, and submits them with the current key.
"""

from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.client.audit.rejections import list_own_rejections, report_unsent_work
from lms_desktop.client.encryption import SUBMISSION, SubmissionContent
from lms_desktop.client.errors import ClientError, NodeRequestError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.files.download import save_all
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.client.submissions.decryption import read_file_list
from lms_desktop.client.submissions.reencryption import unwrap_original_key
from lms_desktop.client.submissions.submit import has_submitted_since
from lms_desktop.i18n import _
from lms_desktop.protocol.local import AbandonedSubmission, GetAbandonedSubmission
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.people.people import PersonKeysRow, list_signing_keys_of
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.item_encryption import FileKey, decrypt_item
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.wire import InvalidDataError, decode


async def list_abandoned(session: Session) -> list[AbandonedSubmission]:
    """Return the user's abandoned submissions that this computer knows of, oldest first."""
    submissions: list[AbandonedSubmission] = []
    student = session.person.number
    while submission := await session.link.call(GetAbandonedSubmission(student, len(submissions))):
        submissions.append(submission)
    return submissions


def list_archived_keys(submissions: Sequence[AbandonedSubmission]) -> list[PersonKeysRow]:
    """Return the distinct wrapped keys that may open the submissions."""
    distinct = dict.fromkeys(raw for submission in submissions for raw in submission.keys)
    # The user is signed in, so a deactivation in the archived ledger no longer applies.
    return [replace(decode(PersonKeysRow, raw), active=True) for raw in distinct]


async def list_unverifiable(session: Session) -> list[Envelope]:
    """Return the abandoned submissions whose signing key was lost too, so that no receipt can prove them."""
    envelopes = [Envelope.parse(submission.envelope) for submission in await list_abandoned(session)]
    keys = await session.query(list_signing_keys_of, (session.person.number,)) if envelopes else []
    return [
        each for each in envelopes if not any(each.verify(session.cluster_id, key.signing) for key in keys)
    ]


class AbandonedWorkReporter:
    """Tells a student and their staff about each assignment's newest unverifiable submission."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._handled: set[int] = set()  # assignment IDs

    async def report(self, unverifiable: Sequence[Envelope]) -> list[str]:
        """Notify staff once, and return messages for the student.

        A message is repeated at each sign-in, until the student submits again or clears the notification.
        """
        messages = []
        for envelope in reversed(unverifiable):
            command = decode(Submission, envelope.body)
            if command.assignment in self._handled:
                continue
            # An assignment that was lost too has no row until staff restore it.
            for assignment in await self._session.query(get_assignment, command.assignment):
                if await self._notify(command) and command.attempt is None:
                    message = _(
                        "Your submission for “{title}” was lost when the school was restored. To get its "
                        "files back, choose Recover unsent work in Settings."
                    )
                    messages.append(message.format(title=assignment.content.title))
                self._handled.add(command.assignment)
        return messages

    async def _notify(self, command: Submission) -> bool:
        """Create the notification if it is needed, and return whether the student has yet to act on it."""
        if await has_submitted_since(self._session, command.assignment, command.queued_at):
            return False
        for row in await list_own_rejections(self._session):
            if row.assignment == command.assignment and row.queued_at == command.queued_at:
                return not row.is_seen
        await report_unsent_work(self._session, command.assignment, command.queued_at)
        return True


async def save_abandoned(session: Session, keys: PersonKeys, folder: Path) -> int:
    """Save each abandoned submission that `keys` open in a new subfolder, and return their number.

    Subfolders are named after assignments, and later versions get higher numbers. Quiz attempts are left
    out, because they cannot be submitted as files.

    Raises:
        ClientError: Some could not be read or written, and `location` has their titles. The others have
            been saved.
    """
    count = 0
    errors: dict[str, ClientError] = {}  # by title
    for submission in await list_abandoned(session):
        try:
            if files := await _open(session, keys, submission):
                await save_all(files, folder / portable_name(submission.title))
                count += 1
        except ClientError as error:
            errors.setdefault(submission.title, error)
    if errors:
        first = next(iter(errors.values()))
        # The archive also lists work that was submitted elsewhere, whose files this computer never had.
        hint = (
            _("Try the computer that you were using.") if isinstance(first, NodeRequestError) else first.hint
        )
        if count:
            hint += " " + _("Check the files in “{folder}”, and submit them again.").format(folder=folder)
        raise ClientError(first.message, location=", ".join(errors), hint=hint) from first
    return count


async def _open(session: Session, keys: PersonKeys, submission: AbandonedSubmission) -> StoredFiles | None:
    envelope = Envelope.parse(submission.envelope)
    command = decode(Submission, envelope.body)
    if command.attempt is not None or command.details.student is None:
        return None
    command_id = CommandRef(envelope.author, envelope.client_session, envelope.seq)
    context = command_id.context(SUBMISSION, submission.course, command.assignment)
    try:
        item_key = unwrap_original_key(keys, command.details, context)
        details = decode(SubmissionContent, decrypt_item(item_key, command.details.ciphertext, context))
    except InvalidDataError:  # It needs another of the student's passphrases.
        return None
    key = FileKey(item_key, context)
    return StoredFiles(
        session.link, command.manifest, key, await read_file_list(session, command, key, details)
    )
