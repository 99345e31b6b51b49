"""Matching returned files to students by file name."""

import dataclasses
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.client.files.archives import SourceEntry
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.offline.bulk_download import student_folder_name
from lms_desktop.client.grading.offline.returned_files import StudentMatcher, _classify_by_name
from tests.client.rows import student, version

MIA = student(1, "mia", "Mia Larsen", versions=(version(11, 2), version(10, 1)))
YUSUF = student(2, "yusuf.d", "Yusuf Demir", versions=(version(20, 1),))
TWIN = student(3, "mia2", "Mia Larsen")
ODD = student(4, "odd", "Ana (mia2) <b>&: O'Hara")
NAMES = StudentMatcher([MIA, YUSUF, ODD])


@pytest.mark.parametrize(
    ("name", "usernames", "number"),
    [
        ("Larsen, Mia (mia) - v2 - on time.pdf", ["mia"], 2),
        ("Demir, Yusuf (YUSUF.D) - v1 - late.pdf", ["yusuf.d"], 1),
        ("deep/folder/mia.pdf", ["mia"], None),
        ("Larsen, Mia (mia) - v2 - on time (1).pdf", ["mia"], 2),
        ("Larsen, Mia (mia) - v2 - on time_annotated.pdf", ["mia"], 2),
        ("Mia Larsen_3581_assignsubmission_file_/essay.pdf", ["mia"], None),
        ("Mia Larsen_3581_assignsubmission_file/essay.pdf", ["mia"], None),
        ("MIA_LARSEN_3581_assignsubmission_file_essay.pdf", ["mia"], None),
        ("Mia Larsen_3581_assignsubmission_file_/yusuf.d.pdf", ["mia"], None),
        ("Mia Larsen_3581_assignsubmission_file_/For (yusuf.d) - v1.pdf", ["mia"], None),
        ("Mia Larsen_3581_assignsubmission_file_(yusuf.d).pdf", ["mia"], None),
        ("all/Mia Larsen_1_assignsubmission_file_/Yusuf Demir_2_assignsubmission_file_.pdf", ["mia"], None),
        ("Mia Larsen_1_assignsubmission_file_Yusuf Demir_2_assignsubmission_file_.pdf", ["mia"], None),
        ("Ana (mia2) bOHara_3581_assignsubmission_file_/essay.pdf", ["odd"], None),
        ("Ana (mia2) _b___ O’Hara_3581_assignsubmission_file_/essay.pdf", ["odd"], None),
        ("essay.pdf", [], None),
        ("Larsen, Mia.pdf", ["mia"], None),
        ("demir_yusuf.pdf", ["yusuf.d"], None),
        ("Mia Larsen essay.pdf", [], None),
        ("Participant_3581_assignsubmission_file_essay.pdf", [], None),
        ("Someone Else (nobody).pdf", [], None),
        ("(mia) and (yusuf.d).pdf", ["mia", "yusuf.d"], None),
    ],
)
def test_file_name_identifies_the_student(name: str, usernames: list[str], number: int | None) -> None:
    match = NAMES.match(name)
    assert [row.username for row in match.students] == usernames
    assert match.version == number


def test_unmatched_nested_zip_is_flagged() -> None:
    inside = SourceEntry("all.zip", 4_000, "", False, Path())
    assert "Extract it first" in _classify_by_name(inside, NAMES.match(inside.name)).note
    named = dataclasses.replace(inside, name="Mia Larsen_3581_assignsubmission_file_/game.zip")
    assert _classify_by_name(named, NAMES.match(named.name)).student == MIA, "it is a file like any other"


def test_namesakes_are_distinguished_only_by_username() -> None:
    both = StudentMatcher([MIA, TWIN])
    assert [row.username for row in both.match("(mia2) - v1.pdf").students] == ["mia2"]
    moodle = both.match("Mia Larsen_1_assignsubmission_file_/a.pdf")
    assert {row.username for row in moodle.students} == {"mia", "mia2"}
    assert {row.username for row in both.match("Mia.pdf").students} == {"mia", "mia2"}, "a first name"


def test_students_sharing_name_and_username_are_ambiguous() -> None:
    other = student(9, "mia", "Mia Larsen")
    names = {student_folder_name(row, MIA.versions[0], shares_username=True) for row in (MIA, other)}
    assert len(names) == 2
    for name in names:
        assert set(StudentMatcher([MIA, other]).match(name).students) == {MIA, other}


@pytest.mark.parametrize("row", [MIA, YUSUF, replace(MIA, name="孔" * 200), replace(MIA, name="Björk")])
def test_bulk_download_names_round_trip(row: GradingRow) -> None:
    match = StudentMatcher([row]).match(student_folder_name(row, row.versions[0]))
    assert match.students == (row,)
    assert match.version == row.versions[0].number


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("Larsen, Mia (mia) - v2 - on time/web/index.html", "web/index.html"),
        ("marked/Larsen, Mia (mia) - v2 - on time/For (yusuf.d) - v1.pdf", "For (yusuf.d) - v1.pdf"),
        ("Larsen, Mia (mia) - v2 - on time - my - essay.pdf", "my - essay.pdf"),
        ("Mia Larsen_3581_assignsubmission_file_/code/main.py", "code/main.py"),
        ("Mia Larsen_3581_assignsubmission_file_main.py", "main.py"),
        ("all/mia.pdf", "mia.pdf"),
    ],
)
def test_returned_file_keeps_its_original_name(name: str, expected: str) -> None:
    match = NAMES.match(name)
    assert (match.students, match.name) == ((MIA,), expected)


@pytest.mark.parametrize(
    ("name", "surname", "expected"),
    [
        ("Ana García López", "Garcia Lopez", "García López, Ana"),
        ("Li Lin", "Li", "Li, Lin"),
        ("Martin King Jr.", "", "King, Martin Jr"),
        ("Larsen, Mia", "", "Larsen, Mia"),
        ("王小明", "王", "王小明"),
        ("Sukarno", "", "Sukarno"),
    ],
)
def test_a_folder_starts_with_the_surname_of_the_class_list(name: str, surname: str, expected: str) -> None:
    folder = student_folder_name(student(1, "user", name), version(10, 1), surname=surname)
    assert folder.partition(" (user)")[0].rstrip(".") == expected
