"""Turn the paths that a student chose into the named, checked files of a submission."""

import dataclasses
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

from msgspec import Meta

from lms_desktop.client.courses.file_requirements import matches_requirements
from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.files.destinations import Ambiguity, ExistingFiles, FilePlacement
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
    """The result of `select_files`. Ambiguous paths are in `files` under their own names."""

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
    placements: Mapping[Path, FilePlacement],
    include: Sequence[Excluded],
    folders: Sequence[ChosenFolder] = (),
) -> Selection:
    """Scan, name and validate files. Blocking; `submit.prepare_submission` describes the arguments.

    Raises:
        InvalidInputError: There are too many files.
    """
    check_count(len(paths) or len(selected) or len(include), MAX_SUBMISSION_FILES)
    known = [entry.file.name for entry in selected] or submitted
    existing = ExistingFiles(known, submitted, [name for entry in required for name in entry.names])
    targets = {**placements, **{entry.path: FilePlacement(entry.name.rstrip("/")) for entry in include}}
    selection = Selection(folders={folder.path: folder for folder in folders})
    scans = scan(paths, exclusion_policy(required, known))
    for scanned in scans:
        options = (targets[scanned.root],) if scanned.root in targets else existing.place(scanned)
        if len(options) > 1:
            selection.ambiguous.append(Ambiguity(scanned.root, options))
        targets[scanned.root] = options[-1]
    # A file that was included before stays included, even if its folder was chosen under another name.
    aliases = {
        name for entry in scans if entry.excluded for name in _scan_names(entry, targets[entry.root], known)
    }
    if aliases.difference(known):
        scans = scan(paths, exclusion_policy(required, [*known, *aliases]))
    for scanned in scans:
        if scanned.is_folder and scanned.files:
            _remember_folder(selection, scanned, targets[scanned.root])
    for folder in () if paths or include else folders:
        root = Path(os.fsdecode(folder.path))
        if root.is_dir() and any(entry.path.is_relative_to(root) for entry in selected):
            targets[root] = FilePlacement(os.fsdecode(folder.name))
            (current,) = scan([root], exclusion_policy(required, known))
            listed = {entry.path for entry in selected} | {
                path for entry in scans for _name, path in entry.files
            }
            scans.append(_additions(current, folder, listed))
            _remember_folder(selection, current, targets[root])
    scans += scan([entry.path for entry in include], ExclusionPolicy(frozenset()))
    discovered: list[tuple[str, Path, str]] = []
    for scanned in scans:
        target, start = targets[scanned.root], len(scanned.root.name)
        discovered += [(target.name + name[start:], path, target.old_root) for name, path in scanned.files]
        selection.excluded += [
            dataclasses.replace(entry, name=target.name + entry.name[start:]) for entry in scanned.excluded
        ]
        selection.files += scanned.rejected
    check_count(len(discovered) or 1, MAX_SUBMISSION_FILES)
    candidates = [
        CandidateFile(name, path, name.removeprefix(root) if root and name.startswith(root) else "")
        for name, (_name, path, root) in zip(
            portable_paths([entry[0] for entry in discovered]), discovered, strict=True
        )
    ]
    selection.files[:0] = inspect_candidates(candidates, existing=selected)
    # List ignored files first: they are the most likely to be real work.
    selection.excluded.sort(key=lambda entry: entry.reason is not GeneratedKind.IGNORED)
    return selection


def _scan_names(scanned: Scan, target: FilePlacement, names: Sequence[str]) -> list[str]:
    """Translate paths in the submission to the names that a scan of this folder gives them."""
    paths = (target.old_root + name for name in names)
    return [
        scanned.root.name + path[len(target.name) :] for path in paths if path.startswith(f"{target.name}/")
    ]


def _remember_folder(selection: Selection, scanned: Scan, target: FilePlacement) -> None:
    names = [*(name for name, _path in scanned.files), *(entry.name for entry in scanned.excluded)]
    path, seen = os.fsencode(scanned.root.absolute()), tuple(map(os.fsencode, names[:_MAX_SEEN_NAMES]))
    selection.folders[path] = ChosenFolder(path, os.fsencode(target.name), seen)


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
