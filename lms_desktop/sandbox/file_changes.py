"""Finds what a program has done to its copy of the files.

The program is untrusted. So this follows no link, and reads no more than the run was allowed to write. The
program must have ended, or it could swap a file for a link between the check and the read.
"""

import os
import posixpath
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from lms_desktop.i18n import _
from lms_desktop.sandbox.messages import RunLimits


class FileChange(NamedTuple):
    """A file's content before and after a run. None means that it did not exist."""

    before: bytes | None
    after: bytes | None


@dataclass(slots=True)
class FileChanges:
    """What a run did in its folder. Names are relative POSIX paths that the program chose.

    Attributes:
        discarded: The reason by name for each change that is not in `files`.
        new_folders: Only those that are empty. The others come with their files.
    """

    files: dict[str, FileChange] = field(default_factory=dict)
    discarded: dict[str, str] = field(default_factory=dict)
    new_folders: set[str] = field(default_factory=set)
    removed_folders: set[str] = field(default_factory=set)


@dataclass(slots=True)
class _Listing:
    """A folder's entries. `unreadable` has the links, and whatever could not be listed."""

    sizes: dict[str, int] = field(default_factory=dict)
    folders: set[str] = field(default_factory=set)
    unreadable: set[str] = field(default_factory=set)


def read_changes(
    root: Path, before: Mapping[str, bytes], provided: Collection[str], limits: RunLimits
) -> FileChanges:
    """Compare the folder of a finished run with the files that it started with.

    Args:
        before: A name that ends in a slash is an empty folder.
        provided: The instructor's support files, whose changes are discarded.
    """
    listing = _list_folder(root)
    files = {name: data for name, data in before.items() if not name.endswith("/")}
    old_folders = _parents(before) | {name.removesuffix("/") for name in before.keys() - files.keys()}
    changes = FileChanges(
        discarded=dict.fromkeys(listing.unreadable, _("Only ordinary files and folders are kept.")),
        removed_folders=old_folders - listing.folders - {"."},
    )
    for name in files.keys() - listing.sizes.keys() - listing.unreadable:
        if listing.unreadable.isdisjoint(_parents([name])):
            changes.files[name] = FileChange(files[name], None)
    new_names = listing.sizes.keys() - files.keys() - _notebook_scripts(files)
    new_folders = listing.folders - old_folders
    if len(new_names) + len(new_folders) > limits.files:
        reason = _("A run can create at most {count} files.").format(count=limits.files)
        changes.discarded |= dict.fromkeys(new_names | new_folders, reason)
        new_names = set()
    else:
        changes.new_folders = new_folders - _parents([*listing.sizes, *listing.folders])
    sizes = {name: size for name, size in listing.sizes.items() if name in files or name in new_names}
    _read_written(root, sizes, files, limits.disk, changes)
    for name in changes.files.keys() & set(provided):
        del changes.files[name]
        changes.discarded[name] = _("Every run starts with the instructor's version.")
    return changes


def _read_written(
    root: Path, sizes: Mapping[str, int], before: Mapping[str, bytes], max_growth: int, changes: FileChanges
) -> None:
    """Add the new and changed files. One that grew without end does not keep the others from being read."""
    growth = {name: size - len(before.get(name, b"")) for name, size in sizes.items()}
    space = max_growth + sum(len(change.before or b"") for change in changes.files.values())
    for name in sorted(growth, key=growth.__getitem__):
        if growth[name] > space:
            changes.discarded[name] = _("A run can write at most {size} MB.").format(size=max_growth >> 20)
            continue
        space -= growth[name]
        try:
            data = (root / name).read_bytes()
        except OSError:
            changes.discarded[name] = _("The file cannot be read.")
            continue
        if data != before.get(name):
            changes.files[name] = FileChange(before.get(name), data)


def _list_folder(root: Path) -> _Listing:
    listing = _Listing()
    pending = [""]
    while pending:
        folder = pending.pop()
        try:
            with os.scandir(root / folder) as entries:
                for entry in entries:
                    name = posixpath.join(folder, entry.name)
                    if entry.is_file(follow_symlinks=False):
                        listing.sizes[name] = os.lstat(entry).st_size
                    elif entry.is_dir(follow_symlinks=False) and not entry.is_junction():
                        listing.folders.add(name)
                        pending.append(name)
                    else:
                        listing.unreadable.add(name)
        except OSError:
            listing.unreadable.add(folder or ".")
    return listing


def _parents(names: Collection[str]) -> set[str]:
    """Return the folders around these paths, including "."."""
    return {str(parent) for name in names for parent in PurePosixPath(name).parents}


def _notebook_scripts(files: Collection[str]) -> set[str]:
    """Return the names of the scripts that the sandbox itself writes beside notebooks."""
    return {f"{posixpath.splitext(name)[0]}.py" for name in files if name.lower().endswith(".ipynb")}
