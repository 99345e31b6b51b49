"""The table of file types and lexers."""

from pygments.lexers import get_all_lexers

from lms_desktop.file_types import LEXERS, file_extension, is_indexable


def test_every_lexer_exists() -> None:
    assert {*LEXERS.values()} <= {alias for _name, aliases, *_ in get_all_lexers(False) for alias in aliases}


def test_lexer_is_chosen_where_pygments_guesses_wrongly() -> None:
    names = ("plot.r", "sketch.pde", "MAIN.PY", "v1.2/Makefile")
    assert [LEXERS[file_extension(name)] for name in names] == ["r", "java", "python", "make"]


def test_raw_markup_and_binary_files_are_not_indexed() -> None:
    assert not any(map(is_indexable, ("a.xml", "a.svg", "a.rtf", "a.hex", "a.sb3")))
