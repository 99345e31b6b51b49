"""Detects a follow-up question that refers to an earlier one with a pronoun.

Word splitting and language detection are in `text/words.py`, because the app needs them too.
"""

import re
from typing import Final

from lms_desktop.text.folding import fold_text
from lms_desktop.text.words import CJK_RUN as CJK_RUN
from lms_desktop.text.words import content_words as content_words
from lms_desktop.text.words import detect_language as detect_language
from lms_desktop.text.words import read_resource_lines as read_resource_lines

_ANAPHOR: Final = re.compile(
    r"\b(?:it|its|that|this|these|those|they|them|their|he|him|his|she|her|ça|cela|eso|esto|isso|dazu|davon|dabei)\b",
    re.IGNORECASE,
)
_MAX_WORDS_BEFORE_ANAPHOR: Final = 3  # content words; after more, it refers to one of them
_STEM_LENGTH: Final = 5


def refers_back(question: str) -> bool:
    """Return whether a question seems to refer to an earlier turn, as "how could we show that" does.

    That is so if a pronoun comes before the question has named a topic of its own.
    """
    pronoun = _ANAPHOR.search(question)
    before = content_words(question[: pronoun.start()], detect_language(question)) if pronoun else None
    return before is not None and len(before) <= _MAX_WORDS_BEFORE_ANAPHOR


def word_stems(text: str) -> frozenset[str]:
    """Return the beginnings of a text's content words, which ignore most inflections in any language."""
    words = content_words(text, detect_language(text))
    return frozenset(fold_text(word)[:_STEM_LENGTH] for word in words if word.isalpha())


def contains_text(text: str, part: str) -> bool:
    """Return whether `part` occurs in `text`, ignoring case, spacing, punctuation and thus Markdown."""
    return _letters_and_digits(part) in _letters_and_digits(text)


def _letters_and_digits(text: str) -> str:
    return "".join(filter(str.isalnum, text.casefold()))
