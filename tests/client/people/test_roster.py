"""Importing rosters from spreadsheets, with errors reported by line number."""

import dataclasses
import io
import tempfile
import zipfile
from collections.abc import Sequence
from datetime import date
from pathlib import Path

import openpyxl
import pytest
from msgspec.structs import replace

from lms_desktop.client.errors import ClientError
from lms_desktop.client.people.roster.columns import RosterField, remember_mapping, suggest_mapping
from lms_desktop.client.people.roster.comparison import RosterOptions, RosterPlan, plan_import
from lms_desktop.client.people.roster.files import (
    RosterTable,
    read_tables,
    recall_headings,
    select_year,
)
from lms_desktop.client.people.roster.matching import UsernameSource, identifier_hash
from lms_desktop.client.people.roster.oneroster import OneRosterExport
from lms_desktop.client.people.roster.rows import read_entries
from lms_desktop.client.people.roster.year_classes import YearClasses
from lms_desktop.client.tables.sheet import MAX_ROWS
from lms_desktop.school import limits
from lms_desktop.school.cohorts.cohorts import CohortRow
from lms_desktop.school.people.people import AccountRow, Role
from lms_desktop.school.years import SchoolYear

CLUSTER = bytes(32)


def _table(data: str | bytes) -> RosterTable:
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "roster")
        path.write_bytes(data.encode() if isinstance(data, str) else data)
        return read_tables(path)[0]


def _account(
    number: int, name: str, username: str, role: Role = Role.STUDENT, sis: str = "", email: str = ""
) -> AccountRow:
    hashes = identifier_hash(CLUSTER, sis), identifier_hash(CLUSTER, email)
    return AccountRow(number, name, username, role, True, 1, None, (), False, *hashes)


def _plan(data: str | bytes, *accounts: AccountRow, cohorts: Sequence[CohortRow] = ()) -> RosterPlan:
    return plan_import(_table(data), RosterOptions(), CLUSTER, accounts, YearClasses(cohorts))


def _people(text: str, *, encoding: str = "utf-8") -> list[tuple[int, str, str]]:
    table = _table(text.encode(encoding))
    entries = read_entries(table, suggest_mapping(table.headings))
    assert not any(entry.problem for entry in entries)
    return [(entry.line, entry.name, entry.username) for entry in entries]


def _problems(text: str, *accounts: AccountRow) -> list[tuple[int, str]]:
    return [(row.line, row.problem) for row in _plan(text, *accounts).skipped]


def _zip(**files: str) -> bytes:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name, text in files.items():
            archive.writestr(f"export/{name}.csv", text)
    return data.getvalue()


PLAIN = [(2, "Ann Lee", "ann"), (3, "Bo Chan", "bo")]


@pytest.mark.parametrize("separator", [",", ";", "\t"])
@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_separators_line_ends_and_byte_order_marks(separator: str, newline: str, encoding: str) -> None:
    rows = [["name", "username"], ["Ann Lee", "ann"], ["Bo Chan", "bo"]]
    text = newline.join(separator.join(row) for row in rows) + newline
    assert _people(text, encoding=encoding) == PLAIN


@pytest.mark.parametrize(
    "text",
    [
        "Login;Email;Full Name\nann;a@x.org;Ann Lee\nbo;b@x.org;Bo Chan",
        "Surname,First name,Username\nLee,Ann,ann\nChan,Bo,bo",
        "USER_NAME,given-name,family name\nANN,Ann,Lee\n bo ,Bo,  Chan ",
    ],
)
def test_columns_in_any_order_and_by_their_usual_names(text: str) -> None:
    assert _people(text) == PLAIN


def test_roles_are_read_and_a_blank_one_is_asked_for() -> None:
    plan = _plan("name,login,role\nA,a,Teacher\nB,b,\nC,c,ADMINISTRATOR\nD,d,cook\n")
    assert [new.has_role and new.person.role for new in plan.new] == [
        Role.INSTRUCTOR,
        False,
        Role.ADMINISTRATOR,
    ]
    assert plan.needs_role
    (bad,) = plan.skipped
    assert bad.line == 5
    assert "role “cook” is not" in bad.problem


def test_quoted_fields_may_contain_separators_and_newlines() -> None:
    text = 'name,login\n"Lee, Ann ""Annie""",ann\n"Chan\nBo",bo\nZoe,zoe\n'
    assert _people(text) == [(2, 'Lee, Ann "Annie"', "ann"), (3, "Chan Bo", "bo"), (5, "Zoe", "zoe")]


def test_blank_rows_are_skipped() -> None:
    assert _people("\n\nname,login\n\nAnn Lee,ann\n,\n  ,  \nBo Chan,bo\n\n") == [
        (5, "Ann Lee", "ann"),
        (8, "Bo Chan", "bo"),
    ]


def test_names_in_any_script() -> None:
    names = ["李小龍", "محمد علي", "Đỗ Thị Hà", "Œuvré-O’Neil", "नमस्ते"]
    text = "name,login\n" + "".join(f"{name},u{index}\n" for index, name in enumerate(names))
    assert [name for _, name, _ in _people(text)] == names
    assert _people("name,login\nZoe\u0308,zoe") == [(2, "Zoë", "zoe")]


def test_duplicate_reports_the_line_of_the_first_occurrence() -> None:
    text = "name,login\nAnn Lee,ann\nAnn Two,ANN\nBo,bo\nAnn Three,ann\n"
    assert _problems(text, _account(1, "Robert", "bo")) == [
        (3, "the username ann is already on line 2"),
        (4, "the username bo belongs to Robert"),
        (5, "the username ann is already on line 2"),
    ]


@pytest.mark.parametrize(
    ("text", "people"),
    [
        ('"Name (Last, First)";Login\n"Ruiz, Ana";aruiz\n', [(2, "Ana Ruiz", "aruiz")]),
        ("Name (Last, First);Login\nRuiz, Ana;aruiz\n", [(2, "Ana Ruiz", "aruiz")]),
        ("sep=;\nname;login\nAna Ruiz;aruiz\n", [(3, "Ana Ruiz", "aruiz")]),
        ('\ufeff"SEP=,"\r\nname,login\r\nAna Ruiz,aruiz\r\n', [(3, "Ana Ruiz", "aruiz")]),
        ("user_id,login_id,full_name\n50001,aruiz,Ana Ruiz\n", [(2, "Ana Ruiz", "aruiz")]),
        ("full_name,user_id\nAna Ruiz,aruiz\n", [(2, "Ana Ruiz", "")]),
        ('name,login\n"Ruiz, Ana",aruiz\n"Lind, Bo",bo\n', [(2, "Ana Ruiz", "aruiz"), (3, "Bo Lind", "bo")]),
    ],
)
def test_common_header_variants_are_recognised(text: str, people: list[tuple[int, str, str]]) -> None:
    assert _people(text) == people


def test_username_without_leading_zeros_matches_existing_person() -> None:
    rows = "name,login\nAna Ruiz,123\nBo Lind,0045\nKim,7\nKim,07\n"
    plan = _plan(
        rows, _account(1, "Ana Ruiz", "00123"), _account(2, "Bo Lind", "45"), _account(3, "Bo Lind", "045")
    )
    assert [new.person.username for new in plan.new] == ["7"]
    assert [account.username for account in plan.unchanged] == ["00123"]
    assert [row.line for row in plan.skipped] == [3, 5]


@pytest.mark.parametrize(
    "username", ["2.02101E+11", "2,02101E+11", "2E+11", "20210100124.0", '"20210100124,00"']
)
def test_username_mangled_by_spreadsheet_is_rejected_with_a_remedy(username: str) -> None:
    ((_line, problem),) = _problems(f"name;login\nAna Ruiz;{username}\n")
    assert "a spreadsheet changed the username" in problem
    assert "Format the column as text" in problem


def test_lms_exports_skip_placeholder_and_inactive_users() -> None:
    def read(text: str) -> tuple[list[tuple[str, str, Role]], list[int]]:
        preview = _plan(text.encode())
        people = [
            (person.name, person.username, person.role) for person in (new.person for new in preview.new)
        ]
        return people, [row.line for row in preview.skipped]

    student, instructor = Role.STUDENT, Role.INSTRUCTOR
    canvas = (
        "Student,ID,SIS User ID,SIS Login ID,Section\n,,,,Manual Posting\n    Points Possible,,,,\n"
        f'"Larsen, Mia",101,S0042,mia@example.org,7A\n"Student, Test",103,,{"3f2a9c0d" * 5},7A\n'
    )
    assert read(canvas) == ([("Mia Larsen", "mia@example.org", student)], [])
    kolibri = (
        "Database ID (UUID),Username (USERNAME),Password (PASSWORD),Full name (FULL_NAME),"
        "User type (USER_TYPE)\n"
        "5792,mia,*,Mia Larsen,LEARNER\n2414,tea,*,Tea Cher,CLASS_COACH\n2415,root,*,Root,SUPERUSER\n"
    )
    assert read(kolibri) == ([("Mia Larsen", "mia", student), ("Tea Cher", "tea", instructor)], [4])
    moodle = (
        "username,firstname,lastname,course1,role1,role2\nmia,Mia,Larsen,B,student,\n"
        "tea,Tea,Cher,B,editingteacher,teacher\nbo,Bo,Lind,B,student,teacher\n"
    )
    assert read(moodle) == ([("Mia Larsen", "mia", student), ("Tea Cher", "tea", instructor)], [4])
    oneroster = (
        "sourcedId,status,enabledUser,role,username,givenName,familyName\n"
        "u1,active,true,student,mia,Mia,Larsen\nu2,tobedeleted,true,student,gone,Left,School\n"
        "u3,active,false,student,off,Disabled,User\nu5,active,true,guardian,mum,Mum,Larsen\n"
    )
    assert read(oneroster) == ([("Mia Larsen", "mia", student)], [3, 4, 5])


def test_invalid_rows_are_explained_and_valid_rows_imported() -> None:
    long = "x" * 300
    text = f"name,login\n,nobody\nAnn,\nBo,b o\n{long},long\nA\0nn,nul\nZoe,zoe,,extra\nOk,ok\n"
    preview = _plan(text.encode())
    assert [new.person.username for new in preview.new] == ["ann", "ok"]
    problems = {row.line: row.problem for row in preview.skipped}
    assert problems[2] == "the name is required"
    assert problems[4].startswith("the username must be 1 to 64 characters (a-z")
    assert problems[5] == f"the name is longer than {limits.MAX_NAME_LENGTH} characters"
    assert problems[6] == "the name contains an invalid character"
    assert problems[7] == "the row has 4 columns, but the header has 2"


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"", r"empty"),
        (b"\xef\xbb\xbf\n \n", r"empty"),
        (b"\nlogin\nann", r"name column is missing"),
        (b"PK\x03\x04", r"damaged"),
        (b"\xd0\xcf\x11\xe0", r"Save it as .xlsx"),
        (_zip(notes="a,b"), r"no OneRoster users.csv"),
        (_zip(manifest="propertyName,value\nfile.users,delta"), r"only changes"),
        (b"\xef\xbb\xbfname,login\nAnn,ann\nZo\xeb,zoe\n", r"Line 3 is not UTF-8 text.*CSV UTF-8"),
        (b'name,login\nAnn,ann\n"Zoe,zoe\n', r"Line 3 cannot be read.*quotation marks"),
        (b"name,login\n" + b"A,a\n" * (MAX_ROWS + 100), rf"more than {MAX_ROWS} rows"),
        (b"name,login\n" + b"x" * 200_000 + b",x\n", r"Line 2 cannot be read"),
    ],
    ids=lambda value: value if isinstance(value, str) else len(value),
)
def test_unusable_file_reports_location_and_remedy(data: bytes, message: str) -> None:
    with pytest.raises(ClientError, match=message):
        _plan(data)


@pytest.mark.parametrize(
    ("text", "classes"),
    [
        ('Nom (FULL_NAME),Inscrit (ENROLLED_IN)\nMia,"7A,Maths, set 2"', ("7A", "Maths, set 2")),
        ('firstname,lastname,course1,type1,cohort1\nMia,L,"B,7",1,7A', ("B,7", "7A")),
        ("Student,ID,SIS Login ID,Section\nMia,1,mia,7A and 7B\nBo,2,bo,7A", ("7A", "7B")),
        ("Student,ID,SIS Login ID,Section\nMia,1,mia,Art and Design", ("Art and Design",)),
        ("name,login,class\nMia,mia,7A\nMia,mia,7a|Choir", ("7A", "Choir")),
    ],
)
def test_classes_are_read_in_each_system_s_notation(text: str, classes: tuple[str, ...]) -> None:
    assert _plan(text).new[0].classes == classes


def test_oneroster_zip_joins_roles_and_current_enrolments() -> None:
    plan = _plan(
        _zip(
            users="sourcedId,givenName,familyName\nu1,Mia,L\nu2,Head,Teacher\nu3,Mum,L",
            roles="userSourcedId,role\nu1,student\nu2,administrator\nu2,parent\nu3,guardian",
            classes='sourcedId,title,classCode\nc1,"Art, I",A\nc2,"Art, I",B',
            enrollments="classSourcedId,userSourcedId,endDate\nc1,u1,\nc2,u1,2001-06-01\nc2,u2,9999-01-01",
        )
    )
    assert [(new.person.role, new.classes) for new in plan.new] == [
        (Role.STUDENT, ("Art, I (A)",)),
        (Role.INSTRUCTOR, ("Art, I (B)",)),
    ]
    assert plan.skipped == []


def test_workbook_with_a_title_and_numeric_usernames() -> None:
    book, data = openpyxl.Workbook(), io.BytesIO()
    sheet = book.create_sheet("7A")
    for row in (
        ["Class list"],
        [],
        ["Nom", "Prénom", "Login"],
        ["Lee", "Ann", 42],
        ["Chan", "Bo", 20210100124.0],
    ):
        sheet.append(row)
    sheet["C4"].number_format = "0000"
    book.save(data)
    assert [(new.person.name, new.person.username) for new in _plan(data.getvalue()).new] == [
        ("Ann Lee", "0042"),
        ("Bo Chan", "20210100124"),
    ]


def test_generated_usernames_are_valid_and_unused() -> None:
    text = "name,email,login\nSøren O'Núñez,,\n李小龍,,\nMia A,mia@x.org,\nMia B,,mia2"
    plan = _plan(text, _account(1, "Mia C", "mia"))
    assert [new.person.username for new in plan.new] == ["soren.onunez", "9001", "mia3", "mia2"]


@pytest.mark.parametrize(
    ("text", "result"),
    [
        ("name\nMia Larsen", "unchanged"),
        ("name,student id\nMia Berg,0042", "changed"),
        ("name,email\nMia Berg,home@x.org", "unconfirmed"),
        ("name,login\nMia Lopez,mlarsen", "unconfirmed"),
        ("name,login,email\nMia Lopez,mlarsen,lopez@x.org", "unconfirmed"),
        ("name,login,email\nMia Larsen,mlarsen,other@x.org", "unconfirmed"),
        ("name,login,student id\nMia Larsen,mlarsen,43", "unconfirmed"),
        ("name,student id\nTom Larsen,42", "unconfirmed"),
        ("name,email\nTom Larsen,home@x.org", "new"),
        ("name,student id\nMia Larsen,43", "new"),
        ("name,student id\nBo Chan,42", "new"),
        ("name,login\nMax Larsen,mlarsen", "skipped"),
        ("name,login,role\nMia Larsen,mlarsen,admin", "unchanged"),
        ("name,login,suspended\nMia Larsen,mlarsen,1", "departed"),
    ],
)
def test_renamed_people_are_told_from_siblings_and_namesakes(text: str, result: str) -> None:
    plan = _plan(text, _account(1, "Mia Larsen", "mlarsen", sis="42", email="home@x.org"))
    assert len(getattr(plan, result)) == 1
    assert bool(plan.changed) == (result == "changed")


def test_leavers_come_only_from_the_imported_classes() -> None:
    names = ("stays", "moves", "typo", "left", "sings", "elsewhere")
    accounts = [_account(number, name, name) for number, name in enumerate(names, 1)]
    plan = _plan(
        "name,login,class\nstays,stays,7a\nmoves,moves,7B\n#REF!,typo,7A",
        *accounts,
        _account(7, "teacher", "teacher", Role.INSTRUCTOR),
        cohorts=[CohortRow(1, "7A", (1, 2, 3, 4, 5, 7), ()), CohortRow(2, "Choir", (5, 6), ())],
    )
    assert [(leaver.account.name, leaver.deactivate) for leaver in plan.departed] == [
        ("left", True),
        ("sings", False),
    ]
    assert [(change.joins, change.leaves) for change in plan.changed] == [(("7B",), ("7A",))]


def test_uncertain_match_follows_the_answer_and_is_asked_once() -> None:
    text = "name,username,class\nMaria Gomez,mariag,8B"
    garcia, cohorts = _account(1, "Maria Garcia", "mariag"), [CohortRow(1, "8B", (1,), ())]
    undecided, same, different = (
        plan_import(
            _table(text),
            RosterOptions(Role.STUDENT, same_person=answers),
            CLUSTER,
            [garcia],
            YearClasses(cohorts),
        )
        for answers in ({}, {(2, 1): True}, {(2, 1): False})
    )
    assert (undecided.new, undecided.changed, undecided.departed) == ([], [], [])
    assert [change.rename and change.rename.name for change in same.changed] == ["Maria Gomez"]
    assert [new.person.username for new in different.new] == ["maria.gomez"]
    assert [leaver.account for leaver in different.departed] == [garcia]
    gomez = _account(2, "Maria Gomez", "maria.gomez")
    again = _plan(text, garcia, gomez, cohorts=[CohortRow(1, "8B", (2,), ())])
    assert (again.unchanged, again.uncertain) == ([gomez], [])


def test_namesake_does_not_reactivate_a_leaver_s_account() -> None:
    plan = _plan("name\nMia Larsen", replace(_account(1, "Mia Larsen", "mia"), active=False))
    assert (plan.changed, len(plan.unconfirmed)) == ([], 1)


@pytest.mark.parametrize(
    "headings",
    [
        "Reg group,Adno",
        "Tutor Group,Admission No.",
        "Form,UPN",
        "Home_Room,Student #",
        "Division,N° élève",
        "Class,Pupil ID,Group",
    ],
)
def test_usual_class_and_id_headings(headings: str) -> None:
    mapping = suggest_mapping(["Surname", "Forename", *headings.split(",")])
    assert (mapping[RosterField.CLASSES], mapping[RosterField.ID]) == ((2,), (3,))


def test_corrected_mapping_applies_to_files_with_another_layout() -> None:
    chosen = {RosterField.NAME: (0,), RosterField.CLASSES: (2,)}
    remembered = remember_mapping(["Name", "Form", "House"], chosen, {})
    assert suggest_mapping(["HOUSE", "Name", "Form"], remembered) == {
        RosterField.NAME: (1,),
        RosterField.CLASSES: (0,),
    }


@pytest.mark.parametrize("text", ["Surname,Forename\nGarcía Ruiz,Ana", 'Name,Login\n"García Ruiz, Ana",ana'])
def test_surname_of_several_words_is_kept(text: str) -> None:
    assert _plan(text).new[0].person.surname == "García Ruiz"


@pytest.mark.parametrize(
    ("headings", "row", "encoding", "name"),
    [
        ("الاسم الأول;اسم العائلة;الصف", "ليلى;حسن", "cp1256", "ليلى حسن"),
        ("\u200fالإسم;اسم الأب;اللقب;الفصل", "\u202bليلى\u202c;علي;حسن", "utf-8", "ليلى علي حسن"),
        ("Nome;Sobrenome;Turma", "João;Conceição", "cp1252", "João Conceição"),
        ("Apellido paterno;Apellido materno;Nombre(s);Sección", "Peña;Ruiz;José", "cp850", "José Peña Ruiz"),
        ("विद्यार्थी का नाम;पिता का नाम;कक्षा", "प्रिया शर्मा;राम शर्मा", "utf-16", "प्रिया शर्मा"),
    ],
)
def test_rosters_in_other_languages_and_encodings(headings: str, row: str, encoding: str, name: str) -> None:
    (new,) = _plan(f"{headings}\n{row};7A".encode(encoding)).new
    assert (new.person.name, new.classes) == (name, ("7A",))


def test_the_encoding_for_the_schools_script_is_offered_first(tmp_path: Path) -> None:
    path = tmp_path / "roster.csv"
    path.write_bytes("\n".join(("name", "ليلى")).encode("cp1256"))
    first, *others = read_tables(path, "Arab")
    assert first.rows == ((2, ["ليلى"]),)
    assert first.is_encoding_uncertain
    assert others


def test_a_name_that_a_spreadsheet_turned_into_question_marks_is_reported() -> None:
    ((_line, problem),) = _problems("name\n???? ?????")
    assert "letters were lost" in problem


def test_names_in_other_scripts_get_their_student_number_or_an_unused_one() -> None:
    rows = ("name,student id", "ليلى,٠٠٤٢", "कमल,", "नयन K.,9001", "حسن,77", "Ann Lee,5")
    plan = _plan("\n".join(rows), _account(1, "Bo", "77"))
    assert [(new.person.username, new.username_source) for new in plan.new] == [
        ("0042", UsernameSource.STUDENT_NUMBER),
        ("9002", UsernameSource.SERIAL_NUMBER),
        ("9001", UsernameSource.STUDENT_NUMBER),
        ("9003", UsernameSource.SERIAL_NUMBER),
        ("ann.lee", UsernameSource.NAME_OR_EMAIL),
    ]


TWO_YEARS = {
    "academicSessions": "sourcedId,startDate,endDate\ny1,2000-09-01,2001-06-30\ny2,2001-09-01,2002-06-30",
    "users": "sourcedId,givenName,familyName,role\nu1,Mia,L,student\nu2,Old,Boy,student",
    "classes": "sourcedId,title,termSourcedIds\nc1,7A,y1\nc2,8A,y2\nc3,8A,y1",
    "enrollments": "classSourcedId,userSourcedId\nc1,u1\nc2,u1\nc3,u2",
}


def test_oneroster_gives_a_school_without_years_the_classes_of_one_year() -> None:
    assert [(new.person.name, new.classes) for new in _plan(_zip(**TWO_YEARS)).new] == [("Mia L", ("8A",))]


def test_oneroster_user_without_a_role_is_never_taken_for_a_student() -> None:
    users = "sourcedId,givenName,agentSourcedIds\nu1,Mia,u2\nu2,Mum,u1\nu3,Dad,\nu4,Aunt,\nu5,Unknown,"
    export = _zip(
        users=users,
        roles="userSourcedId,role,endDate\nu1,student,\nu4,guardian,2001-01-01",
        relationships="userSourcedId,relationshipUserSourcedId\nu1,u3",
    )
    plan = _plan(export)
    assert [new.person.name for new in plan.new] == ["Mia"]
    assert [row.name for row in plan.skipped] == ["Unknown"]
    assert _plan(users).new == []


def test_blank_class_cell_is_a_departure_that_needs_confirmation() -> None:
    accounts = [_account(1, "Mia", "mia"), _account(2, "Bo", "bo")]
    plan = _plan(
        "name,login,class\nMia,mia,\nBo,bo,8B", *accounts, cohorts=[CohortRow(1, "8B", (1, 2), (9,))]
    )
    assert plan.changed == []
    assert [(each.account.name, each.leaves, each.deactivate) for each in plan.departed] == [
        ("Mia", ("8B",), False)
    ]


def test_name_alone_does_not_match_a_student_of_a_class_that_the_file_omits() -> None:
    john = _account(1, "John Otieno", "john")
    plan = _plan("name,class\nJohn Otieno,7A", john, cohorts=[CohortRow(1, "12A", (1,), ())])
    assert plan.changed == []
    assert [match.account for match in plan.unconfirmed] == [john]


def test_oneroster_gives_the_classes_of_the_chosen_year() -> None:
    def classes(start: int) -> list[str]:
        year = SchoolYear(1, "Chosen", date(start, 6, 25).toordinal(), date(start + 1, 6, 1).toordinal())
        table = select_year(_table(_zip(**TWO_YEARS)), year, date(2001, 5, 1))
        return [cells[-1].strip() for _line, cells in table.rows]

    assert classes(2000) == ["7A", "8A"]
    assert classes(2001) == ["8A"]
    with pytest.raises(ClientError, match="no classes for Chosen"):
        classes(2002)


def _plan_next_year(text: str) -> RosterPlan:
    """The rollover has moved Ben to 8A, and John is a leaver who can still sign in."""
    year = YearClasses(
        [CohortRow(1, "7A", (), (8,)), CohortRow(2, "8A", (1,), (9,))],
        has_started=False,
        can_deactivate=False,
        tentative={1: frozenset(["8A"])},
        continuing=frozenset(["Choir"]),
        earlier_members=frozenset([1, 2]),
        promoted=frozenset([1, 2]),
    )
    accounts = [_account(1, "Ben", "ben", sis="1"), _account(2, "John", "john")]
    return plan_import(_table(text), RosterOptions(Role.STUDENT), CLUSTER, accounts, year)


@pytest.mark.parametrize("row", ["John,,7A", "John,john,7A", "John,,", "Ben,,7A", "Ben,ben,7A"])
def test_row_without_an_id_that_contradicts_the_rollover_is_uncertain(row: str) -> None:
    plan = _plan_next_year(f"name,login,class\n{row}")
    assert len(plan.unconfirmed) == 1
    assert plan.existing == []


@pytest.mark.parametrize(("title", "leaves"), [("7A", ("8A",)), ("Choir", ())])
def test_sheet_of_one_class_replaces_the_class_that_the_rollover_chose(
    title: str, leaves: tuple[str, ...]
) -> None:
    (change,) = _plan_next_year(f"name,student id,class\nBen,1,{title}").changed
    assert (change.joins, change.leaves) == ((title,), leaves)


def test_roster_of_a_year_in_preparation_deactivates_nobody() -> None:
    (leaver,) = _plan_next_year("name,class\nDev,8A").departed
    assert not leaver.deactivate


@pytest.mark.parametrize(
    "text",
    [
        "Ann Lee",
        "Ann Lee\nBo Chan",
        "Ann,Last\nBo,Chan",
        "Ine\nBo",
        "Ann Lee,Student\nJo Lee,Parent\nBo Chan,Student",
        "Ann Lee,Student,Active\nJo Lee,Parent,Pending\nBo Chan,Student,Active",
        "Jo Lee,Parent,Active\nAnn Lee,Student,Active\nAl Lee,Parent,Pending\nBo Chan,Student,Active",
        "Ann Lee,student\nBo Chan,teacher",
        "Ann Lee,teacher,active\nBo Chan,student,active\nCy Roy,student,inactive",
    ],
)
def test_a_student_is_never_taken_for_a_heading(text: str) -> None:
    entries = read_entries(_table(text), {RosterField.NAME: (0,)})
    assert [entry.name for entry in entries] == [line.split(",")[0] for line in text.splitlines()]


def test_a_role_is_not_taken_for_a_remembered_heading() -> None:
    remembered = {"learner": "name"}
    assert not recall_headings(_table("Ann Lee,Learner\nBo Chan,Learner"), remembered).has_headings
    assert recall_headings(_table("Learner\nAnn Lee\nLearner\nBo Chan"), remembered).has_headings


def test_the_user_can_say_whether_the_first_row_has_headings() -> None:
    table = _table("Who\nAnn Lee")
    declared = table.with_headings(1)
    assert declared.headings == ("Who",)
    assert declared.rows == ((2, ["Ann Lee"]),)
    assert declared.with_headings().rows == table.rows


def test_rows_above_supposed_headings_are_reported_and_can_be_brought_back() -> None:
    text = "Ann,Lee\nBo,Chan\nIne,Last\nCy,Roy"
    entries = read_entries(_table(text).with_headings(), {RosterField.NAME: (0,)})
    assert [entry.name for entry in entries] == ["Ann", "Bo", "Ine", "Cy"]
    (warning,) = _plan(text).warnings
    assert "Row 3" in warning
    assert "Ann Lee, Bo Chan" in warning


def test_a_student_who_was_sorted_above_the_headings_is_not_a_leaver() -> None:
    accounts = [_account(1, "Ann", "ann"), _account(2, "Zoe", "zoe")]
    plan = _plan("Ann,7A\nName,Class\nZoe,7A", *accounts, cohorts=[CohortRow(1, "7A", (1, 2), ())])
    assert plan.departed == []


def test_a_new_student_without_a_class_is_reported_if_others_have_one() -> None:
    (warning,) = _plan("name,class,role\nAnn,7A,student\nBo,,student\nCy,,teacher").warnings
    assert warning.endswith("no class: Bo.")
    assert _plan("name\nAnn\nBo").warnings == []


@pytest.mark.parametrize(
    ("row", "is_asked"),
    [("John,,7A", True), ("John,,7A|Choir", True), ("John,john,7A", False), ("John,,8A", False)],
)
def test_regrouping_asks_before_a_name_alone_moves_a_student(row: str, is_asked: bool) -> None:
    john = _account(1, "John", "john")
    year = YearClasses([CohortRow(1, "8A", (1,), ()), CohortRow(2, "Choir", (1,), ())])
    table = _table(f"name,login,class\n{row}\nAnn,,8A")
    plan = plan_import(table, RosterOptions(Role.STUDENT, regroups=True), CLUSTER, [john], year)
    assert bool(plan.unconfirmed) == is_asked
    assert (john in plan.existing) != is_asked


@pytest.mark.parametrize(
    ("row", "is_reported"),
    [("John,,", True), ("John,,j@x.org", True), ("John,john,", False), ("John,john2,", False)],
)
def test_a_match_by_name_alone_is_reported(row: str, is_reported: bool) -> None:
    john = _account(1, "John", "john")
    plan = _plan(f"name,login,email,class\n{row},7A", john, cohorts=[CohortRow(1, "7A", (1,), ())])
    assert any("by name alone: John." in warning for warning in plan.warnings) == is_reported


def test_a_row_that_is_left_out_is_reported_and_is_no_departure() -> None:
    table = dataclasses.replace(_table("Name,Class\nAnn,7A\nZoe,7A"), left_out=frozenset([2]))
    accounts = [_account(1, "Ann", "ann"), _account(2, "Zoe", "zoe")]
    plan = plan_import(
        table, RosterOptions(), CLUSTER, accounts, YearClasses([CohortRow(1, "7A", (1, 2), ())])
    )
    assert [entry.name for entry in plan.skipped] == ["Ann"]
    assert plan.departed == []


def test_joined_columns_are_remembered() -> None:
    headings = ["Name", "Clan"]
    joined = {RosterField.NAME: (0, 1)}
    assert suggest_mapping(headings, remember_mapping(headings, joined, {})) == joined


def test_school_data_sync_roles_end_and_have_a_primary_one() -> None:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        archive.writestr("users.csv", "sourcedId,username,givenName,familyName\n1,s1,Ann,Lee\n2,t1,Bo,Ek\n")
        archive.writestr(
            "roles.csv",
            "userSourcedId,role,isPrimary,roleEndDate\n"
            "1,student,true,2026-10-15\n2,student,false,\n2,teacher,TRUE,\n",
        )
    _headings, *rows = OneRosterExport(zipfile.ZipFile(data), 1 << 20).join(None, date(2027, 1, 5))
    assert [cells[-3:-1] for _line, cells in rows] == [["inactive", "student"], ["", "teacher"]]
