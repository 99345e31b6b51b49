"""Grounding check: is a generated sentence supported by the retrieved passages?

Combines embedding similarity with checks on numbers, names, negations and antonyms. This catches unrelated
statements and simple contradictions. It is not an entailment model, so a false sentence that rearranges a
passage's words may pass.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final

import numpy as np

from lms_desktop.resources import resource
from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import BLOCK_BREAK, split_sentences
from lms_desktop.tutor.retrieval.encoder import Encoder, FloatArray
from lms_desktop.tutor.retrieval.text_analysis import detect_language

SUPPORT_THRESHOLD: Final = 0.65
"""Minimum score (cosine similarity plus weighted stem overlap) of a supported sentence."""
OVERLAP_WEIGHT: Final = 0.2  # bonus when all stems are shared
_STEM_LENGTH: Final = 5  # words are stemmed by truncation
_SHORT_WORD_LENGTH: Final = 3  # words up to this length are ignored
_NEGATION_SCOPE: Final = 2  # number of words that a negation applies to

_WORD: Final = re.compile(r"[^\W\d_]+")
_NUMBER: Final = re.compile(r"\d+")
_DIGIT_SEPARATOR: Final = re.compile(r"(?<=\d)[.,](?=\d)")
_PROPER_NOUN: Final = re.compile(r"(?<=[\w,;] )[^\W\d_a-z]\w+")  # capitalised in mid-sentence
_CLAUSE_BOUNDARY: Final = re.compile(r"[.,;:!?()]")
_PSEUDO_NEGATION: Final = re.compile(r"\b(?:no|not) (?:more|less|fewer|later|only)\b")


class GroundingChecker:
    """Attributes generated sentences to the source passages that support them."""

    def __init__(
        self, sources: Sequence[QuotedPassage], encoder: Encoder, cached: Mapping[str, FloatArray]
    ) -> None:
        """Embed the sentences of `sources`, reusing the `cached` embeddings (sentence -> shape (384,))."""
        self.sources = sources
        self._encoder = encoder
        self._sentences = [
            (number, source.quote, sentence)
            for number, source in enumerate(sources, 1)
            for sentence in _split_quote(source.quote, cached)
        ]
        new = [sentence for _, _, sentence in self._sentences if sentence not in cached]
        vectors = {**cached, **dict(zip(new, encoder.encode(new), strict=True))}
        self._vectors = np.array([vectors[sentence] for _, _, sentence in self._sentences])

    def find_source(self, sentence: str) -> int | None:
        """Return the 1-based number of the passage that supports the sentence, or None."""
        if not self._sentences:
            return None
        stems = _stems(_tokenize(sentence))
        overlap = [
            len(stems & _stems(_tokenize(candidate))) / max(1, len(stems))
            for _, _, candidate in self._sentences
        ]
        scores = self._vectors @ self._encoder.encode([sentence])[0] + OVERLAP_WEIGHT * np.array(overlap)
        number, quote, nearest = self._sentences[int(scores.argmax())]
        has_unsupported_detail = _numbers(sentence) - _numbers(quote) or _has_unsupported_name(
            sentence, quote
        )
        if scores.max() < SUPPORT_THRESHOLD or has_unsupported_detail or contradicts(sentence, nearest):
            return None
        return number


def _split_quote(quote: str, known: Iterable[str]) -> Iterator[str]:
    """Yield the `known` sentences that occur in the quote, then the sentences of the remaining text."""
    for sentence in sorted(known, key=len, reverse=True):  # a heading can occur inside a longer sentence
        if sentence in quote:
            quote = quote.replace(sentence, BLOCK_BREAK)
            yield sentence
    for rest in filter(None, map(str.strip, quote.split(BLOCK_BREAK))):
        yield from (rest[start:end] for start, end in split_sentences(rest))


def _has_unsupported_name(sentence: str, quote: str) -> bool:
    """Compare proper nouns, except across languages and in German, which capitalises every noun."""
    if detect_language(sentence) == "de" or detect_language(sentence) != detect_language(quote):
        return False
    prefixes = {word[:_SHORT_WORD_LENGTH] for word in _tokenize(quote)}
    return any(name[:_SHORT_WORD_LENGTH].lower() not in prefixes for name in _PROPER_NOUN.findall(sentence))


def contradicts(first: str, second: str) -> bool:
    """Return whether one sentence negates a word of the other or uses its antonym."""
    (first_negated, first_affirmed), (second_negated, second_affirmed) = (
        _split_by_negation(first),
        _split_by_negation(second),
    )
    if first_negated & second_affirmed or second_negated & first_affirmed:
        return True
    first_words, second_words = set(_tokenize(first)), set(_tokenize(second))
    return any(
        first_words & antonyms and second_words & antonyms and not first_words & second_words & antonyms
        for antonyms in _load_lexicon()[1:]
    )


def _split_by_negation(sentence: str) -> tuple[set[str], set[str]]:
    """Return the negated and the affirmed stems of a sentence."""
    negated, stems = set(), set()
    for clause in _CLAUSE_BOUNDARY.split(_PSEUDO_NEGATION.sub("", sentence.lower())):
        words = _tokenize(clause)
        position = next(
            (position for position, word in enumerate(words) if word in _load_lexicon()[0]), len(words)
        )
        after = [word for word in words[position + 1 :] if len(word) > _SHORT_WORD_LENGTH][:_NEGATION_SCOPE]
        negated |= _stems(after)
        stems |= _stems(words)
    return negated, stems - negated


def _tokenize(text: str) -> list[str]:
    return _WORD.findall(re.sub(r"(?<=n)['’](?=t\b)", "", text.lower()))


def _stems(words: Sequence[str]) -> set[str]:
    return {word[:_STEM_LENGTH] for word in words if len(word) > _SHORT_WORD_LENGTH}


def _numbers(text: str) -> set[str]:
    return set(_NUMBER.findall(_DIGIT_SEPARATOR.sub("", text)))


@cache
def _load_lexicon() -> tuple[frozenset[str], ...]:
    """Return the set of negation words, followed by the sets of antonyms."""
    text = resource("tutor", "contradictions.txt").read_text(encoding="utf-8")
    return tuple(frozenset(line.split()) for line in text.splitlines() if not line.startswith("#"))
