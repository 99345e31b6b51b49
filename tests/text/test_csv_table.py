"""Reading CSV columns by name, with any delimiter and encoding."""

import pytest

from lms_desktop.text.csv_table import CsvFormatError, read_columns

ROWS = [("What is a reef, and why?", ""), ("Où?", "What is a reef, and why?")]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("delimiter", [",", ";", "\t"])
def test_columns_are_read_by_name(encoding: str, delimiter: str) -> None:
    lines = (("Previous", "of", "Question"), *((previous, "", question) for question, previous in ROWS))
    text = "\r\n".join(delimiter.join(f'"{cell}"' for cell in line) for line in lines)
    assert read_columns(text.encode(encoding), "question", "previous") == ROWS


def test_a_single_column_keeps_its_commas() -> None:
    data = b"question\nWhat is a reef, and why?\n\nHow, when; where?\n"
    assert read_columns(data, "question", "previous") == [
        ("What is a reef, and why?", ""),
        ("How, when; where?", ""),
    ]


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"", "“question” is missing"),
        (b"text,previous\nWhy?,\n", "“question” is missing"),
        (b"question,previous\nWhy, then, so?,\n", "Line 2 has more columns"),
    ],
)
def test_malformed_file_is_rejected(data: bytes, message: str) -> None:
    with pytest.raises(CsvFormatError, match=message):
        read_columns(data, "question", "previous")
