"""Turn the paths that a student chose into the named, checked files of a submission."""

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.client.courses.asked import is_asked
from lms_desktop.client.errors import BadFile
from lms_desktop.client.files.file_names import folded, portable_paths
from lms_desktop.client.files.generated import Generated
from lms_desktop.client.files.placement import Ambiguity, ExistingFiles, Placement
from lms_desktop.client.files.preflight import CandidateFile, Preflight, check_count, inspect_candidates
from lms_desktop.client.files.scanning import Excluded, ExclusionPolicy, scan
from lms_desktop.school.assignments import AskedFile
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES


@dataclass(slots=True)
class Selection:
    """The result of `select`. Ambiguous paths are in `files` under their own names."""

    files: list[Preflight | BadFile] = field(default_factory=list)
    excluded: list[Excluded] = field(default_factory=list)
    ambiguous: list[Ambiguity] = field(default_factory=list)


def select(
    paths: Sequence[Path],
    *,
    beside: Sequence[Preflight],
    submitted: Sequence[str],
    asked: Sequence[AskedFile],
    placements: Mapping[Path, Placement],
    include: Sequence[Excluded],
) -> Selection:
    """Scan, name and check files. Blocking; `submit.check` describes the arguments.

    Raises:
        BadInput: There are too many files.
    """
    check_count(len(paths) or len(beside) or len(include), MAX_SUBMISSION_FILES)
    known = [each.file.name for each in beside] or submitted
    existing = ExistingFiles(known, submitted, [name for each in asked for name in each.names])
    placements = {**placements, **{each.path: Placement(each.name.rstrip("/")) for each in include}}
    scans = scan(paths, _policy(asked, known))
    scans += scan([each.path for each in include], ExclusionPolicy(frozenset()))
    selection = Selection()
    found: list[tuple[str, Path, str]] = []
    for chosen in scans:
        options = (placements[chosen.root],) if chosen.root in placements else existing.place(chosen)
        if len(options) > 1:
            selection.ambiguous.append(Ambiguity(chosen.root, options))
        target, start = options[-1], len(chosen.root.name)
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


def _policy(asked: Sequence[AskedFile], known: Sequence[str]) -> ExclusionPolicy:
    """Exclude generated files, unless they are required or the student has included them before."""
    specific = [each for each in asked if each.names != ("*",)]
    included = set(map(folded, known))

    def is_required(name: str) -> bool:
        return folded(name) in included or (bool(specific) and is_asked(specific, name))

    names = [*included, *(folded(name) for each in specific for name in each.names)]
    folders = {name.rpartition("/")[0] for name in names} - {""}
    return ExclusionPolicy(set(Generated) - {Generated.CONFIG}, is_required if names else None, folders)
