"""Shared fixtures for the tutor's tests."""

from collections.abc import Sequence
from functools import lru_cache

import pytest

from lms_desktop.tutor.retrieval.encoder import Encoder, FloatArray, load_encoder
from lms_desktop.tutor.retrieval.reranker import Reranker, load_reranker


class CachingEncoder:
    """Caches embeddings across tests."""

    def __init__(self, encoder: Encoder) -> None:
        self._texts = lru_cache(1024)(encoder.encode)
        self._questions = lru_cache(1024)(encoder.encode_queries)

    def encode(self, texts: Sequence[str]) -> FloatArray:
        return self._texts(tuple(texts)).copy()

    def encode_queries(self, questions: Sequence[str]) -> FloatArray:
        return self._questions(tuple(questions)).copy()


@pytest.fixture(scope="session")
def encoder(search_models: None) -> Encoder:
    """The real encoder, on the backend that `LMS_DESKTOP_ENCODER` selects."""
    return CachingEncoder(load_encoder(prefer_addon=True))


@pytest.fixture(scope="session")
def reranker(search_models: None) -> Reranker:
    """The real reranker, on the same backend."""
    return load_reranker(prefer_addon=True)
