"""Matching lines of a pasted list to people, by name or username."""

from dataclasses import dataclass

import pytest

from lms_desktop.client.files.name_matching import PersonMatcher, UsernameIndex


@dataclass(frozen=True, slots=True)
class Student:
    name: str
    username: str


SCHOOL = PersonMatcher(
    [
        Student("Mia Larsen", "mia"),
        Student("Mia Berg", "mberg"),
        Student("Bo Lind", "7"),
        Student("Kim", "kim1"),
        Student("Kim", "kim2"),
        Student("O'Neil, Ann", "ann"),
        Student("Ana Ruiz", "00123"),
        Student("Ana Ruiz", "1001"),
        Student("محمد بن عبد الله", "mohamed"),
    ]
)


def _read(text: str) -> list[tuple[bool, list[str]]]:
    return [
        (line.is_certain, [person.username for person in line.people]) for line in SCHOOL.match_lines(text)
    ]


@pytest.mark.parametrize(
    ("line", "username"),
    [
        ("Berg\tMia", "mberg"),
        ("Berg, Mia", "mberg"),
        ("  MIA   berg ", "mberg"),
        ("7\tBerg\tMia\tmberg", "mberg"),
        ("7A\tMia Berg <mberg@school.org>", "mberg"),
        ("mberg\t7A", "mberg"),
        ("Berg; mberg", "mberg"),
        ("Larsen\tMia", "mia"),
        ("Mia Larsen (mia)", "mia"),
        ("mia", "mia"),
        ("7", "7"),
        ("kim2", "kim2"),
        ("O'Neil, Ann", "ann"),
        ("ann ONeil", "ann"),
        ("123", "00123"),
        ("Ana Ruiz\t1001", "1001"),
        ("محمد بن عبد الله", "mohamed"),
    ],
)
def test_line_matches_one_person(line: str, username: str) -> None:
    assert _read(line) == [(True, [username])]


@pytest.mark.parametrize(
    ("line", "usernames"),
    [
        ("Smith, Mia", ["mia"]),  # a different Mia, not in this school
        ("mia\tMia Berg", ["mia", "mberg"]),
        ("Mia", ["mia", "mberg"]),
        ("7\tBerg\tMia", ["mia", "mberg", "7"]),
        ("mberg\t7", ["mberg", "7"]),
        ("mberg, ann", ["mberg", "ann"]),
        ("Maria Berg\tmberg", ["mberg"]),
        ("Kim", ["kim1", "kim2"]),
        ("Ana Ruiz", ["00123", "1001"]),
        ("Ana Ruiz\t1002", ["00123", "1001"]),  # a third Ana, not in this school
        ("Surname\tFirst name", []),
    ],
)
def test_ambiguous_line_is_never_guessed(line: str, usernames: list[str]) -> None:
    assert _read(line) == [(False, usernames)]


def test_shared_username_is_resolved_only_by_name() -> None:
    larsen, berg = Student("Mia Larsen", "mia"), Student("Mia Berg", "mia")
    both = PersonMatcher([larsen, berg])
    assert both.by_username("mia") == (larsen, berg)
    assert [(line.is_certain, line.people) for line in both.match_lines("mia\nBerg, Mia")] == [
        (False, (larsen, berg)),
        (True, (berg,)),
    ]


def test_number_shared_by_several_lines_is_treated_as_a_class() -> None:
    assert _read("7\tBerg\tMia\n\n7\tLarsen\tMia\n") == [(True, ["mberg"]), (True, ["mia"])]


@pytest.mark.parametrize(
    ("typed", "usernames"),
    [
        ("00123", ("00123",)),
        ("123", ("00123",)),
        ("45", ("0045", "045")),
        ("045", ("045",)),
        ("7", ("007", "7")),
        ("0", ("000",)),
        ("MIA", ("mia",)),
        ("0123", ()),
        ("", ()),
    ],
)
def test_username_matches_without_leading_zeros(typed: str, usernames: tuple[str, ...]) -> None:
    assert UsernameIndex(["00123", "0045", "045", "7", "007", "000", "mia"]).candidates(typed) == usernames
