"""Checks files that are already stored for hidden content, before more students get them.

Uploads are cleaned, but releases before 0.6.0 stored files as they were, and course copies carry those into
later years. Such a file differs from one whose notes a teacher included only in having no recorded choice.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final, NamedTuple

from lms_desktop.client.courses.placement import new_plan_id
from lms_desktop.client.courses.staff_only import load_included, load_marks, save_included, save_marks
from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.files.download import copy_for_upload
from lms_desktop.client.files.hidden_content import (
    HiddenContent,
    find_hidden_content,
    make_private_folder,
    may_have_hidden_content,
)
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.school.import_history import StaffOnly
from lms_desktop.system.filesystem import remove_folder
from lms_desktop.trust.receipts import FileEntry

HELD_BACK_HINT: Final = N_("The item is now Staff only. Replace the file, or publish it from its own menu.")


class HiddenContentError(InvalidInputError):
    """A stored file has hidden content that cannot be left out. Its item has been marked Staff only."""


class Reupload(NamedTuple):
    """All of an item's files, to be uploaded again, and the hashes of those that need no cleaning."""

    files: Sequence[CheckedFile]
    unchanged: set[bytes]


@asynccontextmanager
async def check_stored_files(
    session: Session, course_id: int, plan_id: int | None, stored: StoredFiles
) -> AsyncIterator[Reupload | None]:
    """Yield None if students can get an item's files as they are, or else temporary copies to clean.

    Args:
        plan_id: The item that is being published or scheduled. None if the files are to replace those of an
            item that already is, which therefore cannot be held back as Staff only.

    Raises:
        InvalidFileError: Hidden content cannot be left out, and `plan_id` is None.
        HiddenContentError: The teacher has to choose, by publishing the item with its own command.
        CannotDecryptError, NodeRequestError, FileWriteError: The files cannot be read.
    """
    suspects = await _find_undecided(session, course_id, plan_id, stored)
    if not suspects:
        yield None
        return
    folder = session.private_dir / f"stored-{new_plan_id()}"
    try:
        await asyncio.to_thread(make_private_folder, folder)
        copies = await copy_for_upload(stored, suspects, folder)
        # Students could always have had a file that cannot be checked, such as one that was imported.
        hidden = [content for content in await find_hidden_content(copies) if content.kinds]
        await _require_removable(session, course_id, plan_id, hidden)
        if not hidden:
            yield None
            return
        unchanged = {file.sha256 for file in stored.files} - {each.entry.file.sha256 for each in hidden}
        yield Reupload(await copy_all(stored, folder), unchanged)
    finally:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)


async def _find_undecided(
    session: Session, course_id: int, plan_id: int | None, stored: StoredFiles
) -> tuple[FileEntry, ...]:
    suspects = [file for file in stored.files if may_have_hidden_content(file)]
    if not suspects:
        return ()
    hashes = {file.sha256 for file in suspects}
    marks = {} if plan_id is None else await load_marks(session, course_id, [plan_id])
    if StaffOnly.HIDDEN_CONTENT in marks.values():
        # Only the item's own command gets this far, which is the teacher's choice.
        await save_included(session, course_id, hashes)
        return ()
    included = await load_included(session, course_id, hashes)
    return tuple(file for file in suspects if file.sha256 not in included)


async def _require_removable(
    session: Session, course_id: int, plan_id: int | None, hidden: Sequence[HiddenContent]
) -> None:
    for content in hidden:
        if not content.is_removable:
            if plan_id is None:
                hint = _("Edit the item in that course, and add the file there.")
                raise InvalidFileError(content.description, location=content.entry.file.name, hint=hint)
            await save_marks(session, course_id, {plan_id: StaffOnly.HIDDEN_CONTENT})
            raise HiddenContentError(
                f"{content.entry.file.name}: {content.description}",
                hint=_(HELD_BACK_HINT),
            )


async def copy_all(stored: StoredFiles, folder: Path) -> list[CheckedFile]:
    """Copy an item's files into a folder, and return them with its empty folders, to be uploaded again."""
    empty_folders = [
        CheckedFile(os.fsencode(folder), FileEntry(name, 0, bytes(32))) for name in stored.empty_folders
    ]
    return [*await copy_for_upload(stored, stored.files, folder), *empty_folders]
