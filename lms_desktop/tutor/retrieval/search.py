"""Hybrid passage retrieval and extractive answers.

A passage's dense score mixes the query's cosine similarity with its best sentence and with the whole passage.
Dense scores are standardised across the course, which makes them independent of the encoder's scale, and then
added to weighted BM25 scores.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

import numpy as np

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import Passage, normalize_whitespace
from lms_desktop.tutor.retrieval.encoder import FloatArray
from lms_desktop.tutor.retrieval.index import CourseIndex

MAX_QUOTES: Final = 3
MAX_QUOTE_CHARS: Final = 600
_LEXICAL_WEIGHT: Final = 3.0  # standard deviations added by a word unique to one passage
_FOLLOW_UP_BOOST: Final = 1.0  # standard deviations added to the previously quoted passage
_STD_EPSILON: Final = 0.01  # stabilises z-scores when there are very few passages
_SENTENCE_WEIGHT: Final = 0.7  # the whole-passage embedding gets the remainder
_CENTROID_WEIGHT: Final = 0.5  # fraction of the course centroid subtracted from the query
_NEIGHBOUR_RATIO: Final = 0.6  # quote neighbours that reach this fraction of the best similarity
_MIN_QUOTE_CHARS: Final = 320  # shorter quotes are extended regardless of similarity


@dataclass(frozen=True, slots=True)
class Hit:
    """A retrieved passage. `cosines` has each sentence's similarity to the query; `score` is the highest."""

    passage: Passage
    score: float
    cosines: tuple[float, ...]


def retrieve(
    course: CourseIndex,
    query: str,
    vector: FloatArray,
    limit: int,
    closed: Collection[int] = (),
    prior: FloatArray | float = 0.0,
) -> list[Hit]:
    """Return the passages that best match a query, best first.

    Args:
        course: The index to search.
        query: Query text, for BM25.
        vector: L2-normalised query embedding, shape (384,).
        limit: Maximum number of hits.
        closed: IDs of documents to exclude.
        prior: Added to the scores. A scalar, or shape (passages,) as from `follow_up_prior`.
    """
    if not course.passages or limit < 1:
        return []
    sentence_scores = course.sentence_vectors @ vector
    best = np.full(len(course.passages), -1.0, np.float32)
    np.maximum.at(best, course.sentence_rows, sentence_scores)
    passage_scores = course.passage_vectors @ (
        vector - _CENTROID_WEIGHT * course.passage_vectors.mean(axis=0)
    )
    scores = _SENTENCE_WEIGHT * best + (1 - _SENTENCE_WEIGHT) * passage_scores
    scores = (scores - scores.mean()) / (scores.std() + _STD_EPSILON)
    scores += _LEXICAL_WEIGHT * course.lexical.scores(query) + prior
    ranked = (
        row for row in np.argsort(-scores, kind="stable") if course.passages[row].document not in closed
    )
    hits = []
    for row in islice(ranked, limit):
        cosines = sentence_scores[course.sentence_slice(row)].tolist()
        hits.append(Hit(course.passages[row], float(best[row]), tuple(cosines)))
    return hits


def follow_up_prior(course: CourseIndex, answer: str, follow_up_prob: float) -> FloatArray:
    """Return a score boost, shape (passages,), for passages that match the previous `answer`.

    A follow-up such as "why tho" is usually about the page that was just quoted.
    """
    scores = course.lexical.scores(answer)
    return scores * np.float32(_FOLLOW_UP_BOOST * follow_up_prob / (scores.max(initial=0.0) or 1))


def select_quotes(hits: Sequence[Hit], limit: int = MAX_QUOTES) -> tuple[QuotedPassage, ...]:
    """Return up to `limit` distinct quotes from the hits, in rank order.

    A quote is a run of whole sentences around a passage's best sentence, formatted as Markdown. Its text
    has at most `MAX_QUOTE_CHARS` characters; a longer sentence is truncated at a word boundary.
    """
    sources: list[QuotedPassage] = []
    for hit in hits:
        if len(sources) == limit:
            break
        passage, quote = hit.passage, _extract_quote(hit)
        is_duplicate = any(quote in source.quote or source.quote in quote for source in sources)
        if quote and not is_duplicate:
            score = round(hit.score * 1000)
            sources.append(QuotedPassage(passage.document, passage.page, quote, score, passage.file))
    return tuple(sources)


def source_sentence_vectors(course: CourseIndex, sources: Sequence[QuotedPassage]) -> dict[str, FloatArray]:
    """Map each sentence on the quoted pages to its L2-normalised embedding, shape (384,)."""
    pages = {(source.document, source.file, source.page) for source in sources}
    embeddings = {}
    for row, passage in enumerate(course.passages):
        if (passage.document, passage.file, passage.page) in pages:
            vectors = course.sentence_vectors[course.sentence_slice(row)]
            for (start, end), vector in zip(passage.sentences, vectors, strict=True):
                embeddings[normalize_whitespace(passage.text[start:end])] = vector / np.linalg.norm(vector)
    return embeddings


def extractive_answer(sources: Sequence[QuotedPassage]) -> str:
    """Format the sources as an answer, with one quote and `[n]` citation per paragraph.

    A source without a quote is a suggested page and appears as a bare citation.
    """
    paragraphs = (f"“{source.quote}” [{number}]" for number, source in enumerate(sources, 1))
    return "\n\n".join(paragraph.removeprefix("“” ") for paragraph in paragraphs)


def _extract_quote(hit: Hit) -> str:
    """Grow a quote greedily from the best sentence towards its more similar neighbour."""
    text, spans, scores = hit.passage.text, hit.passage.sentences, hit.cosines
    if not spans:
        return hit.passage.markdown(0, len(truncate_quote(text)))
    first = last = scores.index(max(scores))
    while neighbours := [index for index in (first - 1, last + 1) if 0 <= index < len(spans)]:
        index = max(neighbours, key=scores.__getitem__)
        if (
            scores[index] < _NEIGHBOUR_RATIO * max(scores)
            and spans[last][1] - spans[first][0] >= _MIN_QUOTE_CHARS
        ):
            break
        if spans[max(last, index)][1] - spans[min(first, index)][0] > MAX_QUOTE_CHARS:
            break
        first, last = min(first, index), max(last, index)
    start = spans[first][0]
    return hit.passage.markdown(start, start + len(truncate_quote(text[start : spans[last][1]])))


def truncate_quote(text: str) -> str:
    """Truncate text to `MAX_QUOTE_CHARS`, at a word boundary if possible."""
    if len(text) <= MAX_QUOTE_CHARS:
        return text
    head, space, _ = text[: MAX_QUOTE_CHARS + 1].rpartition(" ")
    return head if space else text[:MAX_QUOTE_CHARS]
