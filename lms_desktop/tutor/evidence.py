"""Whether the passages say what a sentence says: by its meaning, and by the numbers, names, denials and
opposites in it.

It finds what is unlike the passages, and plain contradictions. A sentence that puts their own words together
in another way may pass.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final

import numpy as np

from lms_desktop.resources import resource
from lms_desktop.trust.asks import QuotedPassage
from lms_desktop.tutor.encoder import Encoder, Floats
from lms_desktop.tutor.passages import BLOCK, split_sentences
from lms_desktop.tutor.question import language

NEAR: Final = 0.65
"""The cosine, and what shared words add to it, from which on a sentence says what another does."""
SHARED: Final = 0.2  # added where all words are shared
_STEM: Final = 5  # letters: words that begin alike are forms of one
_SMALL: Final = 3  # letters: a word so short says little
_DENIED: Final = 2  # words after a "not" are denied by it

_WORD: Final = re.compile(r"[^\W\d_]+")
_NUMBER: Final = re.compile(r"\d+")
_GROUPING: Final = re.compile(r"(?<=\d)[.,](?=\d)")
_NAME: Final = re.compile(r"(?<=[\w,;] )[^\W\d_a-z]\w+")  # a capital within a sentence
_CLAUSE: Final = re.compile(r"[.,;:!?()]")
_NO_DENIAL: Final = re.compile(r"\b(?:no|not) (?:more|less|fewer|later|only)\b")


class Evidence:
    """Passages that an answer is held against."""

    def __init__(
        self, sources: Sequence[QuotedPassage], encoder: Encoder, known: Mapping[str, Floats]
    ) -> None:
        """`known` are sentences with their vectors, shape (384,): only the rest of the quotes is encoded."""
        self.sources = sources
        self._encoder = encoder
        self._sentences = [
            (number, source.quote, sentence)
            for number, source in enumerate(sources, 1)
            for sentence in _sentences(source.quote, known)
        ]
        new = [sentence for _, _, sentence in self._sentences if sentence not in known]
        vectors = {**known, **dict(zip(new, encoder.encode(new), strict=True))}
        self._vectors = np.array([vectors[sentence] for _, _, sentence in self._sentences])

    def source(self, sentence: str) -> int | None:
        """Return the number, from 1, of the passage that says this; None where none does."""
        if not self._sentences:
            return None
        stems = _stems(_words(sentence))
        shared = [len(stems & _stems(_words(each))) / max(1, len(stems)) for _, _, each in self._sentences]
        likeness = self._vectors @ self._encoder.encode([sentence])[0] + SHARED * np.array(shared)
        number, quote, nearest = self._sentences[int(likeness.argmax())]
        is_strange = _numbers(sentence) - _numbers(quote) or _has_strange_name(sentence, quote)
        if likeness.max() < NEAR or is_strange or contradict(sentence, nearest):
            return None
        return number


def _sentences(quote: str, known: Iterable[str]) -> Iterator[str]:
    """Those of the known sentences that stand in a quote, and the sentences of its rest."""
    for sentence in sorted(known, key=len, reverse=True):  # a heading may be part of a sentence too
        if sentence in quote:
            quote = quote.replace(sentence, BLOCK)
            yield sentence
    for rest in filter(None, map(str.strip, quote.split(BLOCK))):
        yield from (rest[begin:end] for begin, end in split_sentences(rest))


def _has_strange_name(sentence: str, quote: str) -> bool:
    """Names are the same where the language is; in German every noun has a capital."""
    if language(sentence) == "de" or language(sentence) != language(quote):
        return False
    known = {word[:_SMALL] for word in _words(quote)}
    return any(name[:_SMALL].lower() not in known for name in _NAME.findall(sentence))


def contradict(one: str, other: str) -> bool:
    """Whether one sentence denies what the other says, or says its opposite."""
    (denied, said), (denied_there, said_there) = _denials(one), _denials(other)
    if denied & said_there or denied_there & said:
        return True
    here, there = set(_words(one)), set(_words(other))
    return any(here & words and there & words and not here & there & words for words in _contradictions()[1:])


def _denials(sentence: str) -> tuple[set[str], set[str]]:
    """The words that a sentence denies, and those that it only says."""
    denied, said = set(), set()
    for clause in _CLAUSE.split(_NO_DENIAL.sub("", sentence.lower())):
        words = _words(clause)
        place = next((place for place, word in enumerate(words) if word in _contradictions()[0]), len(words))
        after = [word for word in words[place + 1 :] if len(word) > _SMALL][:_DENIED]
        denied |= _stems(after)
        said |= _stems(words)
    return denied, said - denied


def _words(text: str) -> list[str]:
    return _WORD.findall(re.sub(r"(?<=n)['’](?=t\b)", "", text.lower()))


def _stems(words: Sequence[str]) -> set[str]:
    return {word[:_STEM] for word in words if len(word) > _SMALL}


def _numbers(text: str) -> set[str]:
    return set(_NUMBER.findall(_GROUPING.sub("", text)))


@cache
def _contradictions() -> tuple[frozenset[str], ...]:
    text = resource("tutor", "contradictions.txt").read_text(encoding="utf-8")
    return tuple(frozenset(line.split()) for line in text.splitlines() if not line.startswith("#"))
