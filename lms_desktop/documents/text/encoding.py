"""Character encoding detection for text files."""

import contextlib
import re
from typing import Final

from lms_desktop.text.prose import ANSWER_FILE_NAME

_BINARY: Final = re.compile(rb"[\0-\x06\x0e-\x1a]")


def decode_file(name: str, data: bytes) -> str | None:
    """Like `decode_text`, but control characters that were pasted into a typed answer become U+FFFD."""
    if name == ANSWER_FILE_NAME:
        with contextlib.suppress(UnicodeDecodeError):  # Typed answers are always UTF-8.
            data.decode()
            data = _BINARY.sub("\ufffd".encode(), data)
    return decode_text(data)


def decode_text(data: bytes) -> str | None:
    """Decode UTF-16 with a BOM, UTF-8 or otherwise Windows-1252, with LF line endings. None means binary."""
    if data.startswith((b"\xff\xfe", b"\xfe\xff")):
        text = data.decode("utf-16", "replace")
    elif _BINARY.search(data):
        return None
    else:
        try:
            text = data.decode("utf-8-sig")
        except UnicodeDecodeError:
            text = data.decode("cp1252", "replace")
    for end in ("\r\n", "\r", "\u2028", "\u2029"):
        text = text.replace(end, "\n")
    return text
