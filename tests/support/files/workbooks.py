"""Writes small Excel workbooks."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import openpyxl


def write_workbook(folder: Path, sheets: Mapping[str, Sequence[str]], merged: str = "") -> Path:
    """Write rows such as "Name|Class" to each sheet, and merge ranges such as "A1:B1 C1:C2"."""
    book = openpyxl.Workbook()
    for title, rows in sheets.items():
        sheet = book.create_sheet(title)
        for row in rows:
            sheet.append([cell or None for cell in row.split("|")])
        for cells in merged.split():
            sheet.merge_cells(cells)
    book.save(folder / "list.xlsx")
    return folder / "list.xlsx"
