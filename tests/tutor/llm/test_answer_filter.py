"""The answer filter emits complete, non-repeating sentences that are checked against the sources."""

import re
from collections.abc import Sequence

import pytest

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.llm.answer_filter import AnswerFilter
from lms_desktop.tutor.llm.grounding import GroundingChecker, SolutionGuard
from lms_desktop.tutor.retrieval.encoder import Encoder

ALGAE = "Reef-building corals live with algae which give them most of their food and their colour."
BLEACH = (
    "When the water stays one degree above the summer maximum for a month, corals expel the algae and bleach."
)
SOURCES = [QuotedPassage(1, 1, ALGAE, 900), QuotedPassage(1, 2, BLEACH, 800)]
QUESTION = "Why do the corals bleach?"
FOOD = "Corals get most of their food from algae."
WARM = "Corals expel the algae when the water is too warm."


def run_filter(
    encoder: Encoder,
    text: str,
    *,
    question: str = QUESTION,
    sources: Sequence[QuotedPassage] = SOURCES,
    hit_length_limit: bool = False,
    guard: SolutionGuard | None = None,
) -> AnswerFilter:
    """Stream text through a filter, three characters per token, and return the filter."""
    pieces = re.findall(r"(?s).{1,3}", text)
    grounding = GroundingChecker(sources, encoder, {}, guard)
    answer_filter = AnswerFilter(question, grounding)
    emitted = [answer_filter.add_text(piece) for piece in pieces if not answer_filter.is_complete]
    emitted += [] if hit_length_limit else [answer_filter.flush()]
    assert "".join(emitted) == answer_filter.text, "emitted text must never be retracted"
    return answer_filter


def test_supported_sentences_get_neither_a_flag_nor_a_citation(encoder: Encoder) -> None:
    result = run_filter(encoder, f" {FOOD} {WARM}")
    assert (result.text, result.unsupported) == (f"{FOOD} {WARM}", [])


@pytest.mark.parametrize(
    "text",
    [
        "In [2, 5, 9, 14, 20] you look for 14.",
        "[4] is a list with one element.",
        "The first element of the list is a[0], and the last one is b[3].",
    ],
)
def test_numbers_in_brackets_are_kept(encoder: Encoder, text: str) -> None:
    quote = QuotedPassage(1, 1, "Binary search looks for an element in a sorted list of numbers.", 900)
    text = f"{quote.quote} {text}"
    assert run_filter(encoder, text, question="What is in the list?", sources=[quote]).text == text


def test_unterminated_sentence_is_emitted_only_at_end_of_sequence(encoder: Encoder) -> None:
    assert run_filter(encoder, f"{FOOD} {WARM[:-1]}", hit_length_limit=True).text == FOOD
    assert run_filter(encoder, f"{FOOD} {WARM[:-1]}").text == f"{FOOD} {WARM[:-1]}"
    assert run_filter(encoder, f"{FOOD} There are three reasons for this:").text == FOOD


def test_repetition_ends_answer(encoder: Encoder) -> None:
    assert run_filter(encoder, f"{FOOD} {WARM} {FOOD} {WARM}").text == f"{FOOD} {WARM}"
    result = run_filter(encoder, f"It is like this:\n\n1. {FOOD}\n2. {FOOD}\n3. {FOOD}")
    assert result.text == f"It is like this:\n\n1. {FOOD}"
    assert result.is_complete
    result = run_filter(encoder, f"{FOOD} Corals are {'the food of the algae and ' * 5}so on. {WARM}")
    assert result.text == FOOD


def test_repetition_is_detected_mid_sentence(encoder: Encoder) -> None:
    result = run_filter(
        encoder, f"{FOOD} Corals are {'the food of the algae and ' * 4}", hit_length_limit=True
    )
    assert result.text == FOOD
    assert result.is_complete


def test_runaway_sentence_ends_answer(encoder: Encoder) -> None:
    result = run_filter(
        encoder, f"{FOOD} " + " ".join(f"And coral {number}" for number in range(99)), hit_length_limit=True
    )
    assert result.text == FOOD
    assert result.is_complete


def flagged(result: AnswerFilter) -> list[str]:
    return [result.text[start:end] for start, end in result.unsupported]


@pytest.mark.parametrize("does_not", ["does not", "doesn't"])
def test_abstention_is_no_answer_however_much_it_resembles_the_passage(
    encoder: Encoder, does_not: str
) -> None:
    abstention = f"The course text {does_not} say which algae give corals their food and their colour."
    result = run_filter(encoder, f"{abstention} {FOOD}")
    assert (result.text, result.withheld) == ("", abstention)


def test_unsupported_sentence_is_flagged_without_citation(encoder: Encoder) -> None:
    claim, conclusion = "Corals on the reef first bleached in 1890.", "So the trip is off."
    result = run_filter(encoder, f"{claim} {WARM} {conclusion}")
    assert result.text == f"{claim} {WARM} {conclusion}"
    assert flagged(result) == [claim, conclusion]
    alone = run_filter(encoder, claim)
    assert (alone.text, alone.withheld) == ("", claim)


def test_wholly_unrelated_answer_is_held_back(encoder: Encoder) -> None:
    assert run_filter(encoder, "My cat sleeps on the sofa.").text == ""


CODE = "```python\nheat = [1, 2]\nfor week in heat:\n    print([3])\n\n    print([3])\n```"


@pytest.mark.parametrize(
    "block", [CODE, "$$\nt = 29 + 1 + 0.5 + 0.25\n$$", "| Week | Heat |\n|---|---|\n| 1 | 30 |"]
)
def test_block_is_kept_whole(encoder: Encoder, block: str) -> None:
    result = run_filter(encoder, f"{FOOD}\n\n{block}\n\n{WARM}")
    assert result.text == f"{FOOD}\n\n{block}\n\n{WARM}"
    assert flagged(result) == [block]


def test_only_code_from_the_course_is_shown_on_an_assignment(encoder: Encoder) -> None:
    guard, answer = SolutionGuard(forbids_code=True), f"{FOOD}\nLike this:\n{CODE}"
    assert run_filter(encoder, answer, guard=guard).text == FOOD
    result = run_filter(encoder, answer, guard=guard, sources=[*SOURCES, QuotedPassage(1, 3, CODE, 700)])
    assert result.text.endswith(CODE)
    assert not result.unsupported


def test_run_of_unrelated_sentences_ends_answer(encoder: Encoder) -> None:
    cats = "My cat sleeps on the sofa. It dreams of birds in the garden. Its name is Tom, like its father's. "
    result = run_filter(encoder, f"{FOOD} {cats} {WARM}")
    assert result.text == FOOD
    assert result.is_complete


@pytest.mark.parametrize("delimiters", [("<think>", "</think>"), ("[THINK]", "[/THINK]")])
def test_reasoning_block_is_hidden(encoder: Encoder, delimiters: tuple[str, str]) -> None:
    start, end = delimiters
    assert run_filter(encoder, f"{start}\n{WARM} Is it so? {end}\n\n{FOOD}").text == FOOD
    assert run_filter(encoder, f"{start}\n{WARM} Is it so?", hit_length_limit=True).text == ""


@pytest.mark.parametrize("label", ["Question: why?", "From the course:"])
def test_prompt_label_ends_answer(encoder: Encoder, label: str) -> None:
    result = run_filter(encoder, f"{FOOD}\n{label} {WARM}")
    assert result.text == FOOD
    assert result.is_complete


@pytest.mark.parametrize(
    ("question", "is_shown"),
    [
        ("Warum bleichen die Korallen aus?", False),
        ("¿Por qué se blanquean los corales?", False),
        ("why do corals get white", True),
        ("Korallen?", True),  # the language cannot be detected
    ],
)
def test_answer_in_wrong_language_is_dropped(encoder: Encoder, question: str, is_shown: bool) -> None:
    assert bool(run_filter(encoder, f"{FOOD} {WARM}", question=question).text) is is_shown


def test_answer_language_may_differ_from_sources(encoder: Encoder) -> None:
    answer = "Die Korallen bekommen ihre Nahrung von den Algen."
    result = run_filter(encoder, answer, question="Wovon leben die Korallen, und wie?")
    assert (result.text, result.unsupported) == (answer, [])
