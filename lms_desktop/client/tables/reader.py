"""Reads sheets from CSV files, workbooks, HTML tables and the clipboard. The functions block."""

import csv
import io
import re
import zipfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from lms_desktop.client.errors import InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.files.csv_export import formula_escapes
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.tables.sheet import HEADING_SEARCH_ROWS, MAX_COLUMNS, MAX_ROWS, Sheet, fill_down
from lms_desktop.documents.archives import describe_excess_members
from lms_desktop.documents.office.conversion import OLE_SIGNATURE, NumberedRow, read_cells
from lms_desktop.i18n import N_, _
from lms_desktop.text.csv_table import CsvFormatError, HeadingTest, csv_reader, find_csv_encoding, number_rows
from lms_desktop.text.encoding import decode_bytes, decode_text

MAX_FILE_BYTES = 20_000_000
MAX_UNPACKED_BYTES = 100_000_000
MAX_PASTED_CELLS = 20_000
MAX_SHEETS = 100
ZIP_SIGNATURE = b"PK\x03\x04"
_DAMAGED = N_("The file is damaged or in another format. Save it as .xlsx or CSV.")
_WORKBOOK_PROBLEMS = {
    "damaged": _DAMAGED,
    "password": N_("This workbook has a password. Save a copy without one."),
}
_LEGACY_ENCODINGS = {  # codec: ISO 15924 script, title
    "cp1252": ("Latn", N_("Western (Windows)")),
    "cp1256": ("Arab", N_("Arabic (Windows)")),
    "cp850": ("Latn", N_("Western (DOS)")),
    "mac_roman": ("Latn", N_("Western (Mac)")),
    "cp1251": ("Cyrl", N_("Cyrillic (Windows)")),
    "gb18030": ("Hans", N_("Chinese (Windows)")),
    "cp932": ("Jpan", N_("Japanese (Windows)")),
    "cp949": ("Kore", N_("Korean (Windows)")),
    "cp874": ("Thai", N_("Thai (Windows)")),
}
"""The encodings that Excel's non-Unicode CSV formats use. None of them supports Devanagari."""


def read_pasted(text: str) -> Sheet:
    """Read tab-separated cells. Blank rows count towards the line numbers.

    Raises:
        InvalidInputError: The text is too large.
    """
    for quoting in (csv.QUOTE_MINIMAL, csv.QUOTE_NONE):  # Typed text can have a stray quotation mark.
        reader = csv.reader(
            io.StringIO(text.rstrip("\r\n"), newline=""), "excel-tab", strict=True, quoting=quoting
        )
        try:
            rows = [[cell.strip() for cell in row] for row in reader]
        except csv.Error:
            continue
        cells = tuple((line, row) for line, row in enumerate(rows, start=1) if any(row))
        if sum(len(row) for _line, row in cells) > MAX_PASTED_CELLS:
            raise InvalidInputError(_("Paste at most {n} cells at a time.").format(n=MAX_PASTED_CELLS))
        if any(any(row[MAX_COLUMNS:]) for _line, row in cells):
            raise InvalidInputError(_("Paste at most {n} columns at a time.").format(n=MAX_COLUMNS))
        return Sheet("", tuple((line, row[:MAX_COLUMNS]) for line, row in cells))
    raise InvalidInputError(_("The clipboard does not contain spreadsheet cells."))


@contextmanager
def open_table_file(path: Path) -> Iterator[bytes]:
    """Yield a file's contents.

    Raises:
        InvalidFileError: The file is unreadable or too large, or the block raised `CsvFormatError`.
    """
    try:
        if path.stat().st_size > MAX_FILE_BYTES:
            raise _too_large(MAX_FILE_BYTES)
        yield path.read_bytes()
    except OSError as error:
        raise file_read_error(path.name, error) from error
    except CsvFormatError as error:
        raise InvalidFileError(str(error), location=path.name) from error


@contextmanager
def open_zip(data: bytes) -> Iterator[zipfile.ZipFile]:
    """Open a ZIP file of limited size. Any error in the block is raised as `CsvFormatError`."""
    if refusal := describe_excess_members(data):
        raise CsvFormatError(refusal)
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            if sum(info.file_size for info in archive.infolist()) > MAX_UNPACKED_BYTES:
                raise _too_large(MAX_UNPACKED_BYTES)
            yield archive
    except CsvFormatError:
        raise
    except Exception as error:  # zipfile raises many types for damaged files.
        raise CsvFormatError(_(_DAMAGED)) from error


def read_sheets(
    name: str, data: bytes, script: str = "", is_heading: HeadingTest | None = None
) -> list[Sheet]:
    """Return a file's visible, non-blank sheets. There is at least one, and none has headings yet.

    A CSV file that is not Unicode gives one sheet for each encoding that it could have, for the user to
    choose from. The detected one comes first, and then those for `script` (ISO 15924).
    `is_heading` helps to find the delimiter of a CSV file that starts with a title.

    Raises:
        CsvFormatError: The file is damaged, empty, too large, in another format or has a password.
    """
    if data.startswith(ZIP_SIGNATURE):
        with open_zip(data):
            sheets = list(_read_workbook(data))
    elif data.startswith(OLE_SIGNATURE) or _is_html(name, data):
        sheets = list(_read_workbook(data))
    else:
        sheets = _read_csv(name, data, script, is_heading)
    if not any(sheet.cells for sheet in sheets):
        raise CsvFormatError(_("The file is empty."))
    return [sheet for sheet in sheets if sheet.cells]


def read_table(path: Path, is_heading: HeadingTest, script: str = "") -> Sheet | None:
    """Return a file's table with the expected headings, if it has one, for an import that offers no choices.

    Hidden columns are blank. The caller reports `Sheet.describe_hidden`.

    Raises:
        InvalidFileError: As for `read_sheets`, or several sheets have such a table.
    """
    with open_table_file(path) as data:
        sheets = read_sheets(path.name, data, script, is_heading)
        if sheets[0].is_encoding_uncertain:
            del sheets[1:]
        headed = (_with_known_headings(sheet.without_hidden_columns(), is_heading) for sheet in sheets)
        tables = [sheet for sheet in headed if sheet.has_headings]
        if len(tables) > 1:
            message = _("Several sheets have these headings: {names}. Save the one to import on its own.")
            raise CsvFormatError(message.format(names=summarize_names([table.title for table in tables])))
    if not tables:
        return None
    (table,) = tables
    others = (sheet.title for sheet in sheets if sheet.title != table.title)
    return replace(table, skipped_sheets=(*table.skipped_sheets, *others))


def _with_known_headings(sheet: Sheet, is_heading: HeadingTest) -> Sheet:
    for line, cells in sheet.cells[:HEADING_SEARCH_ROWS]:
        if is_heading(cells):
            return sheet.with_headings_around(line)
    return sheet


def _is_html(name: str, data: bytes) -> bool:
    """School systems export web pages named .xls. In a CSV file, markup can be the text of a cell."""
    text = decode_text(data) or ""
    may_be_page = name.lower().endswith((".xls", ".htm", ".html")) or text.lstrip().startswith("<")
    return may_be_page and bool(re.search(r"(?i)<(html|table)\b", text))


def _read_workbook(data: bytes) -> Iterator[Sheet]:
    result = read_cells(data)
    if result.problem:
        too_large = N_("The workbook is too large or damaged. Copy the list into a new workbook.")
        raise CsvFormatError(_(_WORKBOOK_PROBLEMS.get(result.problem, too_large)))
    visible = [sheet for sheet in result.worksheets if not sheet.is_hidden]
    if sum(bool(sheet.rows) for sheet in visible) > MAX_SHEETS:
        message = _("The file has more than {n} sheets. Copy the list into a new workbook.")
        raise CsvFormatError(message.format(n=MAX_SHEETS))
    hidden_sheets = tuple(sheet.title for sheet in result.worksheets if sheet.is_hidden)
    for number, sheet in enumerate(visible, 1):
        fill_down(sheet.rows, sheet.merged)
        hidden_lines = sheet.hidden_lines.intersection(line for line, _cells in sheet.rows)
        filled = {column for _line, cells in sheet.rows for column, cell in enumerate(cells) if cell}
        yield Sheet(
            sheet.title or _("Table {number}").format(number=number),
            limit_rows(sheet.rows),
            sheet.merged,
            left_out=sheet.summary_lines | hidden_lines,
            hidden_lines=hidden_lines,
            hidden_columns=sheet.hidden_columns & filled,
            skipped_sheets=hidden_sheets,
            lacks_results=sheet.lacks_results,
        )


def limit_rows(source: Iterable[NumberedRow]) -> tuple[NumberedRow, ...]:
    """Collect rows. Raises `CsvFormatError` as soon as there are too many rows or columns."""
    rows: list[NumberedRow] = []
    for line, cells in source:
        if len(rows) == MAX_ROWS + HEADING_SEARCH_ROWS:
            message = _("The file has more than {n} rows. Import a few classes at a time.")
            raise CsvFormatError(message.format(n=MAX_ROWS))
        if any(cells[MAX_COLUMNS:]):
            message = _("The file has more than {n} columns. Delete the ones that you do not need.")
            raise CsvFormatError(message.format(n=MAX_COLUMNS))
        rows.append((line, cells[:MAX_COLUMNS]))
    return tuple(rows)


def _read_csv(name: str, data: bytes, script: str, is_heading: HeadingTest | None) -> list[Sheet]:
    detected = find_csv_encoding(data)
    if detected not in _LEGACY_ENCODINGS:
        return [Sheet(name, _parse_csv(decode_bytes(data, detected), is_heading))]
    others = [codec for codec in _LEGACY_ENCODINGS if codec != detected]
    others.sort(key=lambda codec: _LEGACY_ENCODINGS[codec][0] != script)
    sheets = [_read_in_encoding(data, detected, is_heading)]
    for codec in others:
        with suppress(CsvFormatError):  # A wrong double-byte encoding can swallow a quotation mark.
            sheets.append(_read_in_encoding(data, codec, is_heading))
    return sheets


def _read_in_encoding(data: bytes, codec: str, is_heading: HeadingTest | None) -> Sheet:
    _script, title = _LEGACY_ENCODINGS[codec]
    return Sheet(_(title), _parse_csv(decode_bytes(data, codec), is_heading), codec=codec)


def _parse_csv(text: str, is_heading: HeadingTest | None) -> tuple[NumberedRow, ...]:
    """Keep the line breaks within cells, which feedback needs, and undo the escapes of our own exports."""
    reader = csv_reader(text, has_header=True, is_heading=is_heading)
    escapes = formula_escapes(reader.dialect.delimiter)
    return limit_rows(
        (line, [escapes.sub("", cell.strip(" ")).strip(" ") for cell in cells])
        for line, cells in number_rows(reader)
    )


def _too_large(limit: int) -> CsvFormatError:
    message = _("The file is larger than {limit} MB. Import a few classes at a time.")
    return CsvFormatError(message.format(limit=limit // 10**6))
