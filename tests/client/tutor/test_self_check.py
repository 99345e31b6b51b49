"""Which answers get **Check yourself**, and which questions count as related."""

from dataclasses import replace
from typing import Any

import pytest

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.tutor.chat import ExchangePhase, ExchangeState
from lms_desktop.client.tutor.exchanges import AnswerStatus
from lms_desktop.client.tutor.self_check import Topic
from lms_desktop.school.tutor.tutor import DocumentKind

SENTENCE = "Insertion sort slides each card left."
ANSWER = ExchangeState(
    "How does insertion sort work?",
    phase=ExchangePhase.ENDED,
    status=AnswerStatus.ANSWERED,
    reason_code="on_topic",
    sources=(Source(1, 1, f"{SENTENCE} The cards stay in order.", emphasis=(0, len(SENTENCE))),),
)


@pytest.mark.parametrize(
    ("question", "is_related"),
    [
        ("How many comparisons does insertion sort need?", True),
        ("In which order does this sort leave the cards?", True),
        ("How many comparisons does merge sort need?", False),
        ("Which card is left?", False),
        ("What is osmosis?", False),
    ],
)
def test_a_related_question_names_the_topic_or_keeps_to_its_passage(question: str, is_related: bool) -> None:
    topic = Topic.of(ANSWER)
    assert topic is not None
    assert topic.is_related(question) == is_related


@pytest.mark.parametrize(
    "changes",
    [{"question": "why does it sort?", "reason_code": "follow_up"}, {"question": "¿Cómo funciona eso?"}],
    ids=["follow-up", "another language"],
)
def test_a_message_that_names_no_topic_takes_that_of_its_answer(changes: dict[str, Any]) -> None:
    topic = Topic.of(replace(ANSWER, **changes))
    assert topic is not None
    assert topic.text == SENTENCE


@pytest.mark.parametrize(
    "changes",
    [
        {"reason_code": "hint"},
        {"reason_code": "weak_match"},
        {"status": AnswerStatus.DECLINED},
        {"phase": ExchangePhase.ANSWERING},
        {"failure": "crashed"},
        {"help_text": "Talk to an adult."},
        {"sources": ()},
        {"sources": (Source(1, 0, SENTENCE, kind=DocumentKind.CLASS_ANSWER),)},
    ],
    ids=str,
)
def test_nothing_is_checked_unless_something_was_explained(changes: dict[str, Any]) -> None:
    assert Topic.of(replace(ANSWER, **changes)) is None
