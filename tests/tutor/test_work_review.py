"""Detection of the tasks that a student's draft does not address."""

import pytest

from lms_desktop.tutor.ingest.assignment_tasks import parse_tasks
from lms_desktop.tutor.ingest.chunking import chunk_page
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.work_review import find_unaddressed_tasks

SHEET = """Task 1: Why do corals turn white?

Task 2: How does a river make a waterfall?

Task 3: Which gas do plants take from the air?"""


@pytest.mark.parametrize(
    ("draft", "expected"),
    [
        ("Corals turn white because the water is too warm and they lose their algae.", [2, 3]),
        ("Corals get white in warm water. Plants take carbon dioxide from the air.", [2]),
        ("1. the corals are white bc of the heat\n2. idk\n3. plants take carbon dioxide from the air", []),
        ("NameError: name 'total' is not defined", []),
        ("", []),
    ],
)
def test_finds_unaddressed_tasks(encoder: Encoder, draft: str, expected: list[int]) -> None:
    unaddressed = find_unaddressed_tasks(draft, parse_tasks(chunk_page(1, 0, SHEET)), encoder)
    assert [task.number for task in unaddressed] == expected
