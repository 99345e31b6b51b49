"""Turn the paths that a student chose into the named, checked files of a submission."""

import dataclasses
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

from msgspec import Meta

from lms_desktop.client.courses.asked import is_asked
from lms_desktop.client.errors import BadFile
from lms_desktop.client.files.file_names import folded, portable_paths
from lms_desktop.client.files.generated import Generated
from lms_desktop.client.files.placement import Ambiguity, ExistingFiles, Placement
from lms_desktop.client.files.preflight import CandidateFile, Preflight, check_count, inspect_candidates
from lms_desktop.client.files.scanning import Excluded, ExclusionPolicy, Scan, scan
from lms_desktop.school.assignments import AskedFile
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES
from lms_desktop.trust.wire import Record

_MAX_SEEN = 2 * MAX_SUBMISSION_FILES


class ChosenFolder(Record):
    """A folder that the student chose, remembered in order to find files that are added to it later.

    Attributes:
        path: Its path on this computer.
        name: Its path in the submission.
        seen: The `Scan` names of its files and excluded entries, so that removed files do not come back.
    """

    path: bytes
    name: bytes
    seen: Annotated[tuple[bytes, ...], Meta(max_length=_MAX_SEEN)]


@dataclass(slots=True)
class Selection:
    """The result of `select`. Ambiguous paths are in `files` under their own names."""

    files: list[Preflight | BadFile] = field(default_factory=list)
    excluded: list[Excluded] = field(default_factory=list)
    ambiguous: list[Ambiguity] = field(default_factory=list)
    folders: dict[bytes, ChosenFolder] = field(default_factory=dict)


def select(
    paths: Sequence[Path],
    *,
    beside: Sequence[Preflight],
    submitted: Sequence[str],
    asked: Sequence[AskedFile],
    placements: Mapping[Path, Placement],
    include: Sequence[Excluded],
    folders: Sequence[ChosenFolder] = (),
) -> Selection:
    """Scan, name and check files. Blocking; `submit.check` describes the arguments.

    Raises:
        BadInput: There are too many files.
    """
    check_count(len(paths) or len(beside) or len(include), MAX_SUBMISSION_FILES)
    known = [each.file.name for each in beside] or submitted
    existing = ExistingFiles(known, submitted, [name for each in asked for name in each.names])
    targets = {**placements, **{each.path: Placement(each.name.rstrip("/")) for each in include}}
    selection = Selection(folders={folder.path: folder for folder in folders})
    scans = scan(paths, _policy(asked, known))
    for chosen in scans:
        options = (targets[chosen.root],) if chosen.root in targets else existing.place(chosen)
        if len(options) > 1:
            selection.ambiguous.append(Ambiguity(chosen.root, options))
        targets[chosen.root] = options[-1]
    # A file that was included before stays included, even if its folder was chosen under another name.
    aliases = {
        name for each in scans if each.excluded for name in _scan_names(each, targets[each.root], known)
    }
    if aliases.difference(known):
        scans = scan(paths, _policy(asked, [*known, *aliases]))
    for chosen in scans:
        if chosen.is_folder and chosen.files:
            _remember(selection, chosen, targets[chosen.root])
    for folder in () if paths or include else folders:
        root = Path(os.fsdecode(folder.path))
        if root.is_dir() and any(each.path.is_relative_to(root) for each in beside):
            targets[root] = Placement(os.fsdecode(folder.name))
            (current,) = scan([root], _policy(asked, known))
            listed = {each.path for each in beside} | {path for each in scans for _name, path in each.files}
            scans.append(_additions(current, folder, listed))
            _remember(selection, current, targets[root])
    scans += scan([each.path for each in include], ExclusionPolicy(frozenset()))
    found: list[tuple[str, Path, str]] = []
    for chosen in scans:
        target, start = targets[chosen.root], len(chosen.root.name)
        found += [(target.name + name[start:], path, target.old_root) for name, path in chosen.files]
        selection.excluded += [
            dataclasses.replace(each, name=target.name + each.name[start:]) for each in chosen.excluded
        ]
        selection.files += chosen.refused
    check_count(len(found) or 1, MAX_SUBMISSION_FILES)
    candidates = [
        CandidateFile(name, path, name.removeprefix(root) if root and name.startswith(root) else "")
        for name, (_name, path, root) in zip(portable_paths([each[0] for each in found]), found, strict=True)
    ]
    selection.files[:0] = inspect_candidates(candidates, beside=beside)
    selection.excluded.sort(key=lambda each: each.reason is not Generated.IGNORED)  # most likely to be work
    return selection


def _scan_names(chosen: Scan, target: Placement, names: Sequence[str]) -> list[str]:
    """Translate paths in the submission to the names that a scan of this folder gives them."""
    paths = (target.old_root + name for name in names)
    return [
        chosen.root.name + path[len(target.name) :] for path in paths if path.startswith(f"{target.name}/")
    ]


def _remember(selection: Selection, chosen: Scan, target: Placement) -> None:
    names = [*(name for name, _path in chosen.files), *(entry.name for entry in chosen.excluded)]
    path, seen = os.fsencode(chosen.root.absolute()), tuple(map(os.fsencode, names[:_MAX_SEEN]))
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


def _policy(asked: Sequence[AskedFile], known: Sequence[str]) -> ExclusionPolicy:
    """Exclude generated files, unless they are required or the student has included them before."""
    specific = [each for each in asked if each.names != ("*",)]
    included = set(map(folded, known))

    def is_required(name: str) -> bool:
        return folded(name) in included or (bool(specific) and is_asked(specific, name))

    names = [*included, *(folded(name) for each in specific for name in each.names)]
    folders = {name.rpartition("/")[0] for name in names} - {""}
    return ExclusionPolicy(set(Generated) - {Generated.CONFIG}, is_required if names else None, folders)
