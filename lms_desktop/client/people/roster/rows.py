"""Interpret and validate a roster's rows. A doubtful row is reported rather than guessed."""

import re
import unicodedata
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.people.names import remove_direction_controls
from lms_desktop.client.people.roster.columns import ColumnMapping, RosterField, normalize_label
from lms_desktop.client.people.roster.files import RosterTable
from lms_desktop.client.people.roster.vocabulary import ROLES, STATUSES
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.people.people import Role
from lms_desktop.school.schema import CommandError, Name, Title, Username, validate_field

_MOODLE_ROLES = {
    "type": {"1": Role.STUDENT, "2": Role.INSTRUCTOR, "3": Role.INSTRUCTOR},
    "role": {"5": Role.STUDENT, "3": Role.INSTRUCTOR, "4": Role.INSTRUCTOR},
}
"""The numbers that Moodle accepts in the columns type1, role1 and so on."""
_KOLIBRI_CLASSES = ("enrolledin", "assignedto")
_MANGLED_NUMBER = re.compile(r"\d([.,]\d+)?e\+\d+|\d+[.,]0+", re.ASCII)
"""Long numbers as reformatted by spreadsheets: 2.02101E+11, 20210100124.0."""
_FORMULA_ERROR = re.compile(r"#[A-Z/0]+[!?A]")
_LOST_LETTERS = re.compile(r"\?\?|\?\w|\ufffd")
"""Matches text with lost letters: spreadsheets write "?" for each letter that the file's encoding lacks."""


@dataclass(slots=True)
class RosterEntry:
    """One person in a roster. Absent values are empty, and `problem` says why the row cannot be imported."""

    line: int
    name: str
    username: str
    email: str
    external_id: str
    classes: tuple[str, ...]
    role: Role | None = None
    active: bool = True
    problem: str = ""
    surname: str = ""
    student_number: str = ""  # the ID as it is written, with its leading zeros


class _RowError(Exception):
    """One row is invalid."""


def strip_leading_zeros(text: str) -> str:
    """Return a number as a spreadsheet would save it. Other text is unchanged."""
    return (text.lstrip("0") or "0") if text.isdecimal() else text


def read_entries(table: RosterTable, mapping: ColumnMapping, extra_class: str = "") -> list[RosterEntry]:
    """Return one entry per person, and one per invalid row. Everyone also joins `extra_class`, if given.

    Rows that repeat a person with another class are merged. If most names have the form "Last, First", their
    parts are swapped.
    """
    parser = _RowParser(table, mapping, " ".join(extra_class.split()))
    entries = [parser.parse(line, cells) for line, cells in table.rows if not parser.is_placeholder(cells)]
    for entry in entries:
        if entry.line in table.left_out:
            entry.problem = _("the row is left out")
    if 2 * sum("," in entry.name for entry in entries) > sum(bool(entry.name) for entry in entries):
        for entry in entries:
            last, comma, first = entry.name.partition(",")
            entry.name = " ".join(f"{first} {last}".split()) or entry.name
            if comma:
                entry.surname = last.strip()
    return list(_merge_duplicates(entries))


def read_entries_above(table: RosterTable, mapping: ColumnMapping) -> list[RosterEntry]:
    """Read the rows above the headings as if they were people."""
    offset = max(table.heading_lines, default=0)
    headings = [row for row in table.cells if row[0] in table.heading_lines]
    moved = [(offset + line, cells) for line, cells in table.above]
    return read_entries(replace(table, cells=(*headings, *moved), left_out=frozenset()), mapping)


class _RowParser:
    def __init__(self, table: RosterTable, mapping: ColumnMapping, extra_class: str) -> None:
        self._labels = [normalize_label(heading) for heading in table.headings]
        self._mapping = {**mapping, RosterField.CLASSES: tuple(sorted(mapping.get(RosterField.CLASSES, ())))}
        self._extra_class = extra_class
        self._is_canvas_gradebook = "sisloginid" in self._labels
        self._class_cells = {
            text for _line, cells in table.rows for _label, text in self._values(cells, RosterField.CLASSES)
        }

    def _values(self, cells: Sequence[str], field: RosterField) -> list[tuple[str, str]]:
        """Return (normalised heading, text) for each non-blank cell of a field."""
        return [
            (self._labels[index], unicodedata.normalize("NFC", remove_direction_controls(cells[index])))
            for index in self._mapping.get(field, ())
            if index < len(cells) and cells[index]
        ]

    def _text(self, cells: Sequence[str], *fields: RosterField) -> str:
        return " ".join(text for field in fields for _label, text in self._values(cells, field))

    def is_placeholder(self, cells: Sequence[str]) -> bool:
        """Recognise Canvas's posting policy and Points Possible rows, and its Test Student."""
        return self._is_canvas_gradebook and (
            not any(cells[1:4]) or bool(re.fullmatch("[0-9a-f]{40}", self._text(cells, RosterField.USERNAME)))
        )

    def _read_name(self, cells: Sequence[str]) -> str:
        whole = self._text(cells, RosterField.NAME)
        parts = self._text(cells, RosterField.FIRST_NAME, RosterField.LAST_NAME)
        # Active Directory's Name is the account's name, which is often just the login.
        is_login = whole.casefold() == self._text(cells, RosterField.USERNAME).casefold()
        return parts if parts and (is_login or not whole) else whole

    def parse(self, line: int, cells: Sequence[str]) -> RosterEntry:
        classes = self._read_classes(cells)
        entry = RosterEntry(
            line,
            self._read_name(cells),
            normalize_username(self._text(cells, RosterField.USERNAME)),
            self._text(cells, RosterField.EMAIL).casefold(),
            strip_leading_zeros(self._text(cells, RosterField.ID).casefold()),
            tuple(filter(None, (*classes, self._extra_class))),
            student_number=self._text(cells, RosterField.ID),
        )
        if (surname := self._text(cells, RosterField.LAST_NAME)) != entry.name and surname in entry.name:
            entry.surname = surname
        try:
            if any(cells[len(self._labels) :]):
                raise _RowError(
                    ngettext(
                        "the row has {count} column, but the header has {width}",
                        "the row has {count} columns, but the header has {width}",
                        len(cells),
                    ).format(count=len(cells), width=len(self._labels))
                )
            _validate(entry)
            entry.active = all(_is_active(*value) for value in self._values(cells, RosterField.STATUS))
            entry.role = _parse_role(self._values(cells, RosterField.ROLE))
        except _RowError as error:
            entry.problem = str(error)
        if entry.role is None and "sourcedid" in self._labels and not entry.problem:
            entry.problem = _(
                "the person has no role, and may be a guardian. Import a OneRoster ZIP file with roles"
            )
        if entry.role is Role.ADMINISTRATOR and "sourcedid" in self._labels:
            entry.role = Role.INSTRUCTOR  # OneRoster means school management, not IT.
        return entry

    def _read_classes(self, cells: Sequence[str]) -> list[str]:
        """Join columns such as Class and Section into one title, in the sheet's order.

        Lists within a cell, and other systems' columns of memberships, give separate classes.
        """
        parts = []
        separate = []
        for label, text in self._values(cells, RosterField.CLASSES):
            titles = [title.strip() for title in self._split_classes(label, text)]
            if len(titles) > 1 or label[-1:].isdigit() or label in _KOLIBRI_CLASSES:
                separate += titles
            else:
                parts += titles
        return [" ".join(dict.fromkeys(parts)), *separate]

    def _split_classes(self, label: str, text: str) -> list[str]:
        if "\n" in text or label[-1:].isdigit():  # OneRoster, or Moodle's one column per course
            return text.split("\n")
        if label in _KOLIBRI_CLASSES:  # Kolibri puts no space after its separators.
            return re.split(",(?! )", text)
        if self._is_canvas_gradebook:  # "7A and 7B", unlike "Art and Design"
            parts = re.split(",? and |, ", text)
            return parts if self._class_cells.intersection(parts) else [text]
        return re.split("[,;|\N{ARABIC COMMA}\N{ARABIC SEMICOLON}]", text)


def _validate(entry: RosterEntry) -> None:
    for value in (entry.username, entry.external_id):
        if _MANGLED_NUMBER.fullmatch(value):
            raise _RowError(
                _("a spreadsheet changed the username or ID to {value}. Format the column as text").format(
                    value=value
                )
            )
    for value in (entry.name, *entry.classes):
        if _LOST_LETTERS.search(value):
            raise _RowError(
                _("letters were lost when the file was saved. Save the original as .xlsx or “CSV UTF-8”")
            )
        if _FORMULA_ERROR.search(value):
            raise _RowError(_("the row contains a formula error: {value}").format(value=value))
    try:
        validate_field("name", entry.name, Name)
        if entry.username:
            validate_field("username", entry.username, Username)
        for title in entry.classes:
            validate_field("title", title, Title)
    except CommandError as error:
        field = _("class name") if error.field == "title" else _(error.field)
        raise _RowError(_("the {field} {problem}").format(field=field, problem=error.problem)) from error


def _is_active(label: str, text: str) -> bool:
    status = STATUSES.get(normalize_label(text))
    if status is None:
        raise _RowError(_("the status “{text}” is not active or inactive").format(text=text))
    is_negated = label in ("suspended", "deleted") and normalize_label(text) not in (label, "active")
    return status != is_negated


def _parse_role(values: Sequence[tuple[str, str]]) -> Role | None:
    roles = set()
    for label, text in values:
        numbers = _MOODLE_ROLES.get(label[:4], {}) if label[4:].isdigit() else {}
        role = ROLES.get(normalize_label(text)) or numbers.get(text)
        if role is None:
            raise _RowError(
                _("the role “{cell}” is not student, instructor or administrator").format(cell=text)
            )
        roles.add(role)
    if len(roles) > 1:
        raise _RowError(
            _("the row has several roles: {roles}").format(roles=", ".join(text for _label, text in values))
        )
    return roles.pop() if roles else None


def _merge_duplicates(entries: Sequence[RosterEntry]) -> Iterator[RosterEntry]:
    seen: dict[tuple[str, str], RosterEntry] = {}
    for entry in entries:
        identifiers = ((_("username"), strip_leading_zeros(entry.username)), (_("ID"), entry.external_id))
        # Siblings may share a parent's email address, so it identifies nobody on its own.
        keys = [key for key in identifiers if key[1]] or [
            (_("name"), f"{entry.name.casefold()} {entry.email}".strip())
        ]
        repeated = next((key for key in keys if key in seen), None)
        if entry.problem:
            yield entry
        elif repeated is None:
            seen.update(dict.fromkeys(keys, entry))
            yield entry
        elif _is_same_person(first := seen[repeated], entry):
            first.classes = tuple(title for row in (first, entry) if row.active for title in row.classes)
            first.active |= entry.active
        else:
            entry.problem = _("the {field} {value} is already on line {line}").format(
                field=repeated[0], value=repeated[1], line=first.line
            )
            yield entry


def _is_same_person(first: RosterEntry, second: RosterEntry) -> bool:
    identities = {(entry.name, entry.username, entry.external_id, entry.role) for entry in (first, second)}
    return len(identities) == 1 and bool(first.username or first.external_id or first.email)
