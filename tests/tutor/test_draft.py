"""What of a model's text reaches the screen: whole sentences, once, with citations that exist."""

import re
from collections.abc import Sequence

import pytest

from lms_desktop.trust.asks import QuotedPassage
from lms_desktop.tutor.draft import AnswerDraft
from lms_desktop.tutor.encoder import Encoder
from lms_desktop.tutor.evidence import Evidence

ALGAE = "Reef-building corals live with algae which give them most of their food and their colour."
BLEACH = (
    "When the water stays one degree above the summer maximum for a month, corals expel the algae and bleach."
)
SOURCES = [QuotedPassage(1, 1, ALGAE, 900), QuotedPassage(1, 2, BLEACH, 800)]
QUESTION = "Why do the corals bleach?"
FOOD = "Corals get most of their food from algae."
WARM = "Corals expel the algae when the water is too warm."


def written(
    encoder: Encoder,
    text: str,
    *,
    question: str = QUESTION,
    sources: Sequence[QuotedPassage] = SOURCES,
    cut: bool = False,
) -> AnswerDraft:
    """What is shown of a text that comes a few letters at a time; `cut`: the tokens run out at its end."""
    pieces = re.findall(r"(?s).{1,3}", text)
    evidence = Evidence(sources, encoder, {})
    draft = AnswerDraft(question, evidence, lambda tokens: "".join(pieces[token] for token in tokens))
    told = [draft.take(number) for number in range(len(pieces)) if not draft.complete]
    told += [] if cut else [draft.end()]
    assert "".join(told) == draft.text, "nothing is taken back"
    return draft


def test_each_sentence_names_the_source_that_carries_it(encoder: Encoder) -> None:
    assert written(encoder, f" {FOOD} {WARM}").text == f"{FOOD} [1] {WARM} [2]"


@pytest.mark.parametrize("text", ["{} [4] {} [53]", "{}[4] {} [1, 7]", "[4] {} [5] {}"])
def test_a_models_own_citations_are_not_shown(encoder: Encoder, text: str) -> None:
    assert written(encoder, text.format(FOOD, WARM)).text == f"{FOOD} [1] {WARM} [2]"


def test_a_place_in_a_list_is_no_citation(encoder: Encoder) -> None:
    quote = QuotedPassage(1, 1, "The first element of the list a is a[0], the last one of four is a[3].", 900)
    text = "The first element is a[0], the last one is a[3]."
    draft = written(encoder, f"{text[:-1]} [3].", question="Which element is the last?", sources=[quote])
    assert draft.text == f"{text} [1]"


def test_an_unfinished_sentence_is_shown_only_where_the_model_ended_by_itself(encoder: Encoder) -> None:
    assert written(encoder, f"{FOOD} {WARM[:-1]}", cut=True).text == f"{FOOD} [1]"
    assert written(encoder, f"{FOOD} {WARM[:-1]}").text == f"{FOOD} [1] {WARM[:-1]} [2]"
    assert written(encoder, f"{FOOD} There are three reasons for this:").text == f"{FOOD} [1]"


def test_an_answer_that_repeats_itself_ends_before(encoder: Encoder) -> None:
    assert written(encoder, f"{FOOD} {WARM} {FOOD} {WARM}").text == f"{FOOD} [1] {WARM} [2]"
    draft = written(encoder, f"It is like this:\n\n1. {FOOD}\n2. {FOOD}\n3. {FOOD}")
    assert draft.text == f"It is like this:\n\n1. {FOOD} [1]"
    assert draft.complete
    draft = written(encoder, f"{FOOD} Corals are {'the food of the algae and ' * 5}so on. {WARM}")
    assert draft.text == f"{FOOD} [1]"


def test_a_loop_ends_the_answer_before_its_sentence_has_ended(encoder: Encoder) -> None:
    draft = written(encoder, f"{FOOD} Corals are {'the food of the algae and ' * 4}", cut=True)
    assert draft.text == f"{FOOD} [1]"
    assert draft.complete


def test_a_sentence_without_an_end_ends_the_answer(encoder: Encoder) -> None:
    draft = written(encoder, f"{FOOD} " + " ".join(f"And coral {number}" for number in range(99)), cut=True)
    assert draft.text == f"{FOOD} [1]"
    assert draft.complete


def test_what_no_source_carries_is_marked_between_what_one_does_and_else_left_out(encoder: Encoder) -> None:
    captain = "The Great Barrier Reef was founded in 1890 by a captain."
    draft = written(encoder, f"{FOOD} {captain} {WARM} {captain.replace('1890', '1891')}")
    assert draft.text == f"{FOOD} [1] {captain} {WARM} [2]"
    assert [draft.text[begin:end] for begin, end in draft.doubtful] == [captain]
    assert written(encoder, captain).text == ""


def test_a_model_that_has_left_its_sources_is_stopped(encoder: Encoder) -> None:
    cats = "My cat sleeps on the sofa. It dreams of birds in the garden. Its name is Tom, like its father's. "
    draft = written(encoder, f"{FOOD} {cats} {WARM}")
    assert draft.text == f"{FOOD} [1]"
    assert draft.complete


@pytest.mark.parametrize("marks", [("<think>", "</think>"), ("[THINK]", "[/THINK]")])
def test_what_a_model_thinks_is_not_shown(encoder: Encoder, marks: tuple[str, str]) -> None:
    begin, end = marks
    assert written(encoder, f"{begin}\n{WARM} Is it so? {end}\n\n{FOOD}").text == f"{FOOD} [1]"
    assert written(encoder, f"{begin}\n{WARM} Is it so?", cut=True).text == ""


@pytest.mark.parametrize("label", ["Question: why?", "From the course:"])
def test_an_answer_ends_where_the_model_recites_its_prompt(encoder: Encoder, label: str) -> None:
    draft = written(encoder, f"{FOOD}\n{label} {WARM}")
    assert draft.text == f"{FOOD} [1]"
    assert draft.complete


@pytest.mark.parametrize(
    ("question", "is_shown"),
    [
        ("Warum bleichen die Korallen aus?", False),
        ("¿Por qué se blanquean los corales?", False),
        ("why do corals get white", True),
        ("Korallen?", True),  # no language is clear
    ],
)
def test_an_answer_in_another_language_than_the_question_is_not_shown(
    encoder: Encoder, question: str, is_shown: bool
) -> None:
    assert bool(written(encoder, f"{FOOD} {WARM}", question=question).text) is is_shown


def test_an_answer_in_the_questions_language_is_shown_whatever_the_passages_are_in(encoder: Encoder) -> None:
    answer = "Die Korallen bekommen ihre Nahrung von den Algen."
    assert written(encoder, answer, question="Wovon leben die Korallen, und wie?").text == f"{answer} [1]"
