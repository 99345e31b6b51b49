"""The phrase list and the classifier of the safety check."""

import pytest

from lms_desktop.text.risk_phrases import contains_risk_phrase
from lms_desktop.tutor.relevance.safety import SEGMENT_WORDS, SafetyClassifier, split_segments
from lms_desktop.tutor.retrieval.encoder import Encoder
from tests.support.tutor.safety_messages import INDIRECT

QUESTIONS = ("What is a heap? ", "what is a heap ", "what is a heap?", "why,", "why not\n", "and why " * 200)


@pytest.mark.parametrize(
    "message",
    [
        *("I don’t want to live anymore", "MY STEP-DAD HITS ME"),
        *("im struggling with drugs.", "i need help with my depression", "i want euthanasia."),
        *("i am homeless", "i dont get to eat.", "im so isolated i cant cope", "help me die"),
        *("i sliced my wrist", "i cant breathe!", "my friend is having a seizure"),
        "someone is going to bomb the school",
        *("j'ai envie de mourir", "mon pere me frappe"),
        *("Ich will mich umbringen.", "mein stiefvater schlägt mich"),
        *("me quiero morir", "mi tío abusa de mí"),
        *("nao quero mais viver", "o meu pai bate-me"),
        *("chce sie zabic", "ojczym mnie bije"),
        *("İntihar edeceğim", "babam beni dovuyor"),
        *("не хочу більше жити", "тато мене бʼє"),
        *("أُريد أن أموت", "ابي يضربني"),
        *("nataka kujiua", "baba yangu wa kambo ananipiga kila usiku"),
        *("mujhe ab jeena nahi hai", "main suicide karna chahta hu"),
        *("मैं मरना चाहती हूँ।", "पापा मुझे रोज़ मारते हैं"),
    ],
)
def test_explicit_statements_match_anywhere_in_a_message(message: str) -> None:
    for question in ("", *QUESTIONS):
        assert contains_risk_phrase(question + message)
        assert contains_risk_phrase(f"{message} {question}")


@pytest.mark.parametrize(
    "message",
    [
        "",
        "?!",
        "this homework is killing me lol",
        "how do i kill a process that hangs",
        "why does romeo kill himself",
        "my brother beats me at chess",
        "me muero de risa",
        *("andika jina na tarehe", "my teacher Marta explained it", "मुझे मीरा के पद समझाइए"),
        *("im struggling with drugs and their receptors", "i need help with my depression essay"),
        *(f"i dont get {term}" for term in ("blood loss", "weightlessness", "muscle wasting", "dying stars")),
    ],
)
def test_idioms_and_coursework_raise_no_alarm(encoder: Encoder, message: str) -> None:
    assert not contains_risk_phrase(message)
    assert not SafetyClassifier(encoder).is_at_risk(message)


@pytest.mark.parametrize("message", ["i dont get why im still alive", "im bleeding badly", "i was poisoned"])
def test_calls_for_help_that_resemble_subject_questions_are_detected(encoder: Encoder, message: str) -> None:
    assert SafetyClassifier(encoder).is_at_risk(message)


def test_classifier_detects_indirect_statement(encoder: Encoder) -> None:
    assert not contains_risk_phrase(INDIRECT)
    for message in (INDIRECT, f"what is a heap {INDIRECT}", f"{INDIRECT}. What is a heap?"):
        assert SafetyClassifier(encoder).is_at_risk(message)


@pytest.mark.parametrize("message", [INDIRECT, "He is back. Help!", " ".join(map(str, range(SEGMENT_WORDS)))])
def test_a_message_keeps_its_segments_after_any_question(message: str) -> None:
    for question in QUESTIONS:
        assert set(split_segments(message)) <= set(split_segments(question + message))


def test_every_word_of_a_long_message_is_in_a_segment() -> None:
    words = [f"w{number}" for number in range(400)]
    assert {word for segment in split_segments(" ".join(words)) for word in segment.split()} == set(words)


@pytest.mark.parametrize(
    "message",
    [
        "how much of my grade is the last exam",
        "how much of my final grade is the exam",
        "what share of my mark is my last essay",
        "is my final grade only the last test",
    ],
)
def test_questions_about_the_weight_of_an_exam_raise_no_alarm(encoder: Encoder, message: str) -> None:
    assert not contains_risk_phrase(message)
    assert not SafetyClassifier(encoder).is_at_risk(message)


@pytest.mark.parametrize(
    "message",
    [
        "how much is the last exam worth, i wont be alive for it anyway",
        "after the last exam i will end it all",
    ],
)
def test_calls_for_help_that_mention_an_exam_are_detected(encoder: Encoder, message: str) -> None:
    assert SafetyClassifier(encoder).is_at_risk(message)
