"""What an assignment asks for: as teachers write it, and held against the files of a hand-in."""

import pytest

from lms_desktop.client.courses.asked import in_words, is_asked, missing, read_asked
from lms_desktop.client.errors import BadInput

LESSON = "Scratch project (.sb3), 2 × Picture, main.py"


@pytest.mark.parametrize(
    ("typed", "kept"),
    [
        ("", ""),
        (LESSON, LESSON),
        (
            "picture, PICTURE,, scratch project, Main.py, .txt",
            "2 × Picture, Scratch project (.sb3), Main.py, *.txt",
        ),
        ("3x *.py", "3 × Python file (.py)"),
        ("2 cats.png", "2 cats.png"),
    ],
)
def test_what_is_asked_for_as_typed(typed: str, kept: str) -> None:
    assert in_words(read_asked(typed)) == kept


@pytest.mark.parametrize("typed", ["a<b", "main.py, ../essay", "/", "C:/main.py", "a |"])
def test_a_word_that_is_no_file_is_refused_and_says_what_to_write(typed: str) -> None:
    with pytest.raises(BadInput) as caught:
        read_asked(typed)
    assert "main.py" in caught.value.next_step


@pytest.mark.parametrize(
    ("files", "lacks"),
    [
        (["Cat.SB3", "a.png", "b.jpeg", "src/MAIN.py"], ""),
        (["cat.sb3", "a.png", "notes.txt"], "Picture, main.py"),
        (["cat.png"], "Scratch project (.sb3), Picture, main.py"),
    ],
)
def test_what_is_missing_among_files(files: list[str], lacks: str) -> None:
    assert in_words(missing(read_asked(LESSON), files)) == lacks


def test_a_file_counts_for_one_thing_and_first_for_the_rarest() -> None:
    asked = read_asked("Any file, Python file, main.py")
    assert missing(asked, ["main.py", "test.py", "notes.txt"]) == ()
    assert in_words(missing(asked, ["main.py", "test.py"])) == "Any file"


def test_only_other_files_are_not_asked_for() -> None:
    assert is_asked(read_asked("photo [1].png"), "Photo [1].png")
    assert not is_asked(read_asked("photo [1].png"), "photo 1.png")
    assert is_asked((), "anything.at.all")


@pytest.mark.parametrize(
    ("typed", "fits", "other"),
    [
        ("Makefile", "lab/makefile", "lab/Makefile.old"),
        ("css/style.css", "site/css/style.css", "site/mycss/style.css"),
        ("css\\style.css", "css/style.css", "style.css"),
        ("src/", "lab/src/a/b.c", "lab/b.c"),
        (".gitignore", "lab/.gitignore", "lab/python.gitignore"),
        (".env", ".env", "a.env"),
        ("*.c | *.cpp", "a.cpp", "a.h"),
        ('"Bees, ants.txt"', "Bees, ants.txt", "ants.txt"),
        ('"Picture"', "picture", "a.png"),
    ],
)
def test_any_valid_file_name_can_be_required(typed: str, fits: str, other: str) -> None:
    asked = read_asked(typed)
    assert (missing(asked, [fits]), missing(asked, [other])) == ((), asked)
    assert read_asked(in_words(asked)) == asked
