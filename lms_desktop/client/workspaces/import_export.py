"""Reads a workspace's files to submit or test them, and copies them to and from a folder for homework."""

import asyncio
import contextlib
import dataclasses
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from lms_desktop.client.errors import ClientError, InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.files.destinations import FileDestination
from lms_desktop.client.files.download import create_unique_folder, file_write_error
from lms_desktop.client.files.file_names import portable_name, portable_paths
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.submissions.submit import PreparedSubmission, is_allowed_file, prepare_submission
from lms_desktop.client.workspaces.folder import FolderListing, WorkspaceFolder
from lms_desktop.client.workspaces.state import WorkspaceFile
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.system import filesystem
from lms_desktop.trust.latest_value import MAX_VALUE_BYTES
from lms_desktop.trust.receipts import SubmissionFiles
from lms_desktop.wire import Record, WireError, decode, encode

EXPORT_MARKER: Final = ".lms-workspace"


class _ExportBase(Record):
    """What an exported folder contained, so that an import can tell which side changed a file."""

    assignment: int
    files: SubmissionFiles


def files_to_submit(files: Iterable[WorkspaceFile], assignment: Assignment) -> list[WorkspaceFile]:
    """Return the files that the assignment allows and has space for, preferring the student's own."""
    chosen = []
    space = assignment.max_bytes
    for file in sorted(files, key=lambda file: (file.is_starter, file.entry.size)):
        if is_allowed_file(assignment, file.entry.name) and file.entry.size <= space:
            chosen.append(file)
            space -= file.entry.size
    return sorted(chosen, key=lambda file: file.entry.name)


async def prepare_workspace_submission(workspace: Workspace) -> PreparedSubmission:
    """Check the folder's files, synced or not, for `submit_files`. Raises as `prepare_submission`."""
    await workspace.wait_for_run()
    await workspace.buffers.save()
    await workspace.open()
    files = workspace.state.files
    listing = workspace.listing
    omitted = {file for file in files if file.is_starter}.difference(
        files_to_submit(files, workspace.row.content)
    )
    names = (listing.files.keys() - {file.entry.name for file in omitted}) | listing.problems.keys()
    names -= listing.oversized
    hint = _("Your files can total {limit} MB.").format(limit=f"{workspace.row.content.max_bytes / 1e6:.0f}")
    oversized = [
        InvalidFileError(listing.problems[name], location=name, hint=hint)
        for name in sorted(listing.oversized)
    ]
    if oversized and not names:
        raise oversized[0]
    if not names:
        raise InvalidInputError(
            _("Your workspace has nothing to submit."), hint=_("Save your work in its folder first.")
        )
    placements = {workspace.folder.path / name: FileDestination(name) for name in sorted(names)}
    prepared = await prepare_submission(
        workspace.session, assignment=workspace.row.assignment, paths=list(placements), placements=placements
    )
    starter_files = tuple(file.entry for file in workspace.starter.files.values())
    return dataclasses.replace(
        prepared, rejected=(*prepared.rejected, *oversized), starter_files=starter_files
    )


async def read_files(workspace: Workspace) -> dict[str, bytes]:
    """Return the folder's current files by relative POSIX path, within the assignment's limits."""
    if not workspace.is_open:
        await workspace.open()
    await workspace.buffers.save()
    root = workspace.folder.path
    return await asyncio.to_thread(
        lambda: {name: _read(root, name) for name in list_files(workspace, root).files}
    )


async def export_workspace(workspace: Workspace, parent: Path) -> Path:
    """Copy the files, unencrypted, into a new folder inside `parent` and return it. Raises ClientError."""
    await workspace.open()
    return await asyncio.to_thread(_export, workspace, parent)


def _export(workspace: Workspace, parent: Path) -> Path:
    target = create_unique_folder(parent / portable_name(workspace.row.content.title))
    root = workspace.folder.path
    listing = workspace.listing
    names = [*listing.files, *(name for name in listing.problems if name not in listing.files)]
    try:
        for name, portable in zip(names, portable_paths(names), strict=True):
            if not (root / name).is_symlink():
                (target / portable).parent.mkdir(parents=True, exist_ok=True)
                with shutil.copyfile(root / name, target / portable).open("r+b") as copy:
                    filesystem.fsync(copy)  # Students pull the stick out as soon as they see "Exported".
                with contextlib.suppress(OSError):  # FAT has no permission bits
                    shutil.copymode(root / name, target / portable)
    except OSError as error:
        filesystem.remove_folder(target, ignore_errors=True)
        raise file_write_error(Path(error.filename or target), error) from error
    WorkspaceFolder(target).make_folders(listing.empty_folders)
    _write_base(workspace, target, listing)
    return target


async def import_workspace(workspace: Workspace, source: Path) -> tuple[list[str], dict[str, str]]:
    """Copy in what has changed since the export. Nothing is deleted, and conflicts keep both versions.

    Returns:
        The names of the imported files, and the reason by name for each one that could not be imported.

    Raises:
        InvalidInputError: The folder was exported from another assignment, or holds several exports.
    """
    await workspace.open()
    await workspace.sync(checkpoint=True)
    result = await asyncio.to_thread(_import, workspace, source)
    await workspace.sync()
    return result


def _find_export(workspace: Workspace, chosen: Path) -> Path:
    """Return the exported folder to import, even if the student chose its parent or a folder inside it."""
    assignment = workspace.row.assignment
    if base := _read_base(chosen):
        is_wrong = base.assignment != assignment
    else:
        children = sorted(marker.parent for marker in chosen.glob(f"*/{EXPORT_MARKER}"))
        bases = {folder: base for folder in children or chosen.parents if (base := _read_base(folder))}
        exports = [folder for folder, base in bases.items() if base.assignment == assignment]
        if len(exports) > 1:
            raise InvalidInputError(
                _("This folder has several copies of your workspace."),
                hint=_("Choose the one that you edited: {names}.").format(
                    names=", ".join(folder.name for folder in exports)
                ),
            )
        if exports:
            return exports[0]
        is_wrong = bool(children or bases) or chosen in (chosen.parent, Path.home())
    if is_wrong:
        raise InvalidInputError(
            _("This is not the folder of this assignment."),
            hint=_("Choose the folder named “{title}”.").format(
                title=portable_name(workspace.row.content.title)
            ),
        )
    return chosen


def _import(workspace: Workspace, chosen: Path) -> tuple[list[str], dict[str, str]]:
    source = _find_export(workspace, chosen)
    current = workspace.state.by_name
    base = _read_base(source)
    entries = base.files if base else [file.entry for file in current.values() if file.is_starter]
    hashes = {entry.name: entry.sha256 for entry in entries}
    listing = list_files(workspace, source)
    imported = []
    listing.files.pop(EXPORT_MARKER, None)
    for name, entry in listing.files.items():
        if entry.sha256 not in (hashes.get(name), current[name].entry.sha256 if name in current else None):
            workspace.folder.write(entry, _read(source, name), hashes.get(name))
            imported.append(name)
    workspace.folder.make_folders(listing.empty_folders)
    if base is not None:
        with contextlib.suppress(ClientError):  # The stick may be read-only.
            _write_base(workspace, source, listing)
    return imported, listing.problems


def list_files(workspace: Workspace, root: Path) -> FolderListing:
    """Scan a workspace's folder, or a copy of it, without disturbing a sync. Blocking."""
    folder = WorkspaceFolder(root, has_modes=False)  # On a FAT stick, all files are executable or none.
    return folder.scan(workspace.row.content, workspace.state.by_name, workspace.written_by_runs)


def _read(root: Path, name: str) -> bytes:
    try:
        return filesystem.read(root / name)
    except OSError as error:
        raise file_read_error(name, error) from error


def _read_base(folder: Path) -> _ExportBase | None:
    with contextlib.suppress(OSError, WireError), (folder / EXPORT_MARKER).open("rb") as file:
        return decode(_ExportBase, file.read(MAX_VALUE_BYTES), limit=MAX_VALUE_BYTES)
    return None


def _write_base(workspace: Workspace, folder: Path, listing: FolderListing) -> None:
    write_file(
        folder / EXPORT_MARKER, encode(_ExportBase(workspace.row.assignment, tuple(listing.files.values())))
    )
