"""Turn the paths that a student chose into the named, checked files of a submission."""

import dataclasses
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, NamedTuple

from msgspec import Meta

from lms_desktop.client.courses.file_requirements import matches_requirements
from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.files.destinations import Ambiguity, ExistingFiles, FileDestination
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.folder_scan import Excluded, ExclusionPolicy, Scan, scan
from lms_desktop.client.files.generated_files import GeneratedKind
from lms_desktop.client.files.preflight import CandidateFile, CheckedFile, check_count, inspect_candidates
from lms_desktop.school.courses.assignments import RequiredFile
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES
from lms_desktop.wire import Record

_MAX_SEEN_NAMES = 2 * MAX_SUBMISSION_FILES


class ChosenFolder(Record):
    """A folder that the student chose, remembered in order to find files that are added to it later.

    Attributes:
        path: Its path on this computer.
        name: Its path in the submission.
        seen: The `Scan` names of its files and excluded entries, so that removed files do not come back.
    """

    path: bytes
    name: bytes
    seen: Annotated[tuple[bytes, ...], Meta(max_length=_MAX_SEEN_NAMES)]


@dataclass(slots=True)
class Selection:
    """The checked, excluded and ambiguous files that `select_files` found in the paths a student chose.

    A path whose place in the submission is ambiguous is also in `files`, under its own name.
    """

    files: list[CheckedFile | InvalidFileError] = field(default_factory=list)
    excluded: list[Excluded] = field(default_factory=list)
    ambiguous: list[Ambiguity] = field(default_factory=list)
    folders: dict[bytes, ChosenFolder] = field(default_factory=dict)


def select_files(
    paths: Sequence[Path],
    *,
    selected: Sequence[CheckedFile],
    submitted: Sequence[str],
    required: Sequence[RequiredFile],
    placements: Mapping[Path, FileDestination],
    include: Sequence[Excluded],
    folders: Sequence[ChosenFolder] = (),
) -> Selection:
    """Scan, name and validate files. Blocking; `submit.prepare_submission` describes the arguments.

    Raises:
        InvalidInputError: There are too many files.
    """
    check_count(len(paths) or len(selected) or len(include), MAX_SUBMISSION_FILES)
    known = [entry.file.name for entry in selected] or submitted
    targets = {**placements, **{entry.path: FileDestination(entry.name.rstrip("/")) for entry in include}}
    selector = _Selector(required, known, targets, folders)
    selector.add_paths(paths, submitted)
    if not paths and not include:
        selector.add_new_files(folders, selected)
    selector.add_excluded(include)
    return selector.finish(selected)


class _Selector:
    """Collects scans, and the place that each has in the submission.

    Args:
        known: The names of the selected files, or else of the submitted ones.
        targets: The places that are already decided, by chosen path.
    """

    def __init__(
        self,
        required: Sequence[RequiredFile],
        known: Sequence[str],
        targets: dict[Path, FileDestination],
        folders: Sequence[ChosenFolder],
    ) -> None:
        self._required = required
        self._known = known
        self._targets = targets
        self._scans: list[Scan] = []
        self._selection = Selection(folders={folder.path: folder for folder in folders})

    def add_paths(self, paths: Sequence[Path], submitted: Sequence[str]) -> None:
        """Scan and place newly chosen files and folders."""
        required_names = [name for entry in self._required for name in entry.names]
        existing = ExistingFiles(self._known, submitted, required_names)
        scans = scan(paths, exclusion_policy(self._required, self._known))
        for scanned in scans:
            self._place(scanned, existing)
        # A file that was included before stays included, even if its folder was chosen under another name.
        aliases: set[str] = set()
        for scanned in scans:
            if scanned.excluded:
                aliases.update(_scan_names(scanned, self._targets[scanned.root], self._known))
        if aliases.difference(self._known):
            scans = scan(paths, exclusion_policy(self._required, [*self._known, *aliases]))
        for scanned in scans:
            if scanned.is_folder and scanned.files:
                self._remember_folder(scanned)
        self._scans += scans

    def add_new_files(self, folders: Sequence[ChosenFolder], selected: Sequence[CheckedFile]) -> None:
        """Add what has appeared in the folders that still have a selected file."""
        for folder in folders:
            root = Path(os.fsdecode(folder.path))
            if not root.is_dir() or not any(entry.path.is_relative_to(root) for entry in selected):
                continue
            self._targets[root] = FileDestination(os.fsdecode(folder.name))
            (current,) = scan([root], exclusion_policy(self._required, self._known))
            listed = {entry.path for entry in selected}
            listed.update(path for scanned in self._scans for _name, path in scanned.files)
            self._scans.append(_additions(current, folder, listed))
            self._remember_folder(current)

    def add_excluded(self, entries: Sequence[Excluded]) -> None:
        """Add excluded entries that the student wants after all."""
        self._scans += scan([entry.path for entry in entries], ExclusionPolicy(frozenset()))

    def finish(self, selected: Sequence[CheckedFile]) -> Selection:
        """Name and validate everything that was found."""
        selection = self._selection
        found: list[_FoundFile] = []
        for scanned in self._scans:
            target = self._targets[scanned.root]
            start = len(scanned.root.name)
            for name, path in scanned.files:
                found.append(_FoundFile(target.name + name[start:], path, target.old_root))
            for entry in scanned.excluded:
                selection.excluded.append(dataclasses.replace(entry, name=target.name + entry.name[start:]))
            selection.files += scanned.rejected
        check_count(len(found) or 1, MAX_SUBMISSION_FILES)
        selection.files[:0] = inspect_candidates(_as_candidates(found), existing=selected)
        # List ignored files first: they are the most likely to be real work.
        selection.excluded.sort(key=lambda entry: entry.reason is not GeneratedKind.IGNORED)
        return selection

    def _place(self, scanned: Scan, existing: ExistingFiles) -> None:
        if scanned.root in self._targets:
            return
        options = existing.place(scanned)
        if len(options) > 1:
            self._selection.ambiguous.append(Ambiguity(scanned.root, options))
        self._targets[scanned.root] = options[-1]

    def _remember_folder(self, scanned: Scan) -> None:
        names = [*(name for name, _path in scanned.files), *(entry.name for entry in scanned.excluded)]
        path = os.fsencode(scanned.root.absolute())
        name = os.fsencode(self._targets[scanned.root].name)
        seen = tuple(map(os.fsencode, names[:_MAX_SEEN_NAMES]))
        self._selection.folders[path] = ChosenFolder(path, name, seen)


class _FoundFile(NamedTuple):
    """A file with its path in the submission, which may not be portable yet. See `FileDestination`."""

    name: str
    path: Path
    old_root: str


def _as_candidates(files: Sequence[_FoundFile]) -> list[CandidateFile]:
    candidates = []
    for name, file in zip(portable_paths([file.name for file in files]), files, strict=True):
        is_moved = file.old_root and name.startswith(file.old_root)
        old_name = name.removeprefix(file.old_root) if is_moved else ""
        candidates.append(CandidateFile(name, file.path, old_name))
    return candidates


def _scan_names(scanned: Scan, target: FileDestination, names: Sequence[str]) -> list[str]:
    """Translate paths in the submission to the names that a scan of this folder gives them."""
    paths = (target.old_root + name for name in names)
    return [
        scanned.root.name + path[len(target.name) :] for path in paths if path.startswith(f"{target.name}/")
    ]


def _additions(current: Scan, before: ChosenFolder, listed: set[Path]) -> Scan:
    """Return the part of a scan that is new and not yet `listed`."""
    seen = set(map(os.fsdecode, before.seen))
    excluded_folders = tuple(name for name in seen if name.endswith("/"))

    def is_new(name: str, path: Path) -> bool:
        return not (name in seen or path in listed or name.startswith(excluded_folders))

    return dataclasses.replace(
        current,
        files=[file for file in current.files if is_new(*file)],
        excluded=[entry for entry in current.excluded if is_new(entry.name, entry.path)],
    )


def exclusion_policy(required: Sequence[RequiredFile], known: Sequence[str]) -> ExclusionPolicy:
    """Exclude generated files, unless they are required or the student has included them before."""
    specific = [entry for entry in required if entry.names != ("*",)]
    included = set(map(fold_name, known))

    def is_required(name: str) -> bool:
        return fold_name(name) in included or (bool(specific) and matches_requirements(specific, name))

    names = [*included, *(fold_name(name) for entry in specific for name in entry.names)]
    folders = {name.rpartition("/")[0] for name in names} - {""}
    return ExclusionPolicy(
        set(GeneratedKind) - {GeneratedKind.CONFIG}, is_required if names else None, folders
    )
