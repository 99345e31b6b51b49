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


@pytest.mark.parametrize("apostrophe", ["'", "’"])
@pytest.mark.parametrize(
    ("question", "respelt"),
    [("explain newtons law", ()), ("explain newton’s law", ()), ("what is an alkene", ("alkene",))],
)
def test_an_apostrophe_makes_no_other_word(
    encoder: Encoder, apostrophe: str, question: str, respelt: tuple[str, ...]
) -> None:
    vocabulary = Vocabulary([f"Newton{apostrophe}s law also holds for a molecule of an alkane."])
    assert vocabulary.find_respelt(question, encoder, 0.0) == respelt
