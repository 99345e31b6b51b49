"""Find the account that someone means when they type their name, or misspell their username.

Every computer can already read all names and usernames, so neither is a secret.
"""

import difflib
from collections.abc import Sequence
from typing import Final

from lms_desktop.school.people.people import PersonRow
from lms_desktop.text.folding import fold_text, is_word_character

_MIN_SIMILARITY: Final = 0.8


def match_people(typed: str, people: Sequence[PersonRow]) -> list[PersonRow]:
    """Return the active people whose name or username is `typed`, ignoring case, accents and punctuation."""
    return _index(people).get(_letters(typed), [])


def suggest_username(typed: str, people: Sequence[PersonRow]) -> str:
    """Return the username of the one active person whose name or username is closest to `typed`, or ""."""
    index = _index(people)
    closest = difflib.get_close_matches(_letters(typed), index, n=1, cutoff=_MIN_SIMILARITY)
    matches = index[closest[0]] if closest else []
    return matches[0].username if len(matches) == 1 else ""


def _index(people: Sequence[PersonRow]) -> dict[str, list[PersonRow]]:
    index: dict[str, list[PersonRow]] = {}
    for person in people:
        if person.active:
            for spelling in {_letters(person.username), _letters(person.name)} - {""}:
                index.setdefault(spelling, []).append(person)
    return index


def _letters(text: str) -> str:
    return "".join(filter(is_word_character, fold_text(text)))
