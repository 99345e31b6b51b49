"""Word tokenization, stop word removal and language detection."""

import re
import unicodedata
from functools import cache
from itertools import pairwise
from typing import Final

from lms_desktop.resources import resource

CJK_RUN: Final = re.compile("[\u3040-\u9fff]+")  # tokenized as character bigrams
_LETTERS: Final = r"(?:[^\W\d_]|[\u0900-\u0963\u0980-\u0dff])+"  # includes Indic vowel signs
_WORD: Final = re.compile(rf"{_LETTERS}(?:['’]{_LETTERS})?|\d+")
_ANAPHOR: Final = re.compile(
    r"\b(?:it|its|that|this|these|those|they|them|their|he|him|his|she|her|ça|cela|eso|esto|isso|dazu|davon|dabei)\b",
    re.IGNORECASE,
)
_MAX_WORDS_BEFORE_ANAPHOR: Final = 3  # content words; after more, it refers to one of them


def read_resource_lines(name: str) -> tuple[str, ...]:
    """Return the lines of a file in resources/tutor, excluding comments and blank lines."""
    text = resource("tutor", name).read_text(encoding="utf-8")
    return tuple(line for line in text.splitlines() if line and not line.startswith("#"))


def content_words(text: str, language_code: str = "en") -> list[str]:
    """Return a text's lowercase words and numbers, without the stop words of English or `language_code`."""
    spaced = CJK_RUN.sub(lambda run: f" {' '.join(map(''.join, pairwise(run[0])))} ", text.lower())
    stop_words = _stop_words(language_code)
    return [
        word for word in _WORD.findall(spaced) if word.isdigit() or (len(word) > 1 and word not in stop_words)
    ]


def refers_back(question: str) -> bool:
    """Return whether a pronoun comes before a question has named a topic: "how could we show that"."""
    pronoun = _ANAPHOR.search(question)
    before = content_words(question[: pronoun.start()], detect_language(question)) if pronoun else None
    return before is not None and len(before) <= _MAX_WORDS_BEFORE_ANAPHOR


@cache
def _stop_words(language_code: str) -> frozenset[str]:
    common = frozenset(word for line in read_resource_lines("stop_words.txt") for word in line.split())
    return common.union(*(_stop_words_by_language().get(code, ()) for code in ("en", language_code)))


def detect_language(text: str) -> str:
    """Return the ISO 639 code of a text's language, judging by its stop words.

    Returns "en" if the evidence is weak and "und" if the text is mostly in a non-Latin script.
    """
    letters = [letter for letter in text if letter.isalpha()]
    if sum(map(_is_latin, letters)) * 2 < len(letters):
        return "und"
    words = re.findall(r"[^\W\d_]+", text.lower())
    counts = {
        code: sum(word in stop_words for word in words)
        for code, stop_words in _stop_words_by_language().items()
    }
    english = counts.pop("en")
    best_code = max(counts, key=counts.__getitem__)
    best_count = counts[best_code]
    non_english = best_count + any(not letter.isascii() for letter in letters)
    if non_english > english and (non_english > 1 or (best_count > 0 and english == 0)):
        return best_code
    return "en"


@cache
def _stop_words_by_language() -> dict[str, frozenset[str]]:
    parts = (line.split(": ", 1) for line in read_resource_lines("languages.txt"))
    return {code: frozenset(words.split()) for code, words in parts}


def _is_latin(letter: str) -> bool:
    return letter.isascii() or unicodedata.name(letter, "").startswith("LATIN")
