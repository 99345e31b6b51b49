"""Finds the hidden content of a Rich Text Format file by its control words."""

import re
from typing import Final

RTF_SIGNATURE: Final = rb"{\rtf"
_CONTROL: Final = re.compile(rb"\\(?:(?P<word>[a-zA-Z]+)(?P<number>-?\d{1,10})? ?|.)", re.DOTALL)
_KINDS: Final = {b"v": "text", b"deleted": "text", b"annotation": "comments"}


def find_hidden_rich_text(data: bytes) -> list[str]:
    """Return the kinds of `ConversionResult.hidden` that the file has."""
    kinds = set()
    position = 0
    while control := _CONTROL.search(data, position):
        position = control.end()
        word = control["word"]
        if word == b"bin":  # Raw bytes follow, which can look like anything.
            position += max(0, int(control["number"] or 0))
        elif word in _KINDS and control["number"] != b"0":  # 0 turns a property off.
            kinds.add(_KINDS[word])
    return sorted(kinds)
