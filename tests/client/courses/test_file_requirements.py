"""Parsing an assignment's file requirements and checking submissions against them."""

import pytest

from lms_desktop.client.courses.file_requirements import (
    find_missing_by_name,
    format_requirements,
    matches_requirements,
    parse_requirements,
)
from lms_desktop.client.errors import InvalidInputError

REQUIREMENTS = "Scratch project (.sb3), 2 × Image, main.py"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", ""),
        (REQUIREMENTS, REQUIREMENTS),
        (
            "image, IMAGE,, scratch project, Main.py, .txt",
            "2 × Image, Scratch project (.sb3), Main.py, *.txt",
        ),
        ("3x *.py", "3 × Python file (.py)"),
        ("2 cats.png", "2 cats.png"),
    ],
)
def test_requirements_are_normalised(text: str, expected: str) -> None:
    assert format_requirements(parse_requirements(text)) == expected


@pytest.mark.parametrize("text", ["a<b", "main.py, ../essay", "/", "C:/main.py", "a |"])
def test_invalid_requirement_is_rejected_with_an_example(text: str) -> None:
    with pytest.raises(InvalidInputError) as caught:
        parse_requirements(text)
    assert "main.py" in caught.value.hint


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (["Cat.SB3", "a.png", "b.jpeg", "src/MAIN.py"], ""),
        (["cat.sb3", "a.png", "notes.txt"], "Image, main.py"),
        (["cat.png"], "Scratch project (.sb3), Image, main.py"),
    ],
)
def test_unmet_requirements_are_listed(files: list[str], expected: str) -> None:
    assert format_requirements(find_missing_by_name(parse_requirements(REQUIREMENTS), files)) == expected


def test_each_file_satisfies_one_requirement_most_specific_first() -> None:
    requirements = parse_requirements("Any file, Python file, main.py")
    assert find_missing_by_name(requirements, ["main.py", "test.py", "notes.txt"]) == ()
    assert format_requirements(find_missing_by_name(requirements, ["main.py", "test.py"])) == "Any file"


def test_names_match_literally_and_no_requirements_allow_any_file() -> None:
    assert matches_requirements(parse_requirements("photo [1].png"), "Photo [1].png")
    assert not matches_requirements(parse_requirements("photo [1].png"), "photo 1.png")
    assert matches_requirements((), "anything.at.all")


@pytest.mark.parametrize(
    ("text", "matching", "other"),
    [
        ("Makefile", "lab/makefile", "lab/Makefile.old"),
        ("css/style.css", "site/css/style.css", "site/mycss/style.css"),
        ("css\\style.css", "css/style.css", "style.css"),
        ("src/", "lab/src/a/b.c", "lab/b.c"),
        (".gitignore", "lab/.gitignore", "lab/python.gitignore"),
        (".env", ".env", "a.env"),
        ("*.c | *.cpp", "a.cpp", "a.h"),
        ('"Bees, ants.txt"', "Bees, ants.txt", "ants.txt"),
        ('"Image"', "image", "a.png"),
    ],
)
def test_any_valid_file_name_can_be_required(text: str, matching: str, other: str) -> None:
    requirements = parse_requirements(text)
    assert (find_missing_by_name(requirements, [matching]), find_missing_by_name(requirements, [other])) == (
        (),
        requirements,
    )
    assert parse_requirements(format_requirements(requirements)) == requirements
