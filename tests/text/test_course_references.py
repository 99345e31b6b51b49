"""Matching what a student types with titles and file names."""

import pytest

from lms_desktop.text.course_references import parse_reference


@pytest.mark.parametrize(
    ("typed", "name", "matches"),
    [
        ("chapter three", "Ch03_Cells.pdf", True),
        ("weeks 2-4", "Semaine 3", True),
        ("the second lecture", "lectures / 02-enzymes.pptx", True),
        ("section 3", "Section 3.2", True),
        ("week 1", "Week 13", False),
        ("week 5", "Week 1 - 12 September", False),
        ("week 2 lecture 1", "Week 2 / Lecture 2", False),
    ],
)
def test_numbers_match_by_label(typed: str, name: str, matches: bool) -> None:
    assert parse_reference(name).has_numbers_of(parse_reference(typed)) == matches
