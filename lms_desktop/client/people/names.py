"""The alphabetical order of people's names."""

import re

from lms_desktop.school.limits import MAX_NAME_LENGTH
from lms_desktop.text.folding import fold_text

_SUFFIX = re.compile(r",? (Jr\.?|Sr\.?|II|III|IV)$")


def fold_name(text: str) -> str:
    """Remove differences of case, accents and apostrophes."""
    return fold_text(text).replace("'", "")


def surname_of(name: str, surname: str = "") -> str:
    """Return `surname` if it is part of the name, otherwise what precedes a comma, or the last word."""
    if surname and fold_name(surname) in fold_name(name):
        return surname
    before, comma, _after = _SUFFIX.sub("", name).partition(",")
    return before if comma else before.rpartition(" ")[2]


def sort_name(name: str, surname: str = "") -> bytes:
    """Return a key that orders people by surname, then by given names."""
    return fold_name(f"{surname_of(name, surname)}\t{name}").encode()[:MAX_NAME_LENGTH]
