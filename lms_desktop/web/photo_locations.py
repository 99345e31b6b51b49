"""Finds and blanks the GPS position in the metadata of a photo or a video, without decoding it.

A browser drops the metadata of an image that it encodes again, but only Safari decodes HEIC. Blanking changes
no offset, so it needs no knowledge of the container. Exif is a TIFF structure (TIFF 6.0, section 2).
Only a PNG's text chunks need more, because they can be compressed.
"""

import contextlib
import re
import struct
import zlib
from collections.abc import Iterator
from typing import Final

# In a TIFF file, a JPEG, HEIF (after an offset of 0, or as in JPEG), PNG and WebP.
_EXIF_START: Final = re.compile(rb"(?:\A|Exif\0\0|\0\0\0\0|eXIf|EXIF....)\Z", re.DOTALL)
_TIFF_HEADERS: Final = {b"II*\0": "<", b"MM\0*": ">"}
_XMP_POSITION: Final = re.compile(rb""":G(?:PS|ps)(?:Latitude|Longitude)(?:=["']|>)([-+\d][^"'<]{0,40})""")
# ISO 6709, as in a phone's video, or in the one that a motion photo contains.
_VIDEO_POSITION: Final = re.compile(rb"[-+]\d\d\.\d{3,20}[-+]\d{3}\.\d{3,20}")
# The location box of 3GPP TS 26.244, after its size. FFmpeg writes it into MP4 files too.
_LOCATION_BOX: Final = re.compile(rb"loci(?<=\x00\x00..loci)\0\0\0\0", re.DOTALL)
_PNG_SIGNATURE: Final = b"\x89PNG\r\n\x1a\n"
_PNG_TEXT_TYPES: Final = (b"tEXt", b"zTXt", b"iTXt")
_PNG_BLANK_TYPE: Final = b"blNk"
"""A private, optional type of chunk, which decoders skip."""
_MAX_TEXT_BYTES: Final = 1_000_000
"""How much of each text chunk is decompressed."""
_GPS_DIRECTORY_TAG: Final = 0x8825
_ENTRY_BYTES: Final = 12
_RATIONAL: Final = 5
_RATIONAL_BYTES: Final = 8
_MAX_HEADERS: Final = 100
"""A photo has a few. The limit keeps a file that repeats the header from taking minutes."""


def remove_location(data: bytes) -> bytes | None:
    """Return a copy of the same length without its position, or None if it has none."""
    blanked = _blank_metadata(data)
    if data.startswith(_PNG_SIGNATURE):
        _blank_png_text(data, blanked)
    return None if blanked == data else bytes(blanked)


def _blank_metadata(data: bytes) -> bytearray:
    blanked = bytearray(data)
    for start, order in _find_exif(data):
        with contextlib.suppress(struct.error):  # It is cut short, or only looked like a header.
            _blank_exif(blanked, start, order)
    for match in _XMP_POSITION.finditer(data):
        blanked[match.start(1) : match.end(1)] = b" " * len(match[1])
    for match in _VIDEO_POSITION.finditer(data):
        blanked[match.start() : match.end()] = re.sub(rb"\d", b"0", match[0])
    for match in _LOCATION_BOX.finditer(data):
        size = int.from_bytes(data[match.start() - 4 : match.start()])
        blanked[match.start() : match.start() + 4] = b"free"  # a box that players skip
        _zero(blanked, match.start() + 4, max(size - 8, 0))
    return blanked


def _blank_png_text(data: bytes, blanked: bytearray) -> None:
    """Empty each text chunk that has a position, and correct the checksum of every chunk that has changed."""
    position = len(_PNG_SIGNATURE)
    texts_left = _MAX_HEADERS
    while position + 8 <= len(data):
        size, kind = struct.unpack_from(">I4s", data, position)
        checked = slice(position + 4, position + 8 + size)
        position = checked.stop + 4
        if position > len(data):
            return
        if kind in _PNG_TEXT_TYPES and texts_left:
            texts_left -= 1
            if _has_text_position(kind, data[checked][4:]):
                blanked[checked] = _PNG_BLANK_TYPE + bytes(size)
        if blanked[checked] != data[checked]:
            struct.pack_into(">I", blanked, checked.stop, zlib.crc32(blanked[checked]))


def _has_text_position(kind: bytes, chunk: bytes) -> bool:
    keyword, _end, text = chunk.partition(b"\0")
    try:
        if kind == b"zTXt":
            text = zlib.decompressobj().decompress(text[1:], _MAX_TEXT_BYTES)
        elif kind == b"iTXt":
            is_compressed = text.startswith(b"\1")
            _language, _translation, text = text[2:].split(b"\0", 2)
            if is_compressed:
                text = zlib.decompressobj().decompress(text, _MAX_TEXT_BYTES)
        if keyword.startswith(b"Raw profile type"):  # ImageMagick and Exiv2 write Exif and XMP in hex.
            _name, _size, digits = text.split(maxsplit=2)
            text = bytes.fromhex(digits.decode())
    except zlib.error, ValueError:
        return False
    return keyword.startswith(b"exif:GPS") or _blank_metadata(text) != text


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
