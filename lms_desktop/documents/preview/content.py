"""The decoded content of unpaginated files: only text, numbers and pixels, which are safe to display."""

from typing import TypeAlias

import msgspec

TOKEN_CLASSES = ("comment", "keyword", "string", "number", "name", "removed", "added")
"""Syntax highlighting classes. The views choose a colour for each."""


class _Record(msgspec.Struct, frozen=True, tag=True):
    """Base class for content. Where present, `is_truncated` means that only the start is included."""


class PlainText(_Record, frozen=True):
    """Plain text or source code, with LF line endings.

    Attributes:
        highlights: For each line, flattened (start, length, index into `TOKEN_CLASSES`) triples, measured in
            UTF-16 code units. Empty if nothing is highlighted.
        label: The execution count shown before a notebook cell.
    """

    text: str
    highlights: tuple[tuple[int, ...], ...] = ()
    label: str = ""
    is_truncated: bool = False


class Markup(_Record, frozen=True):
    """HTML rendered from Markdown, without images, scripts or styles."""

    html: str


class TextOutput(_Record, frozen=True):
    """The text output or traceback of a notebook cell."""

    text: str
    is_error: bool = False


class ImageOutput(_Record, frozen=True):
    """The image output of a notebook cell, in BGRX format with four bytes per pixel."""

    pixels: bytes
    width: int
    height: int


RichTextPart: TypeAlias = Markup | PlainText | TextOutput | ImageOutput


class RichText(_Record, frozen=True):
    """A Jupyter notebook or a Markdown document."""

    parts: tuple[RichTextPart, ...]
    is_truncated: bool = False


class CsvContent(_Record, frozen=True):
    """The rows of a CSV file."""

    rows: tuple[tuple[str, ...], ...]
    is_truncated: bool = False


class ArchiveMember(msgspec.Struct, frozen=True):
    """A file in a ZIP archive: its path, its declared size in bytes and its index in the archive."""

    name: str
    size: int
    number: int


class ArchiveListing(_Record, frozen=True):
    """The files in a ZIP archive."""

    files: tuple[ArchiveMember, ...]
    is_truncated: bool = False


PreviewContent: TypeAlias = PlainText | RichText | CsvContent | ArchiveListing
