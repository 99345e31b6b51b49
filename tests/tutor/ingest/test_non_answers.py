"""Telling review questions, objectives and contents from explanations."""

import pytest

from lms_desktop.tutor.ingest.chunking import chunk_page
from lms_desktop.tutor.ingest.non_answers import mark_non_answers

EXPLANATION = "Water moves towards the more concentrated solution."


def explanations(page: str) -> str:
    return " ".join(
        passage.text[start:end]
        for passage in mark_non_answers(chunk_page(1, 1, page))
        for index, (start, end) in enumerate(passage.sentences)
        if index not in passage.non_answers
    )


@pytest.mark.parametrize(
    "text",
    [
        "Why does water move? What does a membrane do?",
        "Pourquoi l'eau traverse-t-elle la membrane ?",
        "Osmosis is the movement of ________.",
        "Define osmosis and diffusion.\n\nExplain why a potato strip shrinks.",
        "You should be able to:\n\n• tell osmosis from diffusion;\n• draw a cell in salt water.",
        "Learning objectives\n\n1. Know how water enters a cell.\n2. Use a microscope safely.",
        "Contents\n\nOsmosis and diffusion\n\nMembranes and their proteins",
        "What moves in osmosis?\n\na) Salt moves into the cell.\nb) Water moves to the weaker solution.",
        "Review questions\n\nWhat is osmosis?\n\nA potato strip lies in salt water. What happens to it?",
        "Multiple Choice\n\nWhat moves in osmosis?\n\n1. Salt moves into the cell.\n2. Nothing moves at all.",
    ],
)
def test_only_the_explanation_remains(text: str) -> None:
    assert explanations(f"{text}\n\n{EXPLANATION}") == EXPLANATION


@pytest.mark.parametrize(
    "answer",
    [
        "1. Compare the target with the middle element.\n2. Find the half that can contain it.",
        "• Answer: it halves the range at each step.",
        "Define a function with the keyword def.",
    ],
)
def test_steps_and_answers_after_a_question_remain(answer: str) -> None:
    assert explanations(f"How does this method work?\n\n{answer}") == " ".join(answer.split())


@pytest.mark.parametrize(
    ("marker", "rest"),
    [("• ", "Textbook\n\nCells and Tissues, third edition"), ("", "Grading\n\nHomework 40%, final exam 60%")],
)
def test_objectives_do_not_swallow_the_rest_of_a_syllabus(marker: str, rest: str) -> None:
    objectives = f"Course objectives\n\nStudents will be able to:\n\n{marker}Use a microscope safely"
    assert explanations(f"{objectives}\n\n{rest}") == " ".join(rest.split())
