"""A letter can be part of a term, although it is also a stop word."""

import pytest

from lms_desktop.documents.text.markup import read_content
from lms_desktop.tutor.ingest.chunking import chunk_document
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.glossary import find_definitions
from tests.tutor.textbook import role


@pytest.mark.parametrize(
    ("question", "expected"),
    [
        ("what is a vitamin", ["vitamin"]),
        ("what is vitamin a", ["vitamin A"]),
        ("what is vitamin D", []),
        ("what is a T cell", []),
        ("A cell is what?", ["cell"]),
        ("WHAT IS A CELL", ["cell"]),
    ],
)
def test_a_letter_beside_a_headword(encoder: Encoder, question: str, expected: list[str]) -> None:
    page = "".join(role("definition", term, term) for term in ("vitamin", "vitamin A", "cell"))
    passages = list(chunk_document(1, {0: read_content(page)}))
    assert [passages[row].text for row in find_definitions(passages, encoder, question, ())] == expected
