"""How versions of a typed answer merge."""

from itertools import permutations

import pytest

from lms_desktop.client.submissions.answer_autosaves import DIVIDER, TypedAnswer, merge_answers

BASE = TypedAnswer("Tides rise", ((1, 5),), time=10)
CONTINUED = TypedAnswer("Tides rise twice", ((1, 6),), time=20)


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        pytest.param(TypedAnswer("Tides", ((1, 6), (2, 1)), 0), "Tides", id="shortened with a slow clock"),
        pytest.param(TypedAnswer("", ((1, 6), (2, 1)), 30), "", id="deleted"),
        pytest.param(TypedAnswer("", ((1, 5), (2, 1)), 30), CONTINUED.text, id="deleted concurrently"),
        pytest.param(
            TypedAnswer("Tides rise twice a day", ((2, 9),), 5), "Tides rise twice a day", id="retyped"
        ),
        pytest.param(
            TypedAnswer("Moon", ((1, 5), (2, 1)), 30), f"Moon{DIVIDER}{CONTINUED.text}", id="forked"
        ),
    ],
)
def test_merge_keeps_unseen_text_in_any_order_and_only_once(other: TypedAnswer, expected: str) -> None:
    for versions in permutations([BASE, CONTINUED, other]):
        merged = merge_answers(versions)
        assert merged.text == expected
        assert merge_answers([*versions, merged]) == merged
