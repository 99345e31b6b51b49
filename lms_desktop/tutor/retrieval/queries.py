"""Prepares a student's English question for the reranker, which was trained on well-spelt web searches."""

import re
from collections.abc import Iterator, Mapping
from string import ascii_lowercase
from typing import Final

COMMON_WORD_RANK: Final = 6_000
"""The reranker's vocabulary is ordered by frequency. Everyday words have lower IDs than this."""

ASKS_FOR_WEIGHT: Final = re.compile(
    r"\b(?:much|percent\w*|%)\b.*\b(?:of|towards?|for) (?:my|the|our) (?:\w+ )?(?:grade|mark)\b"
    r"|\b(?:exams?|tests?|midterms?|final|quizzes|homework|labs|participation) (?:worth|count|weighted)\b",
    re.IGNORECASE,
)
ASKS_FOR_TEXTBOOK: Final = re.compile(
    r"\b(?:what|which)(?:'?s| is)?(?: the| our)? (?:text ?)?books?"
    r"(?:\W*$| (?:do|should|are) (?:we|i)\b| for\b)",
    re.IGNORECASE,
)
BOOK_REFERENCE: Final = re.compile(r"\b(?:[Ee]dition|ISBN|Text(?:book)?s?[:\n])")
_REWRITES: Final = (
    (r"\b(do|does|did|is|are|was|were|ca|wo|has|have)nt\b", r"\1n't"),
    (r"\bw[ao]t\b", "what"),
    (r"\b(?:what|wat)'?s\b", "what is"),
    (r"\bhow come\b", "why"),
    (r"^(?:(?:ok|okay|so|hi|hey|um|wait|please|can you|could you)\b\W*)+|\W*\b(?:please|pls|lol)\W*$", ""),
    (
        r"^(?:i (?:still |really )?(?:don't|do not) (?:get|understand)|tell me about|i'?m confused about) ",
        "what is ",
    ),
    (r"^what is (?=(?:why|how|what|when|where)\b)", ""),
)


def rewrite_query(question: str, course_words: Mapping[str, int], dictionary: Mapping[str, int]) -> str:
    """Return the question in lowercase, without chat phrases and with its spelling corrected.

    Args:
        course_words: How often each word occurs in the course.
        dictionary: The frequency rank of each English word.
    """

    def correct(match: re.Match[str]) -> str:
        word = match[0]
        if word in course_words or word in dictionary:
            return word
        edits = [
            edit
            for edit in _single_edits(word)
            if edit in course_words or dictionary.get(edit, COMMON_WORD_RANK) < COMMON_WORD_RANK
        ]
        return min(
            edits, key=lambda edit: (-course_words.get(edit, 0), dictionary.get(edit, 0)), default=word
        )

    query = " ".join(question.lower().replace("’", "'").split())
    for pattern, replacement in _REWRITES:
        query = re.sub(pattern, replacement, query)
    return re.sub(r"\b[a-z]{4,24}\b(?!')", correct, query)


def _single_edits(word: str) -> Iterator[str]:
    """Yield the strings at Damerau-Levenshtein distance 1 that keep the first letter."""
    for head, tail in ((word[:index], word[index:]) for index in range(1, len(word) + 1)):
        yield from (head + tail[1:], head + tail[1::-1] + tail[2:])
        yield from (head + letter + rest for letter in ascii_lowercase for rest in (tail, tail[1:]))
