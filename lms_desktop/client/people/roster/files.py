"""Read a roster's tables from a CSV file, an Excel workbook or a OneRoster 1.1 or 1.2 ZIP file."""

import codecs
import re
import zipfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import date
from itertools import islice
from pathlib import Path
from typing import Any

from lms_desktop.client.errors import InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.people.roster.columns import RosterField, normalize_label, suggest_mapping
from lms_desktop.client.people.roster.oneroster import DateRange, OneRosterExport
from lms_desktop.client.people.roster.vocabulary import ROLES, STATUSES
from lms_desktop.i18n import N_, _
from lms_desktop.school.years import SchoolYear
from lms_desktop.text.csv_table import CsvEncodingError, CsvFormatError, read_rows

MAX_ROWS = 10_000
MAX_COLUMNS = 200
MAX_FILE_BYTES = 20_000_000
MAX_UNPACKED_BYTES = 100_000_000
MAX_SHEETS = 100
HEADER_SEARCH_ROWS = 10
_LEGACY_ENCODINGS = (  # codec, ISO 15924 script, title
    ("cp1252", "Latn", N_("Western (Windows)")),
    ("cp1256", "Arab", N_("Arabic (Windows)")),
    ("cp850", "Latn", N_("Western (DOS)")),
    ("mac_roman", "Latn", N_("Western (Mac)")),
)
"""The encodings that Excel's non-Unicode CSV formats use. None of them supports Devanagari."""

NumberedRow = tuple[int, list[str]]


@dataclass(frozen=True, slots=True)
class RosterTable:
    """A sheet's headings, and its non-blank rows with their 1-based line numbers.

    A cell contains a newline only to terminate each item of a list that was joined from another file.
    With a `codec`, the table is one reading of a CSV file, and `title` is that encoding's translated name.
    With an `export`, the rows depend on the school year. See `select_year`.
    A sheet without a header row has blank headings. `above` has the rows before the header row, which are
    usually a title, but are people if a name was mistaken for headings.
    """

    title: str
    headings: tuple[str, ...]
    rows: tuple[NumberedRow, ...]
    codec: str = ""
    export: OneRosterExport | None = None
    heading_line: int = 1
    above: tuple[NumberedRow, ...] = ()

    @property
    def has_headings(self) -> bool:
        return any(self.headings)

    def with_headings(self, has_headings: bool) -> "RosterTable":
        """Return the table with its first row read as the headings, or else with every row as a person."""
        if has_headings == self.has_headings:
            return self
        if has_headings:
            line, cells = self.rows[0]
            return replace(self, headings=tuple(cells), rows=self.rows[1:], heading_line=line)
        rows = (*self.above, (self.heading_line, list(self.headings)), *self.rows)
        return replace(self, headings=("",) * max(len(cells) for _line, cells in rows), rows=rows, above=())

    @property
    def is_encoding_uncertain(self) -> bool:
        return bool(self.codec)


def read_tables(path: Path, script: str = "") -> tuple[RosterTable, ...]:
    """Return at least one table: one for each visible sheet of a workbook. Blocks.

    A CSV file that is not Unicode gives one table for each encoding that it could have, for the user to
    choose from. Those with more known headings come first, and then those for `script` (ISO 15924).

    Raises:
        InvalidFileError: The file is unreadable, empty, too large or in another format.
    """
    try:
        if path.stat().st_size > MAX_FILE_BYTES:
            raise _too_large(MAX_FILE_BYTES)
        data = path.read_bytes()
        if data.startswith(b"\xd0\xcf\x11\xe0"):
            raise CsvFormatError(
                _("This workbook is password-protected or in an old format. Save it as .xlsx or CSV.")
            )
        tables = _read_archive(path) if data.startswith(b"PK\x03\x04") else _read_csv(path.name, data, script)
        if not any(table.rows for table in tables):
            raise CsvFormatError(_("The roster is empty. It needs one row for each person."))
    except OSError as error:
        raise file_read_error(path.name, error) from error
    except CsvFormatError as error:
        raise InvalidFileError(str(error), location=path.name) from error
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
        return _join_oneroster(table.export, dates, today)
    except CsvFormatError as error:
        raise InvalidInputError(str(error)) from error


def _join_oneroster(export: OneRosterExport, year: DateRange | None, today: date) -> RosterTable:
    return replace(_make_table("users.csv", export.join(year, today)), export=export)


def _read_csv(name: str, data: bytes, script: str) -> list[RosterTable]:
    try:
        return [_make_table(name, read_rows(data, MAX_FILE_BYTES))]
    except CsvEncodingError:
        if data.startswith(codecs.BOM_UTF8) or b"\0" in data:  # damaged Unicode, or not text
            raise
    tables = []
    for codec, _script, title in sorted(_LEGACY_ENCODINGS, key=lambda encoding: encoding[1] != script):
        rows = read_rows(data.decode(codec, "replace").encode(), MAX_UNPACKED_BYTES)
        tables.append(replace(_make_table(_(title), rows), codec=codec))
    return sorted(tables, key=lambda table: -len(suggest_mapping(table.headings)))


def _too_large(limit: int) -> CsvFormatError:
    return CsvFormatError(
        _("The roster is larger than {limit} MB. Import a few classes at a time.").format(
            limit=limit // 10**6
        )
    )


def is_heading_row(cells: Sequence[str], below: Sequence[NumberedRow]) -> bool:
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
    others = [row for _line, row in below[:HEADER_SEARCH_ROWS] if row != list(cells)]

    def is_value(index: int) -> bool:
        for values in (ROLES, STATUSES):
            if normalize_label(cells[index]) in values:
                column = {normalize_label(row[index]) for row in others if index < len(row)} - {""}
                return not column or not column.isdisjoint(values)
        return False

    return ["" if is_value(index) else cell for index, cell in enumerate(cells)]


def _make_table(title: str, source: Iterable[NumberedRow]) -> RosterTable:
    """Build a table from rows, setting aside any title lines above the header row."""
    rows = [(line, cells[:MAX_COLUMNS]) for line, cells in islice(source, MAX_ROWS + HEADER_SEARCH_ROWS + 1)]
    if not rows:
        return RosterTable(title, (), ())
    start = next(
        (
            index
            for index, (_line, cells) in enumerate(rows[:HEADER_SEARCH_ROWS])
            if len(_heading_fields(cells, rows[index + 1 :])) > 1
        ),
        0,
    )
    (line, first), *below = rows[start:]
    table = RosterTable(title, tuple(first), tuple(below), heading_line=line, above=tuple(rows[:start]))
    table = table.with_headings(is_heading_row(first, below))
    if len(table.rows) > MAX_ROWS:
        raise CsvFormatError(
            _("The file has more than {n} rows. Import a few classes at a time.").format(n=MAX_ROWS)
        )
    return table


def recall_headings(table: RosterTable, remembered: Mapping[str, str]) -> RosterTable:
    """Read an unrecognised first row as headings if the user has mapped one. See `remember_mapping`."""
    declared = table.with_headings(True)
    headings = _without_values(declared.headings, declared.rows)
    return declared if any(heading.casefold() in remembered for heading in headings) else table


def _read_archive(path: Path) -> list[RosterTable]:
    try:
        with zipfile.ZipFile(path) as archive:
            if sum(info.file_size for info in archive.infolist()) > MAX_UNPACKED_BYTES:
                raise _too_large(MAX_UNPACKED_BYTES)
            if "[Content_Types].xml" in archive.namelist():
                return _read_workbook(path)
            return [_join_oneroster(OneRosterExport(archive, MAX_UNPACKED_BYTES), None, date.today())]
    except CsvFormatError:
        raise
    except Exception as error:  # zipfile and openpyxl raise many types for damaged files.
        raise CsvFormatError(
            _("The file is damaged or is not a roster. Export it again, or save it as CSV.")
        ) from error


def _read_workbook(path: Path) -> list[RosterTable]:
    import openpyxl

    with (
        path.open("rb") as file,
        closing(openpyxl.load_workbook(file, read_only=True, data_only=True)) as book,
    ):
        return [
            _make_table(sheet.title, _sheet_rows(sheet))
            for sheet in book.worksheets[:MAX_SHEETS]
            if sheet.sheet_state == "visible"
        ]


def _sheet_rows(sheet: Any) -> Iterator[NumberedRow]:
    sheet.reset_dimensions()  # Some programs declare them wrongly.
    for line, row in enumerate(sheet.iter_rows(max_row=1 << 20), start=1):
        cells = [_cell_text(cell) for cell in row[:MAX_COLUMNS]]
        if any(cells):
            yield line, cells


def _cell_text(cell: Any) -> str:
    value = cell.value
    if type(value) in (int, float) and value == int(value):
        width = len(cell.number_format) if re.fullmatch("0+", cell.number_format) else 0
        return str(int(value)).zfill(width)
    return "" if value is None else " ".join(str(value).split())
