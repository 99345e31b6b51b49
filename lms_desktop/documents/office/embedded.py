"""Decides whether a file that is embedded in a Word document or a presentation has more than its page shows.

Office embeds the whole workbook for a chart or a pasted table, so a chart of the class's average can carry
every student's marks.
"""

from collections.abc import Sequence
from contextlib import suppress

from openpyxl.utils.cell import range_boundaries

from lms_desktop.documents.office.conversion import Worksheet
from lms_desktop.documents.office.package import OfficePackage
from lms_desktop.documents.office.spreadsheets import read_xlsx


def has_unshown_content(data: bytes, chart_ranges: Sequence[str]) -> bool:
    """Inspect an embedded Office Open XML file. One that cannot be read may hide anything.

    Args:
        chart_ranges: The references of the chart that uses the file, such as "Sheet1!$A$2:$A$5". They are
            empty for an embedded object, which shows one sheet's `oleSize` (ECMA-376 part 1).
    """
    try:
        package = OfficePackage(data)
        if package.hidden or package.format != "xlsx":
            return bool(package.hidden)
        sheets = [sheet for sheet in read_xlsx(data) if sheet.rows]
    except Exception:  # A parser can raise anything.
        return True
    if len(sheets) > 1:
        return True
    shown = chart_ranges or [size.get("ref", "") for size in package.find_all("oleSize")]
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
