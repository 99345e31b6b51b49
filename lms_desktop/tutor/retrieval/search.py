"""Hybrid passage retrieval and extractive answers.

A passage's dense score mixes the query's cosine similarity with its best sentence and with the whole passage.
Dense scores are standardised across the course, which makes them independent of the encoder's scale, and then
added to weighted BM25 scores.
"""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from typing import Final

import numpy as np

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import Passage, normalize_whitespace
from lms_desktop.tutor.ingest.non_answers import asks_for_overview, is_question
from lms_desktop.tutor.ingest.quoting import is_below_table_header
from lms_desktop.tutor.retrieval.encoder import FloatArray
from lms_desktop.tutor.retrieval.index import CourseIndex

MAX_QUOTES: Final = 3
MAX_QUOTE_CHARS: Final = 600
_LEXICAL_WEIGHT: Final = 3.0  # standard deviations added by a word unique to one passage
_FOLLOW_UP_BOOST: Final = 1.0  # standard deviations added to the previously quoted passage
_STD_EPSILON: Final = 0.01  # stabilises z-scores when there are very few passages
_SENTENCE_WEIGHT: Final = 0.7  # the whole-passage embedding gets the remainder
_CENTROID_WEIGHT: Final = 0.5  # fraction of the course centroid subtracted from the query
_MIN_QUOTE_CHARS: Final = 300  # about two sentences of a textbook
_HEADING: Final = re.compile(r"(?:[\d.]+ )?[A-Z](?:[^.\n=]{2,60}[a-zA-Z]$|[\w ]{4,18}\n[A-Z])")
_CONTINUATION: Final = re.compile(r"(?:It|They|This|These|That|Such|He|She|Thus|Therefore|Cela|Dies|Esto)\b")


@dataclass(frozen=True, slots=True)
class Hit:
    """A retrieved passage.

    Attributes:
        score: The cosine between the query and the passage's most similar explanation.
        sentence_scores: Each sentence's cosine with the query, to which reranking adds.
    """

    passage: Passage
    score: float
    sentence_scores: tuple[float, ...]


def retrieve(
    course: CourseIndex,
    query: str,
    vector: FloatArray,
    limit: int,
    closed: Collection[int] = (),
    prior: FloatArray | float = 0.0,
) -> list[Hit]:
    """Return the passages that best match a query, best first. Those with only non-answers come last.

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
    can_answer = course.can_answer | asks_for_overview(query)
    np.maximum.at(best, course.sentence_rows[can_answer], sentence_scores[can_answer])
    has_answer = best > -1
    best[~has_answer] = 0
    passage_scores = course.passage_vectors @ (
        vector - _CENTROID_WEIGHT * course.passage_vectors.mean(axis=0)
    )
    scores = _SENTENCE_WEIGHT * best + (1 - _SENTENCE_WEIGHT) * passage_scores
    scores = (scores - scores.mean()) / (scores.std() + _STD_EPSILON)
    scores += _LEXICAL_WEIGHT * course.lexical.scores(query) + prior
    ranked = (
        row for row in np.lexsort((-scores, ~has_answer)) if course.passages[row].document not in closed
    )
    hits = []
    for row in islice(ranked, limit):
        cosines = sentence_scores[course.sentence_slice(row)].tolist()
        passage = course.passages[row]
        if asks_for_overview(query):
            passage = replace(passage, non_answers=frozenset())
        hits.append(Hit(passage, float(best[row]), tuple(cosines)))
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
        new = _extract_quote(hit)
        if new.quote and not any(
            new.quote in source.quote or source.quote in new.quote for source in sources
        ):
            sources.append(new)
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


def quotable_sentences(passage: Passage) -> list[int]:
    """Return the indices of a passage's explanations, and of any single question that introduces one."""
    skipped, count = passage.non_answers, len(passage.sentences)
    return [
        index
        for index in range(count)
        if index not in skipped
        or (
            index + 1 < count
            and skipped.isdisjoint((index - 1, index + 1))
            and is_question(passage.sentence(index))
        )
    ]


def _extract_quote(hit: Hit) -> QuotedPassage:
    """Quote the best sentence and what follows it, since an explanation comes after its topic is named."""
    passage, spans = hit.passage, hit.passage.sentences
    quotable = quotable_sentences(passage) or range(len(spans))
    first = last = best = max(quotable, key=hit.sentence_scores.__getitem__)
    texts = passage.sentences_with_lines()
    headings = [
        index
        for index in range(1, len(spans))
        if texts[index - 1].endswith(".") and _HEADING.match(texts[index])
    ]

    def fits(first: int, last: int, limit: int = MAX_QUOTE_CHARS) -> bool:
        if any(first < heading <= last for heading in headings):
            return False
        return first in quotable and last in quotable and spans[last][1] - spans[first][0] <= limit

    if _CONTINUATION.match(passage.sentence(best)) and fits(first - 1, last):
        first -= 1
    while fits(first - 1, last) and is_below_table_header(passage.layout, passage.text, spans[first][0]):
        first -= 1
    while fits(first, last + 1) and (
        last == best or last in passage.non_answers or fits(first, last, _MIN_QUOTE_CHARS)
    ):
        last += 1
    # A recording plays from the start of its quote, so that is not padded.
    while not passage.times_ms and fits(first - 1, last) and fits(first, last, _MIN_QUOTE_CHARS):
        first -= 1
    start = spans[first][0]
    end = start + len(truncate_quote(passage.text[start : spans[last][1]]))
    return passage.quote(start, end, round(hit.score * 1000))


def truncate_quote(text: str) -> str:
    """Truncate text to `MAX_QUOTE_CHARS`, at a word boundary if possible."""
    if len(text) <= MAX_QUOTE_CHARS:
        return text
    head, space, _ = text[: MAX_QUOTE_CHARS + 1].rpartition(" ")
    return head if space else text[:MAX_QUOTE_CHARS]
