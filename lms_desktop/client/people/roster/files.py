"""Read a roster's tables from a CSV file, an Excel workbook or a OneRoster 1.1 or 1.2 ZIP file."""

import codecs
import re
import zipfile
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import date
from itertools import islice
from pathlib import Path
from typing import Any

from lms_desktop.client.errors import InvalidFileError, file_read_error
from lms_desktop.client.people.roster.columns import normalize_label, suggest_mapping
from lms_desktop.documents.archives import is_file_entry, zip_entry_name
from lms_desktop.i18n import N_, _
from lms_desktop.text.csv_table import CsvEncodingError, CsvFormatError, read_rows

MAX_ROWS = 10_000
MAX_COLUMNS = 200
MAX_FILE_BYTES = 20_000_000
MAX_UNPACKED_BYTES = 100_000_000
MAX_SHEETS = 100
HEADER_SEARCH_ROWS = 10
_RELATIVES = frozenset(("guardian", "parent", "relative"))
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
    """

    title: str
    headings: tuple[str, ...]
    rows: tuple[NumberedRow, ...]
    codec: str = ""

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
            raise CsvFormatError(_("The roster is empty. It needs a header row and one row for each person."))
    except OSError as error:
        raise file_read_error(path.name, error) from error
    except CsvFormatError as error:
        raise InvalidFileError(str(error), location=path.name) from error
    return tuple(table for table in tables if table.rows)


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


def _make_table(title: str, source: Iterable[NumberedRow]) -> RosterTable:
    """Build a table from rows, skipping any title lines above the header row."""
    rows = list(islice(source, MAX_ROWS + HEADER_SEARCH_ROWS + 1))
    if not rows:
        return RosterTable(title, (), ())
    start = next(
        (
            index
            for index, (_line, cells) in enumerate(rows[:HEADER_SEARCH_ROWS])
            if len(suggest_mapping(cells[:MAX_COLUMNS])) > 1
        ),
        0,
    )
    if len(rows) - start - 1 > MAX_ROWS:
        raise CsvFormatError(
            _("The file has more than {n} rows. Import a few classes at a time.").format(n=MAX_ROWS)
        )
    return RosterTable(
        title,
        tuple(rows[start][1][:MAX_COLUMNS]),
        tuple((line, cells[:MAX_COLUMNS]) for line, cells in rows[start + 1 :]),
    )


def _read_archive(path: Path) -> list[RosterTable]:
    try:
        with zipfile.ZipFile(path) as archive:
            if sum(info.file_size for info in archive.infolist()) > MAX_UNPACKED_BYTES:
                raise _too_large(MAX_UNPACKED_BYTES)
            if "[Content_Types].xml" in archive.namelist():
                return _read_workbook(path)
            return [_make_table("users.csv", _join_oneroster(archive))]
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


def _records(archive: zipfile.ZipFile, name: str) -> Iterator[tuple[int, defaultdict[str, str]]]:
    """Yield the line and cells, by normalised heading, of each row of an optional CSV file."""
    for info in archive.infolist():
        path = zip_entry_name(info)
        if is_file_entry(path) and path.rpartition("/")[2].lower() == name:
            try:
                rows = read_rows(archive.read(info), MAX_UNPACKED_BYTES)
                headings = [normalize_label(heading) for heading in next(rows, (0, [""]))[1]]
                for line, cells in rows:
                    yield line, defaultdict(str, zip(headings, cells, strict=False))
            except CsvFormatError as error:
                raise CsvFormatError(f"{name}: {error}") from error
            return


def _current_records(archive: zipfile.ZipFile, name: str) -> Iterator[defaultdict[str, str]]:
    today = date.today().isoformat()
    for _line, row in _records(archive, name):
        has_ended = re.match(r"\d{4}-\d\d-\d\d", row["enddate"]) and row["enddate"] < today
        if row["status"].lower() in ("", "active") and not has_ended:
            yield row


def _class_titles(archive: zipfile.ZipFile) -> dict[str, str]:
    """Map class IDs to unique titles. Parallel classes often share a title."""
    classes = list(_current_records(archive, "classes.csv"))
    titles = {row["sourcedid"]: row["title"] or row["sourcedid"] for row in classes}
    for suffix in ("classcode", "sourcedid"):
        counts = Counter(title.casefold() for title in titles.values())
        for row in classes:
            if counts[titles[row["sourcedid"]].casefold()] > 1 and row[suffix]:
                titles[row["sourcedid"]] = f"{row['title']} ({row[suffix]})"
    return titles


def _join_oneroster(archive: zipfile.ZipFile) -> Iterator[NumberedRow]:
    """Join users with their roles and classes (1EdTech OneRoster CSV binding), omitting relatives."""
    manifest = {row["propertyname"]: row["value"].lower() for _line, row in _records(archive, "manifest.csv")}
    if any(manifest.get(f"file.{name}") == "delta" for name in ("users", "roles", "classes", "enrollments")):
        raise CsvFormatError(
            _("This OneRoster file contains only changes (delta). Export the full roster (bulk).")
        )
    users = list(_records(archive, "users.csv"))
    if not users or "sourcedid" not in users[0][1]:
        raise CsvFormatError(
            _("This file has no OneRoster users.csv. Choose a OneRoster export, or a CSV or .xlsx file.")
        )
    ranked = sorted(
        _current_records(archive, "roles.csv"),
        key=lambda row: (row["role"].lower() not in _RELATIVES, row["roletype"] == "primary"),
    )
    roles = {row["usersourcedid"]: row["role"] for row in ranked}
    titles = _class_titles(archive)
    classes: defaultdict[str, list[str]] = defaultdict(list)
    for row in _current_records(archive, "enrollments.csv"):
        if row["classsourcedid"] in titles:
            classes[row["usersourcedid"]].append(titles[row["classsourcedid"]] + "\n")
    copied = ["sourcedId", "givenName", "familyName", "username", "email", "status", "enabledUser"]
    yield 1, [*copied, "role", "classes"]
    for line, user in users:
        role = user["role"] or roles.get(user["sourcedid"], "")
        if role.lower() not in _RELATIVES:
            yield (
                line,
                [*(user[heading.lower()] for heading in copied), role, "".join(classes[user["sourcedid"]])],
            )
