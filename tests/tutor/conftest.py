"""What the tests of the tutor share."""

from collections.abc import Sequence
from functools import lru_cache

import pytest

from lms_desktop.tutor.encoder import Encoder, Floats, load_encoder


class Remembering:
    """An encoder that computes once what test after test gives it."""

    def __init__(self, encoder: Encoder) -> None:
        self._texts = lru_cache(1024)(encoder.encode)
        self._questions = lru_cache(1024)(encoder.encode_questions)

    def encode(self, texts: Sequence[str]) -> Floats:
        return self._texts(tuple(texts)).copy()

    def encode_questions(self, questions: Sequence[str]) -> Floats:
        return self._questions(tuple(questions)).copy()


@pytest.fixture(scope="session")
def published() -> Encoder:
    """The published encoder, run by numpy: it takes a second to load."""
    return load_encoder(prefer_addon=False)


@pytest.fixture(scope="session")
def encoder(published: Encoder) -> Encoder:
    return Remembering(published)
