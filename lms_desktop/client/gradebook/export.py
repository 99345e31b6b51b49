"""Exports a gradebook as xlsx or CSV, or as CSV for the grade import of Canvas or Moodle.

Our own layouts show each cell as the grid does, even a draft. The import layouts have the points that count
towards the total, after late penalties. Headings are the same in every language.

A grade that cannot be decrypted is never a blank. Our layouts mark it. The others have no such marker, and
are refused. The same goes for a draft that wrongly counts as zero (see `false_zeros`).
"""

import asyncio
import io
from collections.abc import Iterator
from decimal import Decimal
from enum import StrEnum
from pathlib import Path

from lms_desktop.assessment.term_totals import TermTotal
from lms_desktop.assessment.totals import Treatment
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.files.csv_export import encode_csv
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.gradebook.book import Gradebook, GradebookCell, GradebookLine, GradeMark, grade_label
from lms_desktop.client.gradebook.explanation import category_name
from lms_desktop.client.gradebook.false_zeros import describe_false_zeros, require_no_false_zeros
from lms_desktop.client.gradebook.terms import describe_period, term_name
from lms_desktop.client.grading.offline.grade_csv import EXEMPT_MARKER, UNREADABLE_MARKER
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import _, decimal_separator

SheetRow = list[str | Decimal]
_UNITS = ("percent", "grade")


class GradebookFormat(StrEnum):
    XLSX = "xlsx"
    CSV = "csv"
    CANVAS = "canvas"
    MOODLE = "moodle"


async def export_gradebook(
    book: Gradebook, path: Path, layout: GradebookFormat = GradebookFormat.CSV
) -> Path:
    """Write a fully loaded gradebook atomically and return the path.

    Raises:
        FileWriteError: The file cannot be written.
        CannotDecryptError: The layout is for Canvas or Moodle, and a grade that counts is unreadable.
        InvalidInputError: The layout is for Canvas or Moodle, and would contain a false zero.
    """
    if layout in (GradebookFormat.CANVAS, GradebookFormat.MOODLE):
        _require_readable(book)
        require_no_false_zeros(book, book.lines)
    return await asyncio.to_thread(lambda: write_file(path, _encode(book, layout)))


def _require_readable(book: Gradebook) -> None:
    unreadable = [line.name for line in book.lines if line.unreadable]
    if unreadable:
        raise CannotDecryptError(
            _("Nothing was exported, because some grades of {names} cannot be opened.").format(
                names=summarize_names(unreadable)
            ),
            hint=_("Wait until a colleague's app has restored your access, or enter and release them again."),
        )


def _encode(book: Gradebook, layout: GradebookFormat) -> bytes:
    match layout:
        case GradebookFormat.XLSX:
            return _encode_xlsx(_own_rows(book))
        case GradebookFormat.CSV:
            return _encode_csv(_own_rows(book), decimal_separator())
        case GradebookFormat.CANVAS:
            return _encode_csv(_canvas_rows(book), ".")
        case GradebookFormat.MOODLE:
            return _encode_csv(_moodle_rows(book), ".")


def _number(hundredths: int | None) -> str | Decimal:
    return "" if hundredths is None else Decimal(hundredths) / 100


def _mark(mark: GradeMark) -> str | Decimal:
    if mark.exempt:
        return EXEMPT_MARKER
    return UNREADABLE_MARKER if mark.unreadable else _number(mark.points)


def _own_rows(book: Gradebook) -> Iterator[SheetRow]:
    titles = [f"{item.title} ({format_points(item.points)})" for item in book.items]
    titles += [f"{category_name(category)} (%)" for category in book.scheme.categories]
    titles += ["total", "possible", "override", "percent", "grade", "materials_read"]
    period = [describe_period(book)] if book.terms or book.period else []
    if period:
        titles += [
            "period",
            *(f"{term_name(book.terms, term)} {unit}" for term in book.terms for unit in _UNITS),
        ]
    has_warnings = bool(describe_false_zeros(book, book.lines))
    if has_warnings:
        titles.append("warning")
    yield ["username", "name", *titles]
    for line in book.lines:
        total = line.total
        assert total is not None
        sums = (*(category.percent for category in total.categories), total.earned, total.possible)
        final = GradebookCell() if book.period else line.cells[-1]
        override = final.latest if book.include_drafts else final.released
        yield [
            line.username,
            line.name,
            *(_mark(cell.latest) for cell in line.cells[: len(book.items)]),
            *(UNREADABLE_MARKER if line.unreadable else _number(value) for value in sums),
            UNREADABLE_MARKER if override.unreadable else _number(line.override),
            *_result(book, line),
            Decimal(line.read),
            *period,
            *(cell for term in line.terms for cell in _result(book, term)),
            *([describe_false_zeros(book, [line])] if has_warnings else []),
        ]


def _result(book: Gradebook, total: GradebookLine | TermTotal) -> SheetRow:
    """Return the percentage and the grade on the scale."""
    if total.unreadable and total.percent is None:
        return [UNREADABLE_MARKER, UNREADABLE_MARKER if book.scheme.scale else ""]
    return [_number(total.percent), grade_label(book.scheme, total)]


def _counted_points(line: GradebookLine, exempt: str) -> SheetRow:
    assert line.total is not None
    markers = {Treatment.EXEMPT: exempt, Treatment.UNGRADED: ""}
    return [markers.get(part.treatment, _number(part.earned)) for part in line.total.contributions]


def _unique_titles(book: Gradebook) -> list[str]:
    """Return the column titles with duplicates numbered, because Canvas and Moodle match columns by title."""
    titles = [item.title for item in book.items]
    return [title if titles.count(title) == 1 else f"{title} #{n}" for n, title in enumerate(titles, 1)]


def _canvas_rows(book: Gradebook) -> Iterator[SheetRow]:
    yield ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", *_unique_titles(book)]
    yield ["    Points Possible", "", "", "", "", *(_number(item.points) for item in book.items)]
    for line in book.lines:
        yield [line.name, "", "", line.username, "", *_counted_points(line, EXEMPT_MARKER)]


def _moodle_rows(book: Gradebook) -> Iterator[SheetRow]:
    yield ["Username", "Full name", *_unique_titles(book)]
    for line in book.lines:
        yield [line.username, line.name, *_counted_points(line, "")]  # Moodle has no marker for exempt


def _encode_csv(rows: Iterator[SheetRow], separator: str) -> bytes:
    headings, *body = (
        [cell if isinstance(cell, str) else str(cell).replace(".", separator) for cell in row] for row in rows
    )
    return encode_csv(headings, body, separator=separator)


def _encode_xlsx(rows: Iterator[SheetRow]) -> bytes:
    from openpyxl import Workbook
    from openpyxl.cell.cell import ILLEGAL_CHARACTERS_RE
    from openpyxl.styles import Alignment, Font

    workbook = Workbook()
    sheet = workbook.worksheets[0]
    sheet.title = "Gradebook"
    sheet.freeze_panes = "C2"
    for number, row in enumerate(rows, 1):
        for column, value in enumerate(row, 1):
            if isinstance(value, Decimal):
                sheet.cell(number, column, value)
            elif value:  # as text, so that a name such as "=A1" is not a formula
                sheet.cell(number, column, ILLEGAL_CHARACTERS_RE.sub("", value)).data_type = "s"
    for heading in sheet[1]:
        heading.font = Font(bold=True)
        heading.alignment = Alignment(wrap_text=True)
        sheet.column_dimensions[heading.column_letter].width = 20
    output = io.BytesIO()
    workbook.save(output)
    return output.getvalue()
