"""A workspace's files on disk, which other programs may change at any moment. Everything here blocks."""

import contextlib
import os
import stat
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from msgspec.structs import replace
from watchdog import events
from watchdog.observers import Observer

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.folder_scan import Scan, scan
from lms_desktop.client.files.generated_files import is_lock_file
from lms_desktop.client.submissions import working_copies
from lms_desktop.client.submissions.file_selection import exclusion_policy
from lms_desktop.client.workspaces.state import WorkspaceFile, conflict_name
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.system import filesystem
from lms_desktop.system.filesystem import file_sha256
from lms_desktop.trust.receipts import FileEntry

MAX_SYNCED_FILES: Final = 1_000
_TIMESTAMP_RESOLUTION_S: Final = 3.0
_RENAME_GRACE_S: Final = 0.3


@dataclass(slots=True)
class FolderListing:
    """The result of a scan. Keys are relative POSIX paths.

    Attributes:
        files: What can be synced.
        empty_folders: The empty folders whose names are valid on every computer.
        problems: The reason for each of the student's files that cannot be synced.
        oversized: The `problems` that are due to the assignment's size limit.
        excluded: The kind of each generated file or folder.
        respelled: Old names of files that were renamed only in case, on a file system that ignores case.
    """

    files: dict[str, FileEntry] = field(default_factory=dict)
    empty_folders: set[str] = field(default_factory=set)
    problems: dict[str, str] = field(default_factory=dict)
    oversized: set[str] = field(default_factory=set)
    excluded: dict[str, str] = field(default_factory=dict)
    respelled: set[str] = field(default_factory=set)


class WorkspaceFolder:
    """Scans and updates the files in one workspace's folder.

    If the file system has no executable bits (`has_modes` is false), files keep the bits that were synced.
    """

    def __init__(self, path: Path, *, has_modes: bool = os.name != "nt") -> None:
        self.path = path
        self._has_modes = has_modes
        self._hashes: dict[str, tuple[tuple[int, ...], bytes]] = {}

    def scan(
        self, assignment: Assignment, known: Mapping[str, WorkspaceFile], included: Collection[str] = ()
    ) -> FolderListing:
        """List and hash the files. Small ones come first, so that a huge one cannot crowd them out.

        The files in `known` and `included` are listed even if .gitignore names them.

        Raises:
            InvalidInputError: The folder has too many entries to list.
        """
        (scanned,) = scan([self.path], exclusion_policy(assignment.required_files, ()))
        start = len(self.path.name) + 1
        listing = _list_unsynced(scanned, start, known)
        found = {name[start:] for name, _path in scanned.files}
        statuses = self._stat_files(listing, {*known, *found, *included})
        listing.respelled = _find_respelled(statuses, found)
        names = sorted(statuses.keys() - listing.respelled, key=lambda name: (name not in known, name))
        portable = dict(zip(names, portable_paths(names), strict=True))
        for name in names[MAX_SYNCED_FILES:]:
            listing.problems[name] = _("Too many files. Delete some.")
        space = assignment.max_bytes
        for name in sorted(names[:MAX_SYNCED_FILES], key=lambda name: statuses[name].st_size):
            if portable[name] != name:
                listing.problems[name] = _("This name does not work on every computer. Rename it.")
                continue
            with _reading(listing, name):
                space -= self._list_file(listing, name, statuses[name], known.get(name), space)
        self._hashes = {name: cached for name, cached in self._hashes.items() if name in statuses}
        return listing

    def _stat_files(self, listing: FolderListing, names: Collection[str]) -> dict[str, os.stat_result]:
        """Return the status of each name that is a regular file."""
        statuses = {}
        for name in names:
            with _reading(listing, name):
                status = (self.path / name).lstat()
                if stat.S_ISREG(status.st_mode):
                    statuses[name] = status
        return statuses

    def _list_file(
        self, listing: FolderListing, name: str, status: os.stat_result, old: WorkspaceFile | None, space: int
    ) -> int:
        """Add a file if it fits in `space` bytes, and return how many it takes. A starter file takes none."""
        if self._has_modes:
            executable = bool(status.st_mode & stat.S_IXUSR)
        else:
            executable = old is not None and old.entry.executable
        if old and old.is_starter and self._has_content(name, status, old.entry):
            listing.files[name] = replace(old.entry, executable=executable)
            return 0
        if status.st_size > space:
            listing.problems[name] = _("Over the assignment's size limit.")
            listing.oversized.add(name)
            return 0
        listing.files[name] = FileEntry(name, status.st_size, self._hash(name, status), executable=executable)
        return status.st_size

    def _has_content(self, name: str, status: os.stat_result, entry: FileEntry) -> bool:
        return entry.size == status.st_size and entry.sha256 == self._hash(name, status)

    def _hash(self, name: str, status: os.stat_result) -> bytes:
        signature = status.st_mtime_ns, status.st_ctime_ns, status.st_size, status.st_ino
        if name in self._hashes and self._hashes[name][0] == signature:
            return self._hashes[name][1]
        # Like Git, distrust a recent timestamp: another save could still get the same one.
        is_settled = abs(time.time() - status.st_mtime) > _TIMESTAMP_RESOLUTION_S
        digest = file_sha256(self.path / name)
        if is_settled:
            self._hashes[name] = signature, digest
        return digest

    def confirm_deleted(self, names: Collection[str]) -> set[str]:
        """Return the names that are still missing after the time that an editor takes to save by renaming."""
        time.sleep(_RENAME_GRACE_S)
        return {name for name in names if not os.path.isfile(self.path / name)}  # noqa: PTH113

    def write(self, entry: FileEntry, data: bytes, replaces: bytes | None) -> None:
        """Write a file atomically. An existing one is kept as a conflict unless its SHA-256 is `replaces`.

        Raises:
            FileWriteError: It is locked, or the disk is full.
        """
        path = self.path / entry.name
        with working_copies.disk_errors(path):
            if not path.resolve().is_relative_to(self.path.resolve()):
                raise FileWriteError(_("Links and shortcuts are not supported."), location=entry.name)
            if filesystem.is_dir(path) and any(path.iterdir()):
                filesystem.replace(path, working_copies.unique_path(path))
            elif filesystem.is_dir(path):
                filesystem.remove_folder(path)
            elif filesystem.exists(path) and (current := file_sha256(path)) not in (
                replaces,
                entry.sha256,
            ):
                copy = working_copies.unique_path(self.path / conflict_name(entry.name, current))
                filesystem.replace(path, copy)
            working_copies.replace_file(self.path, entry.name, data)
            if entry.executable:
                with contextlib.suppress(OSError):  # not every file system has an executable bit
                    path.chmod(0o700)

    def remove(self, entry: FileEntry) -> None:
        """Delete a file unless it has changed. Raises FileWriteError."""
        path = self.path / entry.name
        with working_copies.disk_errors(path):
            if filesystem.is_file(path) and file_sha256(path) == entry.sha256:
                filesystem.remove(path)

    def remove_saved_before(self, assignment: Assignment, time_s: float) -> None:
        """Delete the files that would sync and were last saved before a Unix time. Raises FileWriteError."""
        for name, entry in self.scan(assignment, {}).files.items():
            with working_copies.disk_errors(self.path / name):
                if (self.path / name).stat().st_mtime <= time_s:
                    self.remove(entry)

    def make_folders(self, names: Collection[str]) -> None:
        """Create empty folders, except where a file has taken the name."""
        for name in names:
            with contextlib.suppress(OSError):
                (self.path / portable_paths([name])[0]).mkdir(parents=True, exist_ok=True)

    def remove_empty_folders(self, names: Collection[str]) -> None:
        """Delete those of these folders that are empty, innermost first."""
        for name in sorted(names, reverse=True):
            filesystem.remove_empty_folder(self.path / portable_paths([name])[0])

    def existing_folders(self, names: Collection[str]) -> set[str]:
        """Return those of these folders that exist."""
        return {name for name in names if os.path.isdir(self.path / name)}  # noqa: PTH112

    def watch(self, on_change: Callable[[], object]) -> Callable[[], None]:
        """Call `on_change` from another thread after writes, and return a function that stops this.

        Notifications are best effort: network drives lack them, and inotify has limits.
        """
        observer = Observer()
        kinds: list[type[events.FileSystemEvent]] = [
            events.FileCreatedEvent,
            events.FileModifiedEvent,
            events.FileMovedEvent,
            events.FileDeletedEvent,
            events.DirCreatedEvent,
            events.DirMovedEvent,
            events.DirDeletedEvent,
        ]
        with contextlib.suppress(OSError):
            observer.schedule(_ChangeHandler(on_change), str(self.path), recursive=True, event_filter=kinds)
            observer.start()
        return observer.stop


class _ChangeHandler(events.FileSystemEventHandler):
    def __init__(self, on_change: Callable[[], object]) -> None:
        self._on_change = on_change

    def on_any_event(self, event: events.FileSystemEvent) -> None:
        self._on_change()


def unreadable_text() -> str:
    """Return the reason to list for a file that is locked or being written."""
    return _("In use by another program. Save and close it.")


def _list_unsynced(scanned: Scan, start: int, known: Mapping[str, WorkspaceFile]) -> FolderListing:
    """List the rejected and excluded entries and the empty folders. Names begin at index `start`."""
    empty_folders = (name[start:-1] for name, _path in scanned.empty_folders)
    return FolderListing(
        empty_folders={name for name in empty_folders if portable_paths([name]) == [name]},
        problems={error.location[start:]: error.message for error in scanned.rejected},
        excluded={
            entry.name[start:]: _(entry.reason.value)
            for entry in scanned.excluded
            if entry.name[start:] not in known and not is_lock_file(entry.name)
        },
    )


def _find_respelled(statuses: Mapping[str, os.stat_result], found: set[str]) -> set[str]:
    """Return the old names of files that were renamed only in letter case.

    On a case-insensitive file system the old name still opens the file, although the scan did not list it.
    """
    folded = {fold_name(name): statuses[name] for name in found & statuses.keys()}
    respelled = set()
    for name in statuses.keys() - found:
        other = folded.get(fold_name(name))
        if other and os.path.samestat(other, statuses[name]):
            respelled.add(name)
    return respelled


@contextlib.contextmanager
def _reading(listing: FolderListing, name: str) -> Iterator[None]:
    try:
        yield
    except FileNotFoundError, NotADirectoryError:
        pass
    except OSError:
        listing.problems[name] = unreadable_text()
