"""Text in Symbol, Wingdings and Webdings, whose character codes do not mean what they do in Unicode.

Word writes such a code as a Windows-1252 character, or moves it to U+F000 in the private use area. The
mappings are Adobe's for Symbol and those of Unicode 7.0 for the others, as Mammoth lists them.
"""

import re
import unicodedata
from functools import cache
from typing import Final

PRIVATE_USE: Final = re.compile("[\ue000-\uf8ff\U000f0000-\U0010ffff]")
"""A character that has a meaning only in its author's font."""

_FONT: Final = re.compile(r"symbol(?= ?mt$|$)|webdings$|wingdings( [23])?$")
_PRIVATE_OFFSET: Final = 0xF000
_HEAVY_ARROW: Final = re.compile(r"\b((?:LEFT|RIGHT|UP|DOWN)WARDS|(?:NORTH|SOUTH) (?:EAST|WEST)) .*ARROW$")
_COMMON_FORMS: Final = dict(zip("🗶🗴🗸🗷🗵🗹🞎🞏🞐🞟🙂", "✗✗✓☒☒☑□□□⬩☺", strict=True))


def decode_symbols(text: str, font: str) -> str:
    """Convert text that is set in Symbol, Wingdings or Webdings to the Unicode characters that it shows.

    `font` is a name or a CSS list of names. Text in any other font is returned unchanged.
    """
    name = _FONT.match(font.partition(",")[0].strip("\"' ").lower())
    return text.translate(_mapping(name[0])) if name else text


@cache
def _mapping(font: str) -> dict[int, str]:
    from mammoth.docx.dingbats import dingbats

    mapping = {}
    for (name, code), code_point in dingbats.items():
        if name.lower() == font:
            symbol = _common_form(chr(code_point))
            mapping[_PRIVATE_OFFSET + code] = symbol
            if letter := bytes([code]).decode("cp1252", "ignore").strip():  # a no-break space stays one
                mapping[ord(letter)] = symbol
    return mapping


def _common_form(symbol: str) -> str:
    """Replace a rare Unicode variant of an arrow, tick or box, which few fonts have, with the usual one."""
    if symbol > "\uffff" and (arrow := _HEAVY_ARROW.search(unicodedata.name(symbol, ""))):
        return unicodedata.lookup(f"{arrow[1]} ARROW")
    return _COMMON_FORMS.get(symbol, symbol)
