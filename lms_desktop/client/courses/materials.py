"""Bulk upload of materials, and the headings of a course plan."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, BatchWrite, send_all
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.drafts import upload_unencrypted
from lms_desktop.client.courses.placement import Placement, new_plan_id
from lms_desktop.client.courses.versions import send_edit
from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.files.blobs import Progress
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
    """A file or folder to be published as one material."""

    title: str
    files: tuple[CheckedFile, ...]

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
    folders = await asyncio.to_thread(lambda: [path for path in paths if path.is_dir()])
    file_paths = [path for path in paths if path not in folders]
    materials: list[NewMaterial] = []
    errors: list[InvalidFileError] = []
    batches = (file_paths[start : start + MAX_FILES] for start in range(0, len(file_paths), MAX_FILES))
    for group in [*batches, *([folder] for folder in folders)]:
        try:
            inspected = await inspect_all(group)
        except InvalidFileError as error:
            errors.append(error)
            continue
        except InvalidInputError as error:  # The folder has no files, or too many.
            advice = _("Compress the folder into a ZIP file, or select individual files.")
            errors.append(InvalidFileError(error.message, location=group[0].name, hint=advice))
            continue
        errors += [entry for entry in inspected if isinstance(entry, InvalidFileError)]
        files = [entry for entry in inspected if isinstance(entry, CheckedFile)]
        if group[0] in folders:
            relative = tuple(_relative_to(group[0].name, entry) for entry in files)
            materials += [NewMaterial(title_from_file_name(group[0].name), relative)] if files else []
            continue
        errors += [file_problem_error("empty", entry.file.name) for entry in files if not entry.file.size]
        materials += _one_per_file([entry for entry in files if entry.file.size])
    return tuple(materials), tuple(errors)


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
) -> tuple[tuple[int, ...], BatchResult]:
    """Upload and publish several materials. Nothing is published if any file is unreadable.

    Args:
        place: Where they go in the plan. The first gets its plan ID.

    Returns:
        The ids of the new materials, and the result of the writes.

    Raises:
        InvalidFileError, InvalidInputError: A file or title is invalid.
        NodeUnreachableError: The local node does not respond.
    """
    writes: list[BatchWrite] = []
    command_ids: list[CommandRef] = []
    total, done = sum(material.size for material in materials), 0

    def build_command(content: Material, plan_id: int, command_id: CommandRef) -> Command:
        command_ids.append(command_id)
        return MaterialPublish(course, content, plan_id=plan_id)

    def report_progress(offset: int, size: int, uploaded: int, _blob_size: int) -> None:
        if on_progress is not None:
            on_progress(offset + min(uploaded, size), total)

    for material in materials:
        files = await upload_unencrypted(
            session, material.files, partial(report_progress, done, material.size)
        )
        done += material.size
        label = _("Material “{title}”").format(title=material.title)
        plan_id = new_plan_id() if writes or place is None else place.plan_id
        content = Material(material.title, files)
        if place is not None:
            writes.append(
                BatchWrite(PlanMove(course, (plan_id,), place.section, place.before), label, material.title)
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
    return await send_edit(
        session, partial(SectionEdit, section.section), section.section, section.revision, content
    )


async def remove_section(session: Session, *, section: int) -> WriteResult:
    """Remove a section heading. Its items are kept."""
    return await session.send(SectionRemove(section), label=_("Remove section"))
