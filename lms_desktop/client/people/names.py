"""Cleans people's names and puts them in alphabetical order."""

import re

from lms_desktop.school.limits import MAX_NAME_LENGTH
from lms_desktop.text.folding import fold_text

_SUFFIX = re.compile(r",? (Jr\.?|Sr\.?|II|III|IV)$")
_DIRECTION_CONTROLS = re.compile("[\u202a-\u202c\u2066-\u2069]")


def remove_direction_controls(text: str) -> str:
    """Remove the invisible embeddings and isolates that programs put around right-to-left text.

    A stored name may not have them, because they could reorder the text around it. Overrides stay, so that
    the name is refused: removing one would change how it reads.
    """
    return _DIRECTION_CONTROLS.sub("", text)


def clean_name(typed: str) -> str:
    """Return a typed or pasted name as it is stored. A line break stays, so that the name is refused."""
    return re.sub(r"[^\S\r\n]+", " ", remove_direction_controls(typed).strip())


def fold_name(text: str) -> str:
    """Remove differences of case, accents and apostrophes."""
    return fold_text(text).replace("'", "")


def surname_of(name: str, surname: str = "") -> str:
    """Return `surname` if it is part of the name, otherwise what precedes a comma, or the last word."""
    if surname and fold_name(surname) in fold_name(name):
        return surname
    before, comma, _after = _SUFFIX.sub("", name).partition(",")
    return before if comma else before.rpartition(" ")[2]


def surname_first(name: str, surname: str = "") -> str:
    """Return a name such as "Larsen, Mia", by which files sort like a class list. See `surname_of`.

    The name is unchanged if the surname is not written as separate words in it, as in Chinese.
    """
    words = name.replace(",", " ").split()
    wanted = fold_name(surname_of(name, surname)).split()
    for start in reversed(range(len(words))):
        end = start + len(wanted)
        if [fold_name(word) for word in words[start:end]] == wanted:
            family = " ".join(words[start:end])
            given = " ".join(words[:start] + words[end:])
            return ", ".join(filter(None, (family, given)))
    return name


def sort_name(name: str, surname: str = "") -> bytes:
    """Return a key that orders people by surname, then by given names."""
    return fold_name(f"{surname_of(name, surname)}\t{name}").encode()[:MAX_NAME_LENGTH]
