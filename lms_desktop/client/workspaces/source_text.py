"""Turns a file into text for the code editor, and back, changing only the bytes that the student changed."""

import codecs
import io
import re
import tokenize
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from difflib import SequenceMatcher
from typing import Final

from lms_desktop.text.encoding import decode_text, find_encoding

_LINE_END: Final = re.compile(r"\r\n|\r|\n")
_BYTE_ORDER_MARKS: Final = {
    codecs.BOM_UTF8: "utf-8",
    codecs.BOM_UTF16_LE: "utf-16-le",
    codecs.BOM_UTF16_BE: "utf-16-be",
}
_QT_SEPARATORS: Final = re.compile("[\u2029\ufdd0\ufdd1]")
"""A `QTextDocument` turns these characters into line breaks."""


@dataclass(frozen=True, slots=True)
class SourceText:
    """A text file's content, with LF line endings, and how the file stores it.

    Attributes:
        line_ends: The file's own ending of each line but the last.
    """

    text: str = ""
    encoding: str = "utf-8"
    byte_order_mark: bytes = b""
    line_ends: tuple[str, ...] = ()

    def encode(self) -> bytes:
        """Return the file's bytes."""
        lines = zip(self.text.split("\n"), (*self.line_ends, ""), strict=True)
        return self.byte_order_mark + "".join(line + end for line, end in lines).encode(self.encoding)

    def with_text(self, text: str) -> "SourceText":
        """Return the edited file. It becomes UTF-8 only if its encoding lacks one of the new characters."""
        text = text.encode(errors="replace").decode()  # Half of a surrogate pair has no encoding.
        try:
            text.encode(self.encoding)
        except UnicodeEncodeError:
            return SourceText(text, line_ends=self._line_ends_for(text))
        return SourceText(text, self.encoding, self.byte_order_mark, self._line_ends_for(text))

    def _line_ends_for(self, text: str) -> tuple[str, ...]:
        """Unchanged lines keep their endings, and the others get the file's most common one."""
        counts = Counter(self.line_ends)
        lines = text.split("\n")[:-1]
        ends = [max(counts, key=counts.__getitem__, default="\n")] * len(lines)
        if len(counts) > 1:
            matcher = SequenceMatcher(None, self.text.split("\n")[:-1], lines)
            for old, new, size in matcher.get_matching_blocks():
                ends[new : new + size] = self.line_ends[old : old + size]
        for number in range(1, len(ends)):
            if ends[number - 1] == "\r" and not lines[number] and ends[number] == "\n":
                ends[number] = "\r"  # Together they would be read as one CRLF.
        return tuple(ends)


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
    except (UnicodeError, LookupError):
        return None
    return source if is_exact and not _QT_SEPARATORS.search(text) else None


def _find_unmarked_encoding(data: bytes) -> str:
    if data.isascii():  # Python will read the first accent in the encoding that the file declares (PEP 263).
        with suppress(SyntaxError):
            return tokenize.detect_encoding(io.BytesIO(data).readline)[0]
    return find_encoding(data).removesuffix("-sig")
