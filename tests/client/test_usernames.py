"""Finding an account from a name or a misspelt username."""

import pytest

from lms_desktop.client.signin.usernames import match_people, suggest_username
from lms_desktop.school.people.people import PersonRow, Role

PEOPLE = [
    PersonRow(1, "Félix Abdi", "felix.abdi", Role.STUDENT, True, 1, None),
    PersonRow(2, "Ana Silva", "s1041", Role.STUDENT, True, 1, None),
    PersonRow(3, "Ana Silva", "s2077", Role.STUDENT, True, 1, None),
    PersonRow(4, "Lars Berg", "lars.berg", Role.STUDENT, False, 1, None),
]


@pytest.mark.parametrize(
    ("typed", "people"),
    [("Felix Abdi", [1]), ("felix,abdi", [1]), ("ana silva", [2, 3]), ("Lars Berg", []), ("..", [])],
)
def test_name_matches_active_people(typed: str, people: list[int]) -> None:
    assert [row.person for row in match_people(typed, PEOPLE)] == people


@pytest.mark.parametrize(
    ("typed", "username"), [("felx.abdi", "felix.abdi"), ("Anna Silva", ""), ("lars.burg", ""), ("f", "")]
)
def test_only_one_close_active_person_is_suggested(typed: str, username: str) -> None:
    assert suggest_username(typed, PEOPLE) == username
