"""Picks the few sentences of an answer's quotes that matter most."""

import re
from collections.abc import Sequence
from itertools import groupby
from typing import Final, NamedTuple

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.retrieval.search import (
    CONTINUATION,
    MAX_QUOTES,
    Hit,
    quotable_sentences,
    select_quotes,
)

_CODE_OR_TABLE: Final = re.compile(r"^(?:```|\|)", re.MULTILINE)


class _ScoredSentence(NamedTuple):
    rank: int
    number: int
    score: float
    length: int


def key_sentences(hits: Sequence[Hit], max_chars: int) -> tuple[QuotedPassage, ...]:
    """Return the best sentences of the hits' quotes, with neighbours joined, in rank and reading order.

    The best sentence of the first quote is always included, with the one before if it refers to that. Further
    ones are added while all fit in `max_chars`. Lines of code or of a table make no sense alone, so a quote
    that has any is returned whole if it is the first, and is otherwise ignored.
    """
    quotes = [select_quotes([hit]) for hit in hits[:MAX_QUOTES]]
    if not quotes or not quotes[0]:
        return ()
    if _CODE_OR_TABLE.search(quotes[0][0].quote):
        return quotes[0]
    candidates = [
        _ScoredSentence(rank, number, score, len(hits[rank].passage.sentence(number)))
        for rank, quoted in enumerate(quotes)
        if quoted and not _CODE_OR_TABLE.search(quoted[0].quote)
        for number, score in enumerate(hits[rank].sentence_scores)
        if contains_text(quoted[0].quote, hits[rank].passage.sentence(number))
    ]
    candidates.sort(key=lambda sentence: -sentence.score)
    chosen = [sentence for sentence in candidates if sentence.rank == 0][:1]
    if not chosen:
        return quotes[0]
    passage = hits[0].passage
    before = chosen[0].number - 1
    if before in quotable_sentences(passage) and CONTINUATION.match(passage.sentence(before + 1)):
        chosen.append(
            _ScoredSentence(0, before, hits[0].sentence_scores[before], len(passage.sentence(before)))
        )
    for sentence in candidates:
        if sentence in chosen:
            continue
        if sum(other.length for other in (*chosen, sentence)) > max_chars:
            break
        chosen.append(sentence)
    return _quote_runs(hits, sorted(chosen))


def contains_text(text: str, part: str) -> bool:
    """Return whether `part` occurs in `text`, ignoring case, spacing, punctuation and thus Markdown."""
    return _letters_and_digits(part) in _letters_and_digits(text)


def _letters_and_digits(text: str) -> str:
    return "".join(filter(str.isalnum, text.casefold()))


def _quote_runs(hits: Sequence[Hit], sentences: Sequence[_ScoredSentence]) -> tuple[QuotedPassage, ...]:
    """Quote each run of consecutive sentences."""
    quotes = []
    for _, group in groupby(enumerate(sentences), lambda item: (item[1].rank, item[1].number - item[0])):
        run = [sentence for _, sentence in group]
        hit = hits[run[0].rank]
        start, _ = hit.passage.sentences[run[0].number]
        _, end = hit.passage.sentences[run[-1].number]
        quotes.append(hit.passage.quote(start, end, round(hit.score * 1000)))
    return tuple(quotes)
