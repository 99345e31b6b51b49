"""List the files of chosen folders, excluding generated files and what .gitignore files name."""

import contextlib
import os
import re
from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass, field
from pathlib import Path

from pathspec import GitIgnoreSpec

from lms_desktop.client.errors import InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.files.archives import is_link
from lms_desktop.client.files.file_names import fold_name
from lms_desktop.client.files.generated_files import GeneratedKind, classify, is_lock_file
from lms_desktop.documents.archives import is_os_metadata
from lms_desktop.i18n import _, format_integer

MAX_ENTRIES = 100_000
MAX_DEPTH = 64
_GITIGNORE_BYTES = 100_000

_Ignores = tuple[tuple[str, GitIgnoreSpec], ...]
"""The .gitignore files in force, innermost first, each with the path prefix of its folder."""


@dataclass(frozen=True, slots=True)
class ExclusionPolicy:
    """What a scan excludes.

    Attributes:
        kinds: The kinds of generated files to exclude.
        is_required: Takes a path that starts with the chosen folder's name. Such a file is never excluded.
        searched: Case-folded folder paths of required files. Dependency folders that none of them mentions
            are skipped, so that an installed package's main.py is not mistaken for the student's.
    """

    kinds: Set[GeneratedKind]
    is_required: Callable[[str], bool] | None = None
    searched: Set[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Excluded:
    """An excluded file or folder. A folder's `name` ends in a slash."""

    name: str
    path: Path
    reason: GeneratedKind


@dataclass(slots=True)
class Scan:
    """The contents of one chosen file or folder. Names are slash-separated and start with `root.name`."""

    root: Path
    is_folder: bool
    files: list[tuple[str, Path]] = field(default_factory=list)
    empty_folders: list[tuple[str, Path]] = field(default_factory=list)
    excluded: list[Excluded] = field(default_factory=list)
    rejected: list[InvalidFileError] = field(default_factory=list)


def scan(paths: Sequence[Path], policy: ExclusionPolicy) -> list[Scan]:
    """List each chosen path without following links inside folders. Blocking.

    A chosen file, or a folder chosen on its own, is never excluded. A folder among several paths can be,
    because people select everything inside a project.

    Raises:
        InvalidInputError: The folders hold more than `MAX_ENTRIES` entries.
    """
    scans = [Scan(path, path.is_dir()) for path in paths]
    names = [result.root.name + "/" * result.is_folder for result in scans]
    generated = classify("", names) if len(paths) > 1 else {}
    ignores = tuple(("", _read_gitignore(path)) for path in paths if path.name == ".gitignore")
    walker = _Walker(policy)
    for result, name in zip(scans, names, strict=True):
        if result.is_folder:
            reason = walker.reason(name, generated.get(name), ignores)
            walker.visit_folder(result, result.root, name, reason, ignores)
        elif len(paths) == 1 or not is_os_metadata(name):
            result.files.append((name, result.root))
    return scans


class _Walker:
    def __init__(self, policy: ExclusionPolicy) -> None:
        self._policy = policy
        self._entries = 0

    def reason(self, name: str, kind: GeneratedKind | None, ignores: _Ignores) -> GeneratedKind | None:
        if kind in self._policy.kinds:
            return kind
        for prefix, spec in ignores if GeneratedKind.IGNORED in self._policy.kinds else ():
            ignored = spec.check_file(name.removeprefix(prefix)).include
            if ignored is not None:
                return GeneratedKind.IGNORED if ignored else None
        return None

    def visit_folder(
        self, result: Scan, path: Path, name: str, reason: GeneratedKind | None, ignores: _Ignores
    ) -> None:
        skipped = reason is GeneratedKind.DEPENDENCY and not self._is_searched(name)
        if reason is not None and (skipped or self._policy.is_required is None):
            result.excluded.append(Excluded(name, path, reason))
            return
        files = len(result.files)
        excluded = len(result.excluded)
        try:
            self._visit_children(result, path, name, reason, ignores)
        except OSError as error:
            result.rejected.append(file_read_error(name, error))
        if len(result.files) == files and len(result.excluded) > excluded:  # report the folder once
            result.excluded[excluded:] = [Excluded(name, path, reason or result.excluded[excluded].reason)]

    def _is_searched(self, name: str) -> bool:
        """Return whether a folder must be searched because a required file's path leads through it.

        For generic names in a virtual environment, such as lib, the parent folder must match too.
        """
        parts = fold_name(name).split("/")[:-1]
        shortest = 2 if parts[-1] in ("lib", "bin", "scripts", "include") else 1
        prefixes = tuple("/".join(parts[start:]) + "/" for start in range(len(parts) - shortest + 1))
        return any(f"{folder}/".startswith(prefixes) for folder in self._policy.searched)

    def _visit_children(
        self, result: Scan, folder: Path, prefix: str, inherited: GeneratedKind | None, ignores: _Ignores
    ) -> None:
        children = self._list(folder, prefix)
        generated = classify(folder.name, list(children))
        if generated.get(".gitignore") is GeneratedKind.CONFIG:  # not the "*" that virtualenv writes
            ignores = ((prefix, _read_gitignore(folder / ".gitignore")), *ignores)
        if not children and inherited is None:
            result.empty_folders.append((prefix, folder))
        is_required = self._policy.is_required
        for child, path in sorted(children.items()):
            name = prefix + child
            reason = self.reason(name, generated.get(child), () if inherited else ignores) or inherited
            if child.endswith("/"):
                self.visit_folder(result, path, name, reason, ignores)
            elif reason is not None and (is_lock_file(name) or not (is_required and is_required(name))):
                result.excluded.append(Excluded(name, path, reason))
            elif _is_link(path):
                result.rejected.append(
                    InvalidFileError(_("Links and shortcuts are not supported."), location=name)
                )
            else:
                result.files.append((name, path))

    def _list(self, folder: Path, prefix: str) -> dict[str, Path]:
        children = {}
        with os.scandir(folder) as entries:
            for entry in entries:
                self._entries += 1
                if self._entries > MAX_ENTRIES or prefix.count("/") > MAX_DEPTH:
                    raise InvalidInputError(
                        _("The folder has more than {limit} files or is nested too deeply.").format(
                            limit=format_integer(MAX_ENTRIES)
                        ),
                        hint=_("Select only the files that you need."),
                    )
                if not is_os_metadata(entry.name):
                    path = folder / entry.name
                    is_folder = entry.is_dir(follow_symlinks=False) and not _is_link(path)
                    children[entry.name + "/" * is_folder] = path
        return children


def _is_link(path: Path) -> bool:
    try:
        return is_link(path)
    except OSError:  # deleted meanwhile: reading it reports that, and its siblings are still listed
        return False


def _read_gitignore(path: Path) -> GitIgnoreSpec:
    """Parse a .gitignore file. As in Git, an unreadable file and invalid patterns are ignored."""
    lines = []
    with contextlib.suppress(OSError):
        if path.is_file() and path.stat().st_size <= _GITIGNORE_BYTES:
            lines = path.read_text("utf-8-sig", "replace").splitlines()
    spec = GitIgnoreSpec([])
    for line in lines:
        # "logs/**" matches what is inside the folder only; pathspec would also match "logs/" itself.
        pattern = f"{line}/*" if line.endswith("/**") else line
        with contextlib.suppress(ValueError, re.error):
            spec += GitIgnoreSpec.from_lines([pattern])
    return spec
