"""What the words of a question tell: what it is about, and in which language it is written."""

import re
import unicodedata
from functools import cache
from typing import Final

from lms_desktop.resources import resource

_WORD: Final = re.compile(r"[^\W\d_]+(?:['’][^\W\d_]+)?|\d+")


def lines(name: str) -> tuple[str, ...]:
    """Return the lines of a word list or text of ours, without comments."""
    text = resource("tutor", name).read_text(encoding="utf-8")
    return tuple(line for line in text.splitlines() if line and not line.startswith("#"))


def content(text: str) -> list[str]:
    """Return the words and numbers that say what the text is about, in small letters."""
    words = (word.lower() for word in _WORD.findall(text))
    return [word for word in words if word.isdigit() or (len(word) > 1 and word not in _small_words())]


@cache
def _small_words() -> frozenset[str]:
    english = frozenset(word for line in lines("small_words.txt") for word in line.split())
    return english.union(*_small_words_by_language().values())


def language(text: str) -> str:
    """Return the ISO 639 code of the language that the text is clearly written in; "en" where none is clear,
    "und" for what is mostly in another script than the Latin."""
    letters = [letter for letter in text if letter.isalpha()]
    if sum(map(_is_latin, letters)) * 2 < len(letters):
        return "und"
    words = re.findall(r"[^\W\d_]+", text.lower())
    counts = {
        code: sum(word in small for word in words) for code, small in _small_words_by_language().items()
    }
    english = counts.pop("en")
    likeliest = max(counts, key=counts.__getitem__)
    small = counts[likeliest]
    foreign = small + any(not letter.isascii() for letter in letters)
    if foreign > english and (foreign > 1 or (small > 0 and english == 0)):
        return likeliest
    return "en"


@cache
def _small_words_by_language() -> dict[str, frozenset[str]]:
    parts = (line.split(": ", 1) for line in lines("languages.txt"))
    return {code: frozenset(words.split()) for code, words in parts}


def _is_latin(letter: str) -> bool:
    return letter.isascii() or unicodedata.name(letter, "").startswith("LATIN")
