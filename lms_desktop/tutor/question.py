"""What the words of a question tell: what it is about, and in which language it is written."""

import re
import unicodedata
from functools import cache
from itertools import pairwise
from typing import Final

from lms_desktop.resources import resource

UNSPACED: Final = re.compile("[\u3040-\u9fff]+")  # Japanese and Chinese: two signs are about a word
_LETTERS: Final = r"(?:[^\W\d_]|[\u0900-\u0963\u0980-\u0dff])+"  # with the vowel signs of India's scripts
_WORD: Final = re.compile(rf"{_LETTERS}(?:['’]{_LETTERS})?|\d+")


def lines(name: str) -> tuple[str, ...]:
    """Return the lines of a word list or text of ours, without comments."""
    text = resource("tutor", name).read_text(encoding="utf-8")
    return tuple(line for line in text.splitlines() if line and not line.startswith("#"))


def content(text: str, written_in: str = "en") -> list[str]:
    """Return the words and numbers that say what the text is about, in small letters: not the small words of
    English, nor of the language that it is `written_in`."""
    spaced = UNSPACED.sub(lambda run: f" {' '.join(map(''.join, pairwise(run[0])))} ", text.lower())
    small = _small_words(written_in)
    return [word for word in _WORD.findall(spaced) if word.isdigit() or (len(word) > 1 and word not in small)]


@cache
def _small_words(written_in: str) -> frozenset[str]:
    always = frozenset(word for line in lines("small_words.txt") for word in line.split())
    return always.union(*(_small_words_by_language().get(code, ()) for code in ("en", written_in)))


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
