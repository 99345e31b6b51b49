"""Cleans the office files that a release before 0.7.0 published with hidden content.

An instructor's app does what uploading them again would do, once for each item, and says what it did. Files
that a teacher has chosen to hand out as they are stay as they are.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.course import get_assignment, get_course, get_material
from lms_desktop.client.courses.placement import new_plan_id
from lms_desktop.client.courses.staff_only import (
    find_cleaned,
    find_unchecked,
    load_included,
    load_marks,
    save_checked,
    save_cleaned,
)
from lms_desktop.client.courses.stored_files import copy_all
from lms_desktop.client.courses.versions import get_stored_files, send_edit
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    EditConflictError,
    InvalidFileError,
    InvalidInputError,
    NodeRequestError,
)
from lms_desktop.client.files.download import copy_for_upload
from lms_desktop.client.files.hidden_content import find_hidden_content, make_private_folder
from lms_desktop.client.session import Session
from lms_desktop.documents.office.conversion import UNPREVIEWED_FORMATS
from lms_desktop.file_types import FileType, file_extension, file_type
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentEdit, AssignmentRow, list_assignments
from lms_desktop.school.courses.earlier_schedules import list_earlier_files
from lms_desktop.school.courses.materials import MaterialEdit, MaterialRow, list_materials
from lms_desktop.school.import_history import StaffOnly
from lms_desktop.system.filesystem import remove_folder
from lms_desktop.trust.receipts import FileEntry

type _Item = MaterialRow | AssignmentRow


class _ItemCheck(NamedTuple):
    """The manifest hash of an item's files after the check, and whether they still have hidden content."""

    manifest: bytes
    has_hidden_content: bool


async def clean_published_files(session: Session) -> AsyncIterator[str]:
    """Clean those files, and yield what the instructor should know about each course. It needs a quorum.

    It is safe to cancel and to repeat. An item that cannot be read or edited now is left for the next call.

    Raises:
        ClientError: The node failed.
    """
    rows = await session.query(list_earlier_files, session.person.number)
    for course_id in dict.fromkeys(row.course for row in rows):
        file_sets = [(row.item, row.manifest) for row in rows if row.course == course_id]
        with suppress(CannotDecryptError):  # She has yet to get this course's keys.
            async for warning in _clean_course(session, course_id, file_sets):
                yield warning


async def _clean_course(
    session: Session, course_id: int, file_sets: Sequence[tuple[int, bytes]]
) -> AsyncIterator[str]:
    materials = await session.query(list_materials, course_id, session.person.number)
    assignments = await session.query(list_assignments, course_id)
    items: list[_Item] = [*materials, *(row for row in assignments if row.quiz is None)]
    current = [(_id_of(item), item.content.files.manifest) for item in items if item.content.files]
    # An interrupted call has cleaned these without saying so, unless they are checked too.
    cleaned_earlier = await find_cleaned(session, course_id, current)
    unchecked = await find_unchecked(session, course_id, [*file_sets, *cleaned_earlier])
    checked = set()
    cleaned_titles = []
    uncleaned_titles = []
    for item in items:
        files = item.content.files
        if item.archived or files is None or (_id_of(item), files.manifest) not in unchecked:
            continue
        if not (suspects := list(filter(_is_office_file, files.files))):
            continue
        with suppress(
            CannotDecryptError,
            CommandRejectedError,
            EditConflictError,
            InvalidFileError,
            InvalidInputError,
            NodeRequestError,
        ):
            check = await _clean_item(session, item, suspects)
            checked |= {(_id_of(item), files.manifest), (_id_of(item), check.manifest)}
            if check.manifest != files.manifest or (_id_of(item), files.manifest) in cleaned_earlier:
                cleaned_titles.append(item.content.title)
            if check.has_hidden_content:
                uncleaned_titles.append(item.content.title)
    course = (await get_course(session, course_id)).content.title
    if cleaned_titles:
        text = _(
            "In {course}, students now get these items without the notes or other hidden content of their "
            "files: {titles}. Each original is below its item, as a Staff only draft."
        )
        yield text.format(course=course, titles=", ".join(cleaned_titles))
    if uncleaned_titles:
        text = _(
            "In {course}, students can read hidden content in the files of these items, and it cannot be "
            "left out: {titles}. If they should not, replace those files."
        )
        yield text.format(course=course, titles=", ".join(uncleaned_titles))
    await save_checked(session, course_id, checked)  # last, so that an interruption repeats a warning


def _is_office_file(file: FileEntry) -> bool:
    return file_type(file.name) is FileType.OFFICE or file_extension(file.name) in UNPREVIEWED_FORMATS


def _id_of(item: _Item) -> int:
    return item.material if isinstance(item, MaterialRow) else item.assignment


async def _clean_item(session: Session, item: _Item, suspects: Sequence[FileEntry]) -> _ItemCheck:
    assert item.content.files is not None
    manifest = item.content.files.manifest
    plan_id = await drafts.find_plan_id(session, item.course, _id_of(item))
    if (await load_marks(session, item.course, [plan_id])).get(plan_id) is StaffOnly.HIDDEN_CONTENT:
        return _ItemCheck(manifest, has_hidden_content=False)  # Publishing it was her choice.
    included = await load_included(session, item.course, {file.sha256 for file in suspects})
    undecided = tuple(file for file in suspects if file.sha256 not in included)
    stored = get_stored_files(session, item.content)
    folder = session.private_dir / f"stored-{new_plan_id()}"
    try:
        await asyncio.to_thread(make_private_folder, folder)
        contents = await find_hidden_content(await copy_for_upload(stored, undecided, folder))
        hidden = [content for content in contents if content.kinds]
        removable = {content.entry.file.name for content in hidden if content.is_removable}
        if removable:
            try:
                manifest = await _replace_files(session, item, plan_id, removable, folder)
            except InvalidFileError:  # The cleaner failed, and would fail again.
                removable = set()
        return _ItemCheck(manifest, len(hidden) > len(removable))
    finally:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)


async def _replace_files(session: Session, item: _Item, plan_id: int, names: set[str], folder: Path) -> bytes:
    """Save a revision in which the named files are clean, and return its manifest hash."""
    files = await copy_all(get_stored_files(session, item.content), folder)
    originals = [entry for entry in files if entry.file.name in names]
    # The other files are not passed, because that would record a choice which she has not made.
    cleaning = drafts.without_hidden_content(session, item.course, plan_id, item.content.title, originals, ())
    async with cleaning as cleaned:
        copies = dict(zip(originals, cleaned, strict=True))
        uploaded = await drafts.upload_unencrypted(session, [copies.get(entry, entry) for entry in files])
        item_id = _id_of(item)
        await save_cleaned(session, item.course, item_id, uploaded.manifest)
        is_material = isinstance(item, MaterialRow)
        current = await (get_material if is_material else get_assignment)(session, item_id)
        if current.content.files != item.content.files:  # Someone has replaced them meanwhile.
            raise EditConflictError("")
        if isinstance(current, MaterialRow):
            material = replace(current.content, files=uploaded)
            await send_edit(session, partial(MaterialEdit, item_id), item_id, current.revision, material)
        else:
            assignment = replace(current.content, files=uploaded)
            await send_edit(session, partial(AssignmentEdit, item_id), item_id, current.revision, assignment)
    return uploaded.manifest
