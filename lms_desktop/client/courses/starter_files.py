"""The files that students start from: an assignment's attachments, with ZIP files unpacked.

A ZIP file stays packed if it is inside an attached folder, if students must submit such a file, or if it is
damaged, password-protected or over the limits.
"""

import asyncio
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.courses.file_requirements import matches_requirements
from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.files.archives import PackedFile, index_zip
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.generated_files import GeneratedKind, classify_paths
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.limits import MAX_UPLOAD_BYTES

MAX_UNPACKED_FILES: Final = 500
"""Starter ZIP files with more members stay packed, which leaves room for the student's own files."""


@dataclass(slots=True)
class StarterFiles:
    """Files and folders by their portable relative paths.

    Attributes:
        files: Keyed by (attachment name,) or (attachment name, member name). Offsets are into the blob.
        unpacked: The names of the ZIP files that were replaced by their members.
    """

    files: dict[tuple[str, ...], PackedFile] = field(default_factory=dict)
    folders: list[str] = field(default_factory=list)
    unpacked: set[str] = field(default_factory=set)


async def load_starter_files(session: Session, assignment: Assignment) -> StarterFiles:
    """List the starter files. Only ZIP files are read.

    Raises:
        NodeRequestError: No computer that stores a ZIP file is reachable.
        CannotDecryptError: Its stored copy is damaged.
    """
    stored = get_stored_files(session, assignment)
    offset = 0
    starter = StarterFiles(folders=list(stored.empty_folders))
    for entry in assignment.files.files if assignment.files else ():
        starter.files[entry.name,] = PackedFile(entry, offset, 0)
        offset += entry.size
    count = MAX_UNPACKED_FILES
    space = MAX_UPLOAD_BYTES
    for archive in list(starter.files.values()):
        name = archive.entry.name
        is_zip = name.lower().endswith(".zip") and "/" not in name
        if is_zip and not (
            assignment.required_files and matches_requirements(assignment.required_files, name)
        ):
            data = await stored.read(archive.entry)
            members, folders = await asyncio.to_thread(index_zip, data, count, space)
            if members:
                _unpack(starter, archive, members, folders)
                count -= len(members)
                space -= sum(member.entry.size for member in members)
    return starter


def _unpack(
    starter: StarterFiles, archive: PackedFile, members: list[PackedFile], folders: list[str]
) -> None:
    """Replace `archive` with its members, in a folder named after it if they would clash with other files."""
    source = archive.entry.name
    del starter.files[source,]
    starter.unpacked.add(source)
    taken = [file.entry.name for file in starter.files.values()]
    names = [member.entry.name for member in members]
    ours, theirs = ({fold_name(name.split("/")[0]) for name in side} for side in (names, taken))
    prefix = f"{PurePosixPath(source).stem}/" if ours & theirs else ""
    paths = portable_paths([*taken, *(prefix + name for name in names)])[len(taken) :]
    kinds = classify_paths(names)
    for (entry, offset, deflated_size), path in zip(members, paths, strict=True):
        if kinds.get(entry.name) is not GeneratedKind.CACHE:
            starter.files[source, entry.name] = PackedFile(
                replace(entry, name=path), archive.offset + offset, deflated_size
            )
    parents = {f"{parent}/" for name in names for parent in PurePosixPath(name).parents}
    starter.folders += [prefix + folder for folder in folders if folder not in parents]
