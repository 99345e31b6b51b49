"""Files that a person points at, in a folder or in a zip: listed first, with what is wrong with any of them.

A zip is somebody else's data. Its names are only looked at, never used as paths; what it says of sizes is
checked against what comes out; its list is refused before it is read where it is longer than any class needs.
"""

import contextlib
import re
import stat
import unicodedata
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import IO

from lms_desktop.client.errors import BadFile
from lms_desktop.client.files.generated import is_os_metadata
from lms_desktop.school import limits
from lms_desktop.translation import _, decimal

MAX_FILES = 200_000
MAX_LIST_BYTES = 32 * 1024 * 1024  # of a zip's list of files
MAX_TOTAL_BYTES = 4_000_000_000
_PIECE = 1024 * 1024
_END = b"PK\x05\x06"
_END_BYTES = 22
_END64_BYTES = 56
_LOCATOR = b"PK\x06\x07"
_LOCATOR_BYTES = 20
_MAX_COMMENT = 65_535
_UTF8_NAME = 0x800
_LOCKED = 0x1
_JUNCTION = 0xA0000003  # IO_REPARSE_TAG_MOUNT_POINT


@dataclass(frozen=True, slots=True)
class FoundFile:
    """One file: its name with the folders above it, its stated size, and why it cannot be used, if so."""

    name: str
    size: int
    problem: str
    too_large: bool
    place: Path | zipfile.ZipInfo


class Folder:
    """The files of a folder and the folders in it; links are not followed."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def entries(self) -> tuple[FoundFile, ...]:
        """Every file, by name. Raises BadFile."""
        found: list[FoundFile] = []
        try:
            for path in self._files(self.path):
                if len(found) == MAX_FILES:
                    raise _too_many(self.path.name)
                name = path.relative_to(self.path).as_posix()
                problem = ""
                if is_link(path):
                    problem = _("It is a link to another place.")
                elif not path.is_file():  # to open a pipe would wait for who writes into it
                    problem = _("This is no file.")
                found.append(_entry(name, path.lstat().st_size, problem, path))
        except OSError as error:
            raise _unreadable(self.path, error) from error
        return tuple(sorted(found, key=lambda entry: entry.name))

    def _files(self, folder: Path) -> Iterator[Path]:
        waiting = [folder]
        while waiting:
            for path in sorted(waiting.pop().iterdir()):
                if is_os_metadata(path.name):
                    continue
                if not is_link(path) and path.is_dir():
                    waiting.append(path)
                else:
                    yield path

    def extract(self, entry: FoundFile, to: Path) -> None:
        """Copy a file to `to`, at most as much as may be handed in. Raises BadFile."""
        assert isinstance(entry.place, Path)
        try:
            with entry.place.open("rb") as source, to.open("xb") as target:
                _copy(source, target, entry)
        except (OSError, ValueError) as error:
            raise BadFile(
                _("The file cannot be read, or it was changed just now."),
                where=entry.name,
                next_step=_("Close it in other programs, then choose the folder again."),
            ) from error

    def close(self) -> None:
        """Nothing is held open."""


class Archive:
    """The files of a zip. Raises BadFile where the whole cannot be used."""

    def __init__(self, path: Path) -> None:
        self._path = path
        try:
            _check_list(path)
            self._zip = zipfile.ZipFile(path)
        except (OSError, zipfile.BadZipFile, NotImplementedError, ValueError) as error:
            raise _unreadable(path, error) from error

    def entries(self) -> tuple[FoundFile, ...]:
        """Every file, by name. Raises BadFile."""
        found = []
        total = 0
        for info in self._zip.infolist():
            name = packed_name(info)
            if not is_packed_file(name):
                continue
            entry = _entry(name, info.file_size, _problem(info, name), info)
            total += 0 if entry.too_large else entry.size
            found.append(entry)
        if len(found) > MAX_FILES:
            raise _too_many(self._path.name)
        if total > MAX_TOTAL_BYTES:
            raise BadFile(
                _("Unpacked, the zip would take {size} GB.").format(size=decimal(total / 1e9)),
                where=self._path.name,
                next_step=_("Split it, and return one part at a time."),
            )
        return tuple(sorted(found, key=lambda entry: entry.name))

    def extract(self, entry: FoundFile, to: Path) -> None:
        """Unpack a file to `to`, never more of it than the zip says. Raises BadFile."""
        assert isinstance(entry.place, zipfile.ZipInfo)
        try:
            with self._zip.open(entry.place) as source, to.open("xb") as target:
                _copy(source, target, entry)
        except (OSError, zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError) as error:
            raise BadFile(
                _("The zip is damaged here: this file does not come out as the zip says."),
                where=entry.name,
                next_step=_("Make the zip again."),
            ) from error

    def close(self) -> None:
        """Close the file."""
        self._zip.close()


def is_link(path: Path) -> bool:
    """Whether it leads elsewhere; on Windows also by a junction, as "My Music" in Documents does."""
    return path.is_symlink() or getattr(path.lstat(), "st_reparse_tag", 0) == _JUNCTION


def open_source(path: Path) -> Folder | Archive:
    """The folder or the zip at `path`. Raises BadFile."""
    return Folder(path) if path.is_dir() else Archive(path)


def _entry(name: str, size: int, problem: str, place: Path | zipfile.ZipInfo) -> FoundFile:
    too_large = size > limits.FILE_BYTES
    if too_large and not problem:
        problem = _("It has {size} MB, more than the limit of {limit} MB.").format(
            size=f"{size / 1e6:.0f}", limit=f"{limits.FILE_BYTES / 1e6:.0f}"
        )
    return FoundFile(name, size, problem, too_large, place)


def _check_list(path: Path) -> None:
    """Refuse a zip whose list of files is longer than a class: Python would read all of it into memory."""
    with path.open("rb") as file:
        size = file.seek(0, 2)
        file.seek(max(size - _END_BYTES - _MAX_COMMENT - _LOCATOR_BYTES - _END64_BYTES, 0))
        tail = file.read()
    end = tail.rfind(_END)
    if end < 0 or len(tail) - end < _END_BYTES:
        raise zipfile.BadZipFile("no end of the list of files")
    stated = [_number(tail, end + 10, 2), _number(tail, end + 12, 4)]
    if end >= _LOCATOR_BYTES + _END64_BYTES and tail.startswith(_LOCATOR, end - _LOCATOR_BYTES):
        end64 = end - _LOCATOR_BYTES - _END64_BYTES  # where Python looks for the larger numbers
        stated += [_number(tail, end64 + 32, 8), _number(tail, end64 + 40, 8)]
    files, list_bytes = max(stated[::2]), max(stated[1::2])
    if files > MAX_FILES or list_bytes > MAX_LIST_BYTES:
        raise _too_many(path.name)


def _number(raw: bytes, start: int, size: int) -> int:
    return int.from_bytes(raw[start : start + size], "little")


def packed_name(info: zipfile.ZipInfo) -> str:
    """Return an entry's name with forward slashes, in NFC. A folder's name ends in a slash.

    Many programs write UTF-8 without setting its flag, Windows PowerShell 5 separates with backslashes,
    bsdtar prefixes "./" and macOS decomposes accents.
    """
    name = info.filename
    if not info.flag_bits & _UTF8_NAME:
        with contextlib.suppress(UnicodeError):
            name = name.encode("cp437").decode("utf-8")
    name = re.sub(r"/(\.?/)+", "/", name.replace("\\", "/")).removeprefix("./")
    return unicodedata.normalize("NFC", name)


def is_packed_file(name: str) -> bool:
    """Whether a `packed_name` is that of a file, rather than a folder or operating system metadata."""
    return bool(name) and not name.endswith("/") and not is_os_metadata(name)


def _problem(info: zipfile.ZipInfo, name: str) -> str:
    windows = PureWindowsPath(name)
    if windows.is_absolute() or windows.drive or windows.root or PurePosixPath(name).is_absolute():
        return _("Its name is an absolute path.")
    if ".." in windows.parts:
        return _("Its name leads out of the zip.")
    if stat.S_ISLNK(info.external_attr >> 16):
        return _("It is a link to another place.")
    if info.flag_bits & _LOCKED:
        return _("It is locked with a password.")
    if info.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        return _("It is packed in a way that is not supported.")
    return ""


def _copy(source: IO[bytes], target: IO[bytes], entry: FoundFile) -> None:
    left = min(entry.size, limits.FILE_BYTES)
    while piece := source.read(min(_PIECE, left + 1)):
        left -= len(piece)
        if left < 0:
            raise ValueError("more comes out than was stated")
        target.write(piece)


def _too_many(where: str) -> BadFile:
    return BadFile(
        _("It holds more than {limit} files.").format(limit=MAX_FILES),
        where=where,
        next_step=_("Choose only the files of this assignment."),
    )


def _unreadable(path: Path, error: Exception) -> BadFile:
    if isinstance(error, OSError):
        what = _("The file cannot be read: {reason}.").format(reason=error.strerror or error)
        return BadFile(what, where=path.name, next_step=_("Check that it is still there."))
    return BadFile(
        _("This is not a zip, or it is damaged."),
        where=path.name,
        next_step=_("Choose a folder, or make the zip again."),
    )
