"""Passages are found by their words, as pupils spell them."""

import pytest

from lms_desktop.tutor.words import WordIndex

TEXTS = (
    "The river leaves its valley as a waterfall.",
    "A river that flows into a larger river is a tributary.",
    "The river flooded the town in 1995.",
    "Le fleuve creuse un méandre.",
    "Irmağın taşıdığı kumlar deltayı oluşturur.",
    "يترسب الطمي عند المصبات",
    "河流入海的地方叫做三角洲。",
    "नदी के मुहाने पर गाद जमती है।",
    "The EU pays for dikes.",
)


@pytest.mark.parametrize(
    ("question", "row"),
    [
        ("whats a watrfall", 0),
        ("TRIBUTARIES", 1),
        ("and 1995?", 2),
        ("c koi un meandre", 3),
        ("irmak ne tasir", 4),
        ("ما هي مصبات الانهار", 5),
        ("什么是三角洲", 6),
        ("मुहाना क्या है", 7),
        ("what is the EU", 8),  # a small word in Portuguese
    ],
)
def test_a_word_is_found_in_another_form_or_spelling(question: str, row: int) -> None:
    scores = WordIndex(TEXTS).scores(question)
    assert scores.argmax() == row
    assert scores[row] > 0.1


def test_a_word_counts_by_how_rare_it_is_in_the_course() -> None:
    index = WordIndex(TEXTS)
    assert 0.6 < index.scores("valley")[0] < 1
    assert index.scores("river")[0] < 0.7 * index.scores("valley")[0]


def test_a_long_chat_does_not_gather_a_high_score() -> None:
    index, chat = WordIndex(TEXTS), "yesterday my hamster escaped, we searched sofa, kitchen, garden, valley"
    assert index.scores(chat)[0] < 0.5 * index.scores("valley")[0]


@pytest.mark.parametrize("question", ["", "•", "what is the", "a\0b", "\ud800", "ü " * 999])
def test_what_has_no_words_of_the_course_finds_nothing(question: str) -> None:
    assert not WordIndex(TEXTS).scores(question).any()


def test_texts_without_words_can_be_searched() -> None:
    assert WordIndex(["", "the"]).scores("valley").tolist() == [0, 0]
