"""Write CSV files for spreadsheets, with protection against formula injection (CWE-1236).

Output is UTF-8 with a BOM, CRLF line endings and a header row. The delimiter is a semicolon in languages with
a decimal comma, otherwise a comma. Non-numeric cells that start with =, +, -, @, a tab or a carriage return
get a leading apostrophe. So does such text after the other delimiter, a tab or a line break within a cell,
because a spreadsheet that splits there ignores the quotes.
"""

import asyncio
import codecs
import csv
import io
import re
from collections.abc import Iterable, Sequence
from datetime import datetime
from pathlib import Path

from lms_desktop.client.files.printouts import write_file
from lms_desktop.i18n import decimal_separator
from lms_desktop.school import deadlines
from lms_desktop.text.csv_table import csv_reader

Cell = str | int | None

_FORMULA_START = r"""(?=[ '"]*[=+\-@\t\r＝＋－＠])"""
_NUMBER = re.compile(r"[+-]?\d+([.,]\d+)?", re.ASCII)


def encode_csv(headings: Sequence[str], rows: Iterable[Sequence[Cell]], *, separator: str = "") -> bytes:
    """Return the contents of a CSV file. None becomes an empty cell.

    Args:
        separator: The decimal separator used in the cells, if not that of the user's language.
    """
    return codecs.BOM_UTF8 + encode_rows([headings, *rows], separator=separator)


def encode_rows(rows: Iterable[Sequence[Cell]], *, separator: str = "") -> bytes:
    """Return rows without a byte order mark, such as further rows for a file that `encode_csv` began."""
    text = io.StringIO(newline="")
    delimiter = ";" if (separator or decimal_separator()) == "," else ","
    # Quote everything, in case the spreadsheet splits on both commas and semicolons.
    writer = csv.writer(text, delimiter=delimiter, lineterminator="\r\n", quoting=csv.QUOTE_ALL)
    formula = re.compile(_cell_start_pattern(delimiter) + _FORMULA_START)
    writer.writerows([_escape_formula(cell, formula) for cell in row] for row in rows)
    return text.getvalue().encode("utf-8")


def parse_exported_csv(text: str) -> list[list[str]]:
    """Parse CSV text, stripping spaces and the formula escapes added by `encode_csv`.

    Raises:
        csv.Error: The text is malformed.
    """
    rows = csv_reader(text)
    escape = formula_escapes(rows.dialect.delimiter)
    return [[escape.sub("", cell.strip(" ")).strip(" ") for cell in row] for row in rows]


def formula_escapes(delimiter: str) -> re.Pattern[str]:
    """Return a pattern for the apostrophes that `encode_csv` adds to a cell of a file with this delimiter."""
    return re.compile(f"{_cell_start_pattern(delimiter)}'{_FORMULA_START}")


async def save_csv(path: Path, headings: Sequence[str], rows: Iterable[Sequence[Cell]]) -> Path:
    """Write a CSV file atomically and return its path. Raises `FileWriteError` on an I/O error."""
    return await asyncio.to_thread(lambda: write_file(path, encode_csv(headings, rows)))


def format_iso_time(time_ms: int | None, zone: str) -> str:
    """Format Unix milliseconds in an IANA time zone as "2026-11-27T17:05:00+01:00", or None as ""."""
    if time_ms is None or time_ms == deadlines.NO_DUE_DATE:
        return ""
    local_time: datetime = deadlines.to_local(time_ms, zone)
    return local_time.isoformat(timespec="seconds")


def _cell_start_pattern(delimiter: str) -> str:
    """Match the start of a cell, including where a spreadsheet might split on another delimiter."""
    return rf"(?:\A|(?<=[{',' if delimiter == ';' else ';'}\t\r\n]))"


def _escape_formula(cell: Cell, formula: re.Pattern[str]) -> Cell:
    if not isinstance(cell, str) or _NUMBER.fullmatch(cell):
        return cell
    return formula.sub("'", cell)
