"""Word tokenization, stop words, plurals and language detection, without a model."""

import re
import unicodedata
from collections.abc import Iterator
from functools import cache
from itertools import pairwise
from typing import Final

from natsort import natsort_key
from natsort.utils import NatsortOutType

from lms_desktop.resources import resource
from lms_desktop.text.folding import fold_text

CJK_RUN: Final = re.compile("[\u3040-\u9fff]+")  # tokenized as character bigrams
LETTERS: Final = r"(?:[^\W\d_]|[\u064b-\u065f\u0900-\u0963\u0980-\u0dff])+"
"""A pattern for a word, including the Arabic and Indic vowel signs that `re` does not count as letters."""
_WORD: Final = re.compile(rf"{LETTERS}(?:['’]{LETTERS})?|\d+")
_MIN_STEM_LENGTH: Final = 3

NaturalKey = tuple[NatsortOutType, str]


def read_resource_lines(name: str) -> tuple[str, ...]:
    """Return the lines of a file in resources/tutor, excluding comments and blank lines."""
    text = resource("tutor", name).read_text(encoding="utf-8")
    return tuple(line for line in text.splitlines() if line and not line.startswith("#"))


def natural_key(text: str) -> NaturalKey:
    """Return a sort key that puts "Unit 2" before "unit 10". Case and accents only break ties."""
    return natsort_key(fold_text(text)), text


def split_words(text: str) -> list[str]:
    """Return a text's lowercase words and numbers."""
    spaced = CJK_RUN.sub(lambda run: f" {' '.join(map(''.join, pairwise(run[0])))} ", text.lower())
    return _WORD.findall(spaced)


def count_words(text: str) -> int:
    """Count the words between spaces. Each Chinese or Japanese character is one, as in word processors."""
    spaced = CJK_RUN.sub(lambda run: f" {' '.join(run[0])} ", text)
    return len(spaced.split())


def content_words(text: str, language_code: str = "en") -> list[str]:
    """Return `split_words` without single letters and the stop words of English or `language_code`."""
    ignored = stop_words(language_code)
    return [word for word in split_words(text) if word.isdigit() or (len(word) > 1 and word not in ignored)]


def possible_singulars(word: str, language_code: str) -> Iterator[str]:
    """Yield what a lowercase word without accents could be the plural of. Most results are not words."""
    endings = _plural_endings()
    for plural, singular in (*endings["en"], *endings.get(language_code, ())):
        stem = word.removesuffix(plural)
        if stem != word and len(stem + singular) >= _MIN_STEM_LENGTH:
            yield stem + singular


@cache
def _plural_endings() -> dict[str, list[tuple[str, str]]]:
    parts = (line.split(": ", 1) for line in read_resource_lines("plurals.txt"))
    return {code: [rule.partition(">")[::2] for rule in rules.split()] for code, rules in parts}


@cache
def stop_words(language_code: str) -> frozenset[str]:
    """Return the words that name no topic, in English and in the language of `detect_language`."""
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
        code: sum(word in function_words for word in words)
        for code, function_words in _stop_words_by_language().items()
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
