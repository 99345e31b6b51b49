"""The code editor changes only the bytes that the student changed."""

import codecs
from importlib.util import decode_source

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


@pytest.mark.parametrize(
    "data",
    [
        b"# coding: latin-1\nword = '\xc3\xa9'\n",
        b"\r\n  # -*- coding: cp1250 -*-\r\nword = '\xe8'\r\n",
        b"#!/usr/bin/python\n# coding=iso-8859-1\nword = '\x80'\n",
        b"x = 1\n# coding: latin-1\nword = '\xc3\xa9'\n",
    ],
)
def test_the_editor_shows_what_python_reads(data):
    assert read_source(data).text == decode_source(data)


@pytest.mark.parametrize(
    ("data", "typed"),
    [
        (b"# coding: latin-1\n", "# coding: latin-1\nword = 'éπ'"),
        (b"", "# coding: latin-1\nword = 'é'"),
        (b"# coding: latin-1\nword = '\xe9'", "word = 'é'"),
        (b"# coding: latin-1\nword = '\xe9'", "# coding: utf-8\nword = 'é'"),
    ],
)
def test_python_reads_what_was_typed(data, typed):
    edited = read_source(data).with_text(typed)
    assert decode_source(edited.encode()) == edited.text
    assert edited.text.splitlines()[-1] == typed.splitlines()[-1]


@pytest.mark.parametrize("name", ["lat", "utf-16", "hex", "rot13", "punycode"])
def test_a_declaration_that_python_cannot_use_is_saved_as_typed(name):
    typed = f"# coding: {name}\né"
    assert read_source(read_source(b"").with_text(typed).encode()).text == typed


def test_edits_all_over_a_repetitive_file_keep_its_mixed_endings():
    lines = [b"0,0,0\r\n" if number % 3 else b"0,0,0\n" for number in range(1_500)]
    edited = [b"1" + line if number % 150 == 1 else line for number, line in enumerate(lines)]
    typed = b"".join(edited).decode().replace("\r\n", "\n")
    assert read_source(b"".join(lines)).with_text(typed).encode() == b"".join(edited)
