"""Reads the values of an Excel workbook (ECMA-376).

`openpyxl.load_workbook` refuses a file for one style that it does not expect, and its streaming mode hides
merged cells. We therefore use its parts directly, and take only the number formats from the styles.
"""

import io
import re
import zipfile
from collections.abc import Mapping
from itertools import islice
from typing import IO, Any

from lxml import etree
from openpyxl.reader.excel import ExcelReader
from openpyxl.styles.numbers import BUILTIN_FORMATS, is_date_format
from openpyxl.worksheet._reader import FORMULA_TAG, WorkSheetParser

from lms_desktop.client.tables.sheet import (
    HEADING_SEARCH_ROWS,
    MAX_COLUMNS,
    MAX_ROWS,
    MergedRange,
    Sheet,
    fill_down,
)

MAX_SHEETS = 100
_COLUMN_FORMULA = re.compile(r"[(,]\$?(?P<column>[A-Z]+)\$?\d+:\$?(?P=column)\$?(?P<last>\d+)[,)]")


class _SheetParser(WorkSheetParser):  # type: ignore[misc]
    """Ignores formatting, and notes the rows that summarise a column, such as =AVERAGE(C2:C30) in C31."""

    def __init__(self, source: IO[bytes], reader: Any, formats: Mapping[int, str]) -> None:
        dates = {style for style, code in formats.items() if is_date_format(code)}
        super().__init__(
            source, reader.shared_strings, data_only=True, epoch=reader.wb.epoch, date_formats=dates
        )
        self._last_summarised: dict[int, int] = {}

    def parse_formatting(self, element: Any) -> None:
        pass

    def parse_extensions(self, element: Any) -> None:
        pass

    def parse_cell(self, element: Any) -> Any:
        cell = super().parse_cell(element)
        formula = _COLUMN_FORMULA.search(element.findtext(FORMULA_TAG) or "")
        # A formula in the first column numbers the rows.
        if formula and cell["column"] > 1 and element.get("r") == f"{formula['column']}{cell['row']}":
            self._last_summarised[cell["row"]] = int(formula["last"])
        return cell

    @property
    def summary_lines(self) -> frozenset[int]:
        """The rows with such a formula, unless they count each other, as in a running total."""
        lines = frozenset(self._last_summarised)
        return lines if lines.isdisjoint(self._last_summarised.values()) else frozenset()


def read_workbook(data: bytes) -> list[Sheet]:
    """Return the visible worksheets, with rows of totals and averages left out.

    Formulas give their saved results. A damaged file raises whatever zipfile or openpyxl raises.
    """
    reader = ExcelReader(io.BytesIO(data), read_only=True, data_only=True, keep_links=False)
    with reader.archive as archive:
        reader.read_manifest()
        reader.read_strings()
        reader.read_workbook()
        formats = _read_number_formats(archive)
        sheets = []
        for entry, relation in islice(reader.parser.find_sheets(), MAX_SHEETS):
            if entry.state == "visible" and relation.Type.endswith("/worksheet"):
                with archive.open(relation.target) as source:
                    sheets.append(_read_sheet(entry.name, _SheetParser(source, reader, formats), formats))
        return sheets


def _read_number_formats(archive: zipfile.ZipFile) -> dict[int, str]:
    """Return the number format of each cell style, as far as the styles can be read."""
    parser = etree.XMLParser(resolve_entities=False, recover=True)
    try:
        root = etree.fromstring(archive.read("xl/styles.xml"), parser)
    except (KeyError, etree.XMLSyntaxError):
        return {}
    if root is None:
        return {}
    codes = {str(number): code for number, code in BUILTIN_FORMATS.items()}
    for custom in root.iterfind("{*}numFmts/{*}numFmt"):
        codes[custom.get("numFmtId")] = custom.get("formatCode", "")
    styles = root.iterfind("{*}cellXfs/{*}xf")
    return {index: codes.get(style.get("numFmtId"), "") for index, style in enumerate(styles)}


def _read_sheet(title: str, parser: _SheetParser, formats: Mapping[int, str]) -> Sheet:
    texts: dict[int, dict[int, str]] = {}
    for line, cells in parser.parse():
        for cell in cells:
            text = _cell_text(cell["value"], formats.get(cell["style_id"], ""))
            if text and cell["column"] <= MAX_COLUMNS:
                texts.setdefault(line, {})[cell["column"]] = text
        if len(texts) > MAX_ROWS + HEADING_SEARCH_ROWS:
            break  # The caller reports it.
    columns = range(1, max(map(max, texts.values()), default=0) + 1)
    rows = tuple((line, [texts[line].get(column, "") for column in columns]) for line in sorted(texts))
    merged = tuple(
        MergedRange(area.min_row, area.max_row, area.min_col - 1, area.max_col - 1)
        for area in (parser.merged_cells.mergeCell if parser.merged_cells else ())
    )
    fill_down(rows, merged)
    return Sheet(title, rows, merged, left_out=parser.summary_lines)


def _cell_text(value: Any, number_format: str) -> str:
    if type(value) not in (int, float):
        return "" if value is None else str(value).strip()
    if "%" in re.sub(r'"[^"]*"|\\.', "", number_format):
        return f"{value * 100:.15g}%"  # 85% must not become 0.85 points.
    if value == int(value):
        width = len(number_format) if re.fullmatch("0+", number_format) else 0
        return str(int(value)).zfill(width)
    return f"{value:.15g}"  # Excel's precision, which hides binary rounding errors
