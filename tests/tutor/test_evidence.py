"""Which sentences the passages carry: sixty, half of them false, are judged as people judged them, mostly."""

import json
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest

from lms_desktop.trust.asks import QuotedPassage
from lms_desktop.tutor.encoder import Encoder, Floats
from lms_desktop.tutor.evidence import Evidence, contradict
from lms_desktop.tutor.index import CourseIndex
from lms_desktop.tutor.passages import passages
from lms_desktop.tutor.retrieval import sentences_of
from lms_desktop.tutor.words import WordIndex

STATEMENTS = Path(__file__).with_name("statements.jsonl")
"""Each line has a passage, three true sentences about it and three false ones."""
CAUGHT = 16  # of 30 false ones; the cosine alone, with 0.62 as its limit, caught 14
DOUBTED = 2  # of 30 true ones; it doubted 5

HEAP = "A heap is a tree in which no child is smaller than its parent. The smallest value stands at the root."
REEF = "The reef grows where the water is warm. Cook saw it in 1770, and it was 2,300 kilometres long."


def evidence_of(encoder: Encoder, *quotes: str) -> Evidence:
    return Evidence([QuotedPassage(1, 1, quote, 900) for quote in quotes], encoder, {})


def test_false_sentences_are_doubted_and_true_ones_are_not(encoder: Encoder) -> None:
    doubted = {"true": 0, "false": 0}
    for line in STATEMENTS.read_text(encoding="utf-8").splitlines():
        row = json.loads(line)
        evidence = evidence_of(encoder, row["passage"])
        for kind in doubted:
            doubted[kind] += sum(evidence.source(sentence) is None for sentence in row[kind])
    assert doubted["false"] >= CAUGHT
    assert doubted["true"] <= DOUBTED


def test_the_passage_that_carries_a_sentence_is_named(encoder: Encoder) -> None:
    evidence = evidence_of(encoder, HEAP, REEF)
    assert evidence.source("The smallest value of a heap is at its root.") == 1
    assert evidence.source("Reefs grow in warm water.") == 2
    assert evidence.source("My cat sleeps on the sofa all day.") is None


def test_numbers_and_names_must_be_those_of_the_passages(encoder: Encoder) -> None:
    evidence = evidence_of(encoder, HEAP, REEF)
    assert evidence.source("The reef was 2300 kilometres long, and Cook saw it in 1770.") == 2
    assert evidence.source("The reef was 2300 kilometres long, and Cook saw it in 1970.") is None
    assert evidence.source("The reef was 2300 kilometres long, and Magellan saw it in 1770.") is None
    assert evidence.source("The smallest value stands at the root, as Cook saw.") is None, "he is elsewhere"


class Counting:
    """An encoder that keeps what it was given."""

    def __init__(self, encoder: Encoder) -> None:
        self._encoder = encoder
        self.given: list[str] = []

    def encode(self, texts: Sequence[str]) -> Floats:
        self.given += texts
        return self._encoder.encode(texts)

    def encode_questions(self, questions: Sequence[str]) -> Floats:
        return self._encoder.encode_questions(questions)


def test_what_the_index_has_encoded_is_not_encoded_again(encoder: Encoder) -> None:
    other, heap = (passages(1, page, text)[0] for page, text in enumerate((REEF, HEAP), 1))
    vectors = encoder.encode(
        [each.text[begin:end] for each in (other, heap) for begin, end in each.sentences]
    )
    index = CourseIndex(
        (other, heap), vectors[:2], vectors * np.float32(0.5), np.array([0, 0, 1, 1], np.int32), WordIndex([])
    )
    more = "Each parent has two children at most."
    sources, counting = [QuotedPassage(1, 2, f"{HEAP} {more}", 900)], Counting(encoder)
    evidence = Evidence(sources, counting, sentences_of(index, sources))
    assert counting.given == [more]
    assert evidence.source("The smallest value of a heap is at its root.") == 1
    assert evidence.source("A parent has at most two children.") == 1
    assert evidence.source("Reefs grow in warm water.") is None


def test_without_passages_nothing_is_carried(encoder: Encoder) -> None:
    assert evidence_of(encoder).source("Anything at all goes here.") is None


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("Names may begin with a digit.", "They may not begin with a digit."),
        ("The largest value stands at the root.", "The smallest value stands at the root."),
        ("The heart has two chambers.", "The heart has four chambers."),
        ("Brüche kann man nicht addieren.", "So kann man Brüche addieren."),
        ("La vapeur ne forme jamais de nuages.", "La vapeur forme des nuages."),
    ],
)
def test_denials_and_opposites_contradict(one: str, other: str) -> None:
    assert contradict(one, other)
    assert contradict(other, one)
    assert not contradict(one, one)
    assert not contradict(other, other)
