"""A mark in a cell, and a maximum in a heading."""

import pytest

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.marks import read_mark, split_heading


@pytest.mark.parametrize(
    ("text", "out_of", "points"),
    [
        ("16.6666666666667", 20, 8333),  # Rounding before scaling would give 83.35.
        ("16,666…", 20, 8333),
        ("20.000000000000004", 20, 10_000),
        ("12.345", 100, 1235),
        (".5", 10, 500),
        ("1e-05", 100, 0),
        ("15/20", 100, 7500),
        ("7,5 / 10", 20, 7500),
        ("60 %", 20, 6000),
        ("7½", 10, 7500),
        ("７．５／１０", 20, 7500),
        ("15 pts", 20, 7500),
        ("15 out of 20", 100, 7500),
        ("١٥/٢٠", 100, 7500),
    ],
)
def test_a_mark_is_scaled_and_rounded_once(text, out_of, points):
    assert read_mark(text).points(out_of * 100, 100_00) == points


@pytest.mark.parametrize(
    ("text", "out_of", "message"),
    [
        ("21", 20, "21 exceeds the maximum of 20"),
        ("12/05", 20, "12 exceeds the maximum of 5"),
        ("101%", 20, "101 exceeds the maximum of 100"),
        ("−1", 20, "cannot be negative"),
        ("1,500", 2000, "could also mean 1500"),
        *((text, 20, "not a valid number") for text in ("3/0", "nan", "1e99", "1/2/2026", "7 5", "B+")),
    ],
)
def test_a_doubtful_mark_is_refused(text, out_of, message):
    with pytest.raises(InvalidInputError, match=message):
        read_mark(text).points(out_of * 100, 100_00)


@pytest.mark.parametrize(
    "heading",
    [
        *("Oral /20", "Oral/20", "Oral (20)", "Oral [/20]", "Oral (max. 20)", "Oral (20 pts)"),
        *("Oral out of 20,0", "Oral - 20 marks", "Oral, max 20", "Oral (Max marks: 20)"),
        "Oral [Total Pts: 20 Score] |48213",
    ],
)
def test_a_heading_states_its_maximum(heading):
    assert split_heading(heading) == ("Oral", 2000)


@pytest.mark.parametrize("text", ["2026-10-07", "07/10/2026", "10-Jul"])
def test_a_mark_that_became_a_date_is_explained(text):
    with pytest.raises(InvalidInputError) as raised:
        read_mark(text)
    assert "into a date" in raised.value.hint


@pytest.mark.parametrize(
    "heading", ["Test 12/05", "Exam (2026)", "Essay 30%", "Essay (30%)", "Oral /0", "Lab 2 marks"]
)
def test_a_date_a_year_or_a_weight_is_no_maximum(heading):
    assert split_heading(heading) == (heading, None)
