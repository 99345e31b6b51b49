"""Gives readers the files of a ZIP archive, a tar archive or a folder. All of their I/O is here.

Archives are unpacked in one pass, since a compressed tar has no index. The unpacked files are numbered, so a
name in an archive never reaches the file system.
"""

import gzip
import os
import re
import shutil
import struct
import tarfile
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import IO, Final
from unicodedata import normalize

from lms_desktop.documents.archives import DECOMPRESSION_ERRORS, is_file_entry, is_os_metadata, zip_entry_name
from lms_desktop.i18n import _, format_integer
from lms_desktop.import_export.courses.formats import find_formats, refuse_known_file
from lms_desktop.import_export.courses.model import CourseFileError
from lms_desktop.school.limits import MAX_UPLOAD_BYTES

MAX_PACKAGE_BYTES: Final = 10_000_000_000
"""The largest total size of an archive's files after unpacking."""
MAX_PACKAGE_FILES: Final = 100_000
_DISK_RESERVE: Final = 500_000_000
_BLOCK: Final = 1 << 20
_LOCAL_HEADER: Final = struct.Struct("<4s2xHH8xI4xHH")  # PKWARE APPNOTE 4.3.7
_HAS_DESCRIPTOR: Final = 8
ARCHIVE_ERRORS: Final[tuple[type[Exception], ...]] = (
    zipfile.BadZipFile,
    tarfile.TarError,
    gzip.BadGzipFile,
    *DECOMPRESSION_ERRORS,
    struct.error,
    EOFError,
    RuntimeError,
    ValueError,
)


class Package:
    """The files of an export, by relative POSIX path in NFC.

    Attributes:
        rejected: Why a file that the export has is not in `paths`.
        is_truncated: The archive is damaged or cut off, so it may have had files that are in neither `paths`
            nor `rejected`.
    """

    def __init__(self, source: Path, scratch: Path, max_bytes: int = MAX_PACKAGE_BYTES) -> None:
        """List a folder, or unpack an archive into the empty folder `scratch`.

        Raises:
            CourseFileError: `source` is neither a folder nor a readable archive, or is too large.
            OSError: It cannot be read, or `scratch` cannot be written.
        """
        self.title = source.name if source.is_dir() else source.stem
        self.paths: dict[str, Path] = {}
        self.rejected: dict[str, str] = {}
        self.is_truncated = False
        self._scratch = scratch
        self._numbers = count()
        self._max_bytes = self._bytes_left = max_bytes
        if source.is_dir():
            self._list(source)
        else:
            refuse_known_file(source)
            self._unpack(source)
        self._remove_wrapper(is_archive=not source.is_dir())

    def __contains__(self, name: str) -> bool:
        return name in self.paths

    def problem(self, name: str) -> str:
        """Return why a file is unavailable, or ""."""
        return "" if name in self else self.rejected.get(name, _("It is missing from the export."))

    def size(self, name: str) -> int:
        return self.paths[name].stat().st_size

    def read(self, name: str, size: int = -1) -> bytes:
        """Return a file, or its first `size` bytes. Raises `CourseFileError` if it is unavailable."""
        if problem := self.problem(name):
            raise CourseFileError(problem, location=name)
        with self.paths[name].open("rb") as file:
            return file.read(size)

    def store(self, blocks: Iterable[bytes]) -> Path | None:
        """Write a scratch file. Returns None if it would exceed the size limit of an upload."""
        path = self._scratch / str(next(self._numbers))
        with path.open("wb") as file:
            for block in blocks:
                self._bytes_left -= len(block)
                if self._bytes_left < 0:
                    raise self._too_large()
                if shutil.disk_usage(self._scratch).free < _DISK_RESERVE:
                    raise CourseFileError(
                        _("There is not enough disk space to unpack the course."),
                        hint=_("Free up some disk space."),
                    )
                file.write(block)
                if file.tell() > MAX_UPLOAD_BYTES:
                    file.truncate(0)
                    return None
        return path

    def _too_large(self) -> CourseFileError:
        return CourseFileError(
            _("The course has more than {size} GB or {count} files.").format(
                size=self._max_bytes // 10**9, count=format_integer(MAX_PACKAGE_FILES)
            ),
            hint=_("Export it in parts, or without its largest videos."),
        )

    def _add(self, name: str, path_or_problem: Path | str) -> None:
        if len(self.paths) + len(self.rejected) >= MAX_PACKAGE_FILES:
            raise self._too_large()
        name = normalize("NFC", name.encode(errors="replace").decode())
        if isinstance(path_or_problem, Path):
            self.paths[name] = path_or_problem
        else:
            self.rejected[name] = path_or_problem

    def _list(self, folder: Path, prefix: str = "") -> None:
        for path in sorted(folder.iterdir()):
            name = prefix + path.name
            if is_os_metadata(name) or path == self._scratch:
                continue
            try:
                if path.is_symlink() or not (path.is_dir() or path.is_file()):
                    self._add(name, _("Links and shortcuts are not supported."))
                elif path.is_file():
                    with path.open("rb") as file:
                        if path.stat().st_size > MAX_UPLOAD_BYTES:
                            self._add(name, _oversized())
                        elif str(path).isprintable():
                            self._add(name, path)
                        else:  # The model cannot hold a path in a legacy encoding.
                            self._unpack_file(name, iter(partial(file.read, _BLOCK), b""))
                elif path.name.startswith("."):
                    self._add(name, _("Hidden files are not included."))
                else:
                    self._list(path, f"{name}/")
            except OSError:
                self._add(name, _("The file cannot be read."))

    def _unpack(self, source: Path) -> None:
        with source.open("rb") as file:
            is_zip = file.read(2) == b"PK"
            file.seek(0)
            try:
                (self._unpack_zip if is_zip else self._unpack_tar)(file)
            except ARCHIVE_ERRORS:
                self.is_truncated = True
        if not self.paths:
            raise CourseFileError(
                _("The file is damaged, has a password or is not a course export."),
                location=source.name,
                hint=_("Choose a book (.epub), a Moodle backup (.mbz) or a Common Cartridge (.imscc)."),
            )

    def _unpack_file(self, name: str, blocks: Iterable[bytes]) -> None:
        if re.search(r"\A(/|[a-zA-Z]:/)|(\A|/)\.\.(/|\Z)", name):
            self._add(name, _("Its path leads outside the archive."))
        elif is_file_entry(name):
            self._add(name, self.store(blocks) or _oversized())

    def _unpack_tar(self, file: IO[bytes]) -> None:
        with tarfile.open(fileobj=file) as archive:
            for member in archive:
                name = member.name.removeprefix("./")
                if member.size > MAX_UPLOAD_BYTES:
                    self._add(name, _oversized())
                elif member.isfile() and (content := archive.extractfile(member)):
                    self._unpack_file(name, iter(partial(content.read, _BLOCK), b""))
                elif not member.isdir():
                    self._add(name, _("Links and shortcuts are not supported."))
            archive.fileobj.read(_BLOCK)  # gzip verifies its checksum only at the end, after tar's padding

    def _unpack_zip(self, file: IO[bytes]) -> None:
        archive = None
        with suppress(*ARCHIVE_ERRORS):
            archive = zipfile.ZipFile(file)
        # In a truncated archive, zipfile may find the directory of a nested one, such as a Word document.
        if archive is None or all(info.header_offset for info in archive.infolist()):
            self.is_truncated = True
            self._salvage_zip(file)
            return
        for info in archive.infolist():
            name = zip_entry_name(info)
            if info.file_size > MAX_UPLOAD_BYTES:
                self._add(name, _oversized())
                continue
            try:
                with archive.open(info) as content:
                    self._unpack_file(name, iter(partial(content.read, _BLOCK), b""))
            except ARCHIVE_ERRORS:
                self._add(name, _("It is damaged or has a password."))

    def _salvage_zip(self, file: IO[bytes]) -> None:
        """Unpack a ZIP without a central directory from its local headers, up to the first damaged entry."""
        file.seek(0)
        while True:
            magic, flags, method, size, *lengths = _LOCAL_HEADER.unpack(file.read(_LOCAL_HEADER.size))
            if magic != b"PK\3\4" or flags & 1 or method not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                return
            name = zip_entry_name(zipfile.ZipInfo(file.read(lengths[0]).decode("cp437")))
            file.seek(lengths[1], os.SEEK_CUR)
            blocks = _inflate(file) if method else _read_exactly(file, size)
            self._unpack_file(name, blocks)
            for _unused in blocks:
                pass
            if flags & _HAS_DESCRIPTOR:  # of 12 to 24 bytes
                file.seek(file.tell() + file.read(28).index(b"PK\3\4"))

    def _remove_wrapper(self, *, is_archive: bool) -> None:
        """Strip the top-level folder from all paths, if it only wraps the export."""
        roots = {name.partition("/")[0] + "/" for name in self.paths}
        if len(roots) != 1:
            return
        if (is_archive and min(roots) == f"{self.title}/") or min(roots) in find_formats(self.paths):
            self.paths = {name.removeprefix(min(roots)): path for name, path in self.paths.items()}
            self.rejected = {name.removeprefix(min(roots)): why for name, why in self.rejected.items()}


def _oversized() -> str:
    return _("It is larger than {size} MB. Compress or split it, then add it.").format(
        size=MAX_UPLOAD_BYTES // 1_000_000
    )


def _read_exactly(file: IO[bytes], size: int) -> Iterator[bytes]:
    while size:
        if not (block := file.read(min(size, _BLOCK))):
            raise EOFError
        size -= len(block)
        yield block


def _inflate(file: IO[bytes]) -> Iterator[bytes]:
    """Yield the content of a DEFLATE stream, and leave the file positioned at its end."""
    inflater = zlib.decompressobj(-zlib.MAX_WBITS)
    while not inflater.eof:
        if not (data := inflater.unconsumed_tail or file.read(1 << 16)):
            raise EOFError
        yield inflater.decompress(data, _BLOCK)
    file.seek(-len(inflater.unused_data), os.SEEK_CUR)
