"""Work that a student has prepared on this computer but not submitted: chosen files and typed answers."""

import asyncio
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

from msgspec import Meta

from lms_desktop.client.courses.course import assignment_row
from lms_desktop.client.drafts import in_order
from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.generated import Generated
from lms_desktop.client.files.preflight import Preflight
from lms_desktop.client.files.scanning import Excluded
from lms_desktop.client.session import Session
from lms_desktop.client.work import submit, working_copies
from lms_desktop.client.work.assignment import assignment_of
from lms_desktop.client.work.selection import ChosenFolder
from lms_desktop.school.submissions import Submission, SubmissionRow
from lms_desktop.trust.wire import Record

TEXT = "text/"
"""Prefix of the draft that holds a typed answer; the assignment's number follows."""
_TEXT_BASE = "text-base/"
_SELECTION = "selection/"
_MAX_EXCLUDED = 2_000
_PackedExcluded = tuple[tuple[bytes, bytes, str], ...]


class SelectionDraft(Record):
    """The files chosen for an assignment.

    Attributes:
        files: As they were when chosen; check them again before use.
        version: The latest submitted version at that time, or 0. A later one supersedes the selection.
        typed: Path of the PDF that was generated from a typed answer, or empty.
        unchecked: Paths that were still being checked when the student left the page.
        excluded: The excluded files, from `pack_excluded`.
        folders: The folders that the files came from.
    """

    files: Annotated[tuple[Preflight, ...], Meta(max_length=10_000)]
    version: int
    typed: bytes = b""
    unchecked: Annotated[tuple[bytes, ...], Meta(max_length=10_000)] = ()
    excluded: Annotated[_PackedExcluded, Meta(max_length=_MAX_EXCLUDED)] = ()
    folders: Annotated[tuple[ChosenFolder, ...], Meta(max_length=10_000)] = ()

    def unpack_excluded(self) -> tuple[Excluded, ...]:
        """Return the excluded files."""
        return tuple(
            Excluded(os.fsdecode(name), Path(os.fsdecode(path)), Generated[reason])
            for name, path, reason in self.excluded
        )


class _TextBase(Record):
    """The latest submitted version when an answer was typed. A later one supersedes the answer."""

    version: int


async def mark_typed(session: Session, assignment: int, version: int) -> None:
    """Record that the typed answer is newer than a submitted version. Raises DocumentFailed."""
    await in_order(session.drafts.keep, f"{_TEXT_BASE}{assignment}", _TextBase(version))


def pack_excluded(excluded: Sequence[Excluded]) -> _PackedExcluded:
    """Encode excluded files for a `SelectionDraft`. Paths need not be valid Unicode."""
    return tuple((os.fsencode(e.name), os.fsencode(e.path), e.reason.name) for e in excluded[:_MAX_EXCLUDED])


async def save(session: Session, assignment: int, selection: SelectionDraft) -> None:
    """Store a selection as an encrypted draft. Files that the app generated for it survive sign-out.

    Raises:
        DocumentFailed: The disk cannot be written.
    """
    drafts = session.drafts

    def write() -> None:
        drafts.keep(f"{_SELECTION}{assignment}", selection)
        parents = {parent for file in selection.files for parent in file.path.parents}
        for folder in parents.intersection(session.private.glob("*")):
            working_copies.protect(session, folder)

    await in_order(write)


async def forget(session: Session, assignment: int) -> None:
    """Remove the stored selection, but not its files."""
    await in_order(session.drafts.forget, f"{_SELECTION}{assignment}")


async def selections(session: Session) -> dict[int, SelectionDraft]:
    """Return the stored selections by assignment, without those that are being or have been submitted."""
    assignments = await _assignments(session, _SELECTION)
    submitting = {item.assignment for item in await submit.unfinished(session)} if assignments else set()
    result = {}
    for assignment in assignments - submitting:
        selection = await asyncio.to_thread(session.drafts.load, f"{_SELECTION}{assignment}", SelectionDraft)
        if selection is not None and await _latest_version(session, assignment) <= selection.version:
            result[assignment] = selection
    return result


async def titles(session: Session) -> dict[int, str]:
    """Return the titles, by number, of the current assignments that have unsubmitted work here."""
    assignments = set(await selections(session))
    if typed := await _assignments(session, TEXT):
        sending = {
            await assignment_of(session, item)
            for item in await session.pending()
            if item.kind == Submission.KIND
        }
        for number in typed - sending:
            base = await in_order(session.drafts.load, f"{_TEXT_BASE}{number}", _TextBase)
            if await _latest_version(session, number) <= (base.version if base else 0):
                assignments.add(number)
    result = {}
    for assignment in sorted(assignments):
        try:
            row = await assignment_row(session, assignment)
        except BadInput:  # unpublished since
            continue
        if not row.archived:
            result[assignment] = row.content.title
    return result


async def _assignments(session: Session, prefix: str) -> set[int]:
    drafts = session.drafts
    return await in_order(lambda: {int(name.removeprefix(prefix)) for name in drafts.names(prefix)})


async def _latest_version(session: Session, assignment: int) -> int:
    rows = await session.query(SubmissionRow, "submissions", assignment, session.person.number, ())
    return max((row.number for row in rows), default=0)
