"""A student's submission history across all courses, and its CSV export."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.courses.granted_time import excuse_granted_time
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.files.csv_export import format_iso_time, save_csv
from lms_desktop.client.keys.encryption import SubmissionContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import decrypt_own_summary
from lms_desktop.client.submissions.labels import version_title
from lms_desktop.school.courses.overrides import Accommodations
from lms_desktop.school.submissions.submissions import Submission, SubmissionRow, list_student_submissions
from lms_desktop.school.years import ALL_COURSES, CourseScope


@dataclass(frozen=True, slots=True)
class SubmissionEntry:
    """A submission with its decrypted details. If `details` is None, `error` explains why."""

    row: SubmissionRow
    details: SubmissionContent | None
    error: str = ""

    @property
    def name(self) -> str:
        """The default name for a downloaded copy."""
        return version_title(self.row)


@dataclass(frozen=True, slots=True)
class SubmissionHistory:
    """A student's committed submissions, newest first, and the number still in the local outbox."""

    entries: tuple[SubmissionEntry, ...]
    pending_count: int


async def load_submission_history(
    session: Session, scope: CourseScope = ALL_COURSES, accommodations: Accommodations | None = None
) -> SubmissionHistory:
    """Load and decrypt the signed-in student's submissions in `scope`.

    Args:
        accommodations: Those in `scope`, if the caller has already loaded them.
    """
    if accommodations is None:
        accommodations = await load_accommodations(session, scope)
    rows = await session.query(list_student_submissions, session.person.number, accommodations, scope=scope)
    rows = await excuse_granted_time(session, rows)
    committed_ids = {(row.author, row.client_session, row.seq) for row in rows}
    pending = [item for item in await session.pending() if item.kind == Submission.KIND]
    results = await asyncio.to_thread(session.decryptor.decrypt_all_as_student, rows, SubmissionContent)
    entries = [
        SubmissionEntry(row, None, str(result))
        if isinstance(result, CannotDecryptError)
        else SubmissionEntry(row, result)
        for row, result in zip(rows, results, strict=True)
    ]
    return SubmissionHistory(tuple(entries), sum(item.key not in committed_ids for item in pending))


async def export_history_csv(
    session: Session, *, entries: Sequence[SubmissionEntry], destination: Path
) -> Path:
    """Export submissions as CSV, with one row per file and ISO 8601 times in the school's time zone.

    Returns:
        The path that was written.

    Raises:
        FileWriteError: The destination cannot be written.
        NodeRequestError: A submission's file list cannot be fetched.
    """
    file_columns = ("course", "assignment", "version", "file", "bytes", "sha256")
    status_columns = ("claimed_by_device", "accepted", "due", "timing", "state", "withdrawn", "graded")
    zone = session.zone
    decrypted = [
        (entry.row, entry.details and await decrypt_own_summary(session, entry.row)) for entry in entries
    ]
    lines = [
        (
            row.course_title,
            row.title,
            row.number,
            *(("", row.size, "") if file is None else (file.name, file.size, file.sha256.hex())),
            format_iso_time(row.queued_at, zone),
            format_iso_time(row.timestamp, zone),
            format_iso_time(row.due, zone),
            "late" if row.is_late else "on time",
            _state(row),
            format_iso_time(row.withdrawn, zone),
            format_iso_time(row.released_at, zone),
        )
        for row, details in decrypted
        for file in (details.files if details and details.files else (None,))
    ]
    return await save_csv(destination, (*file_columns, *status_columns), lines)


def _state(row: SubmissionRow) -> str:
    if row.withdrawn is not None:
        return "withdrawn"
    if row.held:
        return "after closing"
    return "current" if row.is_current else "replaced"
