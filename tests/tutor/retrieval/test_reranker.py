"""The cross-encoder on both backends."""

import numpy as np
import pytest

from lms_desktop.tutor.retrieval.reranker import RERANKER, OnnxReranker, Reranker, SentenceTransformerReranker

QUESTION = "How many people live in Berlin?"
TEXTS = (
    "Berlin had a population of 3,520,031 registered inhabitants in an area of 891.82 square kilometers.",
    "Berlin is well known for its museums.",
)


@pytest.mark.parametrize(
    "backend", [OnnxReranker, pytest.param(SentenceTransformerReranker, marks=pytest.mark.llm)]
)
def test_scores_match_the_model_card(backend: type[OnnxReranker]) -> None:
    np.testing.assert_allclose(backend(RERANKER.verify()).score(QUESTION, TEXTS), [8.61, -4.32], atol=0.3)


def test_long_input_is_truncated(reranker: Reranker) -> None:
    first, second = reranker.score(QUESTION * 200, [TEXTS[0] * 200, TEXTS[0] * 200 + TEXTS[1]])
    assert first == pytest.approx(second, abs=1e-3)
