"""Read CSV files exported by spreadsheets, detecting the delimiter and the encoding."""

import csv
import io
import re
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any, Final

from lms_desktop.i18n import _
from lms_desktop.text.encoding import decode_bytes, find_encoding

MAX_BYTES: Final = 4_000_000
SAMPLE_CHARS: Final = 20_000  # used to detect the delimiter
_DELIMITERS: Final = "\t;,"
_NO_DELIMITER: Final = "\x1f"  # never occurs in text, so each line is one cell
_TITLE_ROWS: Final = 30

HeadingTest = Callable[[list[str]], bool]
"""Returns whether a row has the headings that the caller expects."""


class CsvFormatError(ValueError):
    """The CSV file cannot be read. The message is user-facing."""


def read_columns(data: bytes, required: str, *optional: str) -> list[tuple[str, ...]]:
    """Extract named columns from a CSV file with a header row.

    Args:
        data: The file's contents.
        required: Lower-case column name. Rows where this column is empty are skipped.
        *optional: Further lower-case column names. A missing column yields empty strings.

    Returns:
        One tuple per row, in the order of the arguments.

    Raises:
        CsvFormatError: The file is malformed or lacks the required column.
    """
    rows = read_rows(data)
    _line, headings = next(rows, (1, []))
    columns = {heading.casefold(): index for index, heading in enumerate(headings)}
    if required not in columns:
        raise CsvFormatError(
            _("The column “{column}” is missing. Add it to the header row.").format(column=required)
        )
    records = []
    for line, cells in rows:
        if len(cells) > len(headings) and any(cells[len(headings) :]):
            raise CsvFormatError(
                _(
                    "Line {line} has more columns than the header row. Put quotes around values that "
                    "contain commas."
                ).format(line=line)
            )
        cells += [""] * (len(headings) - len(cells))
        if cells[columns[required]]:
            records.append(
                tuple(cells[columns[name]] if name in columns else "" for name in (required, *optional))
            )
    return records


def read_rows(data: bytes, max_bytes: int = MAX_BYTES) -> Iterator[tuple[int, list[str]]]:
    """Yield (1-based line number, cells) for each non-blank row, including the header.

    Whitespace within cells is collapsed.

    Raises:
        CsvFormatError: The file is too large, wrongly encoded or malformed.
    """
    if len(data) > max_bytes:
        raise CsvFormatError(
            _("The file is larger than {limit} MB. Choose a smaller CSV file.").format(
                limit=max_bytes // 1000000
            )
        )
    text = decode_bytes(data, find_csv_encoding(data))
    for line, cells in number_rows(csv_reader(text, has_header=True)):
        yield line, [" ".join(cell.split()) for cell in cells]


def number_rows(reader: Any) -> Iterator[tuple[int, list[str]]]:
    """Like `read_rows`, but take the rows from a `csv_reader` and leave their cells as they are."""
    start_line = 1
    while True:
        try:
            row = next(reader)
        except StopIteration:
            return
        except csv.Error as error:
            raise CsvFormatError(
                _("Line {line} cannot be read: {error}. Check its quotation marks.").format(
                    line=start_line, error=error
                )
            ) from error
        if any(map(str.strip, row)):
            yield start_line, row
        start_line = reader.line_num + 1


def find_csv_encoding(data: bytes) -> str:
    """Like `find_encoding`, but raise `CsvFormatError` for damaged Unicode or a file that is not text."""
    encoding = find_encoding(data)
    is_unicode = encoding.startswith("utf")
    if is_unicode or b"\0" in data:
        try:
            data.decode(encoding if is_unicode else "utf-8")
        except UnicodeDecodeError as error:
            line = error.object.count(b"\n", 0, error.start) + 1
            message = _("Line {line} is not UTF-8 text. Save the spreadsheet as “CSV UTF-8” and try again.")
            raise CsvFormatError(message.format(line=line)) from error
    return encoding


def csv_reader(text: str, *, has_header: bool = False, is_heading: HeadingTest | None = None) -> Any:
    """Return a strict `csv.reader` that uses the detected delimiter.

    Args:
        text: An Excel ``sep=;`` directive on the first line sets the delimiter and is read as a blank row.
        has_header: Treat the file as a single column if its first line has no delimiter.
        is_heading: A delimiter that splits an early line into headings wins, even below a title.
    """
    text = re.sub(r"\A#TYPE [\w.]+", "", text)  # Windows PowerShell's Export-Csv starts with this line.
    directive = re.match(r"""\s*"?sep=([,;\t|])"?[,;\t|]*(?=\r|\n)""", text, re.IGNORECASE)
    if directive:
        delimiter = directive[1]
    else:
        delimiter = _detect_delimiter(text, has_header)
        if is_heading is not None:
            choices = (each for each in (delimiter, *_DELIMITERS) if _gives_headings(text, each, is_heading))
            delimiter = next(choices, delimiter)
    rest = text[directive.end() :] if directive else text
    return csv.reader(io.StringIO(rest, newline=""), delimiter=delimiter, strict=True)


def _gives_headings(text: str, delimiter: str, is_heading: HeadingTest) -> bool:
    rows = csv.reader(io.StringIO(text[:SAMPLE_CHARS], newline=""), delimiter=delimiter)
    filled = ([cell.strip() for cell in row] for row in rows if any(row))
    return any(len(row) > 1 and is_heading(row) for row in islice(filled, _TITLE_ROWS))


def _detect_delimiter(text: str, has_header: bool) -> str:
    """Return the delimiter that occurs, outside quotes, in most of the first ten lines.

    The comma loses ties because it is common in values, as in `Name (Last, First);Username`.
    """
    unquoted = re.sub(r'"[^"]*"', "", text[:SAMPLE_CHARS])
    lines = [line for line in unquoted.splitlines() if line.strip(" ")][:10] or [""]
    if has_header and not any(delimiter in lines[0] for delimiter in _DELIMITERS):
        return _NO_DELIMITER
    return max(
        _DELIMITERS,
        key=lambda delimiter: (sum(delimiter in line for line in lines), lines[0].count(delimiter)),
    )
