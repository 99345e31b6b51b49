"""Hybrid ranking and quote selection."""

import random
from dataclasses import replace

import numpy as np
import pytest

from lms_desktop.documents.text.layout import table_row
from lms_desktop.trust.tutor_messages import MAX_PASSAGE_LENGTH, QuotedPassage, extractive_answer
from lms_desktop.tutor.ingest.chunking import Passage, chunk_class_answer, chunk_page
from lms_desktop.tutor.ingest.non_answers import mark_non_answers
from lms_desktop.tutor.retrieval.bm25 import Bm25Index
from lms_desktop.tutor.retrieval.index import CourseIndex
from lms_desktop.tutor.retrieval.search import (
    Hit,
    retrieve,
    select_quotes,
)
from lms_desktop.tutor.retrieval.vectors import VectorStack

PAGE = """Coral reefs cover less than one percent of the sea floor.
A quarter of all sea fish depend on them at some time of their lives.

Reef-building corals live with algae that feed them.
When the water stays too warm, corals expel
these algae and turn white. They bleach. A bleached coral starves, for most of its food came from the algae:
it grows no more, fights off no illness, leaves no young,
and is easily overgrown by others or broken by a storm, but it is not dead yet."""


def make_hit(passage: Passage, *cosines: float, score: float | None = None) -> Hit:
    """A hit whose sentences have these cosines."""
    assert len(cosines) == len(passage.sentences)
    return Hit(passage, max(cosines, default=0.0) if score is None else score, cosines)


@pytest.fixture
def reef() -> Passage:
    (passage,) = chunk_page(7, 3, PAGE)
    return passage


def emphasised(source: QuotedPassage) -> str:
    assert source.emphasis is not None
    return source.quote[slice(*source.emphasis)]


def test_whole_passage_is_quoted_with_its_best_sentence_emphasised(reef: Passage) -> None:
    (source,) = select_quotes([make_hit(reef, 0.1, 0.2, 0.8, 0.6, 0.1)])
    assert source.quote.split() == PAGE.split()
    assert emphasised(source) == "Reef-building corals live with algae that feed them."
    assert (source.document, source.page, source.score) == (7, 3, 800)


def test_lone_sentence_is_not_emphasised() -> None:
    (passage,) = chunk_page(1, 1, "Red light is absorbed first.")
    assert quote_around(passage, "Red").emphasis is None


@pytest.mark.parametrize("heading", ["2. Light", "Light in the open ocean"])
def test_the_sentence_below_a_heading_is_emphasised_without_it(heading: str) -> None:
    (passage,) = chunk_page(1, 1, f"{heading}\n\nRed light is absorbed first. Blue light goes deepest.")
    source = quote_around(passage, "Light")
    assert source.quote.startswith(heading)
    assert emphasised(source) == "Red light is absorbed first."


def test_a_lone_sentence_is_set_apart_from_its_heading() -> None:
    (passage,) = chunk_page(1, 1, "Light\n\nRed light is absorbed first.")
    assert emphasised(quote_around(passage, "Red")) == "Red light is absorbed first."


@pytest.mark.parametrize(("opening", "expected"), [(0.75, "Red"), (0.5, "Divers")])
def test_a_sections_opening_sentence_wins_only_a_near_tie(opening: float, expected: str) -> None:
    (passage,) = chunk_page(1, 1, "2. Light\n\nRed is absorbed first. Divers need a light to see colours.")
    (source,) = select_quotes([make_hit(passage, opening, 0.8)])
    assert emphasised(source).startswith(expected)


@pytest.mark.parametrize("line", ["Room: B204", "Office hours: Mondays at noon"])
def test_a_short_fact_is_not_taken_for_a_heading(line: str) -> None:
    (passage,) = chunk_page(1, 1, f"{line}\n\nBring a lab coat to every lesson. We have spare goggles.")
    assert emphasised(quote_around(passage, line)).startswith(line)


def test_a_class_answer_is_quoted_in_full_without_its_question() -> None:
    answer = "Both count:\n\na) Explain the method in words.\n\nb) Show a trace. Is that clear?"
    (passage,) = mark_non_answers(chunk_class_answer(1, "What must the report have?", answer))
    assert quote_around(passage, "report").quote == answer


def test_quote_stops_at_exercises(reef: Passage) -> None:
    source = quote_around(replace(reef, non_answers=frozenset({1, 4})), "expel")
    assert source.quote.startswith("Reef-building")
    assert source.quote.endswith("turn white.")
    assert emphasised(source).startswith("When the water")


@pytest.mark.parametrize("counts", [(8, 19, 8), (4, 15, 6, 17, 3)])
def test_passages_end_where_paragraphs_do(counts: tuple[int, ...]) -> None:
    sentence = "The tide carries sand along the whole coast each day. "
    page = "\n\n".join(f"{sentence * count}So the paragraph ends here." for count in counts)
    assert all(passage.text.endswith("ends here.") for passage in chunk_page(1, 1, page))


@pytest.mark.parametrize("columns", [2, 12])
def test_long_table_is_quoted_as_a_table_with_the_best_row(columns: int) -> None:
    rows = [[f"Lesson number {number} is on", *"x" * columns] for number in range(200)]
    for passage in chunk_page(1, 1, "\n".join(map(table_row, rows))):
        lesson = passage.sentence(-1).partition(" is on")[0]
        source = quote_around(passage, lesson)
        assert len(source.quote) <= MAX_PASSAGE_LENGTH
        assert all(line.startswith("|") for line in source.quote.splitlines())
        assert emphasised(source).startswith(lesson)


def test_quote_is_verbatim_and_within_length_limit() -> None:
    rng = random.Random(5)
    page = " ".join(PAGE.split())
    text = " ".join(f"{PAGE} This is sentence {number}." for number in range(30))
    plain = " ".join(text.split())
    for passage in chunk_page(1, 1, text):
        for _ in range(20):
            (source,) = select_quotes([make_hit(passage, *(rng.random() for _ in passage.sentences))])
            assert " ".join(source.quote.split()) in plain
            assert 0 < len(" ".join(source.quote.split())) <= MAX_PASSAGE_LENGTH
    assert page in plain


def test_overlong_sentence_is_truncated_at_word_boundary() -> None:
    text = "word " * 400
    passage = Passage(1, 1, 0, text[:-1], ((0, len(text) - 1),))
    (source,) = select_quotes([make_hit(passage, 0.5)])
    assert len(source.quote) <= MAX_PASSAGE_LENGTH
    assert source.quote.endswith("word")
    unbroken = Passage(1, 1, 0, "x" * 2000, ((0, 2000),))
    (source,) = select_quotes([make_hit(unbroken, 0.5)])
    assert source.quote == "x" * MAX_PASSAGE_LENGTH


def test_quotes_keep_rank_order_and_are_deduplicated(reef: Passage) -> None:
    (other,) = chunk_page(8, 1, PAGE.replace("coral", "sponge"))
    (duplicate,) = chunk_page(9, 2, PAGE)
    cosines = (0.1, 0.2, 0.3, 0.4, 0.5)
    sources = select_quotes([make_hit(passage, *cosines) for passage in (reef, reef, duplicate, other)])
    assert [(source.document, source.page) for source in sources] == [(7, 3), (8, 1)]
    assert len(select_quotes([make_hit(reef, *cosines), make_hit(other, *cosines)], limit=1)) == 1
    assert select_quotes([]) == ()


def test_the_answer_numbers_its_sources() -> None:
    sources = [QuotedPassage(1, 2, "First.", 900), QuotedPassage(3, 4, "Second.", 800)]
    assert extractive_answer(sources) == "“First.” [1]\n\n“Second.” [2]"


def test_dense_and_lexical_scores_are_combined() -> None:
    """Passage 3 matches on both scores, passage 2 only densely and passage 4 only lexically."""
    chunks = [chunk_page(number, 1, f"This is page number {number}.")[0] for number in range(1, 7)]
    similarities = np.array([0.1, 0.8, 0.8, 0.1, 0.2, 0.1], np.float32)
    vectors = np.stack([similarities, np.sqrt(1 - similarities**2)], axis=1)
    course = CourseIndex(
        tuple(chunks),
        VectorStack([vectors]),
        VectorStack([vectors[:2], vectors[2:]]),
        np.arange(6, dtype=np.int32),
        Bm25Index(["", "", "number", "number", "", ""]),
    )
    question = np.array([1, 0], np.float32)
    assert [hit.passage.document for hit in retrieve(course, "Which number?", question, 3)] == [3, 2, 4]
    assert [hit.passage.document for hit in retrieve(course, "Which number?", question, 2, {3})] == [2, 4]


def test_request_for_topics_shows_objectives_but_no_options() -> None:
    objectives = "Learning objectives\n\n1. Know how water enters a cell.\n2. Use a microscope safely."
    exercise = "What moves in osmosis?\n\na) Salt moves into the cell.\nb) Nothing moves at all."
    (passage,) = mark_non_answers(chunk_page(1, 1, f"{objectives}\n\n{exercise}"))
    vectors = np.ones((len(passage.sentences), 1), np.float32)
    course = CourseIndex(
        (passage,),
        VectorStack([vectors[:1]]),
        VectorStack([vectors]),
        np.zeros(len(vectors), np.int32),
        Bm25Index([passage.text]),
    )
    (source,) = select_quotes(retrieve(course, "Which topics do we cover?", vectors[0], 1))
    assert source.quote == objectives


def quote_around(passage: Passage, word: str) -> QuotedPassage:
    scores = tuple(float(word in sentence) for sentence in passage.sentences_with_lines())
    return select_quotes([Hit(passage, 1.0, scores)])[0]


def test_recording_is_cited_where_the_answer_starts() -> None:
    (passage,) = chunk_page(1, 1, "Red light is absorbed first. Divers carry a torch to see colours.")
    assert quote_around(replace(passage, times_ms=(0, 20_000)), "torch").start_ms == 20_000


def test_row_is_quoted_with_the_header_of_its_table() -> None:
    rows = [["Kind of work", "Share of the grade"], ["Weekly laboratory reports", "40%"]]
    (passage,) = chunk_page(1, 1, "\n".join([*map(table_row, rows), PAGE]))
    assert quote_around(passage, "40%").quote.startswith("| Kind of work |")


@pytest.mark.parametrize("word", ["Why", "expel"])
def test_question_never_opens_a_quote(word: str) -> None:
    answer = "They expel their algae in warm water."
    (passage,) = mark_non_answers(chunk_page(1, 1, f"Why do corals turn white? {answer}"))
    assert quote_around(passage, word).quote == answer


def test_quote_does_not_run_on_into_numbered_questions() -> None:
    explanation = "Nurseries plant out corals that stand more heat."
    questions = [
        "1. Why does a reef grow best in clear water?",
        "2. An atoll has a deep lagoon. What stands under it?",
        "3. A reef is too warm for six weeks. What happens to it?",
    ]
    page = "\n".join([explanation, "8. Check yourself", *questions, "Answers. (1) Its algae need light."])
    (passage,) = mark_non_answers(chunk_page(1, 1, page))
    assert quote_around(passage, "Nurseries").quote == explanation


@pytest.mark.parametrize(
    "text",
    [
        "Why do divers count corals? Reefs change slowly. How is the counting done?\n1. Lay out a line.",
        "Why do divers count corals? Reefs change slowly. How many divers are needed? 10. That is enough.",
        "1. Look at each coral. Has it turned white?\n2. Count those that have, and those that have not.",
    ],
    ids=["first step", "number", "question in a step"],
)
def test_quote_runs_on_through_a_question_that_is_no_exercise(text: str) -> None:
    page = f"Surveys show whether a reef recovers.\n{text}"
    (passage,) = mark_non_answers(chunk_page(1, 1, page))
    assert quote_around(passage, "Surveys").quote.split() == page.split()


def test_list_is_quoted_to_its_last_item() -> None:
    items = [f"• Zone {number} lies a little deeper and gets less light than the last" for number in range(8)]
    (passage,) = chunk_page(1, 1, "\n".join(["A reef has the following parts:", *items]))
    assert "Zone 7" in quote_around(passage, "parts").quote


def test_definition_under_a_heading_is_preferred_to_a_later_mention() -> None:
    remarks = (
        "Divers have reported this from nearly every tropical coast, and more often in recent years. " * 5
    )
    page = f"Bleaching of reef corals\n\nWarm corals expel their algae. {remarks}Bleaching is in the news."
    (passage,) = chunk_page(1, 1, page)
    assert "expel" in select_quotes([make_hit(passage, 0.8, *[0.0] * 6, 0.9)])[0].quote
