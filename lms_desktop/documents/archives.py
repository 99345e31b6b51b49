"""ZIP parsing that `zipfile` lacks: portable entry names, OS metadata and the central directory's size."""

import contextlib
import re
import unicodedata
import zipfile
import zlib
from fnmatch import translate
from pathlib import Path

from lms_desktop.i18n import _, format_integer

MAX_ZIP_MEMBERS = 100_000
"""For a ZIP file that is opened in memory. `zipfile` lists all members first, which cannot be cancelled."""
_EOCD = b"PK\x05\x06"
_EOCD_BYTES = 22
_EOCD64_BYTES = 56
_LOCATOR = b"PK\x06\x07"
_LOCATOR_BYTES = 20
_MAX_COMMENT = 65_535
_TAIL_BYTES = _EOCD_BYTES + _MAX_COMMENT + _LOCATOR_BYTES + _EOCD64_BYTES
_UTF8_NAME = 0x800
_OS_METADATA_GLOBS = (
    "__MACOSX .DS_Store ._* .AppleDouble .Spotlight-V100 .Trashes .Trash-* .fseventsd .TemporaryItems "
    ".localized Thumbs.db ehthumbs.db desktop.ini $RECYCLE.BIN System?Volume?Information .directory "
    "*:Zone.Identifier"
)
_OS_METADATA = re.compile("|".join(map(translate, _OS_METADATA_GLOBS.split())), re.IGNORECASE)


def _list_decompression_errors() -> tuple[type[Exception], ...]:
    errors: list[type[Exception]] = [zlib.error]
    with contextlib.suppress(ImportError):  # Python can be built without either module.
        from lzma import LZMAError

        errors.append(LZMAError)
    with contextlib.suppress(ImportError):
        from compression.zstd import ZstdError

        errors.append(ZstdError)
    return tuple(errors)


DECOMPRESSION_ERRORS = _list_decompression_errors()
"""What `zipfile` and `tarfile` pass on from damaged data. bzip2 raises OSError."""


def central_directory_size(path: Path) -> tuple[int, int]:
    """Return the declared entry count and size in bytes of a ZIP's central directory, without parsing it.

    Raises:
        zipfile.BadZipFile: The file has no end of central directory record.
    """
    with path.open("rb") as file:
        size = file.seek(0, 2)
        file.seek(max(size - _TAIL_BYTES, 0))
        return _read_directory_size(file.read())


def describe_excess_members(data: bytes) -> str:
    """Return a refusal that names the limit if `data` is a ZIP with too many members, or else ""."""
    with contextlib.suppress(zipfile.BadZipFile):
        if data.startswith(b"PK") and _read_directory_size(data[-_TAIL_BYTES:])[0] > MAX_ZIP_MEMBERS:
            return _("The archive has more than {count} files.").format(count=format_integer(MAX_ZIP_MEMBERS))
    return ""


def _read_directory_size(tail: bytes) -> tuple[int, int]:
    end = tail.rfind(_EOCD)
    if end < 0 or len(tail) - end < _EOCD_BYTES:
        raise zipfile.BadZipFile("end of central directory record not found")
    declared = [_read_uint(tail, end + 10, 2), _read_uint(tail, end + 12, 4)]
    if end >= _LOCATOR_BYTES + _EOCD64_BYTES and tail.startswith(_LOCATOR, end - _LOCATOR_BYTES):
        end64 = end - _LOCATOR_BYTES - _EOCD64_BYTES  # where zipfile expects the ZIP64 record
        declared += [_read_uint(tail, end64 + 32, 8), _read_uint(tail, end64 + 40, 8)]
    return max(declared[::2]), max(declared[1::2])


def _read_uint(raw: bytes, start: int, size: int) -> int:
    return int.from_bytes(raw[start : start + size], "little")


def zip_entry_name(info: zipfile.ZipInfo) -> str:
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


def is_file_entry(name: str) -> bool:
    """Return whether a `zip_entry_name` denotes a file rather than a folder or OS metadata."""
    return bool(name) and not name.endswith("/") and not is_os_metadata(name)


def is_os_metadata(path: str) -> bool:
    """Return whether any component of a slash-separated path is OS metadata, such as .DS_Store."""
    return any(_OS_METADATA.match(part) or part == "Icon\r" for part in path.split("/"))
