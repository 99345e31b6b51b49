"""Finding passages by their words, however these are spelt or inflected, in any language.

A word is its runs of four letters (McNamee and Mayfield 2004), weighed by BM25 (Robertson and Zaragoza 2009)
within its course: "river" tells nothing in a course on rivers.
"""

import math
import re
import unicodedata
import zlib
from collections.abc import Sequence
from functools import lru_cache
from itertools import chain
from typing import Final

import numpy as np

from lms_desktop.tutor.encoder import Floats
from lms_desktop.tutor.question import UNSPACED, content, language

SEARCH_WORDS: Final = 64  # of one question: more would find no better
_K1, _B = 0.9, 0.4  # BM25's: how much a repeat counts, and a passage's length
_LETTERS: Final = 4
_REMEMBERED: Final = 1 << 16  # words whose runs are not made again
_MARKS: Final = re.compile("[\u0300-\u036f\u064b-\u065f]")  # accents, and the vowels of Arabic
_TYPED_AS: Final = str.maketrans("ıłøةى", "iloهي")


class WordIndex:
    """Of up to 65,536 texts. It does not change: any thread may use it."""

    def __init__(self, texts: Sequence[str]) -> None:
        runs = lru_cache(_REMEMBERED)(runs_of)
        of_texts = (chain.from_iterable(map(runs, _words(text))) for text in texts)
        counted = (np.unique(np.fromiter(each, np.uint32), return_counts=True) for each in of_texts)
        found = [(each, counts.astype(np.uint16)) for each, counts in counted]
        mean = max(1, sum(counts.sum() for _, counts in found)) / max(1, len(found))
        weights = [
            (counts * (_K1 + 1) / (counts + _K1 * (1 - _B + _B * counts.sum() / mean))).astype(np.float16)
            for _, counts in found
        ]
        every = np.concatenate([np.empty(0, np.uint32), *(each for each, _ in found)])
        order = np.argsort(every, kind="stable")
        self._count = len(texts)
        self._runs = every[order]  # each run of each text, sorted; beside it that text, and its weight there
        self._rows = np.repeat(np.arange(len(texts), dtype=np.uint16), [*map(len, weights)])[order]
        self._weights = np.concatenate([np.empty(0, np.float16), *weights])[order]

    @property
    def size(self) -> int:
        """Bytes of memory."""
        return self._runs.nbytes + self._rows.nbytes + self._weights.nbytes

    def scores(self, question: str) -> Floats:
        """Return how well each text has the question's words, shape (texts,): about 1 where it is one word
        that no other text has. Each further word that a text lacks makes that less."""
        words = list(dict.fromkeys(_words(question, language(question))))[:SEARCH_WORDS]
        found = np.zeros(self._count, np.float32)
        for runs in map(runs_of, words):
            wanted = np.array(runs, np.uint32)
            starts, ends = self._runs.searchsorted(wanted), self._runs.searchsorted(wanted, "right")
            for start, end in zip(starts.tolist(), ends.tolist(), strict=True):
                if end > start:
                    rarity = math.log((self._count + 1) / (end - start + 0.5), self._count + 1)
                    found[self._rows[start:end]] += rarity / len(runs) * self._weights[start:end]
        return found / np.float32(math.sqrt(len(words) or 1))


def _words(text: str, written_in: str = "en") -> list[str]:
    """What says something, without accents."""
    return unaccented(" ".join(content(_MARKS.sub("", text), written_in))).split()


def unaccented(text: str) -> str:
    """Return the text as it is typed in a hurry: small letters, no accents."""
    return _MARKS.sub("", unicodedata.normalize("NFKD", text.lower())).translate(_TYPED_AS)


def runs_of(word: str) -> tuple[int, ...]:
    """Return the CRC-32 of each run of letters; a word's beginning and its end count as letters."""
    marked, letters = (word, 2) if UNSPACED.search(word) else (f" {word} ", _LETTERS)
    starts = range(max(1, len(marked) - letters + 1))
    return tuple(zlib.crc32(marked[start : start + letters].encode()) for start in starts)
