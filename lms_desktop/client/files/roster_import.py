"""Parse a roster CSV file into an import preview of valid and invalid rows.

Doubtful rows are rejected rather than guessed: usernames mangled by a spreadsheet, inactive people and
unknown roles.
"""

import re
import unicodedata
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from lms_desktop.client.files.name_matching import UsernameIndex
from lms_desktop.formats.csv_table import CsvFormatError, read_rows
from lms_desktop.i18n import _
from lms_desktop.school.people import PersonAdd, Role
from lms_desktop.school.schema import CommandError

MAX_ROWS = 10_000


@dataclass(frozen=True, slots=True)
class NewPerson:
    """A person to add. `line` is their 1-based line in the roster file."""

    username: str
    name: str
    role: Role = Role.STUDENT
    line: int = field(default=0, compare=False)


@dataclass(frozen=True, slots=True)
class InvalidRow:
    """A row that cannot be imported. `existing_username` is set if it duplicates an existing account."""

    line: int
    text: str
    problem: str
    existing_username: str = ""


@dataclass(frozen=True, slots=True)
class RosterPreview:
    """The result of parsing a roster. `ignored` lists the unrecognised column headings."""

    people: tuple[NewPerson, ...]
    invalid: tuple[InvalidRow, ...]
    ignored: tuple[str, ...]


_HEADINGS = {
    "name": ("name", "full name", "display name", "student", "student name"),
    "first": ("first name", "given name", "forename"),
    "last": ("last name", "family name", "surname"),
    "username": ("login", "username", "login id", "sis login id", "user"),
    "id": ("user id",),  # used as the username if there is no other column for it
    "role": ("role", "user type", *(f"role{number}" for number in range(1, 10))),
    "state": ("status", "enabled user", "suspended", "deleted"),
}
_REPEATABLE_COLUMNS = ("role", "state")
_COLUMNS = {
    heading.replace(" ", ""): column for column, headings in _HEADINGS.items() for heading in headings
}
_ROLES = {
    "student": Role.STUDENT,
    "learner": Role.STUDENT,
    "instructor": Role.INSTRUCTOR,
    "teacher": Role.INSTRUCTOR,
    "editingteacher": Role.INSTRUCTOR,
    "classcoach": Role.INSTRUCTOR,
    "facilitycoach": Role.INSTRUCTOR,
    "administrator": Role.ADMINISTRATOR,
    "admin": Role.ADMINISTRATOR,
}
_ACTIVE_VALUES = {"status": ("active",), "enableduser": ("true", "1", "yes")}
_FALSE_VALUES = ("false", "0", "no")  # for "suspended" and "deleted"
_MANGLED_NUMBER = re.compile(r"\d([.,]\d+)?e\+\d+|\d+[.,]0+", re.ASCII)
"""Long numbers as reformatted by spreadsheets: 2.02101E+11, 20210100124.0."""
_GENERATED_ID = re.compile(r"[0-9a-f]{32,}", re.ASCII)
_FORMULA_ERROR = re.compile(r"#[A-Z/0]+[!?A]")
_NO_INVITATION = bytes(32)


def read_roster(data: bytes, taken: Collection[str] = ()) -> RosterPreview:
    """Parse a roster CSV file.

    The columns `username` and `name` (or `first name` and `last name`) are required, in any order. `role` is
    optional and defaults to student. If every name has the form "Surname, First name", the two parts are
    swapped.

    Args:
        data: The file's contents.
        taken: Usernames that already exist.

    Raises:
        CsvFormatError: The file is malformed, too long or lacks a required column.
    """
    rows = read_rows(data)
    try:
        line, headings = next(rows)
    except StopIteration:
        raise CsvFormatError(_("The file is empty. The first row must be: name,username")) from None
    columns, ignored = _map_columns(headings, line)
    people: list[NewPerson] = []
    invalid: list[InvalidRow] = []
    existing = UsernameIndex(taken)
    seen: dict[str, NewPerson] = {}
    for line, cells in rows:
        if len(people) + len(invalid) == MAX_ROWS:
            raise CsvFormatError(
                _("The file has more than {n} rows. Split it and import one part at a time.").format(
                    n=MAX_ROWS
                )
            )
        try:
            person = _parse_person(line, cells, columns, headings)
            _check_unique(person.username, existing, seen)
        except _RowError as problem:
            invalid.append(InvalidRow(line, ", ".join(cells), str(problem), problem.existing_username))
        else:
            seen[_strip_leading_zeros(person.username)] = person
            people.append(person)
    if all(person.name.count(",") == 1 for person in people):
        people = [replace(person, name=_first_name_first(person.name)) for person in people]
    return RosterPreview(tuple(people), tuple(invalid), ignored)


def _first_name_first(name: str) -> str:
    last, first = name.split(",")
    return f"{first} {last}".strip()


def _strip_leading_zeros(username: str) -> str:
    return (username.lstrip("0") or "0") if username.isdecimal() else username


def _check_unique(username: str, existing: UsernameIndex, seen: Mapping[str, NewPerson]) -> None:
    """Reject a username that already exists or appeared on an earlier line, ignoring leading zeros."""
    normalized = _strip_leading_zeros(username)
    matches = existing.candidates(normalized)
    if username in matches:
        raise _RowError(_("the username {username} already exists").format(username=username), username)
    if matches:
        text = _("the username {username} differs from the existing {others} only in leading zeros")
        existing_username = matches[0] if len(matches) == 1 else ""
        raise _RowError(text.format(username=username, others=", ".join(matches)), existing_username)
    earlier = seen.get(normalized)
    if earlier is not None:
        text = _("the username {username} is already on line {lines}")
        if earlier.username != username:
            text = _("the username {username} differs from line {lines} only in leading zeros")
        raise _RowError(text.format(username=username, lines=earlier.line))


class _RowError(Exception):
    """One row is invalid."""

    def __init__(self, problem: str, existing_username: str = "") -> None:
        super().__init__(problem)
        self.existing_username = existing_username


def _normalize_label(text: str) -> str:
    """Normalise a heading or role, so that "Username (USERNAME)", "user_name" and "User name" match."""
    stripped = re.sub(r"\s*[(\[].*[)\]]$", "", text) or text
    return re.sub(r"[\s_-]", "", stripped.casefold())


def _map_columns(headings: Sequence[str], line: int) -> tuple[dict[str, tuple[int, ...]], tuple[str, ...]]:
    """Return the indexes of each known column, and the unrecognised headings."""
    columns: dict[str, tuple[int, ...]] = {}
    ignored = []
    for index, heading in enumerate(headings):
        column = _COLUMNS.get(_normalize_label(heading), "")
        if not column:
            ignored.append(heading)
        elif column in columns and column not in _REPEATABLE_COLUMNS:
            raise CsvFormatError(
                _("Line {line}: “{first}” and “{heading}” are duplicate columns. Remove one of them.").format(
                    line=line, first=headings[columns[column][0]], heading=heading
                )
            )
        else:
            columns[column] = (*columns.get(column, ()), index)
    if "id" in columns:
        indexes = columns.pop("id")
        if columns.setdefault("username", indexes) != indexes:
            ignored.append(headings[indexes[0]])
    missing = []
    if "name" not in columns and not {"first", "last"} <= columns.keys():
        missing.append("name")
    if "username" not in columns:
        missing.append("username")
    if missing:
        raise CsvFormatError(
            _(
                "Line {line}: the columns name and username are missing. The first row must be: name,username"
            ).format(line=line)
            if len(missing) == 2
            else _(
                "Line {line}: the column {missing} is missing. The first row must be: name,username"
            ).format(line=line, missing=missing[0])
        )
    if "role" not in columns and any(_normalize_label(heading) == "sourcedid" for heading in headings):
        raise CsvFormatError(
            _("This OneRoster file does not include roles. Add a “role” column using the data in roles.csv.")
        )
    return columns, tuple(heading for heading in ignored if heading)


def _parse_person(
    line: int, cells: Sequence[str], columns: Mapping[str, tuple[int, ...]], headings: Sequence[str]
) -> NewPerson:
    if any(cells[len(headings) :]):
        raise _RowError(
            _("the row has {count} columns, but the header has {width}").format(
                count=len(cells), width=len(headings)
            )
        )

    def values(column: str) -> list[tuple[str, str]]:
        """Return (heading, value) for each non-blank cell of this column type."""
        indexes = (index for index in columns.get(column, ()) if index < len(cells))
        return [(headings[index], cells[index]) for index in indexes if cells[index]]

    def cell(column: str) -> str:
        return next((text for _heading, text in values(column)), "")

    for heading, text in values("state"):
        if text.casefold() not in _ACTIVE_VALUES.get(_normalize_label(heading), _FALSE_VALUES):
            raise _RowError(
                _(
                    "“{heading}” is “{text}”, and only active people are imported. Remove the column if it "
                    "means something else"
                ).format(heading=heading, text=text)
            )
    name = cell("name") or f"{cell('first')} {cell('last')}".strip()
    username = cell("username").casefold()
    _check_not_mangled(name, username)
    role = _parse_role([text for _heading, text in values("role")])
    try:
        name = unicodedata.normalize("NFC", name)
        PersonAdd(name, username, role, _NO_INVITATION).body()
    except CommandError as error:
        missing = error.field == "username" and not username
        raise _RowError(
            _("the {field} is missing").format(field=_(error.field))
            if missing
            else _("the {field} {problem}").format(field=_(error.field), problem=error.problem)
        ) from error
    return NewPerson(username, name, role, line)


def _check_not_mangled(name: str, username: str) -> None:
    """Reject reformatted numbers, generated IDs and formula errors."""
    if _MANGLED_NUMBER.fullmatch(username):
        raise _RowError(
            _(
                "a spreadsheet changed the username to {username}. Format the column as text and enter the "
                "usernames again"
            ).format(username=username)
        )
    if _GENERATED_ID.fullmatch(username):
        raise _RowError(_("the username {username} looks like a system account").format(username=username))
    if _FORMULA_ERROR.fullmatch(name):
        raise _RowError(_("the name is a formula error: {name}").format(name=name))


def _parse_role(values: Sequence[str]) -> Role:
    """Return the role that all values agree on, defaulting to student."""
    for text in values:
        if _normalize_label(text) not in _ROLES:
            raise _RowError(
                _("the role “{cell}” is not student, instructor or administrator").format(cell=text)
            )
    roles = {_ROLES[_normalize_label(text)] for text in values}
    if len(roles) > 1:
        raise _RowError(_("the row has several roles: {roles}").format(roles=", ".join(values)))
    return roles.pop() if roles else Role.STUDENT
