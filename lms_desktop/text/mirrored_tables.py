"""Right-to-left tables for Qt, which always lays out columns from the left."""

import re
from collections.abc import Iterator
from html import unescape

from lms_desktop.text.bidi import has_right_to_left, is_paragraph_rtl

# Sanitised HTML closes every element, and escapes every other "<".
_INNERMOST_TABLE = re.compile(r"<table[^>]*>((?:(?!<table).)*?)</table>", re.DOTALL)
_ROW = re.compile(r"<tr[^>]*>(.*?)</tr>", re.DOTALL)
_CELL = re.compile(r"<t[dh][ >].*?</t[dh]>", re.DOTALL)


def mirror_tables(html: str, *, in_rtl: bool) -> str:
    """Reverse the columns of the right-to-left tables in sanitised HTML, and move them to the right."""

    def mirror(table: re.Match[str]) -> str:
        text = _text_of(table[1])
        rows = [_CELL.findall(row) for row in _ROW.findall(table[1])]
        is_regular = _text_of("".join(map("".join, rows))).split() == text.split()
        if not is_regular or not is_paragraph_rtl(text, in_rtl=in_rtl):
            return table[0]
        body = "".join(f"<tr>{''.join(reversed(cells))}</tr>" for cells in _fill_rows(rows))
        return f'<table align="right">{body}</table>'

    return _INNERMOST_TABLE.sub(mirror, html) if in_rtl or has_right_to_left(html) else html


def _text_of(html: str) -> str:
    return unescape(re.sub("<[^>]*>", " ", html))


def _fill_rows(rows: list[list[str]]) -> Iterator[list[str]]:
    """Pad short rows, whose cells would otherwise end up under the wrong headings."""
    widths = [0] * len(rows)
    for number, cells in enumerate(rows):
        for cell in cells:
            for covered in range(number, min(number + _span(cell, "rowspan"), len(rows))):
                widths[covered] += _span(cell, "colspan")
    columns = max(widths, default=0)
    for cells, width in zip(rows, widths, strict=True):
        yield cells if width == columns else [*cells, f'<td colspan="{columns - width}"></td>']


def _span(cell: str, attribute: str) -> int:
    match = re.match(rf'<[^>]* {attribute}="(\d+)"', cell)
    return max(int(match[1]), 1) if match else 1
