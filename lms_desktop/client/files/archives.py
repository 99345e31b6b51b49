"""List and extract the files of a folder or ZIP archive through a common interface.

Archives are untrusted. Entry names are never used as paths, extraction stops at the declared size, and an
oversized central directory is rejected before it is parsed.
"""

import hashlib
import io
import stat
import struct
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import IO, NamedTuple

from lms_desktop.client.errors import InvalidFileError
from lms_desktop.documents.archives import (
    central_directory_size,
    is_file_entry,
    is_os_metadata,
    zip_entry_name,
)
from lms_desktop.i18n import _, format_decimal
from lms_desktop.school import limits
from lms_desktop.trust.receipts import FileEntry

MAX_FILES = 200_000
MAX_DIRECTORY_BYTES = 32 * 1024 * 1024  # ZIP central directory
MAX_TOTAL_BYTES = 4_000_000_000
_CHUNK_BYTES = 1024 * 1024
_ENCRYPTED = 0x1
_CENTRAL_HEADER = b"PK\x01\x02"
_LOCAL_HEADER = struct.Struct("<26xHH")  # ends with the lengths of the name and of the extra field
_JUNCTION = 0xA0000003  # IO_REPARSE_TAG_MOUNT_POINT


@dataclass(frozen=True, slots=True)
class SourceEntry:
    """A file in a folder or archive.

    Attributes:
        name: Relative path with forward slashes.
        size: Declared size in bytes.
        problem: User-facing reason why the file cannot be used, or "".
    """

    name: str
    size: int
    problem: str
    too_large: bool
    source: Path | zipfile.ZipInfo


class FolderSource:
    """The files in a folder tree. Links are not followed."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def entries(self) -> tuple[SourceEntry, ...]:
        """Return all files, sorted by name.

        Raises `InvalidFileError` if the folder is unreadable or too large.
        """
        entries: list[SourceEntry] = []
        try:
            for path in self._files(self.path):
                if len(entries) == MAX_FILES:
                    raise _too_many_files_error(self.path.name)
                name = path.relative_to(self.path).as_posix()
                problem = ""
                if is_link(path):
                    problem = _("Links and shortcuts are not supported.")
                elif not path.is_file():  # opening a FIFO would block
                    problem = _("This is not a regular file.")
                entries.append(_make_entry(name, path.lstat().st_size, problem, path))
        except OSError as error:
            raise _unreadable_error(self.path, error) from error
        return tuple(sorted(entries, key=lambda entry: entry.name))

    def _files(self, folder: Path) -> Iterator[Path]:
        stack = [folder]
        while stack:
            for path in sorted(stack.pop().iterdir()):
                if is_os_metadata(path.name):
                    continue
                if not is_link(path) and path.is_dir():
                    stack.append(path)
                else:
                    yield path

    def extract(self, entry: SourceEntry, destination: Path) -> None:
        """Copy an entry to a new file.

        Raises `InvalidFileError` if it is unreadable or larger than listed.
        """
        assert isinstance(entry.source, Path)
        try:
            with entry.source.open("rb") as source, destination.open("xb") as target:
                _copy(source, target, entry)
        except (OSError, ValueError) as error:
            raise InvalidFileError(
                _("The file cannot be read or has just been modified."),
                location=entry.name,
                hint=_("Close it in other programs, then choose the folder again."),
            ) from error

    def close(self) -> None:
        """Do nothing. Present for symmetry with `ZipSource`."""


class ZipSource:
    """The files in a ZIP archive. The constructor raises `InvalidFileError` if it is corrupt or too large."""

    def __init__(self, path: Path) -> None:
        self._path = path
        try:
            _check_central_directory(path)
            self._zip = zipfile.ZipFile(path)
        except (OSError, zipfile.BadZipFile, NotImplementedError, ValueError) as error:
            raise _unreadable_error(path, error) from error

    def entries(self) -> tuple[SourceEntry, ...]:
        """Return all files, sorted by name.

        Raises `InvalidFileError` if the count or total size is over the limit.
        """
        entries = []
        total = 0
        for info in self._zip.infolist():
            name = zip_entry_name(info)
            if not is_file_entry(name):
                continue
            entry = _make_entry(name, info.file_size, _find_problem(info, name), info)
            total += 0 if entry.too_large else entry.size
            entries.append(entry)
        if len(entries) > MAX_FILES:
            raise _too_many_files_error(self._path.name)
        if total > MAX_TOTAL_BYTES:
            raise InvalidFileError(
                _("The ZIP file is too large ({size} GB when extracted).").format(
                    size=format_decimal(total / 1e9)
                ),
                location=self._path.name,
                hint=_("Split it into smaller files and upload them one at a time."),
            )
        return tuple(sorted(entries, key=lambda entry: entry.name))

    def extract(self, entry: SourceEntry, destination: Path) -> None:
        """Extract an entry to a new file.

        Raises `InvalidFileError` if it is corrupt or larger than declared.
        """
        assert isinstance(entry.source, zipfile.ZipInfo)
        try:
            with self._zip.open(entry.source) as source, destination.open("xb") as target:
                _copy(source, target, entry)
        except (OSError, zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError) as error:
            raise InvalidFileError(
                _("This file could not be extracted because the ZIP file is damaged."),
                location=entry.name,
                hint=_("Create the ZIP file again."),
            ) from error

    def close(self) -> None:
        """Close the archive."""
        self._zip.close()


class PackedFile(NamedTuple):
    """Locates a file inside a ZIP archive or blob.

    `offset` is where its data starts. `deflated_size` is its compressed size, or 0 if it is not compressed.
    """

    entry: FileEntry
    offset: int
    deflated_size: int


def index_zip(data: bytes, max_files: int, max_bytes: int) -> tuple[list[PackedFile], list[str]]:
    """Hash and locate the members of a ZIP archive, so that each can be read on its own. Blocking.

    Returns:
        The files and the folder names, not yet sanitised. Both are empty if any member is unusable or the
        extracted files would exceed a limit.
    """
    if data.count(_CENTRAL_HEADER) > MAX_FILES:
        return [], []
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            infos = {zip_entry_name(info): info for info in archive.infolist()}
            members = {name: info for name, info in infos.items() if is_file_entry(name)}
            if (
                len(members) > max_files
                or sum(info.file_size for info in members.values()) > max_bytes
                or any(_find_problem(info, name) for name, info in members.items())
            ):
                return [], []
            files = []
            for name, info in members.items():
                with archive.open(info) as member:
                    content = member.read(info.file_size + 1)
                executable = bool(info.external_attr >> 16 & stat.S_IXUSR)
                entry = FileEntry(name, len(content), hashlib.sha256(content).digest(), executable=executable)
                header = _LOCAL_HEADER.size + sum(_LOCAL_HEADER.unpack_from(data, info.header_offset))
                deflated_size = info.compress_size if info.compress_type == zipfile.ZIP_DEFLATED else 0
                files.append(PackedFile(entry, info.header_offset + header, deflated_size))
    except zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError, OverflowError:
        return [], []
    return files, [name for name in infos if name.endswith("/") and not is_os_metadata(name)][:max_files]


def is_link(path: Path) -> bool:
    """Return whether `path` is a symlink or a Windows junction, such as "My Music" in Documents."""
    return path.is_symlink() or getattr(path.lstat(), "st_reparse_tag", 0) == _JUNCTION


def open_source(path: Path) -> FolderSource | ZipSource:
    """Open `path` as a folder or a ZIP archive. Raises `InvalidFileError` if it is neither."""
    return FolderSource(path) if path.is_dir() else ZipSource(path)


def _make_entry(name: str, size: int, problem: str, source: Path | zipfile.ZipInfo) -> SourceEntry:
    too_large = size > limits.MAX_UPLOAD_BYTES
    if too_large and not problem:
        problem = _("The file is {size} MB. The maximum size is {limit} MB.").format(
            size=f"{size / 1e6:.0f}", limit=f"{limits.MAX_UPLOAD_BYTES / 1e6:.0f}"
        )
    return SourceEntry(name, size, problem, too_large, source)


def _check_central_directory(path: Path) -> None:
    """Reject an oversized central directory, which `zipfile` would read into memory."""
    files, directory_bytes = central_directory_size(path)
    if files > MAX_FILES or directory_bytes > MAX_DIRECTORY_BYTES:
        raise _too_many_files_error(path.name)


def _find_problem(info: zipfile.ZipInfo, name: str) -> str:
    windows = PureWindowsPath(name)
    if windows.is_absolute() or windows.drive or windows.root or PurePosixPath(name).is_absolute():
        return _("The file name is an absolute path.")
    if ".." in windows.parts:
        return _("The file path points outside the ZIP file.")
    if stat.S_ISLNK(info.external_attr >> 16):
        return _("Links and shortcuts are not supported.")
    if info.flag_bits & _ENCRYPTED:
        return _("The file is password-protected.")
    if info.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        return _("The compression method is not supported.")
    return ""


def _copy(source: IO[bytes], target: IO[bytes], entry: SourceEntry) -> None:
    remaining = min(entry.size, limits.MAX_UPLOAD_BYTES)
    while chunk := source.read(min(_CHUNK_BYTES, remaining + 1)):
        remaining -= len(chunk)
        if remaining < 0:
            raise ValueError("entry is larger than its declared size")
        target.write(chunk)


def _too_many_files_error(name: str) -> InvalidFileError:
    return InvalidFileError(
        _("Too many files. The maximum is {limit}.").format(limit=MAX_FILES),
        location=name,
        hint=_("Select only the files for this assignment."),
    )


def _unreadable_error(path: Path, error: Exception) -> InvalidFileError:
    if isinstance(error, OSError):
        message = _("The file cannot be read: {reason}.").format(reason=error.strerror or error)
        return InvalidFileError(
            message, location=path.name, hint=_("Check that it has not been moved or deleted.")
        )
    return InvalidFileError(
        _("This is not a valid ZIP file."),
        location=path.name,
        hint=_("Choose a folder or create the ZIP file again."),
    )
