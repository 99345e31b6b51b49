"""What a form knows of the student's last submission, so that it can tell a draft from a copy of that."""

from typing import Self

from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.answer_autosaves import TypedAnswer
from lms_desktop.client.submissions.decryption import decrypt_own_details
from lms_desktop.client.submissions.receipts import load_arrival_receipt
from lms_desktop.client.submissions.student_assignment import AssignmentDetails
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.trust.receipts import FileEntry
from lms_desktop.wire import Count, Record, decode, encode


class LastVersion(Record):
    """A summary of the last version. It is part of a stored screen, so it has none of the work itself.

    Attributes:
        time: When it reached the school, in Unix ms, or 0 if there is none. This identifies it.
        answer: The SHA-256 of its typed answer, or b"".
        has_attachments: It has files besides that answer, or cannot be opened to find out.
        is_submitted: It counts, which a withdrawn or rejected version does not.
    """

    SINCE = 4

    time: Count = 0
    answer: bytes = b""
    has_attachments: bool = False
    is_submitted: bool = False

    def __str__(self) -> str:
        return encode(self).hex()

    @classmethod
    def parse(cls, text: str) -> Self:
        """Invert `str`. The empty string, from a screen that an earlier release stored, means no version."""
        return decode(cls, bytes.fromhex(text)) if text else cls()

    def differs_from(self, answer: TypedAnswer) -> bool:
        """Return whether an answer has text, and not that of this version."""
        return bool(answer.text) and answer.digest != self.answer

    def omits(self, answer: TypedAnswer) -> bool:
        """Return whether this version was submitted without text that had been typed by then."""
        return self.is_submitted and self.differs_from(answer) and answer.time <= self.time


async def load_last_version(session: Session, details: AssignmentDetails) -> LastVersion:
    """Describe the newest version, which may still be waiting at the gateway."""
    current = details.current_version
    time = max((row.timestamp for row in (details.last_version, current) if row), default=0)
    files: tuple[FileEntry, ...] = ()
    is_answer_attached = False
    is_submitted = bool(details.pending) or (current is not None and current is details.last_version)
    try:
        if details.pending and (arrival := await load_arrival_receipt(session, item=details.pending[0])):
            time = max(time, arrival.time)
            files = arrival.files
        elif details.last_version:
            content = await decrypt_own_details(session, details.last_version)
            files = content.files
            is_answer_attached = content.is_answer_attached
    except CannotDecryptError, NodeRequestError:  # It must not keep her from submitting.
        return LastVersion(time, has_attachments=True, is_submitted=is_submitted)
    answers = [file.sha256 for file in files if file.name == ANSWER_FILE_NAME and not is_answer_attached]
    return LastVersion(time, b"".join(answers), len(files) > len(answers), is_submitted)
