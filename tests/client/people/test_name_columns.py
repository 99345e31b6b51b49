"""Finding a roster's names when its headings are not known."""

from pathlib import Path

import pytest

from lms_desktop.client.people.roster.columns import RosterField, suggest_mapping
from lms_desktop.client.people.roster.comparison import RosterOptions, plan_import
from lms_desktop.client.people.roster.files import RosterTable, read_tables
from lms_desktop.client.people.roster.name_columns import suggest_columns
from lms_desktop.client.people.roster.rows import read_entries
from lms_desktop.client.people.roster.year_classes import YearClasses

NAMES = ["Larsen Mia", "Demir Yusuf"]
LISTS = {
    "plural headings": ("Noms,Prenoms,Groupe\nLarsen,Mia,1\nDemir,Yusuf,2", NAMES),
    "title": ("Class list,,\nT/R,F.I.O,sinfi\n1,Larsen Mia,10\n2,Demir Yusuf,10", NAMES),
    "no headings": ("1,Larsen,Mia\n2,Demir,Yusuf", NAMES),
    "only words": ("Larsen,Mia\nDemir,Yusuf", NAMES),
    "a parent": ("No,Mtoto,Mzazi\n1,Larsen Mia,Larsen Per\n2,Demir Yusuf,Demir Ali", NAMES),
    "repeated words": ("No,Mtoto,Jinsia\n1,Larsen Mia,Kike\n2,Demir Yusuf,Kike", NAMES),
    "a later word among marks": (
        "Larsen Mia,7\nDemir Yusuf,8\nRao Asha,absent\nShah Dev,9",
        [*NAMES, "Rao Asha", "Shah Dev"],
    ),
    "two surnames": (
        "NC,Paterno,Materno,Nombres\n2101,Larsen,Vega,Mia Sol\n2102,Demir,Soto,Yusuf Ali",
        ["Mia Sol Larsen Vega", "Yusuf Ali Demir Soto"],
    ),
    "given names": (
        "No,Surname,Majina\n1,Larsen,Mia Sol\n2,Demir,Yusuf Ali",
        ["Mia Sol Larsen", "Yusuf Ali Demir"],
    ),
    "surnames of one character": ("No,Xing,Ming\n1,王,小明\n2,李,大伟", ["王 小明", "李 大伟"]),
    "a known name": ("Name,Town\nMia,Oslo\nYusuf,Izmir", ["Mia", "Yusuf"]),
}


def read_table(folder: Path, text: str) -> RosterTable:
    (folder / "list.csv").write_text(text, "utf-8")
    return read_tables(folder / "list.csv")[0]


@pytest.mark.parametrize("case", LISTS)
def test_names_are_found_from_the_cells(case: str, tmp_path: Path) -> None:
    text, names = LISTS[case]
    table = read_table(tmp_path, text)
    assert [entry.name for entry in read_entries(table, suggest_columns(table, {}))] == names


def test_a_column_that_the_user_has_ignored_is_not_suggested(tmp_path: Path) -> None:
    table = read_table(tmp_path, "Nombre,Ciudad\nMia,Oslo\nYusuf,Izmir")
    assert suggest_columns(table, {"ciudad": ""}) == {RosterField.FIRST_NAME: (0,)}


@pytest.mark.parametrize(
    ("text", "is_reported"),
    [
        ("Nombres,No,Clan\nMia Sol,1,Vega\nAna Luz,2,Vega", True),
        ("Name,No,Clan\nMia,1,Vega\nAna,2,Vega", True),
        ("Name,No,Clan\nMia Sol,1,Vega\nAna Luz,2,Vega", False),
        ("Name,No\nMia,1\nAna,2", False),
    ],
)
def test_surnames_that_may_be_in_an_ignored_column_are_reported(
    text: str, is_reported: bool, tmp_path: Path
) -> None:
    plan = plan_import(read_table(tmp_path, text), RosterOptions(), bytes(32), [], YearClasses([]))
    expected = "The names may be incomplete. Check whether these columns hold the rest: Clan."
    assert plan.warnings == [expected] * is_reported


@pytest.mark.parametrize("first_line", ["", "#TYPE Selected.Microsoft.ActiveDirectory.Management.ADUser\n"])
def test_active_directorys_login_is_the_username(first_line: str, tmp_path: Path) -> None:
    table = read_table(tmp_path, f'{first_line}"sAMAccountName","displayName"\n"zq0412","Zoe Quist"')
    (entry,) = read_entries(table, suggest_mapping(table.headings))
    assert (entry.username, entry.name) == ("zq0412", "Zoe Quist")


def test_full_name_that_only_repeats_the_login_gives_way_to_its_parts(tmp_path: Path) -> None:
    rows = (
        "GivenName,Name,SamAccountName,Surname",
        "Zoe,S2024001,s2024001,Quist",
        "Ana,Ana M. Lopez,alopez,Lopez",
        ",Madonna,madonna,",
    )
    table = read_table(tmp_path, "\n".join(rows))
    entries = read_entries(table, suggest_mapping(table.headings))
    assert [entry.name for entry in entries] == ["Zoe Quist", "Ana M. Lopez", "Madonna"]
