"""The extractive answer quotes whole sentences, word for word, and cites them."""

import random

import numpy as np
import pytest

from lms_desktop.trust.asks import QuotedPassage
from lms_desktop.tutor.index import CourseIndex
from lms_desktop.tutor.passages import Passage, passages
from lms_desktop.tutor.retrieval import QUOTE_CHARS, Hit, extractive_answer, in_view, quoted, retrieve
from lms_desktop.tutor.words import WordIndex

PAGE = """Coral reefs cover less than one percent of the sea floor.
A quarter of all sea fish depend on them at some time of their lives.

Reef-building corals live with algae that feed them.
When the water stays too warm, corals expel
these algae and turn white. They bleach. A bleached coral starves, for most of its food came from the algae:
it grows no more, fights off no illness, leaves no young,
and is easily overgrown by others or broken by a storm, but it is not dead yet."""


def hit(passage: Passage, *cosines: float, score: float | None = None) -> Hit:
    """A hit whose sentences have these cosines."""
    assert len(cosines) == len(passage.sentences)
    return Hit(passage, max(cosines, default=0.0) if score is None else score, cosines)


@pytest.fixture
def reef() -> Passage:
    (passage,) = passages(7, 3, PAGE)
    return passage


def test_the_quote_is_the_best_sentence_with_its_likest_neighbours(reef: Passage) -> None:
    assert len(reef.sentences) == 5
    (source,) = quoted([hit(reef, 0.1, 0.2, 0.6, 0.8, 0.7)])
    assert source.quote.startswith("Reef-building corals")
    assert source.quote.endswith("not dead yet.")
    assert (source.document, source.page, source.score) == (7, 3, 800)


def test_a_short_quote_takes_its_nearest_neighbour_whatever_that_says(reef: Passage) -> None:
    (source,) = quoted([hit(reef, 0.0, 0.1, 0.2, 0.0, 0.9)])
    assert source.quote.startswith("Reef-building corals")


def test_a_quote_is_verbatim_on_its_page_and_bounded() -> None:
    chance = random.Random(5)
    page = " ".join(PAGE.split())
    text = " ".join(f"{PAGE} This is sentence {number}." for number in range(30))
    plain = " ".join(text.split())
    for passage in passages(1, 1, text):
        for _ in range(20):
            (source,) = quoted([hit(passage, *(chance.random() for _ in passage.sentences))])
            assert source.quote in plain
            assert 0 < len(source.quote) <= QUOTE_CHARS
    assert page in plain


def test_a_sentence_without_end_is_cut_after_a_word() -> None:
    text = "word " * 400
    passage = Passage(1, 1, 0, text[:-1], ((0, len(text) - 1),))
    (source,) = quoted([hit(passage, 0.5)])
    assert len(source.quote) <= QUOTE_CHARS
    assert source.quote.endswith("word")
    unbroken = Passage(1, 1, 0, "x" * 2000, ((0, 2000),))
    (source,) = quoted([hit(unbroken, 0.5)])
    assert source.quote == "x" * QUOTE_CHARS


def test_the_best_passages_come_first_and_none_twice(reef: Passage) -> None:
    (other,) = passages(8, 1, PAGE.replace("coral", "sponge"))
    (again,) = passages(9, 2, PAGE)
    cosines = (0.1, 0.2, 0.3, 0.4, 0.5)
    sources = quoted([hit(each, *cosines) for each in (reef, reef, again, other)])
    assert [(source.document, source.page) for source in sources] == [(7, 3), (8, 1)]
    assert len(quoted([hit(reef, *cosines), hit(other, *cosines)], limit=1)) == 1
    assert quoted([]) == ()


def test_the_answer_numbers_its_sources() -> None:
    sources = [QuotedPassage(1, 2, "First.", 900), QuotedPassage(3, 4, "Second.", 800)]
    assert extractive_answer(sources) == "“First.” [1]\n\n“Second.” [2]"


def test_meaning_and_words_find_a_passage_together() -> None:
    """Two passages are as near to the question; one of them has its word, a third has the word alone."""
    found = [passages(number, 1, f"This is page number {number}.")[0] for number in range(1, 7)]
    nearness = np.array([0.1, 0.8, 0.8, 0.1, 0.2, 0.1], np.float32)
    vectors = np.stack([nearness, np.sqrt(1 - nearness**2)], axis=1)
    course = CourseIndex(
        tuple(found),
        vectors,
        vectors,
        np.arange(6, dtype=np.int32),
        WordIndex(["", "", "number", "number", "", ""]),
    )
    question = np.array([1, 0], np.float32)
    assert [hit.passage.document for hit in retrieve(course, "Which number?", question, 3)] == [3, 2, 4]
    assert [hit.passage.document for hit in retrieve(course, "Which number?", question, 2, {3})] == [2, 4]


@pytest.mark.parametrize(("follows", "first"), [(0.0, 1), (0.9, 2)])
def test_a_follow_up_is_answered_rather_from_the_page_that_was_just_quoted(
    follows: float, first: int
) -> None:
    texts = ["Frost breaks the rock.", "A delta grows into the sea.", "Dikes are walls of earth."]
    nearness = np.array([0.3, 0.28, 0.1], np.float32)
    vectors = np.stack([nearness, np.sqrt(1 - nearness**2)], axis=1)
    found = tuple(passages(number, 1, text)[0] for number, text in enumerate(texts, 1))
    course = CourseIndex(found, vectors, vectors, np.arange(3, dtype=np.int32), WordIndex(texts))
    prior = in_view(course, f"“{texts[1]}” [1]", follows)
    (hit,) = retrieve(course, "why tho", np.array([1, 0], np.float32), 1, prior=prior)
    assert hit.passage.document == first
