"""Character encoding detection for text files."""

import contextlib
import re
from typing import Final

from lms_desktop.text.prose import ANSWER_FILE_NAME

_BINARY: Final = re.compile(rb"[\0-\x06\x0e-\x1a]")
_DECLARED_ENCODING: Final = re.compile(rb"<meta[^>]+charset=[\"']?([\w-]+)")
_BROWSER_CODECS: Final = {
    "euc-kr": "cp949",
    "gb2312": "gb18030",
    "iso-8859-1": "cp1252",
    "iso-8859-9": "cp1254",
    "ks_c_5601-1987": "cp949",
    "shift_jis": "cp932",
    "windows-874": "cp874",
}
"""Labels that browsers read as a larger encoding than Python does (WHATWG Encoding, section 4.2)."""


def decode_file(name: str, data: bytes) -> str | None:
    """Like `decode_text`, but control characters that were pasted into a typed answer become U+FFFD."""
    if name == ANSWER_FILE_NAME:
        with contextlib.suppress(UnicodeDecodeError):  # Typed answers are always UTF-8.
            data.decode()
            data = _BINARY.sub("\ufffd".encode(), data)
    return decode_text(data)


def decode_text(data: bytes) -> str | None:
    """Decode UTF-16 with a BOM, UTF-8 or a legacy encoding, with LF line endings. None means binary."""
    if data.startswith((b"\xff\xfe", b"\xfe\xff")):
        text = data.decode("utf-16", "replace")
    elif _BINARY.search(data):
        return None
    else:
        try:
            text = data.decode("utf-8-sig")
        except UnicodeDecodeError:
            text = _decode_legacy(data)
    for end in ("\r\n", "\r", "\u2028", "\u2029"):
        text = text.replace(end, "\n")
    return text


def _decode_legacy(data: bytes) -> str:
    """Use the encoding that an HTML file declares, or else Windows-1252."""
    for label in map(bytes.decode, _DECLARED_ENCODING.findall(data[:2_000].lower())):
        with contextlib.suppress(LookupError, ValueError):
            text = data.decode(_BROWSER_CODECS.get(label, label))
            if b"<meta" in text.encode().lower():  # Otherwise the label is wrong, as "utf-16" always is.
                return text
    return data.decode("cp1252", "replace")
