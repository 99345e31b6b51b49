"""Read a roster's tables from a CSV file, a workbook, a web page or a OneRoster 1.1 or 1.2 ZIP file."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.people.roster.columns import (
    NAME_FIELDS,
    RosterField,
    normalize_label,
    suggest_mapping,
)
from lms_desktop.client.people.roster.name_columns import suggest_headings
from lms_desktop.client.people.roster.oneroster import DateRange, OneRosterExport
from lms_desktop.client.people.roster.vocabulary import ROLES, STATUSES
from lms_desktop.client.tables.reader import (
    MAX_UNPACKED_BYTES,
    ZIP_SIGNATURE,
    limit_rows,
    open_table_file,
    open_zip,
    read_sheets,
)
from lms_desktop.client.tables.sheet import HEADING_SEARCH_ROWS, Sheet
from lms_desktop.documents.office.conversion import NumberedRow
from lms_desktop.i18n import _
from lms_desktop.school.years import SchoolYear
from lms_desktop.text.csv_table import CsvFormatError

_SAMPLE_ROWS = 10


@dataclass(frozen=True)
class RosterTable(Sheet):
    """A sheet of people.

    A cell contains a newline only to terminate each item of a list that was joined from another file.
    With an `export`, the rows depend on the school year. See `select_year`.
    """

    export: OneRosterExport | None = None


def read_tables(path: Path, script: str = "") -> tuple[RosterTable, ...]:
    """Return at least one table: one for each visible sheet of a workbook. Blocks.

    A CSV file that is not Unicode gives one table for each encoding that it could have, for the user to
    choose from. Those with more known headings come first, and then those for `script` (ISO 15924).

    Raises:
        InvalidFileError: The file is unreadable, empty, too large or in another format.
    """
    with open_table_file(path) as data:
        tables = _read_oneroster(data) or [
            suggest_headings(as_roster(sheet))
            for sheet in read_sheets(path.name, data, script, lambda cells: _is_heading_row(cells, ()))
        ]
        if not any(table.rows for table in tables):
            raise CsvFormatError(_("The roster is empty. It needs one row for each person."))
    if tables[0].is_encoding_uncertain:
        tables.sort(key=lambda table: -len(suggest_mapping(table.headings)))
    return tuple(table for table in tables if table.rows)


def select_year(table: RosterTable, year: SchoolYear, today: date) -> RosterTable:
    """Return a table with the classes of one school year. Only OneRoster files can tell years apart.

    Raises:
        InvalidInputError: All of the file's classes belong to other years.
    """
    if table.export is None:
        return table
    dates = DateRange(year.first_day, year.last_day)
    if not table.export.covers(dates):
        message = _("This OneRoster file has no classes for {year}. Choose another school year or file.")
        raise InvalidInputError(message.format(year=year.name))
    try:
        return replace(table, cells=limit_rows(table.export.join(dates, today)))
    except CsvFormatError as error:
        raise InvalidInputError(str(error)) from error


def _read_oneroster(data: bytes) -> list[RosterTable]:
    """Return the table of a OneRoster file, or nothing for a CSV file or workbook."""
    if not data.startswith(ZIP_SIGNATURE):
        return []
    with open_zip(data) as archive:
        if {"[Content_Types].xml", "content.xml"}.intersection(archive.namelist()):
            return []
        export = OneRosterExport(archive, MAX_UNPACKED_BYTES)
        return [
            _find_headings(
                RosterTable("users.csv", limit_rows(export.join(None, date.today())), export=export)
            )
        ]


def as_roster(sheet: Sheet) -> RosterTable:
    """Collapse the whitespace in a sheet's cells, blank its hidden columns, and find its headings."""
    visible = sheet.without_hidden_columns()
    cells = tuple((line, [" ".join(cell.split()) for cell in row]) for line, row in visible.cells)
    table = RosterTable(
        sheet.title,
        cells,
        sheet.merged,
        sheet.codec,
        left_out=sheet.left_out,
        hidden_lines=sheet.hidden_lines,
        hidden_columns=sheet.hidden_columns,
        skipped_sheets=sheet.skipped_sheets,
    )
    return _find_headings(table)


def _is_heading_row(cells: Sequence[str], below: Sequence[NumberedRow]) -> bool:
    """Return whether a row is recognised as the headings of the rows `below` it.

    Any other row counts as a person: a stray heading is easy to see in a preview, but a missing student is
    not. One known word is not enough unless it heads the names, because "Ine" and "Last" are names too.
    """
    fields = _heading_fields(cells, below)
    if fields == {RosterField.LAST_NAME}:
        return len(cells) == 1
    return len(fields) > 1 or bool(fields & {RosterField.NAME, RosterField.FIRST_NAME})


def _heading_fields(cells: Sequence[str], below: Sequence[NumberedRow]) -> set[RosterField]:
    """Return the fields that a row names."""
    return set(suggest_mapping(_without_values(cells, below)))


def _without_values(cells: Sequence[str], below: Sequence[NumberedRow]) -> list[str]:
    """Blank the cells that cannot be headings. In a column of roles, "student" is a value."""
    # A printed list repeats its headings on every page.
    others = [row for _line, row in below[:_SAMPLE_ROWS] if row != list(cells)]

    def is_value(index: int) -> bool:
        for values in (ROLES, STATUSES):
            if normalize_label(cells[index]) in values:
                column = {normalize_label(row[index]) for row in others if index < len(row)} - {""}
                return not column or not column.isdisjoint(values)
        return False

    return ["" if is_value(index) else cell for index, cell in enumerate(cells)]


def _find_headings(table: RosterTable) -> RosterTable:
    """Take the first row with several known headings, or else with one that heads the names."""
    candidates = {}
    widest = 0
    for index, (line, cells) in enumerate(table.cells[:HEADING_SEARCH_ROWS]):
        below = table.cells[index + 1 :]
        fields = _heading_fields(cells, below)
        width = sum(map(bool, cells))
        # One known word is trusted only below narrower rows, such as a title. Wider ones may be people.
        if _is_heading_row(cells, below) and (len(fields) > 1 or width > widest):
            candidates[line] = fields
        widest = max(widest, width)
    if not candidates:
        return table
    line = max(
        candidates, key=lambda line: (not candidates[line].isdisjoint(NAME_FIELDS), len(candidates[line]) > 1)
    )
    if {RosterField.FIRST_NAME, RosterField.LAST_NAME} <= candidates.get(line + 1, set()):
        return table.with_headings_around(line, line + 1)
    return table.with_headings_around(line)


def recall_headings(table: RosterTable, remembered: Mapping[str, str]) -> RosterTable:
    """Read an unrecognised first row as headings if the user has mapped one. See `remember_mapping`."""
    if table.has_headings:
        return table
    declared = table.with_headings_around(table.cells[0][0])
    headings = _without_values(declared.headings, declared.rows)
    return declared if any(heading.casefold() in remembered for heading in headings) else table
