"""Reads tests and programs from disk."""

import os
import posixpath
import re
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import IO

from lms_desktop.assessment.code_tests import MAX_SUITE_BYTES, MAX_TESTS, is_safe_path
from lms_desktop.documents.archives import central_directory_size, is_os_metadata, zip_entry_name
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.sandbox.github_classroom import CLASSROOM_PATHS
from lms_desktop.sandbox.importer import ImportedTests, recognize_tests
from lms_desktop.sandbox.process import MAX_PROGRAM_BYTES, ProgramFiles
from lms_desktop.system import filesystem

_Entry = tuple[str, Callable[[], IO[bytes]]]
_READ_ERRORS = (OSError, EOFError, RuntimeError, ValueError, zipfile.BadZipFile, zlib.error)
_MAX_ZIP_DIRECTORY_BYTES = 4 << 20
_PAIR_SUFFIXES = (".in", ".out", ".ans")
_SKIPPED_FOLDERS = {"__MACOSX", "__pycache__", "node_modules", "venv"}


class ProgramFilesError(UserFacingError):
    """A test or program cannot be read, or is too large."""


def check_program_size(size: int) -> None:
    """Raise `ProgramFilesError` if this many bytes are too much to copy for every test."""
    if size > MAX_PROGRAM_BYTES:
        hint = _("The limit is {size} MB.").format(size=MAX_PROGRAM_BYTES >> 20)
        raise ProgramFilesError(_("The files are too large to run here."), hint=hint)


def read_program(folder: Path) -> ProgramFiles:
    """Read a folder, except links, hidden folders and environments. Raises `ProgramFilesError`."""
    files = {}
    size = 0
    for name, path in _walk(folder):
        if not path.is_symlink() and filesystem.may_be_file(path):
            data = files[name] = _read(path)
            check_program_size(size := size + len(data))
    return files


def suite_size_error() -> ProgramFilesError:
    """Return the error for tests that exceed the limits."""
    hint = _("Use at most {count} tests and files, and {size} MB.")
    return ProgramFilesError(
        _("The tests are too large."), hint=hint.format(count=MAX_TESTS, size=MAX_SUITE_BYTES >> 20)
    )


def read_tests(paths: Sequence[Path], script: str = "main.py") -> ImportedTests:
    """Import one folder, one ZIP archive or any files. A file that cannot be used is skipped with a reason.

    Raises:
        ProgramFilesError: The folder or archive cannot be read, or holds too much.
    """
    files = {}
    skipped = {}
    size = 0
    for count, (name, open_file) in enumerate(_entries(paths)):
        if count > 2 * MAX_TESTS:
            raise suite_size_error()
        if is_os_metadata(name) or name.endswith(".pyc"):
            skipped[name] = _("The tests do not use it.")
        elif not is_safe_path(name):
            skipped[name.encode(errors="replace").decode()] = _("Its path is not allowed. Rename or move it.")
        else:
            try:
                with open_file() as file:
                    data = file.read(MAX_SUITE_BYTES + 1)
            except _READ_ERRORS:
                skipped[name] = _("The file cannot be read.")
                continue
            if len(data) > MAX_SUITE_BYTES:
                skipped[name] = _("The limit is {size} MB.").format(size=MAX_SUITE_BYTES >> 20)
            elif (size := size + len(data)) > MAX_SUITE_BYTES:
                raise suite_size_error()
            else:
                files[name] = data
    for name in list(files):
        stem, suffix = posixpath.splitext(name)
        if suffix in _PAIR_SUFFIXES and f"{stem}.in" in skipped:
            del files[name]
            skipped[name] = _("Its input was skipped.")
    imported = recognize_tests(_choose_root(files, paths[0]), script)
    imported.skipped |= skipped
    return imported


def _choose_root(files: dict[str, bytes], source: Path) -> dict[str, bytes]:
    """Return the test files, with or without their enclosing folder at the start of their paths.

    The folder is kept only if the tests refer to it by name, or look for files in its parent.
    """
    folder = source.resolve().name if source.is_dir() else ""
    tops = {name.partition("/")[0] for name in files}
    if not folder and len(tops) == 1 and not tops & files.keys():  # an archive of one folder
        folder = tops.pop()
        files = {name.partition("/")[2]: data for name, data in files.items()}
    if not is_safe_path(folder) or any(re.match(rf"{re.escape(folder)}(/|\.py)", name) for name in files):
        return files
    outside = r"""\.parent\.parent|parents\[1\]|dirname\((os\.path\.)?dirname|["']/?\.\.["'/]|from \.\."""
    own = "|".join({re.escape(re.split(r"[./]", name)[0] or name) for name in files})
    by_name = rf"""\b{re.escape(folder)}(\.|/| import |["'], *["'])({own})\b"""
    sources = (
        data.decode(errors="replace") for name, data in files.items() if re.fullmatch(r"[^/]*\.py", name)
    )
    if any(re.search(f"{outside}|{by_name}", text) for text in sources):
        return {f"{folder}/{name}": data for name, data in files.items()}
    return files


def _entries(paths: Sequence[Path]) -> Iterator[_Entry]:
    first = paths[0]
    if first.is_dir():
        yield from ((name, partial(_open_inside, first, path)) for name, path in _walk(first))
        for name in CLASSROOM_PATHS:  # in a hidden folder, which the walk skips
            if filesystem.may_be_file(first / name):
                yield name, partial(_open_inside, first, first / name)
    elif len(paths) == 1 and first.suffix.lower() == ".zip":
        yield from _zip_entries(first)
    else:
        halves = (path for path in paths if path.suffix in _PAIR_SUFFIXES)
        others = (path.with_suffix(suffix) for path in halves for suffix in _PAIR_SUFFIXES)
        for path in {*paths, *filter(Path.exists, others)}:
            yield path.name, partial(_open_inside, path.resolve().parent, path)


def _zip_entries(path: Path) -> Iterator[_Entry]:
    def open_entry(info: zipfile.ZipInfo) -> IO[bytes]:
        if info.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            raise ValueError("only these methods are read in bounded memory")
        return archive.open(info)

    try:
        if central_directory_size(path)[1] > _MAX_ZIP_DIRECTORY_BYTES:
            raise suite_size_error()
        archive = zipfile.ZipFile(path)
    except _READ_ERRORS as error:
        message = _("The archive is damaged or incomplete.")
        hint = _("Download or create it again.")
        raise ProgramFilesError(message, location=path.name, hint=hint) from error
    with archive:
        for info in archive.infolist():
            *folders, file = (name := zip_entry_name(info)).split("/")
            is_classroom_file = name in CLASSROOM_PATHS or name.partition("/")[2] in CLASSROOM_PATHS
            if is_classroom_file or (file and not any(map(_is_skipped_folder, folders))):
                yield name, partial(open_entry, info)


def _open_inside(folder: Path, path: Path) -> IO[bytes]:
    if not (path.is_file() and path.resolve().is_relative_to(folder.resolve())):
        raise OSError("not a regular file in the folder")
    return path.open("rb")


def _is_skipped_folder(name: str) -> bool:
    return name in _SKIPPED_FOLDERS or (name.startswith(".") and name != "..")


def _walk(folder: Path) -> Iterator[tuple[str, Path]]:
    """Yield files and links with their relative names."""

    def fail(error: OSError) -> None:
        raise _unreadable(error.filename) from error

    for parent, folders, names in os.walk(folder, onerror=fail):
        folders[:] = [name for name in folders if not _is_skipped_folder(name)]
        for name in names + [name for name in folders if Path(parent, name).is_symlink()]:
            yield (path := Path(parent, name)).relative_to(folder).as_posix(), path


def _unreadable(path: Path | str) -> ProgramFilesError:
    hint = _("Check that it exists and that you may open it.")
    return ProgramFilesError(_("The file cannot be read."), location=str(path), hint=hint)


def _read(path: Path) -> bytes:
    try:
        check_program_size(path.stat().st_size)
        return path.read_bytes()
    except OSError as error:
        raise _unreadable(path) from error
