"""A draft is read for the tasks that it lacks."""

import pytest

from lms_desktop.tutor.encoder import Encoder
from lms_desktop.tutor.passages import passages
from lms_desktop.tutor.shown import untouched
from lms_desktop.tutor.tasks import tasks

SHEET = """Task 1: Why do corals turn white?

Task 2: How does a river make a waterfall?

Task 3: Which gas do plants take from the air?"""


@pytest.mark.parametrize(
    ("shown", "lacking"),
    [
        ("Corals turn white because the water is too warm and they lose their algae.", [2, 3]),
        ("Corals get white in warm water. Plants take carbon dioxide from the air.", [2]),
        ("1. the corals are white bc of the heat\n2. idk\n3. plants take carbon dioxide from the air", []),
        ("NameError: name 'total' is not defined", []),
        ("", []),
    ],
)
def test_the_tasks_that_a_draft_lacks_are_named(encoder: Encoder, shown: str, lacking: list[int]) -> None:
    found = untouched(shown, tasks(passages(1, 0, SHEET)), encoder)
    assert [task.number for task in found] == lacking
