"""Turns a file into text for the code editor, and back, changing only the bytes that the student changed."""

import codecs
import re
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from lms_desktop.text.encoding import decode_text, find_encoding

_LINE_END: Final = re.compile(r"\r\n|\r|\n")
_BYTE_ORDER_MARKS: Final = {
    codecs.BOM_UTF8: "utf-8",
    codecs.BOM_UTF16_LE: "utf-16-le",
    codecs.BOM_UTF16_BE: "utf-16-be",
}
_DECLARATION: Final = re.compile(
    r"\A((?:[ \t\f]*(?:#.*)?\n)??[ \t\f]*#.*?coding[:=][ \t]*)([-\w.]+)", re.ASCII
)
"""The comment on the first or second line that tells Python a file's encoding (PEP 263)."""
_DECLARATION_BYTES: Final = 2_000
_QT_SEPARATORS: Final = re.compile("[\u2029\ufdd0\ufdd1]")
"""A `QTextDocument` turns these characters into line breaks."""


@dataclass(frozen=True, slots=True)
class SourceText:
    """A text file's content, with LF line endings, and how the file stores it.

    Attributes:
        line_ends: The file's own ending of each line but the last.
        lost_encoding: The encoding that `with_text` had to give up for UTF-8, or "".
    """

    text: str = ""
    encoding: str = "utf-8"
    byte_order_mark: bytes = b""
    line_ends: tuple[str, ...] = ()
    lost_encoding: str = ""

    def encode(self) -> bytes:
        """Return the file's bytes."""
        lines = zip(self.text.split("\n"), (*self.line_ends, ""), strict=True)
        return self.byte_order_mark + "".join(line + end for line, end in lines).encode(self.encoding)

    def with_text(self, text: str) -> SourceText:
        """Return the edited file, in the encoding that it declares or else in the one that it had.

        If that lacks one of the new characters, the file becomes UTF-8, and its declaration says so.
        """
        text = text.encode(errors="replace").decode()  # Half of a surrogate pair has no encoding.
        line_ends = self._line_ends_for(text)
        encoding = self.encoding
        if not self.byte_order_mark and _declared_encoding(text) != _declared_encoding(self.text):
            encoding = _declared_encoding(text) or "utf-8"
        try:
            text.encode(encoding)
        except UnicodeError:
            return SourceText(declare_utf8(text), line_ends=line_ends, lost_encoding=encoding)
        return SourceText(text, encoding, self.byte_order_mark, line_ends)

    def _line_ends_for(self, text: str) -> tuple[str, ...]:
        """The lines around an edit keep their endings, and the others get the file's most common one."""
        counts = Counter(self.line_ends)
        lines = text.split("\n")[:-1]
        ends = [max(counts, key=counts.__getitem__, default="\n")] * len(lines)
        if len(counts) > 1:
            start, end = _count_kept_lines(self.text.split("\n")[:-1], lines)
            ends[:start] = self.line_ends[:start]
            ends[len(ends) - end :] = self.line_ends[len(self.line_ends) - end :]
        for number in range(1, len(ends)):
            if ends[number - 1] == "\r" and not lines[number] and ends[number] == "\n":
                ends[number] = "\r"  # Together they would be read as one CRLF.
        return tuple(ends)


def _count_kept_lines(old: list[str], new: list[str]) -> tuple[int, int]:
    """Return how many lines at the start and at the end of a file have kept their place.

    A diff would also match those in between, but can take many seconds for a repetitive file.
    """
    if len(old) == len(new):
        return len(old), 0
    start = _count_common(old, new)
    return start, _count_common(old[start:][::-1], new[start:][::-1])


def _count_common(old: list[str], new: list[str]) -> int:
    differences = (index for index, (left, right) in enumerate(zip(old, new, strict=False)) if left != right)
    return next(differences, min(len(old), len(new)))


def read_source(data: bytes) -> SourceText | None:
    """Return a file's text, or None if it is binary or could not be written back byte for byte."""
    if decode_text(data) is None:
        return None
    mark = next((mark for mark in _BYTE_ORDER_MARKS if data.startswith(mark)), b"")
    encoding = _BYTE_ORDER_MARKS.get(mark) or _find_unmarked_encoding(data)
    try:
        text = data.removeprefix(mark).decode(encoding)
        source = SourceText(_LINE_END.sub("\n", text), encoding, mark, tuple(_LINE_END.findall(text)))
        is_exact = source.encode() == data
    except UnicodeError, LookupError:
        return None
    return source if is_exact and not _QT_SEPARATORS.search(text) else None


def declare_utf8(text: str) -> str:
    """Return a program in which any declaration of an encoding names UTF-8."""
    return _DECLARATION.sub(r"\1utf-8", text)


def _declared_encoding(text: str) -> str:
    """Return the codec that a program declares, or "" if Python could not read that very line with it."""
    match = _DECLARATION.match(text[:_DECLARATION_BYTES])
    if match is None:
        return ""
    line = f"# coding: {match[2]}\n"
    with suppress(UnicodeError, LookupError):
        if line.encode(match[2]) == line.encode():
            return codecs.lookup(match[2]).name
    return ""


def _find_unmarked_encoding(data: bytes) -> str:
    """Prefer the declared encoding even to valid UTF-8, so that the editor shows what Python will run."""
    start = _LINE_END.sub("\n", data[:_DECLARATION_BYTES].decode("latin-1"))
    if declared := _declared_encoding(start):
        with suppress(UnicodeError):
            data.decode(declared)
            return declared
    return find_encoding(data).removesuffix("-sig")
