"""Finds and blanks the GPS position in a photo's Exif and XMP metadata, without decoding the photo.

A browser drops the metadata of an image that it encodes again, but only Safari decodes HEIC. Blanking changes
no offset, so it needs no knowledge of the container. Exif is a TIFF structure (TIFF 6.0, section 2).
"""

import contextlib
import re
import struct
from collections.abc import Iterator
from typing import Final

# In a TIFF file, a JPEG, HEIF (after an offset of 0, or as in JPEG), PNG and WebP.
_EXIF_START: Final = re.compile(rb"(?:\A|Exif\0\0|\0\0\0\0|eXIf|EXIF....)\Z", re.DOTALL)
_TIFF_HEADERS: Final = {b"II*\0": "<", b"MM\0*": ">"}
_XMP_POSITION: Final = re.compile(rb""":GPS(?:Latitude|Longitude)(?:=["']|>)([-+\d][^"'<]{0,40})""")
_GPS_DIRECTORY_TAG: Final = 0x8825
_ENTRY_BYTES: Final = 12
_RATIONAL: Final = 5
_RATIONAL_BYTES: Final = 8
_MAX_HEADERS: Final = 100
"""A photo has a few. The limit keeps a file that repeats the header from taking minutes."""


def remove_location(data: bytes) -> bytes | None:
    """Return a copy of the same length without its position, or None if it has none."""
    blanked = bytearray(data)
    for start, order in _find_exif(data):
        with contextlib.suppress(struct.error):  # It is cut short, or only looked like a header.
            _blank_exif(blanked, start, order)
    for match in _XMP_POSITION.finditer(data):
        blanked[match.start(1) : match.end(1)] = b" " * len(match[1])
    return None if blanked == data else bytes(blanked)


def _find_exif(data: bytes) -> Iterator[tuple[int, str]]:
    """Yield the offset and the byte order of each Exif block."""
    for header, order in _TIFF_HEADERS.items():
        start = -1
        for _attempt in range(_MAX_HEADERS):
            start = data.find(header, start + 1)
            if start < 0:
                break
            if _EXIF_START.search(data[max(start - 8, 0) : start]):
                yield start, order


def _blank_exif(data: bytearray, start: int, order: str) -> None:
    (first,) = struct.unpack_from(f"{order}I", data, start + 4)
    for tag, _kind, _count, offset in _read_directory(data, start + first, order):
        if tag == _GPS_DIRECTORY_TAG:
            _empty_directory(data, start, start + offset, order)
            return


def _empty_directory(data: bytearray, start: int, directory: int, order: str) -> None:
    entries = _read_directory(data, directory, order)
    for _tag, kind, count, offset in entries:
        if kind == _RATIONAL:  # Coordinates are too long for an entry, which points to them.
            _zero(data, start + offset, min(count, 3) * _RATIONAL_BYTES)
    _zero(data, directory, 2 + len(entries) * _ENTRY_BYTES)


def _read_directory(data: bytearray, position: int, order: str) -> list[tuple[int, int, int, int]]:
    """Return the tag, type, count and value or offset of each entry."""
    (count,) = struct.unpack_from(f"{order}H", data, position)
    return list(struct.iter_unpack(f"{order}HHII", data[position + 2 : position + 2 + count * _ENTRY_BYTES]))


def _zero(data: bytearray, position: int, size: int) -> None:
    data[position : position + size] = bytes(len(data[position : position + size]))
