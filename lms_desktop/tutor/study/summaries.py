"""Extractive summaries: the sentence nearest to the centroid of each stretch of text.

See Radev et al., "Centroid-based summarization of multiple documents" (2004).
"""

import re
from collections.abc import Sequence
from typing import Final

import numpy as np

from lms_desktop.text.content_roles import ContentRole
from lms_desktop.trust.tutor_messages import MAX_SOURCES, QuotedPassage
from lms_desktop.tutor.ingest.chunking import Passage
from lms_desktop.tutor.retrieval.index import CourseIndex
from lms_desktop.tutor.retrieval.search import MAX_QUOTE_CHARS

KEY_POINTS: Final = 6
_MIN_POINT_CHARS: Final = 100
_MAX_LABEL_LETTERS: Final = 22  # per line
_STANDALONE_BONUS: Final = 0.15  # added to a cosine
_STANDALONE: Final = re.compile(
    r"(?!(?:It|Its|This|These|That|Those|They|Their|He|She|His|Her|Such|But|And|So|Then|Thus|However|Here|Figure"
    r"|For example|If not|Answers)\b)(?!.*\bFigure \d)[^\W\da-z].{60,}[.。।]"
)


def summarise(index: CourseIndex, parts: Sequence[Sequence[int]]) -> tuple[QuotedPassage, ...]:
    """Return key points from across some documents, each given as its rows of `index.passages`.

    The points of a document that has a declared summary are taken from that summary.
    """
    parts = [
        [row for row in rows if index.passages[row].role is ContentRole.SUMMARY] or rows for rows in parts
    ]
    parts = [rows for rows in parts if _explanations(index, rows)] or parts
    if len(parts) > MAX_SOURCES:
        return key_points(index, [row for rows in parts for row in rows], MAX_SOURCES)
    count = min(KEY_POINTS, MAX_SOURCES // max(1, len(parts)))
    return tuple(point for rows in parts for point in key_points(index, rows, count))


def key_points(index: CourseIndex, rows: Sequence[int], count: int) -> tuple[QuotedPassage, ...]:
    """Return up to `count` quotes in reading order. Text as short as a slide is quoted in full."""
    rows = [row for row in rows if index.passages[row].role is not ContentRole.EXERCISE]
    passages = [index.passages[row] for row in rows]
    if len(rows) <= count and sum(len(passage.text) for passage in passages) <= MAX_QUOTE_CHARS:
        return tuple(passage.quote(0, len(passage.text)) for passage in passages)
    sentences = _explanations(index, rows) or np.flatnonzero(np.isin(index.sentence_rows, rows)).tolist()
    count = min(count, (len(sentences) + 1) // 2)
    statements = _statements(index, rows).intersection(sentences)
    if len(statements) >= count:
        sentences = sorted(statements)
    theme = index.sentence_vectors[sentences].mean(axis=0)
    points = {}
    for stretch in np.array_split(sentences, count):
        vectors = index.sentence_vectors[stretch]
        centroid = vectors.mean(axis=0) + theme  # zero until the text is embedded
        spans = [_locate(index, sentence) for sentence in stretch]
        is_standalone = [
            bool(_STANDALONE.fullmatch(passage.text, start, end)) for passage, start, end in spans
        ]
        best = int(
            (
                vectors @ centroid / (np.linalg.norm(centroid) or 1)
                + _STANDALONE_BONUS * np.array(is_standalone)
            ).argmax()
        )
        passage, start, end = spans[best]
        for following, next_start, next_end in spans[best + 1 :]:
            if following is not passage or next_start > end + 1 or end - start >= _MIN_POINT_CHARS:
                break
            end = next_end
        points[passage.text[start:end]] = passage.quote(start, end)
    return tuple(points.values())


def _explanations(index: CourseIndex, rows: Sequence[int]) -> list[int]:
    """Return the course-wide indices of the sentences in passages `rows` that explain something.

    Review questions, objectives and tables of contents are left out.
    """
    return [*map(int, np.flatnonzero(np.isin(index.sentence_rows, rows) & index.can_answer))]


def _statements(index: CourseIndex, rows: Sequence[int]) -> set[int]:
    """Return the course-wide indices of the sentences in passages `rows` that are prose.

    Bare numbers and the labels of diagrams are left out.
    """
    return {
        sentence
        for row in rows
        for sentence, text in enumerate(
            index.passages[row].sentences_with_lines(), index.sentence_slice(row).start
        )
        if text.endswith((".", "。", "।"))
        or any(sum(map(str.isalpha, line)) > _MAX_LABEL_LETTERS for line in text.split("\n"))
    }


def _locate(index: CourseIndex, sentence: int) -> tuple[Passage, int, int]:
    row = int(index.sentence_rows[sentence])
    passage = index.passages[row]
    start, end = passage.sentences[sentence - index.sentence_slice(row).start]
    return passage, start, end
