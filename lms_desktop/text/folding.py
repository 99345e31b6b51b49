"""Normalises text for searching, by removing differences such as case and accents ("folding").

The rules follow Lucene's `ASCIIFoldingFilter` and `ArabicNormalizer`. Indic vowel signs and the virama are
combining marks too, but they spell the word, so they stay.
"""

import re
import unicodedata
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from functools import cached_property, lru_cache
from itertools import accumulate
from typing import Final

_OPTIONAL_MARKS: Final = re.compile(
    "["
    "\u0300-\u0337\u0339-\u036f"  # accents, but not the stroke of "not equal"
    "\u0591-\u05bd\u05bf\u05c1\u05c2\u05c7"  # Hebrew points
    "\u0610-\u061a\u064b-\u065f\u0670\u06d6-\u06ed"  # Arabic vowel marks, and hamza on a letter
    "\N{ARABIC TATWEEL}\N{DEVANAGARI SIGN NUKTA}"
    "]"
)
_VARIANTS: Final = str.maketrans(
    {
        "ø": "o",
        "æ": "ae",
        "œ": "oe",
        "đ": "d",
        "ð": "d",
        "ł": "l",
        "þ": "th",
        "\N{LATIN SMALL LETTER DOTLESS I}": "i",
        "\N{RIGHT SINGLE QUOTATION MARK}": "'",
        "\N{MODIFIER LETTER APOSTROPHE}": "'",
        "\N{ARABIC LETTER ALEF WASLA}": "\N{ARABIC LETTER ALEF}",
        "\N{ARABIC LETTER TEH MARBUTA}": "\N{ARABIC LETTER HEH}",
        "\N{ARABIC LETTER ALEF MAKSURA}": "\N{ARABIC LETTER YEH}",
        "\N{ARABIC LETTER FARSI YEH}": "\N{ARABIC LETTER YEH}",
        "\N{ARABIC LETTER KEHEH}": "\N{ARABIC LETTER KAF}",
        "\N{DEVANAGARI SIGN CANDRABINDU}": "\N{DEVANAGARI SIGN ANUSVARA}",
    }
)


def fold_text(text: str) -> str:
    """Remove differences of case, accents, Arabic vowel marks and hamza, nukta, ligatures and digits' script.

    Joiners and direction marks are dropped. Each character is folded on its own, to any number of characters.
    """
    return text.lower() if text.isascii() else "".join(map(_fold_character, text))


def fold_accents(text: str) -> str:
    """Remove differences of accents, Arabic vowel marks and hamza, and nukta. Scoring uses this."""
    unmarked = _OPTIONAL_MARKS.sub("", unicodedata.normalize("NFD", text))
    return "".join(
        char.lower().translate(_VARIANTS).upper() if char.isupper() else char.translate(_VARIANTS)
        for char in unmarked
    )


def matches_query(text: str, query: str) -> bool:
    """Return whether `text` contains `query`, once both are folded. An empty query matches."""
    return fold_text(query).strip() in fold_text(text)


def fold_digits(text: str) -> str:
    """Write every script's digits as 0 to 9, and drop invisible characters such as direction marks."""
    visible = (char for char in text if unicodedata.category(char) != "Cf")
    return "".join(str(unicodedata.decimal(char, char)) for char in visible)


def is_word_character(char: str) -> bool:
    """Like `str.isalnum`, but also true for combining marks such as Devanagari vowel signs."""
    return unicodedata.category(char)[0] in "LMN"


@lru_cache(20_000)
def _fold_character(char: str) -> str:
    decomposed = unicodedata.normalize("NFKD", char).casefold()
    return fold_digits(_OPTIONAL_MARKS.sub("", decomposed)).translate(_VARIANTS)


class FoldedText:
    """A text that is folded once and searched many times. Offsets refer to the original `text`."""

    def __init__(self, text: str) -> None:
        self.text = text
        self._folded = fold_text(text)

    def find(self, query: str, offset: int = 0, *, backward: bool = False) -> tuple[int, int] | None:
        """Return (start, end) of the next match from `offset`, or the last one before it. Wraps around."""
        needle = fold_text(query)
        if not needle or needle not in self._folded:
            return None
        position = self._positions[offset]
        search = self._folded.rfind if backward else self._folded.find
        index = search(needle, 0, position) if backward else search(needle, position)
        if index < 0:
            index = search(needle)
        start = bisect_right(self._positions, index) - 1
        end = bisect_left(self._positions, index + len(needle))
        end_with_marks = bisect_right(self._positions, self._positions[end]) - 1
        return start, end_with_marks

    @cached_property
    def _positions(self) -> Sequence[int]:
        """The position in the folded text of each offset, including the end."""
        if self.text.isascii():
            return range(len(self.text) + 1)
        lengths = map(len, map(_fold_character, self.text))
        return array("I", accumulate(lengths, initial=0))
