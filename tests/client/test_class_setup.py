"""Reading a pasted list of names, and matching it with existing accounts."""

import pytest

from lms_desktop.client.class_setup.class_setup import MAX_NAMES, plan_class_list
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.school.people.people import AccountRow, Role


def student(number: int, name: str, *, key: int = 0) -> AccountRow:
    return AccountRow(number, name, f"user{number}", Role.STUDENT, True, key, None, (), False, b"", b"")


@pytest.mark.parametrize(
    "marker", ["", "1. ", "1.", "12) ", "(3) ", "4\t", "05 - ", "#6 ", "• ", "- ", "a) ", "1º ", "٣- ", "३. "]
)
def test_numbering_and_blank_lines_are_ignored(marker: str) -> None:
    names = ["A. Lee", "'Ofa Tui", "ليلى علي"]
    class_list = plan_class_list("\r\n \r\n".join(marker + name for name in names), (), (), ())
    assert [person.name for person in class_list.new] == names
    assert not class_list.skipped


def test_lines_that_are_not_one_new_name_are_reported() -> None:
    class_list = plan_class_list("No.\tName\n1. Ann Lee\n\n2. ann  LEE\n3.\nBo, Cy, Di", (), (), ())
    assert [person.username for person in class_list.new] == ["ann.lee"]
    assert [entry.line for entry in class_list.skipped] == [1, 4, 5, 6]


def test_a_class_on_one_line_is_not_one_student() -> None:
    assert not plan_class_list("Ann Lee, Bo Chan, Cy Roy", (), (), ()).new


def test_a_name_matches_only_a_classmate_or_an_unused_account() -> None:
    accounts = [
        student(1, "Member", key=1),
        student(2, "Unused"),
        student(3, "Other"),
        student(4, "Former", key=1),
    ]
    class_list = plan_class_list("member\nUnused\nOther\nFormer", accounts, members={1}, placed={1, 3})
    assert class_list.existing == accounts[:2]
    assert [entry.name for entry in class_list.skipped] == ["Other", "Former"]
    assert not class_list.new


def test_a_whole_school_is_referred_to_roster_import() -> None:
    with pytest.raises(InvalidInputError, match="import a roster"):
        plan_class_list("Ann\n" * (MAX_NAMES + 1), (), (), ())


@pytest.mark.parametrize(
    "text",
    [
        "No\tName\tSex\tBorn\n1\tAna Ruiz\tF\t12/03/2015",
        "Surname\tFirst name\tHouse\nRuiz\tAna\tRed",
        "1\tAna\tRuiz",
        "Name\n1.\tAna Ruiz",
        '"Ruiz, Ana"',
    ],
)
def test_only_the_name_is_taken_from_a_spreadsheet(text: str) -> None:
    assert [person.name for person in plan_class_list(text, (), (), ()).new] == ["Ana Ruiz"]


@pytest.mark.parametrize("line", ["Ana Ruiz\t12/03/2015", "1\tAna Ruiz\t16\tBen Li", "Ana Ruiz\tF\tRed"])
def test_other_columns_without_headings_are_reported(line: str) -> None:
    (entry,) = plan_class_list(line, (), (), ()).skipped
    assert "column" in entry.problem


def test_numbering_is_told_from_the_names_own_punctuation() -> None:
    class_list = plan_class_list('1. "Bo Li"\n(Cy) Roy\n(a) Al Wu\n1. Di Ro 2. Ed Wu', (), (), ())
    assert [person.name for person in class_list.new] == ["Bo Li", "(Cy) Roy", "Al Wu"]
    assert [entry.line for entry in class_list.skipped] == [4]
