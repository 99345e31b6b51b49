"""Bulk upload of materials, and the headings of a course plan."""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path, PurePosixPath

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, BatchWrite, send_all
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.drafts import upload_unencrypted, without_hidden_content
from lms_desktop.client.courses.placement import Placement, new_plan_id
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.versions import send_edit
from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.files.blobs import Progress
from lms_desktop.client.files.hidden_content import find_files_to_clean
from lms_desktop.client.files.preflight import CheckedFile, file_problem_error, inspect_all
from lms_desktop.client.files.recordings import recording_of
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.courses.materials import Material, MaterialPublish
from lms_desktop.school.courses.plan import PlanMove
from lms_desktop.school.courses.sections import (
    Section,
    SectionEdit,
    SectionRemove,
    SectionRow,
    list_sections,
)
from lms_desktop.school.outcomes import Outcome, outcome_message
from lms_desktop.school.schema import Command
from lms_desktop.trust.receipts import MAX_FILES


@dataclass(frozen=True, slots=True)
class NewMaterial:
    """A file or folder to be published as one material.

    Its `plan_id` is chosen in advance, so that a retry can check whether the course already has it.
    """

    title: str
    files: tuple[CheckedFile, ...]
    plan_id: int = field(default_factory=new_plan_id)

    @property
    def paths(self) -> frozenset[Path]:
        """Where its files are on this computer."""
        return frozenset(entry.path for entry in self.files)

    @property
    def size(self) -> int:
        """Total size of the files in bytes."""
        return sum(entry.file.size for entry in self.files)


async def prepare_materials(
    paths: Sequence[Path],
) -> tuple[tuple[NewMaterial, ...], tuple[InvalidFileError, ...]]:
    """Inspect files and folders for bulk upload.

    Returns:
        One material per usable file or folder, and an error for each path that cannot be used.
    """
    paths = list(dict.fromkeys(paths))
    folders = await asyncio.to_thread(lambda: [path for path in paths if path.is_dir()])
    loose = [path for path in paths if path not in folders]
    materials: list[NewMaterial] = []
    errors: list[InvalidFileError] = []
    for start in range(0, len(loose), MAX_FILES):
        files, unusable = await _inspect(loose[start : start + MAX_FILES])
        materials += _one_per_file([entry for entry in files if entry.file.size])
        errors += unusable
        errors += [file_problem_error("empty", entry.file.name) for entry in files if not entry.file.size]
    for folder in folders:
        files, unusable = await _inspect([folder])
        if files:
            relative = tuple(_relative_to(folder.name, entry) for entry in files)
            materials.append(NewMaterial(title_from_file_name(folder.name), relative))
        errors += unusable
    return tuple(materials), tuple(errors)


async def _inspect(paths: Sequence[Path]) -> tuple[list[CheckedFile], list[InvalidFileError]]:
    """Return the usable files, and the errors of the others."""
    try:
        inspected = await inspect_all(paths)
    except InvalidFileError as error:
        return [], [error]
    except InvalidInputError as error:  # The folder has no files, or too many.
        advice = _("Compress the folder into a ZIP file, or select individual files.")
        return [], [InvalidFileError(error.message, location=paths[0].name, hint=advice)]
    files = [entry for entry in inspected if isinstance(entry, CheckedFile)]
    errors = [entry for entry in inspected if isinstance(entry, InvalidFileError)]
    return files, errors


def add_to_selection(selection: Sequence[NewMaterial], new: NewMaterial) -> list[NewMaterial]:
    """Return `selection` with `new`, so that no local file is in it twice.

    Choosing the same files again takes their current contents and keeps the title. A folder replaces
    those of its files that were chosen on their own.
    """
    result = list(selection)
    for index, old in enumerate(selection):
        if new.paths == old.paths:
            result[index] = NewMaterial(old.title, new.files, old.plan_id)
            return result
        if new.paths < old.paths:
            return result
    return [old for old in selection if old.paths.isdisjoint(new.paths)] + [new]


async def find_added(session: Session, *, course: int, materials: Sequence[NewMaterial]) -> set[int]:
    """Return the plan IDs of those `materials` that an interrupted save has already added to the course."""
    plan = await load_plan(session, course)
    return {material.plan_id for material in materials if plan.find(material.plan_id)}


def _one_per_file(files: Sequence[CheckedFile]) -> list[NewMaterial]:
    """Make a material of each file, except that subtitles join their recording."""
    entries = [entry.file for entry in files]
    pairs = [(entry, recording_of(entries, entry.file.name)) for entry in files]
    subtitles = [(entry, recording) for entry, recording in pairs if recording is not None]
    return [
        NewMaterial(
            title_from_file_name(entry.path.name),
            (entry, *(subtitle for subtitle, owner in subtitles if owner is entry.file)),
        )
        for entry, recording in pairs
        if recording is None
    ]


def _relative_to(folder: str, file: CheckedFile) -> CheckedFile:
    return replace(file, file=replace(file.file, name=file.file.name.removeprefix(f"{folder}/")))


def title_from_file_name(name: str) -> str:
    """Derive a material title by dropping the extension and replacing underscores with spaces."""
    stem = PurePosixPath(name).stem if "." in name[1:] else name
    title = " ".join(stem.replace("_", " ").split())
    return "".join(filter(str.isprintable, title)).strip()[: limits.MAX_TITLE_LENGTH].strip() or _("Material")


async def publish(
    session: Session,
    *,
    course: int,
    materials: Sequence[NewMaterial],
    place: Placement | None = None,
    on_progress: Progress | None = None,
    unchanged: Collection[bytes] = (),
) -> tuple[tuple[int, ...], BatchResult]:
    """Upload and publish several materials. Nothing is published if any file is unreadable.

    Args:
        place: Where the materials go in the plan. Each keeps its own plan ID.
        unchanged: See `drafts.without_hidden_content`.

    Returns:
        The ids of the new materials, and the result of the writes.

    Raises:
        InvalidFileError, InvalidInputError: A file or title is invalid.
        NodeUnreachableError: The local node does not respond.
    """
    writes: list[BatchWrite] = []
    command_ids: list[CommandRef] = []
    total = sum(material.size for material in materials)
    done = 0

    def build_command(content: Material, plan_id: int, command_id: CommandRef) -> Command:
        command_ids.append(command_id)
        return MaterialPublish(course, content, plan_id=plan_id)

    def report_progress(offset: int, size: int, uploaded: int, _blob_size: int) -> None:
        if on_progress is not None:
            on_progress(offset + min(uploaded, size), total)

    await find_files_to_clean([entry for each in materials for entry in each.files], unchanged)  # Fail early.
    async with AsyncExitStack() as stack:
        for material in materials:
            cleaned = await stack.enter_async_context(
                without_hidden_content(
                    session, course, material.plan_id, material.title, material.files, unchanged
                )
            )
            files = await upload_unencrypted(session, cleaned, partial(report_progress, done, material.size))
            done += material.size
            label = _("Material “{title}”").format(title=material.title)
            plan_id = material.plan_id
            content = Material(material.title, files)
            if place is not None:
                writes.append(
                    BatchWrite(
                        PlanMove(course, (plan_id,), place.section, place.before), label, material.title
                    )
                )
            writes.append(BatchWrite(partial(build_command, content, plan_id), label, material.title))
        batch = await send_all(session, writes)
    return tuple(command_id.reference for command_id in command_ids), batch


async def add_section(session: Session, *, course: int, title: str, text: str = "") -> WriteResult:
    """Append a published section to a course. `text` is its summary."""
    return await drafts.publish(session, course=course, content=Section(title, text))


async def get_section(session: Session, *, course: int, section: int) -> SectionRow:
    """Return a published heading. Raises `InvalidInputError` if it has been removed."""
    for row in await session.query(list_sections, course):
        if row.section == section:
            return row
    raise InvalidInputError(outcome_message(Outcome.UNKNOWN_SECTION))


async def edit_section(session: Session, *, section: SectionRow, content: Section) -> WriteResult:
    """Change a heading. Raises `EditConflictError` if someone else changed it first."""
    command = partial(SectionEdit, section.section)
    return await send_edit(session, command, section.section, section.revision, content, section.content)


async def remove_section(session: Session, *, section: int) -> WriteResult:
    """Remove a section heading. Its items are kept."""
    return await session.send(SectionRemove(section), label=_("Remove section"))
