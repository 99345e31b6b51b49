"""Telling review questions, objectives and contents from explanations."""

import json

import pytest

from lms_desktop.documents.text.markup import read_text_document
from lms_desktop.tutor.ingest.chunking import chunk_page
from lms_desktop.tutor.ingest.non_answers import mark_non_answers
from lms_desktop.tutor.retrieval.search import Hit, select_quotes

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


@pytest.mark.parametrize(
    "objectives",
    [
        "• tell osmosis from diffusion;\n• draw a cell in salt water.",
        "1. Know how water enters a cell.\n2. Use a microscope safely.\n• Carry it with both hands.",
    ],
    ids=["bullets", "numbers"],
)
@pytest.mark.parametrize("heading", ["1. Osmosis", "2 Osmosis in living plant cells"])
def test_a_numbered_section_is_not_another_objective(objectives: str, heading: str) -> None:
    page = f"You should be able to:\n\n{objectives}\n\n{heading}\n\n{EXPLANATION}"
    assert explanations(page) == f"{heading} {EXPLANATION}"


@pytest.mark.parametrize(
    "prose",
    [
        "This is the second of two courses on cells.",
        f"The aims are {'to see what is too small for the eye, ' * 4}and to draw it;\n\nTextbook: Cells",
    ],
    ids=["sentence", "paragraph without a full stop"],
)
def test_prose_under_an_objectives_heading_remains(prose: str) -> None:
    assert explanations(f"Objectives\n\n{prose}").endswith(" ".join(prose.split()))


@pytest.mark.parametrize(
    "text",
    [
        "What moves in osmosis? Choose the best answer.\n\n(a) Salt moves in.\n(b) Nothing moves at all.",
        "Which claim holds?\n\nA. Salt moves in. The cell then bursts open.\n\n"
        "B. Nothing moves at all. The cell keeps its size.",
        "Does salt cross the membrane? Look at the table first.\n\n(a) Yes, all of it (b) No, none of it",
        "ما الذي ينتقل في الخاصية الأسموزية؟\n\n"
        "أ) ينتقل الملح إلى داخل الخلية.\n\nب) لا ينتقل أي شيء على الإطلاق.",
        "Osmosis in plant cells\n\nWhat moves in osmosis?\n\na) Salt moves in.\nb) Nothing moves at all.",
    ],
    ids=["instruction", "long options", "one line", "Arabic", "heading"],
)
def test_options_and_their_heading_are_not_explanations(text: str) -> None:
    assert explanations(f"{text}\n\n{EXPLANATION}") == EXPLANATION


@pytest.mark.parametrize(
    "text",
    [
        "There are two ways into a cell.\n\n(a) Diffusion needs no energy.\n(b) Active transport needs it.",
        "Solution\n\n(a) The cell swells in water.\n(b) The cell shrinks in brine.",
    ],
)
def test_lettered_lists_that_are_not_options_remain(text: str) -> None:
    question = "What happens to the cell?\n\n" * text.startswith("Solution")
    assert explanations(question + text) == " ".join(text.split())


def test_a_heading_above_a_question_and_its_answer_remains() -> None:
    heading = "Osmosis in living plant cells"
    assert explanations(f"{heading}\n\nWhat moves in osmosis?\n\n{EXPLANATION}") == f"{heading} {EXPLANATION}"


def test_program_output_is_not_an_explanation() -> None:
    cell = {
        "cell_type": "code",
        "source": "print(guess) # is this the right way round?",
        "outputs": [{"output_type": "stream", "text": "Salt moves towards the weaker solution."}],
    }
    notebook = json.dumps({"cells": [cell, {"cell_type": "markdown", "source": EXPLANATION}]})
    assert explanations(read_text_document("a.ipynb", notebook)) == f"{cell['source']} {EXPLANATION}"
    fence = f"```output\nSalt moves towards the weaker solution.\n```\n\n{EXPLANATION}"
    assert explanations(read_text_document("a.md", fence)) == EXPLANATION


def test_a_passage_of_options_gives_no_quote() -> None:
    page = "What moves in osmosis?\n\na) Salt moves into the cell.\nb) Nothing moves at all."
    (passage,) = mark_non_answers(chunk_page(1, 1, page))
    assert select_quotes([Hit(passage, 0.9, (0.9,) * len(passage.sentences))]) == ()
