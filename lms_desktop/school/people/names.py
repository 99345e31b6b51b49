"""The alphabetical order of people's names."""

import re
import unicodedata

NAME_ORDER_SQL = (
    "iif((SELECT sort_by_surname FROM school_settings WHERE id = 1), p.sort_name, p.name), p.person"
)
"""The ORDER BY terms for ``school_people p``, following the school's setting."""

_LETTERS = str.maketrans(
    {"ø": "o", "æ": "ae", "œ": "oe", "đ": "d", "ð": "d", "ł": "l", "þ": "th", "\u0131": "i"}
)
# Only Latin, Greek and Cyrillic, so that replicas with different Unicode versions store the same keys.
_FOLDED = re.compile("[\u0000-\u052f\u1e00-\u1fff]+")
_SUFFIX = re.compile(r",? (Jr\.?|Sr\.?|II|III|IV)$")


def fold_name(text: str) -> str:
    """Remove differences of case, accents and apostrophes."""
    folded = _FOLDED.sub(lambda run: unicodedata.normalize("NFKD", run[0].casefold()), text)
    return re.sub("[\u0300-\u036f'\u2019]", "", folded.translate(_LETTERS))


def surname_of(name: str, surname: str = "") -> str:
    """Return `surname` if it is part of the name, otherwise what precedes a comma, or the last word."""
    if surname and fold_name(surname) in fold_name(name):
        return surname
    before, comma, _after = _SUFFIX.sub("", name).partition(",")
    return before if comma else before.rpartition(" ")[2]


def sort_name(name: str, surname: str = "") -> str:
    """Return a key that orders people by surname, then by given names."""
    return fold_name(f"{surname_of(name, surname)}\t{name}")
