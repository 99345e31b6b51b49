"""The contents of a workspace, and how two versions of it merge.

A state is an observed-remove set without tombstones (Bieniusa et al., 2012). A dot is a (replica, counter)
pair that identifies one save. Each file carries the dot of the save that wrote it, and the state has a
version vector. If one side has seen a dot but lacks its file, it has replaced or deleted that file. Every
sign-in is a new replica, so a disk that was reset never reuses a dot.
"""

import hashlib
from collections.abc import Iterable, Mapping
from functools import reduce
from pathlib import PurePosixPath
from typing import Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.client.autosaves.synced_autosaves import WORKSPACE_TOPIC
from lms_desktop.client.courses.file_requirements import is_required
from lms_desktop.client.files.archives import PackedFile
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.submissions.run_marks import run_mark, valid_marks
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.limits import MAX_TIMESTAMP
from lms_desktop.school.schema import Timestamp
from lms_desktop.school.workspaces.workspaces import Dot
from lms_desktop.trust.item_encryption import encrypted_size
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES, FileEntry, RunMarks
from lms_desktop.wire import Count, Hash, Record, Since

CONFLICT_MARKER: Final = ".conflict-"
MAX_FOLDERS: Final = 500
MAX_FOLDER_KEYS: Final = 64


class WorkspaceFile(Record):
    """One file and where its content is stored.

    Attributes:
        time: When it was saved, in Unix ms. It only decides which side of a conflict keeps the name.
        manifest: Its blob, or None if it is empty.
        key: None for an unchanged starter file, which is read from `offset` in the assignment's own blob.
        deflated_size: Its size there if it is a compressed member of a ZIP file, otherwise 0.
    """

    entry: FileEntry
    dot: Dot
    time: Timestamp
    manifest: Hash | None
    key: Hash | None
    offset: Count = 0
    deflated_size: Count = 0

    def __repr__(self) -> str:
        return f"WorkspaceFile(dot={self.dot})"

    @property
    def is_starter(self) -> bool:
        """Whether the file is a starter file, exactly as the instructor provided it."""
        return self.key is None


class WorkspaceState(ItemPlaintext):
    """One version of a workspace: all its files and folders.

    Attributes:
        clock: The version vector of the saves that this state includes.
        dot: The (replica, counter) of the save that produced it.
        time: When the student last changed something, in Unix ms.
        folders: The folders that were empty when first seen, each with the dot of that save.
        folder_keys: The keys that decrypt unsynced files, such as `.git`, on the computers that have them.
            Each passphrase reset adds one.
        run_marks: Which files are as the editor's Run left them. See `client.submissions.run_marks`.
    """

    TYPE = WORKSPACE_TOPIC

    files: Annotated[tuple[WorkspaceFile, ...], Meta(max_length=MAX_SUBMISSION_FILES)] = ()
    clock: Annotated[tuple[Dot, ...], Meta(max_length=20_000)] = ()
    dot: Dot = (0, 0)
    time: Timestamp = 0
    folders: Annotated[tuple[tuple[str, Dot], ...], Meta(max_length=MAX_FOLDERS)] = ()
    folder_keys: Annotated[tuple[Hash, ...], Meta(max_length=MAX_FOLDER_KEYS)] = ()
    run_marks: Annotated[RunMarks, Since(4)] = ()

    def __repr__(self) -> str:
        return f"WorkspaceState(dot={self.dot})"

    def has_same_content(self, other: WorkspaceState) -> bool:
        """Return whether only the history of the two states differs."""
        return (self.files, self.folders, self.folder_keys) == (other.files, other.folders, other.folder_keys)

    def with_folder_keys(self, keys: Iterable[bytes]) -> WorkspaceState:
        """Return a copy that also has these keys."""
        return replace(self, folder_keys=tuple(sorted({*self.folder_keys, *keys})[:MAX_FOLDER_KEYS]))

    def with_run_marks(self, marks: Iterable[bytes]) -> WorkspaceState:
        """Return a copy that also has those of these marks that are true of its files."""
        entries = (file.entry for file in self.files)
        return replace(self, run_marks=valid_marks({*self.run_marks, *marks}, entries))

    def output_names(self, assignment: Assignment) -> set[str]:
        """Return the files that are only a by-product of running the program, and so not new work."""
        marks = set(self.run_marks)
        entries = (file.entry for file in self.files if marks)
        names = (entry.name for entry in entries if run_mark(entry.name, entry.sha256) in marks)
        return {name for name in names if not is_required(assignment.required_files, name)}

    @property
    def by_name(self) -> dict[str, WorkspaceFile]:
        """A new dictionary of the files by relative POSIX path."""
        return {file.entry.name: file for file in self.files}

    @property
    def blobs(self) -> dict[bytes, int]:
        """The stored size of each of the student's own blobs, by manifest hash."""
        own = (file for file in self.files if not file.is_starter)
        return {file.manifest: encrypted_size(file.entry.size) for file in own if file.manifest}

    @property
    def all_folders(self) -> set[str]:
        """The relative POSIX paths of `folders` and of every folder that contains something."""
        folders = set(dict(self.folders))
        names = (*folders, *self.by_name)
        return folders | {str(parent) for name in names for parent in PurePosixPath(name).parents[:-1]}

    def with_folders(self, folders: Mapping[str, Dot]) -> WorkspaceState:
        """Return a copy that has the first `MAX_FOLDERS` of these folders."""
        return replace(self, folders=tuple(sorted(folders.items())[:MAX_FOLDERS]))

    def has_seen(self, dot: Dot) -> bool:
        """Return whether this state includes or supersedes a save."""
        return dict(self.clock).get(dot[0], 0) >= dot[1]

    def advance(
        self, files: Iterable[WorkspaceFile], dot: Dot, time: int, seen: Iterable[Dot] = ()
    ) -> WorkspaceState:
        """Return the successor that has these files, renamed if they cannot share a folder on every OS."""
        ordered = sorted(files, key=lambda file: file.entry.name)
        names = portable_paths([file.entry.name for file in ordered])
        renamed = tuple(_rename(file, name, dot) for file, name in zip(ordered, names, strict=True))
        clock = tuple(dict(sorted([*self.clock, *seen, dot])).items())
        successor = WorkspaceState(renamed, clock, dot, time, self.folders, self.folder_keys)
        return successor.with_run_marks(self.run_marks)


def conflict_name(name: str, sha256: bytes) -> str:
    """Return the name for the other version of a file. It is the same on every computer."""
    path = PurePosixPath(name)
    return portable_paths([str(path.with_stem(f"{path.stem}{CONFLICT_MARKER}{sha256.hex()[:6]}"))])[0]


def _rename(file: WorkspaceFile, name: str, dot: Dot) -> WorkspaceFile:
    return file if name == file.entry.name else replace(file, entry=replace(file.entry, name=name), dot=dot)


def merge(ours: WorkspaceState, theirs: WorkspaceState, dot: Dot, now: int = MAX_TIMESTAMP) -> WorkspaceState:
    """Combine two states as the new save `dot`. Concurrent edits both survive, and beat deletions.

    Args:
        now: Cluster time. A save that is dated well after it was made before a clock was set back.
    """

    def true_time(time: int) -> int:
        return time if time <= now + DAY else 0

    our_files = ours.by_name
    their_files = theirs.by_name
    files = []
    copies = []
    marks = {*ours.run_marks, *theirs.run_marks}
    for name in our_files | their_files:
        sides = [
            (side[name], other) for side, other in ((our_files, theirs), (their_files, ours)) if name in side
        ]
        versions = [file for file, other in sides if not other.has_seen(file.dot)]
        if not versions and len(sides) == 2:
            versions = [file for file, _other in sides]
        if versions:
            *older, newest = sorted(versions, key=lambda file: (not file.is_starter, true_time(file.time)))
            files.append(newest)
            for file in older:
                sha256 = file.entry.sha256
                if sha256 != newest.entry.sha256 and not newest.is_starter:
                    copy_name = conflict_name(name, sha256)
                    copies.append(_rename(file, copy_name, dot))
                    if run_mark(name, sha256) in marks:  # A new name does not make it the student's own.
                        marks.add(run_mark(copy_name, sha256))
    entries = {file.entry for file in files}
    files += [copy for copy in copies if copy.entry not in entries]
    in_both = dict(ours.folders).keys() & dict(theirs.folders).keys()
    folders = {
        name: added
        for side, other in ((ours, theirs), (theirs, ours))
        for name, added in side.folders
        if name in in_both or not other.has_seen(added)
    }
    merged = ours.advance(files, dot, max(ours.time, theirs.time, key=true_time), theirs.clock)
    return merged.with_folders(folders).with_folder_keys(theirs.folder_keys).with_run_marks(marks)


def merge_all(states: Iterable[WorkspaceState], now: int = MAX_TIMESTAMP) -> WorkspaceState:
    """Merge states into one that is only for reading, and must not be saved. See `merge`."""
    return reduce(
        lambda ours, theirs: merge(ours, theirs, (0, ours.dot[1] + 1), now), states, WorkspaceState()
    )


def starter_state(assignment: Assignment, starter_files: Iterable[PackedFile], time: int) -> WorkspaceState:
    """Return an assignment's starter files as a state.

    A file's dot depends only on its name and content. So a workspace receives each version once, and starting
    on a second computer never conflicts with edits from the first.
    """
    if assignment.files is None:
        return WorkspaceState()
    manifest = assignment.files.manifest
    files = []
    for entry, offset, deflated_size in starter_files:
        files.append(WorkspaceFile(entry, starter_dot(entry), time, manifest, None, offset, deflated_size))
    return WorkspaceState(tuple(files), tuple(file.dot for file in files))


def starter_dot(entry: FileEntry) -> Dot:
    """Return the dot that a file has if it is a starter file. See `starter_state`."""
    return int.from_bytes(hashlib.sha256(entry.sha256 + entry.name.encode()).digest()[:6]), 1
