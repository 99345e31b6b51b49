"""Answers from a teacher's short notes, with the real encoder and reranker."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.tutor.standalone import Trial, load_trial_course

NOTES = Path(__file__).parent / "evaluation" / "notes"


def run_trial(name: str, folders: pytest.TempPathFactory) -> Iterator[Trial]:
    with closing(Trial(load_trial_course(NOTES / name), folders.mktemp(name), None)) as trial:
        trial.build_index(lambda done, total: None)
        yield trial


@pytest.fixture(scope="module")
def geography(tmp_path_factory: pytest.TempPathFactory, search_models: None) -> Iterator[Trial]:
    yield from run_trial("geography", tmp_path_factory)


@pytest.fixture(scope="module")
def water(tmp_path_factory: pytest.TempPathFactory, search_models: None) -> Iterator[Trial]:
    yield from run_trial("water", tmp_path_factory)


@pytest.mark.parametrize(
    ("question", "answer"),
    [
        ("Do we have geography on Wednesdays?", "Monday and Thursday"),
        ("how frequent are the map tests", "every second week"),
        ("whats the equation for discharge", "multiplied"),
        ("what is the purpose of a levee", "bank of earth"),
        ("Will I lose marks if I hand in my homework late?", "one mark a day"),
        ("How many points is this subject worth?", "three credits"),
        ("How did the miller save the village from the flood?", "sluice"),
        ("What happens if my homework is late?", "one mark a day"),
    ],
)
def test_found_answer_is_shown_at_once(geography: Trial, question: str, answer: str) -> None:
    result = geography.ask(TrialQuestion(question))
    assert result.verdict == "answer", result
    assert answer in result.quotes[0].quote


@pytest.mark.parametrize(
    "question",
    [
        "Which river has the largest delta and how many houses are on it?",
        "What do I have to bring to the room for the map test?",
        "who won the football last night",
    ],
)
def test_question_without_an_answer_gets_a_warning(geography: Trial, question: str) -> None:
    result = geography.ask(TrialQuestion(question))
    assert result.verdict != "answer" or result.reason == "weak_match", result


@pytest.mark.parametrize(
    ("question", "words"),
    [
        ("why does it rain", "falls from clouds"),
        ("what is evaperation", "Evaporation is"),
        ("What is condensation?", "Condensation is"),
        ("how do clouds get made", "Clouds are made"),
        ("where does snow come from", "below freezing"),
    ],
)
def test_best_sentence_is_emphasised_in_the_whole_note(water: Trial, question: str, words: str) -> None:
    result = water.ask(TrialQuestion(question))
    (passage,) = result.quotes
    assert passage.quote == (NOTES / "water" / "Water.txt").read_text("utf-8").strip()
    assert words in passage.best_sentence
    assert result.reason != "unsure", "Answer anyway would only repeat the note"
