"""Detect files that have a plausible name but do not hold the work.

Only signatures, length fields and end markers are compared. Nothing is decompressed or decoded, so this is
safe to run outside a sandbox; damage in the middle of a file goes unnoticed.
"""

import re
from collections.abc import Callable
from pathlib import PurePosixPath
from typing import NamedTuple

from lms_desktop.client.files.generated_files import is_lock_file
from lms_desktop.documents.archives import is_os_metadata
from lms_desktop.i18n import N_

_TEMPORARY = N_("This is a temporary file, not your document. Save and close the document, then choose it.")
_SHORTCUT = N_("This is only a shortcut. Choose the file itself; download it first if it is online.")
_BLANK = N_("The file has no content. Save or copy it again.")
_TRUNCATED = N_("The file is incomplete. Save or copy it again.")
_WRONG_TYPE = N_("The content does not match the file extension. Save it again in the right format.")

_SHORTCUT_NAME = re.compile(
    r"\.(lnk|url|website|webloc|desktop|icloud|gdoc|gsheet|gslides|gdraw|gform|gsite|gjam|glink)\Z", re.I
)
_SHORTCUT_SIGNATURES = (
    b"L\0\0\0\x01\x14\x02\0",  # Windows .lnk
    b"book\0\0\0\0mark",  # macOS alias
    b"[InternetShortcut]",
    b"version https://git-lfs.github.com/spec/",
)
_TEXT_NAME = re.compile(r"\.(txt|md|csv|py|java|c|h|cpp|cs|js|html?|css|json|xml|sql|tex)\Z", re.I)


class _Format(NamedTuple):
    signature: bytes  # a regular expression for the start of the file
    is_complete: Callable[[bytes], bool] = lambda _data: True


def _read_uint_le(data: bytes, start: int, size: int) -> int:
    return int.from_bytes(data[start : start + size], "little")


def _zip_is_complete(data: bytes) -> bool:
    """Return whether a ZIP file has a complete end record of its own, not just that of a nested archive."""
    end = data.rfind(b"PK\x05\x06", -65_557)
    if end < 0 or len(data) - end < 22:
        return False
    directory = _read_uint_le(data, end + 16, 4)
    return directory == 0xFFFFFFFF or data.startswith(b"PK\x01\x02", directory)


def _jpeg_is_complete(data: bytes) -> bool:
    """Return whether a JPEG has an end marker after its headers. A thumbnail's marker does not count."""
    offset = 2
    while data[offset : offset + 1] == b"\xff" and data[offset + 1 : offset + 2] not in b"\xda\xff":
        offset += 2 + int.from_bytes(data[offset + 2 : offset + 4])
    return data.rfind(b"\xff\xd9", offset) >= 0


def _mp4_is_complete(data: bytes) -> bool:
    """Return whether an MP4 file has its index, and no truncated top-level box (ISO 14496-12)."""
    offset = 0
    indexed = False
    while (kind := data[offset + 4 : offset + 8]).isalnum():
        indexed |= kind in (b"moov", b"meta")
        size = int.from_bytes(data[offset : offset + 4])
        offset += int.from_bytes(data[offset + 8 : offset + 16]) or 16 if size == 1 else size
        if size == 0:  # extends to the end
            break
    return indexed and offset <= len(data)


def _ends_with_brace(data: bytes) -> bool:
    return data.rstrip(b"\0\t\r\n ").endswith(b"}")


_ZIP = _Format(rb"PK", _zip_is_complete)
_OLE = _Format(rb"\xd0\xcf\x11\xe0", lambda data: len(data) % 512 == 0)  # also encrypted Office files
_BRACES = _Format(rb"(\xef\xbb\xbf)?\s*\{", _ends_with_brace)
_MARKUP = rb"(\xef\xbb\xbf)?\s*<"
_MP4 = _Format(rb"....(ftyp|moov|mdat|wide|free)", _mp4_is_complete)
_RIFF = _Format(
    rb"RIFF", lambda data: not len(data) < _read_uint_le(data, 4, 4) < 0x7FFF0000
)  # more: a stream
# Viewers detect the format from the content, so any extension in a group may hold any of its formats.
_FORMATS = {
    f".{extension}": formats
    for extensions, formats in {
        "zip jar apk aia epub sb2 sb3 ggb kra 3mf mscz odt ods odp odg odb pages numbers": [_ZIP],
        "docx docm xlsx xlsm pptx ppsx": [_ZIP, _OLE],
        "doc xls ppt rtf": [_OLE, _ZIP, _BRACES, _Format(_MARKUP)],
        "ipynb": [_BRACES],
        "svg": [_Format(_MARKUP, lambda data: b"svg>" in data[-4096:] or data.count(b"<") < 3)],
        "png jpg jpeg gif webp bmp tif tiff heic avif": [
            _Format(rb"\x89PNG", lambda data: data.rfind(b"IEND\xaeB`\x82") >= 0),
            _Format(rb"\xff\xd8", _jpeg_is_complete),
            _Format(rb"GIF8", lambda data: data.rstrip(b"\0\r\n").endswith(b";")),
            _Format(rb"BM", lambda data: _read_uint_le(data, 2, 4) <= len(data)),
            _Format(rb"II[*+]\0|MM\0[*+]"),
            _RIFF,
            _MP4,
        ],
        "mp4 m4a m4v mov avi mkv webm wav mp3 ogg flac": [
            _MP4,
            _RIFF,
            _Format(rb"ID3|\0*\xff[\xe0-\xff]|OggS|fLaC|FORM|RF64|\x1aE\xdf\xa3"),
        ],
        "7z": [
            _Format(
                rb"7z", lambda data: 32 + _read_uint_le(data, 12, 8) + _read_uint_le(data, 20, 8) <= len(data)
            )
        ],
        "gz tgz": [_Format(rb"\x1f\x8b")],
        "rar": [_Format(rb"Rar!")],
        "psd": [_Format(rb"8BPS")],
    }.items()
    for extension in extensions.split()
}
_ZIP_MEMBERS = {
    ".docx": b"word",
    ".xlsx": b"workbook",
    ".pptx": b"presentation",
    ".sb3": b"project.json",
    **dict.fromkeys((".odt", ".ods", ".odp"), b"mimetype"),
}


def is_shortcut(name: str) -> bool:
    """Whether the extension is that of a link to a file or web page."""
    return bool(_SHORTCUT_NAME.search(name))


def name_problem(name: str) -> str:
    """Return an untranslated warning if the name alone shows that this is not the work, else ""."""
    if is_lock_file(name) or is_os_metadata(name):
        return _TEMPORARY
    if name.lower().endswith((".crdownload", ".part", ".partial")):
        return _TRUNCATED
    return _SHORTCUT if is_shortcut(name) else ""


def content_problem(name: str, data: bytes) -> str:
    """Return an untranslated warning if `data` is blank, truncated or not what `name` says, else ""."""
    extension = PurePosixPath(name).suffix.lower()
    formats = _FORMATS.get(extension, [])
    if (data or formats) and not data.lstrip(b"\0"):
        return _BLANK
    if data.startswith(_SHORTCUT_SIGNATURES) and not is_shortcut(name):
        return _SHORTCUT
    if _TEXT_NAME.search(name):
        if data.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"\x89PNG", b"\xff\xd8\xff", b"{\\rtf")):
            return _WRONG_TYPE
        return _TRUNCATED if data.endswith(bytes(16)) else ""
    for candidate in formats:
        if re.match(candidate.signature, data[:4096], re.DOTALL):
            if not candidate.is_complete(data):
                return _TRUNCATED
            return _WRONG_TYPE if candidate is _ZIP and _ZIP_MEMBERS.get(extension, b"") not in data else ""
    return _WRONG_TYPE if formats else ""
