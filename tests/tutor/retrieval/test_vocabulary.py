"""Which words of a question count as missing from a course."""

import pytest

from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.vocabulary import KEY_WORD_IMPORTANCE, Vocabulary


@pytest.mark.parametrize(
    ("question", "missing"),
    [
        ("What is refraction?", ("refraction",)),
        ("what is a nuclear reaction", ("nuclear",)),
        ("whats a reaction pls", ()),
        ("what is a reactoin", ()),
        ("what is dissolving", ()),
        ("what is an ion", ()),
        ("¿Qué es la disolución de la sal?", ()),
    ],
)
def test_only_new_and_important_words_are_missing(
    encoder: Encoder, question: str, missing: tuple[str, ...]
) -> None:
    vocabulary = Vocabulary(["The salt dissolves into ions, and the reaction starts."])
    assert vocabulary.find_missing(question, encoder, KEY_WORD_IMPORTANCE) == missing
