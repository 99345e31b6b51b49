"""Decides whether a file that is embedded in a Word document or a presentation has more than its page shows.

Office embeds the whole workbook for a chart or a pasted table, so a chart of the class's average can carry
every student's marks.
"""

import io
import struct
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from openpyxl.utils.cell import get_column_letter, range_boundaries
from xlrd.compdoc import CompDoc

from lms_desktop.documents.office.conversion import OLE_SIGNATURE, Worksheet
from lms_desktop.documents.office.package import OfficePackage
from lms_desktop.documents.office.spreadsheets import read_xls, read_xlsx

_BIFF_RECORD: Final = struct.Struct("<HH")  # type and length ([MS-XLS] 2.1.4)
_OLE_SIZE: Final = struct.Struct("<2xHHBB")  # first and last row, first and last column
_OLE_SIZE_TYPE: Final = 0xDE
_EOF_TYPE: Final = 0x0A


def has_unshown_content(data: bytes, chart_ranges: Sequence[str]) -> bool:
    """Inspect an embedded Office Open XML file or OLE object. One that cannot be read may hide anything.

    Args:
        chart_ranges: The references of the chart that uses the file, such as "Sheet1!$A$2:$A$5". They are
            empty for an embedded object, which shows one sheet's `oleSize` (ECMA-376 part 1).
    """
    try:
        if data.startswith(OLE_SIGNATURE):
            return _object_has_unshown_content(data, chart_ranges)
        package = OfficePackage(data)
        if package.hidden or package.format != "xlsx":
            return bool(package.hidden)
        shown = chart_ranges or [size.get("ref", "") for size in package.find_all("oleSize")]
        return _has_unshown_cells(read_xlsx(data), shown)
    except Exception:  # A parser can raise anything.
        return True


def _object_has_unshown_content(data: bytes, chart_ranges: Sequence[str]) -> bool:
    """Inspect a compound file ([MS-CFB]). Its page has only a picture of it, and it can hold any file."""
    read = CompDoc(data, logfile=io.StringIO()).get_named_stream
    if read("Equation Native") is not None:  # Equation Editor and MathType show the whole formula.
        return False
    if (read("\x01Ole10Native") or b"")[4:6] == b"BM":  # a bitmap, after its length
        return False
    if (package := read("Package")) is not None:
        return has_unshown_content(package, chart_ranges)
    if (workbook := read("Workbook")) is None:
        return True
    sheets = read_xls(data)
    if any(sheet.is_hidden or sheet.hidden_lines or _hides_columns(sheet) for sheet in sheets):
        return True
    return _has_unshown_cells(sheets, chart_ranges or _read_ole_size(workbook))


def _hides_columns(sheet: Worksheet) -> bool:
    return any(
        text and column in sheet.hidden_columns
        for _line, row in sheet.rows
        for column, text in enumerate(row)
    )


def _read_ole_size(workbook: bytes) -> list[str]:
    """Return the range that an embedded Excel 97 workbook shows, if it says so. xlrd skips that record."""
    position = 0
    while True:
        kind, length = _BIFF_RECORD.unpack_from(workbook, position)
        position += _BIFF_RECORD.size
        if kind == _EOF_TYPE:
            return []
        if kind == _OLE_SIZE_TYPE:
            top, bottom, left, right = (index + 1 for index in _OLE_SIZE.unpack_from(workbook, position))
            return [f"{get_column_letter(left)}{top}:{get_column_letter(right)}{bottom}"]
        position += length


def _has_unshown_cells(workbook: Sequence[Worksheet], shown: Sequence[str]) -> bool:
    sheets = [sheet for sheet in workbook if sheet.rows]
    if len(sheets) > 1:
        return True
    return bool(shown) and any(_has_cells_outside(sheet, shown) for sheet in sheets)


def _has_cells_outside(sheet: Worksheet, references: Sequence[str]) -> bool:
    """The corner between a chart's categories and its series' names is in no range, but is no secret."""
    lines: set[int] = set()
    columns: set[int] = set()
    for reference in references:
        with suppress(ValueError, TypeError):  # A name or a whole column accounts for no cells.
            left, top, right, bottom = range_boundaries(reference.rpartition("!")[2])
            lines.update(line for line, _cells in sheet.rows if top <= line <= bottom)
            columns.update(range(left - 1, right))
    return any(
        text and not (line in lines and column in columns)
        for line, cells in sheet.rows
        for column, text in enumerate(cells)
    )
