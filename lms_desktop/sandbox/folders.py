"""Reads tests and programs from disk."""

import os
from collections.abc import Iterable
from pathlib import Path

from lms_desktop.assessment.code_tests import CaseKind, CodeTest
from lms_desktop.documents.text.encoding import decode_text
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.sandbox.process import MAX_PROGRAM_BYTES, ProgramFiles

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
    files, size = {}, 0
    for parent, folders, names in os.walk(folder):
        folders[:] = [name for name in folders if name not in _SKIPPED_FOLDERS and not name.startswith(".")]
        for path in (Path(parent, name) for name in names):
            if not path.is_symlink() and path.is_file():
                data = files[path.relative_to(folder).as_posix()] = _read(path)
                check_program_size(size := size + len(data))
    return files


def read_tests(paths: Iterable[Path]) -> list[CodeTest]:
    """Read NAME.in and NAME.out pairs, test_*.py files, and other text files as support files.

    Raises:
        ProgramFilesError: A file is unreadable or not text, or NAME.out is missing.
    """
    cases = []
    for path in sorted({path.with_suffix(".out") if path.suffix == ".in" else path for path in paths}):
        if path.suffix == ".out":
            stdin = read_source(path.with_suffix(".in")) if path.with_suffix(".in").exists() else ""
            cases.append(CodeTest(CaseKind.OUTPUT, path.stem, stdin, read_source(path)))
        elif path.match("test_*.py"):
            cases.append(CodeTest(CaseKind.UNIT, path.name, read_source(path)))
        else:
            cases.append(CodeTest(CaseKind.SUPPORT, path.name, read_source(path), points=0))
    return cases


def read_source(path: Path) -> str:
    """Read a text file in any common encoding. Raises `ProgramFilesError`."""
    text = decode_text(_read(path))
    if text is None:
        raise ProgramFilesError(
            _("This is not a text file."), location=str(path), hint=_("Tests can use only text files.")
        )
    return text


def _read(path: Path) -> bytes:
    try:
        check_program_size(path.stat().st_size)
        return path.read_bytes()
    except OSError as error:
        hint = _("Check that it exists and that you may open it.")
        raise ProgramFilesError(_("The file cannot be read."), location=str(path), hint=hint) from error
