"""How much the reranker reads, and how its scores order the passages."""

from collections.abc import Mapping, Sequence

import numpy as np
import pytest

from lms_desktop.tutor.ingest.chunking import chunk_page
from lms_desktop.tutor.retrieval.bm25 import Bm25Index
from lms_desktop.tutor.retrieval.encoder import FloatArray
from lms_desktop.tutor.retrieval.evidence import find_evidence
from lms_desktop.tutor.retrieval.index import CourseIndex
from lms_desktop.tutor.retrieval.reranker import MMARCO_CALIBRATION
from lms_desktop.tutor.retrieval.vectors import VectorStack

SENTENCES = [f"This is the start of page {number}." for number in range(6)]
PAGES = [f"{sentence} It has a second sentence too." for sentence in SENTENCES]


class ScriptedReranker:
    calibration = MMARCO_CALIBRATION

    def __init__(self, logits: Mapping[str, float]) -> None:
        self._logits = logits

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        return np.array([self._logits.get(text, -9.0) for text in texts], np.float32)


def best_page(logits: Mapping[str, float]) -> int:
    """Rerank `PAGES`, which the search proposes in their order."""
    vectors = np.ones((2 * len(PAGES), 1), np.float32)
    course = CourseIndex(
        tuple(chunk_page(1, page, text)[0] for page, text in enumerate(PAGES)),
        VectorStack([vectors[: len(PAGES)]]),
        VectorStack([vectors]),
        np.arange(len(vectors), dtype=np.int32) // 2,
        Bm25Index(PAGES),
    )
    return find_evidence(course, ScriptedReranker(logits), "why", vectors[0]).hits[0].passage.page


@pytest.mark.parametrize(("logit", "page"), [(2.0, 0), (0.0, 5)])
def test_reranking_stops_once_the_match_is_certain(logit: float, page: int) -> None:
    assert best_page({PAGES[0]: logit, PAGES[5]: 9.0}) == page


@pytest.mark.parametrize(("logit", "page"), [(0.0, 1), (-3.0, 0)])
def test_sentences_decide_only_between_close_passages(logit: float, page: int) -> None:
    assert best_page({PAGES[0]: 0.0, PAGES[1]: logit, SENTENCES[1]: 5.0}) == page
