"""Importing rosters from spreadsheets, with errors reported by line number."""

import pytest

from lms_desktop.client.files.roster_import import MAX_ROWS, read_roster
from lms_desktop.formats.csv_table import MAX_BYTES, CsvFormatError
from lms_desktop.school import limits
from lms_desktop.school.people import Role


def _people(text: str, *, encoding: str = "utf-8") -> list[tuple[int, str, str]]:
    preview = read_roster(text.encode(encoding))
    assert preview.invalid == ()
    return [(person.line, person.name, person.username) for person in preview.people]


def _problems(text: str, *taken: str) -> list[tuple[int, str]]:
    return [(row.line, row.problem) for row in read_roster(text.encode(), taken).invalid]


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


def test_unknown_columns_are_reported() -> None:
    assert read_roster(b"name,login,Email,,House\nAnn,ann,,,\n").ignored == ("Email", "House")


def test_roles_are_read_and_blank_means_student() -> None:
    preview = read_roster(b"name,login,role\nA,a,Teacher\nB,b,\nC,c,ADMINISTRATOR\nD,d,pupil\n")
    assert [person.role for person in preview.people] == [Role.INSTRUCTOR, Role.STUDENT, Role.ADMINISTRATOR]
    (bad,) = preview.invalid
    assert bad.line == 5
    assert "role “pupil” is not" in bad.problem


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
    assert _problems(text, "bo") == [
        (3, "the username ann is already on line 2"),
        (4, "the username bo already exists"),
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
        ("full_name,user_id\nAna Ruiz,aruiz\n", [(2, "Ana Ruiz", "aruiz")]),
        ('name,login\n"Ruiz, Ana",aruiz\n"Lind, Bo",bo\n', [(2, "Ana Ruiz", "aruiz"), (3, "Bo Lind", "bo")]),
    ],
)
def test_common_header_variants_are_recognised(text: str, people: list[tuple[int, str, str]]) -> None:
    assert _people(text) == people


def test_username_without_leading_zeros_matches_existing_person() -> None:
    rows = "name,login\nAna Ruiz,123\nBo Lind,0045\nKim,7\nKim,07\n"
    preview = read_roster(rows.encode(), {"00123", "45", "045"})
    assert [person.username for person in preview.people] == ["7"]
    assert [(row.problem, row.existing_username) for row in preview.invalid] == [
        ("the username 123 differs from the existing 00123 only in leading zeros", "00123"),
        ("the username 0045 differs from the existing 045, 45 only in leading zeros", ""),
        ("the username 07 differs from line 4 only in leading zeros", ""),
    ]


@pytest.mark.parametrize(
    "username", ["2.02101E+11", "2,02101E+11", "2E+11", "20210100124.0", '"20210100124,00"']
)
def test_username_mangled_by_spreadsheet_is_rejected_with_a_remedy(username: str) -> None:
    ((_line, problem),) = _problems(f"name;login\nAna Ruiz;{username}\n")
    assert "a spreadsheet changed the username" in problem
    assert "Format the column as text" in problem


def test_lms_exports_skip_placeholder_and_inactive_users() -> None:
    def read(text: str) -> tuple[list[tuple[str, str, Role]], list[int]]:
        preview = read_roster(text.encode())
        people = [(person.name, person.username, person.role) for person in preview.people]
        return people, [row.line for row in preview.invalid]

    student, instructor = Role.STUDENT, Role.INSTRUCTOR
    canvas = (
        "Student,ID,SIS User ID,SIS Login ID,Section\n,,,,Manual Posting\n    Points Possible,,,,\n"
        f'"Larsen, Mia",101,S0042,mia@example.org,7A\n"Student, Test",103,,{"3f2a9c0d" * 5},7A\n'
    )
    assert read(canvas) == ([("Mia Larsen", "mia@example.org", student)], [2, 3, 5])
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
    preview = read_roster(text.encode())
    assert [person.username for person in preview.people] == ["ok"]
    problems = {row.line: row.problem for row in preview.invalid}
    assert problems[2] == "the name is required"
    assert problems[3] == "the username is missing"
    assert problems[4].startswith("the username must be 1 to 64 characters (a-z")
    assert problems[5] == f"the name is longer than {limits.MAX_NAME_LENGTH} characters"
    assert problems[6] == "the name contains an invalid character"
    assert problems[7] == "the row has 4 columns, but the header has 2"
    assert preview.invalid[5].text == "Zoe, zoe, , extra"


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"", r"empty"),
        (b"\xef\xbb\xbf\n \n", r"empty"),
        (b"name,mail\nAnn,a@x.org", r"Line 1: the column username is missing.*name,username"),
        (b"\nlogin\nann", r"Line 2: the column name is missing"),
        (b"first name,login\nAnn,ann", r"the column name is missing"),
        (b"Ann Lee,ann\n", r"the columns name and username are missing"),
        (b"name,login,Username\nAnn,ann,ann", r"“login” and “Username” are duplicate"),
        (b"sourcedId,username,givenName,familyName\nu4,tea,Tea,Cher", r"OneRoster .* roles\.csv"),
        (b"name,login\nAnn,ann\nZo\xeb,zoe\n", r"Line 3 is not UTF-8 text.*CSV UTF-8"),
        (b'name,login\nAnn,ann\n"Zoe,zoe\n', r"Line 3 cannot be read.*quotation marks"),
        (b"x" * (MAX_BYTES + 1), r"larger than 4 MB"),
        (b"name,login\n" + b"A,a\n" * (MAX_ROWS + 1), rf"more than {MAX_ROWS} rows"),
        (b"name,login\n" + b"x" * 200_000 + b",x\n", r"Line 2 cannot be read"),
    ],
)
def test_unusable_file_reports_location_and_remedy(data: bytes, message: str) -> None:
    with pytest.raises(CsvFormatError, match=message):
        read_roster(data)


def test_large_roster_is_read_completely() -> None:
    text = "name,login\n" + "".join(f"Student {n},s{n}\n" for n in range(5_000))
    assert len(read_roster(text.encode()).people) == 5_000
