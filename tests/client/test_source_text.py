"""The code editor changes only the bytes that the student changed."""

import codecs

import pytest

from lms_desktop.client.workspaces.source_text import read_source

PROGRAM = "# Привет, это программа для урока\nif a:\n\tprint(1)\u00a0\n"


@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize(
    ("mark", "encoding"),
    [(b"", "utf-8"), (codecs.BOM_UTF8, "utf-8"), (codecs.BOM_UTF16_BE, "utf-16-be"), (b"", "cp1251")],
)
def test_an_edit_keeps_the_encoding_the_line_endings_and_the_tabs(line_end, mark, encoding):
    def saved(text):
        return mark + text.replace("\n", line_end).encode(encoding)

    source = read_source(saved(PROGRAM))
    assert source.text == PROGRAM
    assert source.with_text(f"{PROGRAM}\nя = 2").encode() == saved(f"{PROGRAM}\nя = 2")


def test_mixed_line_endings_stay_on_their_lines():
    source = read_source(b"a\r\nb\nc\r\nd")
    assert source.with_text("new\na\nb\nc\nd").encode() == b"new\r\na\r\nb\nc\r\nd"


def test_the_first_accent_is_written_in_the_declared_encoding():
    source = read_source(b"# coding: latin-1\n")
    assert source.with_text("# coding: latin-1\né").encode() == b"# coding: latin-1\n\xe9"


def test_a_character_that_the_encoding_lacks_is_kept():
    assert read_source(b"caf\xe9\r\n").with_text("café π\n").encode() == "café π\r\n".encode()


@pytest.mark.parametrize("data", [b"\x89PNG\0\0", codecs.BOM_UTF8 + b"\xff", "a\u2029b".encode()])
def test_a_file_that_would_be_altered_is_not_opened(data):
    assert read_source(data) is None
