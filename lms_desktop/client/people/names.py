"""The alphabetical order of people's names."""

import re
import unicodedata

from lms_desktop.school.limits import MAX_NAME_LENGTH

_LETTERS = str.maketrans(
    {"ø": "o", "æ": "ae", "œ": "oe", "đ": "d", "ð": "d", "ł": "l", "þ": "th", "\u0131": "i"}
)
_SUFFIX = re.compile(r",? (Jr\.?|Sr\.?|II|III|IV)$")


def fold_name(text: str) -> str:
    """Remove differences of case, accents and apostrophes."""
    folded = unicodedata.normalize("NFKD", text.casefold())
    return re.sub("[\u0300-\u036f'\u2019]", "", folded.translate(_LETTERS))


def surname_of(name: str, surname: str = "") -> str:
    """Return `surname` if it is part of the name, otherwise what precedes a comma, or the last word."""
    if surname and fold_name(surname) in fold_name(name):
        return surname
    before, comma, _after = _SUFFIX.sub("", name).partition(",")
    return before if comma else before.rpartition(" ")[2]


def sort_name(name: str, surname: str = "") -> bytes:
    """Return a key that orders people by surname, then by given names."""
    return fold_name(f"{surname_of(name, surname)}\t{name}").encode()[:MAX_NAME_LENGTH]
