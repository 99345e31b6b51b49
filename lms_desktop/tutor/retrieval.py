"""Answering from passages: those of a course that say most about a question, quoted word for word and cited.

A passage is compared with the question by meaning, as a whole and by its best sentence, and by words (BM25).
Meaning counts by how far a passage stands out from the others of the course, whatever the encoder's scale.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

import numpy as np

from lms_desktop.trust.asks import QuotedPassage
from lms_desktop.tutor.encoder import Floats
from lms_desktop.tutor.index import CourseIndex
from lms_desktop.tutor.passages import Passage, normal

QUOTES: Final = 3
QUOTE_CHARS: Final = 600
_WORDS: Final = 3.0  # standard deviations of meaning that a word is worth which only one passage has
_IN_VIEW: Final = 1.0  # and that the passage of the last answer is worth to a follow-up
_LEAST_SPREAD: Final = 0.01  # of cosines, where a course has a passage or two
_SENTENCE: Final = 0.7  # share of the best sentence in a passage's meaning; the rest is the whole passage's
_COMMON: Final = 0.5  # share of what all passages say that does not count for one
_NEAR: Final = 0.6  # a neighbour at least this near, as a share of the best sentence, is quoted with it
_LEAST_CHARS: Final = 320  # a quote shorter than this takes its nearest neighbour, whatever that says


@dataclass(frozen=True, slots=True)
class Hit:
    """A passage found. `score`: its best sentence's cosine; `cosines`: those of all."""

    passage: Passage
    score: float
    cosines: tuple[float, ...]


def retrieve(
    course: CourseIndex,
    query: str,
    vector: Floats,
    limit: int,
    closed: Collection[int] = (),
    prior: Floats | float = 0.0,
) -> list[Hit]:
    """Return the passages that say most about it, the best first; none of a closed document. `prior` is
    added to each one's score, as `in_view` gives it."""
    if not course.passages or limit < 1:
        return []
    sentences = course.sentence_vectors @ vector
    best = np.full(len(course.passages), -1.0, np.float32)
    np.maximum.at(best, course.sentence_rows, sentences)
    whole = course.passage_vectors @ (vector - _COMMON * course.passage_vectors.mean(axis=0))
    scores = _SENTENCE * best + (1 - _SENTENCE) * whole
    scores = (scores - scores.mean()) / (scores.std() + _LEAST_SPREAD)
    scores += _WORDS * course.words.scores(query) + prior
    open_ = (row for row in np.argsort(-scores, kind="stable") if course.passages[row].document not in closed)
    hits = []
    for row in islice(open_, limit):
        cosines = sentences[course.sentences_at(row)].tolist()
        hits.append(Hit(course.passages[row], float(best[row]), tuple(cosines)))
    return hits


def in_view(course: CourseIndex, answer: str, follows: float) -> Floats:
    """Return what each passage gains, shape (passages,), where a question follows up that answer with this
    probability: "why tho" asks of the page that was just quoted."""
    scores = course.words.scores(answer)
    return scores * np.float32(_IN_VIEW * follows / (scores.max(initial=0.0) or 1))


def quoted(hits: Sequence[Hit], limit: int = QUOTES) -> tuple[QuotedPassage, ...]:
    """Return the best places of the passages found, the best passage first: at most `limit` sources.

    A quote is a run of whole sentences round the passage's best one, verbatim but for white space, at most
    QUOTE_CHARS characters; a single sentence longer than that is cut after a word. What several pages say in
    the same words is quoted once.
    """
    found: list[QuotedPassage] = []
    for hit in hits:
        if len(found) == limit:
            break
        passage, quote = hit.passage, _quote(hit)
        twice = any(quote in source.quote or source.quote in quote for source in found)
        if quote and not twice:
            score = round(hit.score * 1000)
            found.append(QuotedPassage(passage.document, passage.page, quote, score, passage.file))
    return tuple(found)


def sentences_of(course: CourseIndex, sources: Sequence[QuotedPassage]) -> dict[str, Floats]:
    """Return the sentences of the pages that are quoted, each with its vector of unit length."""
    pages = {(source.document, source.file, source.page) for source in sources}
    found = {}
    for row, passage in enumerate(course.passages):
        if (passage.document, passage.file, passage.page) in pages:
            vectors = course.sentence_vectors[course.sentences_at(row)]
            for (begin, end), vector in zip(passage.sentences, vectors, strict=True):
                found[normal(passage.text[begin:end])] = vector / np.linalg.norm(vector)
    return found


def extractive_answer(sources: Sequence[QuotedPassage]) -> str:
    """Return the answer without a language model: a paragraph for each source, `[n]` naming the n-th; one
    that is a page to read has no quote."""
    paragraphs = (f"“{source.quote}” [{number}]" for number, source in enumerate(sources, 1))
    return "\n\n".join(paragraph.removeprefix("“” ") for paragraph in paragraphs)


def _quote(hit: Hit) -> str:
    """The run of sentences that says most: it grows from the best one towards the nearer neighbour."""
    text, places, scores = hit.passage.text, hit.passage.sentences, hit.cosines
    if not places:
        return cut(normal(text))
    first = last = scores.index(max(scores))
    quote = cut(normal(text[places[first][0] : places[first][1]]))
    while True:
        beside = [place for place in (first - 1, last + 1) if 0 <= place < len(places)]
        if not beside:
            return quote
        place = max(beside, key=scores.__getitem__)
        if scores[place] < _NEAR * max(scores) and len(quote) >= _LEAST_CHARS:
            return quote
        begin, end = min(first, place), max(last, place)
        longer = normal(text[places[begin][0] : places[end][1]])
        if len(longer) > QUOTE_CHARS:
            return quote
        first, last, quote = begin, end, longer


def cut(text: str) -> str:
    """Return as much of a text as is quoted, up to the end of a word."""
    if len(text) <= QUOTE_CHARS:
        return text
    head, space, _ = text[: QUOTE_CHARS + 1].rpartition(" ")
    return head if space else text[:QUOTE_CHARS]
