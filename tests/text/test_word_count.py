"""The length of a typed answer, as students and graders see it."""

import pytest

from lms_desktop.text.words import count_words


@pytest.mark.parametrize(
    ("text", "count"),
    [("", 0), ("It's a well-known\nfact.", 4), ("珊瑚是动物", 5), ("DNAとは", 3), ("산호는 동물이다", 2)],
)
def test_words_are_counted_with_or_without_spaces(text: str, count: int) -> None:
    assert count_words(text) == count
