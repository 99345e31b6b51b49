"""Decide where a chosen file or folder belongs among the files that a submission already has.

A file's name must not depend on whether the student chose it alone, with its folder or with a parent folder.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from lms_desktop.client.files.file_names import fold_name, portable_paths, summarize_names
from lms_desktop.client.files.folder_scan import Scan

_COPY_MARK = re.compile(r"(\s*\(\d+\)|[ _-]+(copy|copie|final|new|fixed|v\d+)( \d+)?)+\Z")


@dataclass(frozen=True, slots=True)
class FileDestination:
    """One possible place for a chosen file or folder.

    Attributes:
        name: Its path in the submission.
        replaces: The existing file or folder that it updates, for display; "" if it is new.
        old_root: Set if a folder encloses existing files: `old_root + x` replaces the existing file `x`.
    """

    name: str
    replaces: str = ""
    old_root: str = ""


@dataclass(frozen=True, slots=True)
class Ambiguity:
    """A chosen path with several possible places. The last option adds it under its own name."""

    path: Path
    options: tuple[FileDestination, ...]


class ExistingFiles:
    """An index of a submission's files, for deciding where newly chosen files belong among them."""

    def __init__(self, names: Sequence[str], submitted: Sequence[str], required: Sequence[str]) -> None:
        """Index the files.

        Args:
            names: The existing files.
            submitted: The previous version. Only its files are replaced on the evidence of a base name alone.
            required: Names that the assignment asks for; a file chosen alone keeps the folders they mention.
        """
        self._files = {fold_name(name): name for name in names}
        self._submitted = set(submitted)
        self._required = {fold_name(name) for name in required}
        self._folders = {
            fold_name(name[: slash.start()]): name[: slash.start()]
            for name in names
            for slash in re.finditer("/", name)
        }
        self._by_suffix = defaultdict(list)
        for name in names:
            for suffix in _suffixes(name):
                self._by_suffix[fold_name(suffix)].append(name)

    def place(self, chosen: Scan) -> tuple[FileDestination, ...]:
        """Return the possible places: exactly one unless the student must be asked."""
        (path,) = portable_paths([chosen.root.absolute().as_posix()])
        if chosen.is_folder:
            return self._place_folder(path, portable_paths([name for name, _path in chosen.files]))
        return self._place_file(path)

    def _place_file(self, path: str) -> tuple[FileDestination, ...]:
        own = PurePosixPath(path)
        name = self._within_known_folder(path)
        if name is not None and fold_name(name) in self._files:
            return (FileDestination(name),)
        if name is not None and fold_name(own.name) in self._files:  # the folder's name may be a coincidence
            return _options([self._files[fold_name(own.name)]], name)
        if name is None:
            name = next(
                (suffix for suffix in _suffixes(path) if fold_name(suffix) in self._required), own.name
            )
            matches = next(filter(None, (self._by_suffix.get(fold_name(s)) for s in _suffixes(path))), [])
            matches = [match for match in matches if fold_name(match).endswith(fold_name(name))]
            if len(matches) == 1 and matches[0] in self._submitted and not _are_numbered(path, matches[0]):
                return (FileDestination(matches[0]),)
            if matches:
                return _options(matches, name)
        original = fold_name(_without_copy_mark(own.stem) + own.suffix)
        return _options(self._by_suffix.get(original, []) if original != fold_name(own.name) else [], name)

    def _place_folder(self, path: str, files: Sequence[str]) -> tuple[FileDestination, ...]:
        own = PurePosixPath(path).name
        enclosing: dict[str, list[str]] = defaultdict(list)
        similar: Counter[str] = Counter()
        for file in files:
            for suffix in _suffixes(file):
                if fold_name(suffix) in self._files:
                    enclosing[file.removesuffix(suffix)].append(suffix)
            for match in self._by_suffix.get(fold_name(file.partition("/")[2]), ()):
                similar["/".join(match.split("/")[: -file.count("/")])] += 1
        old_root = max(enclosing, key=lambda root: (len(enclosing[root]), -len(root)), default="")
        enclosed = enclosing[old_root]
        outer = [FileDestination(own, summarize_names(enclosed), old_root)] if old_root else []
        if outer and len(enclosed) == len(self._files):
            return tuple(outer)
        name = self._within_known_folder(path)
        if name is not None:
            return (*(outer if len(enclosed) > similar[name] else ()), FileDestination(name))
        folders = [folder for folder, _count in similar.most_common() if folder]
        same = [f for f in folders if _without_copy_mark(PurePosixPath(f).name) == _without_copy_mark(own)]
        if len(same) == 1 and self._submitted:
            return (FileDestination(same[0]),)
        return (*outer, *_options(folders, own))

    def _within_known_folder(self, path: str) -> str | None:
        """Return the name in the submission for a local path, if the path contains one of its folders.

        For example, "home/mia/src/new.py" becomes "src/new.py" if the submission has "src". Otherwise return
        None.
        """
        best = None
        best_depth = 0
        for suffix in reversed(_suffixes(path)):
            parts = suffix.split("/")
            for depth in range(len(parts), best_depth, -1):
                key = fold_name("/".join(parts[:depth]))
                known = self._folders.get(key) or (self._files.get(key) if depth > 1 else None)
                if known is not None:
                    best = "/".join([known, *parts[depth:]])
                    best_depth = depth
                    break
        return best


def _options(matches: Sequence[str], own: str) -> tuple[FileDestination, ...]:
    others = [FileDestination(match, match) for match in matches if fold_name(match) != fold_name(own)]
    return (*others, FileDestination(own, own if len(others) < len(matches) else ""))


def _suffixes(path: str) -> list[str]:
    """Return every trailing part of a path. For "a/b/c", these are "a/b/c", "b/c" and "c"."""
    parts = path.split("/")
    return ["/".join(parts[start:]) for start in range(len(parts))]


def _without_copy_mark(stem: str) -> str:
    return _COPY_MARK.sub("", fold_name(stem))


def _are_numbered(first: str, second: str) -> bool:
    """Return whether two files are in numbered folders such as task1 and task2, or partA and partB."""
    first_folder, second_folder = (fold_name(PurePosixPath(path).parent.name) for path in (first, second))
    return (
        bool(second_folder)
        and first_folder != second_folder
        and re.sub(r"\d+|.\Z", "", first_folder) == re.sub(r"\d+|.\Z", "", second_folder)
    )
