"""Parsing and formatting points, which are stored in hundredths and limited to the maximum."""

import pytest

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import format_points, parse_points


@pytest.mark.parametrize(
    ("typed", "points"),
    [
        ("7", 700),
        (" 7.5 ", 750),
        ("7,25", 725),
        ("7.", 700),
        ("0", 0),
        ("٣", 300),
        ("", None),
        ("  ", None),
        ("20", 2000),
    ],
)
def test_valid_points_are_parsed(typed: str, points: int | None) -> None:
    assert parse_points(typed, maximum=2000) == points


@pytest.mark.parametrize("typed", ["20.01", "21", "-1", "seven", "7.555", "1e3", "1 000", "99999999"])
def test_invalid_points_are_rejected(typed: str) -> None:
    with pytest.raises(InvalidInputError) as caught:
        parse_points(typed, maximum=2000)
    assert caught.value.location == "points"
    assert caught.value.hint


@pytest.mark.parametrize(
    ("points", "text"), [(750, "7.5"), (725, "7.25"), (700, "7"), (5, "0.05"), (None, "–")]
)
def test_points_are_formatted(points: int | None, text: str) -> None:
    assert format_points(points) == text
