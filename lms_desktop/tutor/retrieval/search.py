"""Hybrid passage retrieval and extractive answers.

A passage's dense score mixes the query's cosine similarity with its best sentence and with the whole passage.
Dense scores are standardised across the course, which makes them independent of the encoder's scale, and then
added to weighted BM25 scores.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from typing import Final

import msgspec
import numpy as np

from lms_desktop.text.content_roles import ContentRole
from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import Passage, normalize_whitespace
from lms_desktop.tutor.ingest.non_answers import (
    asks_for_overview,
    introduces_answer,
    is_heading,
    without_heading,
)
from lms_desktop.tutor.ingest.quoting import fits_in_quote, markdown_span
from lms_desktop.tutor.retrieval.encoder import FloatArray
from lms_desktop.tutor.retrieval.index import CourseIndex

MAX_QUOTES: Final = 3
MAX_QUOTE_CHARS: Final = 600  # of a task or a part of an example; an answer is a whole passage
_LEXICAL_WEIGHT: Final = 3.0  # standard deviations added by a word unique to one passage
_NEAR_TIE: Final = 0.1  # between two `sentence_scores`
_STD_EPSILON: Final = 0.01  # stabilises z-scores when there are very few passages
_SENTENCE_WEIGHT: Final = 0.7  # the whole-passage embedding gets the remainder
_CENTROID_WEIGHT: Final = 0.5  # fraction of the course centroid subtracted from the query


@dataclass(frozen=True, slots=True)
class Hit:
    """A retrieved passage.

    Attributes:
        score: The highest cosine between the query and a sentence of the passage, ignoring its `non_answers`.
        sentence_scores: Each sentence's cosine with the query. Reranking adds the reranker's scaled score.
    """

    passage: Passage
    score: float
    sentence_scores: tuple[float, ...]

    @property
    def best_sentence(self) -> int:
        """The index of the explanation that scores highest. The passage must have `quotable_sentences`."""
        best = max(quotable_sentences(self.passage), key=self.sentence_scores.__getitem__)
        is_question = best in self.passage.non_answers or (self.passage.is_class_answer and best == 0)
        return best + 1 if is_question else best  # a question introduces its answer


def retrieve(
    course: CourseIndex,
    query: str,
    vector: FloatArray,
    limit: int,
    closed: Collection[int] = (),
) -> list[Hit]:
    """Return the passages that best match a query, best first.

    Passages that explain nothing, such as lists of review questions, come last. Declared exercises are
    never returned.

    Args:
        course: The index to search.
        query: Query text, for BM25.
        vector: L2-normalised query embedding, shape (384,).
        limit: Maximum number of hits.
        closed: IDs of documents to exclude.
    """
    if not course.passages or limit < 1:
        return []
    sentence_scores = course.sentence_vectors @ vector
    # -1 is the lowest cosine, so it remains only for a passage in which no sentence can answer.
    best = np.full(len(course.passages), -1.0, np.float32)
    can_answer = course.can_answer | asks_for_overview(query)
    np.maximum.at(best, course.sentence_rows[can_answer], sentence_scores[can_answer])
    has_answer = best > -1
    best[~has_answer] = 0  # Left at -1, these would distort the mean and the deviation below.
    # All passages share the course's subject. Removing part of it favours what sets a passage apart.
    passage_scores = course.passage_vectors @ (vector - _CENTROID_WEIGHT * course.centroid)
    scores = _SENTENCE_WEIGHT * best + (1 - _SENTENCE_WEIGHT) * passage_scores
    scores = (scores - scores.mean()) / (scores.std() + _STD_EPSILON)
    # BM25 over character 4-grams also finds misspelt and inflected words.
    scores += _LEXICAL_WEIGHT * course.lexical.scores(query)
    ranked = (
        row
        for row in np.lexsort((-scores, ~has_answer))
        if course.passages[row].document not in closed
        and course.passages[row].role is not ContentRole.EXERCISE
        and course.passages[row].sentences  # none are left of a hidden solution
    )
    hits = []
    for row in islice(ranked, limit):
        cosines = sentence_scores[course.sentence_slice(row)].tolist()
        passage = course.passages[row]
        if asks_for_overview(query):
            passage = replace(passage, non_answers=passage.multiple_choice)  # most options are false
        hits.append(Hit(passage, float(best[row]), tuple(cosines)))
    return hits


def score_passage(course: CourseIndex, row: int, vector: FloatArray) -> Hit:
    """Return one passage as a hit for a query embedding of shape (384,), whatever its rank would be."""
    cosines = (course.sentence_vectors[course.sentence_slice(row)] @ vector).tolist()
    return Hit(course.passages[row], max(cosines), tuple(cosines))


def quote_in_full(passage: Passage, score: int = 0) -> list[QuotedPassage]:
    """Return all of a passage as consecutive quotes of whole sentences. `score` is in thousandths."""
    runs: list[tuple[int, int]] = []
    for start, end in passage.sentences:
        if runs and end - runs[-1][0] <= MAX_QUOTE_CHARS:
            start, _ = runs.pop()
        runs.append((start, end))
    return [passage.quote(start, end, score) for start, end in runs]


def select_quotes(hits: Sequence[Hit], limit: int = MAX_QUOTES) -> tuple[QuotedPassage, ...]:
    """Return up to `limit` distinct quotes from the hits, in rank order.

    A quote is a whole passage in Markdown, up to any exercise before or after its best sentence, which is
    emphasised. A passage that has only non-answers gives no quote.
    """
    sources: list[QuotedPassage] = []
    for hit in hits:
        if len(sources) == limit:
            break
        if not quotable_sentences(hit.passage):
            continue
        new = _quote_passage(hit)
        # The same text may be in several files, and would otherwise fill every place.
        if new.quote and not any(
            new.quote in source.quote or source.quote in new.quote for source in sources
        ):
            sources.append(new)
    return tuple(sources)


def list_quotes(passage: Passage) -> tuple[QuotedPassage, ...]:
    """Return the distinct quotes that `select_quotes` can make of a passage. Most passages have one."""
    if passage.role is ContentRole.EXERCISE:
        return ()
    quotable = quotable_sentences(passage)
    count = len(passage.sentences)
    starts = (index for index in quotable if index - 1 not in quotable)
    hits = [Hit(passage, 0.0, tuple(float(index == start) for index in range(count))) for start in starts]
    return select_quotes(hits, len(hits))


def source_sentence_vectors(course: CourseIndex, sources: Sequence[QuotedPassage]) -> dict[str, FloatArray]:
    """Map each sentence on the quoted pages to its L2-normalised embedding, shape (384,)."""
    pages = {(source.document, source.file, source.page) for source in sources}
    embeddings = {}
    for row, passage in enumerate(course.passages):
        if (passage.document, passage.file, passage.page) in pages and row not in course.unembedded:
            vectors = course.sentence_vectors[course.sentence_slice(row)]
            for (start, end), vector in zip(passage.sentences, vectors, strict=True):
                embeddings[normalize_whitespace(passage.text[start:end])] = vector / np.linalg.norm(vector)
    return embeddings


def quotable_sentences(passage: Passage) -> list[int]:
    """Return the indices of the sentences of a passage that may be quoted.

    These are the sentences outside `non_answers`, and any lone question that introduces one of them.
    """
    return [
        index
        for index in range(len(passage.sentences))
        if index not in passage.non_answers or introduces_answer(passage, index)
    ]


def _quote_passage(hit: Hit) -> QuotedPassage:
    """Rankers favour the sentence that repeats the question, and the answer is often in another one."""
    passage = hit.passage
    quotable = quotable_sentences(passage)
    first = last = best = hit.best_sentence
    while first - 1 in quotable:
        first -= 1
    while last + 1 in quotable:
        last += 1
    if first in passage.non_answers or (passage.is_class_answer and first == 0):
        first += 1
    spans = passage.sentences
    while first < best and not fits_in_quote(passage.excerpt(spans[first][0], spans[best][1])):
        first += 1  # the Markdown of a table is much longer than its text
    start = spans[first][0]
    source = passage.quote(start, spans[last][1], round(hit.score * 1000))
    best = _choose_emphasis(hit, range(first, last + 1))
    best_start, best_end = without_heading(passage, best)
    if (best_start, best_end) == (start, spans[last][1]):
        return source
    before = passage.text[start:best_start]
    return msgspec.structs.replace(
        source,
        emphasis=markdown_span(source.quote, before, passage.text[best_start:best_end]),
        start_ms=passage.times_ms[best] if passage.times_ms else None,
    )


def _choose_emphasis(hit: Hit, quoted: range) -> int:
    """Return the index of the sentence to emphasise. A section's opening sentence wins a near tie.

    That sentence usually states the point, but leaves it to the heading to name the topic. Later remarks
    repeat the name, which the encoder rewards.
    """
    passage = hit.passage
    best = hit.best_sentence
    for index in range(best, quoted.start - 1, -1):
        is_own_line = index + 1 in quoted and is_heading(passage, index)
        if is_own_line or without_heading(passage, index) != passage.sentences[index]:
            is_close = hit.sentence_scores[index] > hit.sentence_scores[best] - _NEAR_TIE
            return index + is_own_line if is_close else best
    return best
