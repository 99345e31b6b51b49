"""A table's cells, and which of its rows are headings or are left out."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import zip_longest
from string import ascii_uppercase
from typing import Self

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.documents.office.conversion import MergedRange, NumberedRow
from lms_desktop.i18n import _

MAX_ROWS = 10_000
MAX_COLUMNS = 200
HEADING_SEARCH_ROWS = 30
MAX_HEADING_ROWS = 4
HEADING_SEPARATOR = " / "
_NAMES_SHOWN = 6

ColumnRoles = Mapping[str, tuple[int, ...]]
"""The zero-based columns that hold each kind of value. Several columns are joined."""


@dataclass(frozen=True)
class Sheet:
    """A worksheet, a CSV file or pasted cells, with the choices that say how to read it.

    Attributes:
        cells: Every non-blank row, in order. Rows can differ in length.
        codec: If set, this is one reading of a CSV file, and `title` is that encoding's translated name.
        heading_lines: The consecutive rows that hold the headings, if there are any.
        left_out: The lines that must not be imported.
        roles: The meaning of the columns, or None to have it suggested.
        people: The ID of the person whom the user chose for a line.
        out_of: What the user typed as the maximum of a column of marks.
        hidden_lines: The rows that the workbook hides or filters out. They start in `left_out`.
        hidden_columns: They get no role unless the user chooses one.
        skipped_sheets: The titles of the workbook's sheets that are not offered.
        lacks_results: Some cells are blank because their formulas have never been calculated.
    """

    title: str
    cells: tuple[NumberedRow, ...]
    merged: tuple[MergedRange, ...] = ()
    codec: str = ""
    heading_lines: tuple[int, ...] = ()
    left_out: frozenset[int] = frozenset()
    roles: ColumnRoles | None = None
    people: Mapping[int, int] = field(default_factory=dict)
    out_of: Mapping[int, str] = field(default_factory=dict)
    hidden_lines: frozenset[int] = frozenset()
    hidden_columns: frozenset[int] = frozenset()
    skipped_sheets: tuple[str, ...] = ()
    lacks_results: bool = False

    @property
    def has_headings(self) -> bool:
        return bool(self.heading_lines)

    @property
    def is_encoding_uncertain(self) -> bool:
        return bool(self.codec)

    @cached_property
    def headings(self) -> tuple[str, ...]:
        """Each column's heading, or blanks if there are none. Stacked ones read "Name / Surname"."""
        if not self.heading_lines:
            return ("",) * max((len(cells) for _line, cells in self.cells), default=0)
        rows = [self._fill_across(line, cells) for line, cells in self.cells if line in self.heading_lines]
        rows[1:] = ([cell if cell.strip("-–—[]()") else "" for cell in row] for row in rows[1:])  # "no unit"
        stacks = zip_longest(*rows, fillvalue="")
        return tuple(HEADING_SEPARATOR.join(dict.fromkeys(filter(None, stack))) for stack in stacks)

    def _fill_across(self, line: int, cells: Sequence[str]) -> list[str]:
        """Repeat merged headings. Other cells are not repeated, or one grade would fill two assignments."""
        filled = [" ".join(cell.split()) for cell in cells]
        for area in self.merged:
            if area.top <= line <= area.bottom:
                for column in range(area.left + 1, min(area.right + 1, len(filled))):
                    filled[column] = filled[area.left]
        return filled

    @cached_property
    def rows(self) -> tuple[NumberedRow, ...]:
        """The rows below the headings, including those that are left out."""
        last = max(self.heading_lines, default=0)
        return tuple(row for row in self.cells if row[0] > last)

    @cached_property
    def included_rows(self) -> tuple[NumberedRow, ...]:
        return tuple(row for row in self.rows if row[0] not in self.left_out)

    @property
    def above(self) -> tuple[NumberedRow, ...]:
        """The rows above the headings. They are usually a title, but sorting can put people there."""
        first = min(self.heading_lines, default=0)
        return tuple(row for row in self.cells if row[0] < first)

    def column_title(self, column: int) -> str:
        """Return a column's heading, or else its number."""
        return join_cells(self.headings, [column]) or _("Column {number}").format(number=column + 1)

    def values(self, column: int) -> list[str]:
        """Return a column's non-blank cells in `included_rows`."""
        return [cells[column] for _line, cells in self.included_rows if column < len(cells) and cells[column]]

    def without_hidden_columns(self) -> Self:
        """Blank the hidden columns' cells. The other columns keep their numbers."""
        if not self.hidden_columns:
            return self
        cells = tuple(
            (line, ["" if column in self.hidden_columns else cell for column, cell in enumerate(row)])
            for line, row in self.cells
        )
        return replace(self, cells=cells)

    def describe_hidden(self) -> Iterator[str]:
        """Yield sentences about hidden rows, columns and sheets, and formulas that have no results."""
        if lines := sorted(self.hidden_lines & self.left_out):
            yield _("Hidden rows are not imported: {names}.").format(names=_summarize(map(str, lines)))
        used = {column for columns in (self.roles or {}).values() for column in columns}
        if columns := sorted(self.hidden_columns - used):
            letters = _summarize(map(_column_letters, columns))
            yield _("Hidden columns are not imported: {names}.").format(names=letters)
        if self.skipped_sheets:
            yield _("Sheets that are not imported: {names}.").format(names=_summarize(self.skipped_sheets))
        if self.lacks_results:
            yield _("Some formulas have no results yet. Open the file in a spreadsheet program and save it.")

    def with_headings(self, *lines: int) -> Self:
        """Read exactly these lines as the headings, and forget what the columns meant."""
        return replace(self, heading_lines=tuple(sorted(set(lines))), roles=None, out_of={})

    def with_headings_around(self, *lines: int) -> Self:
        """Like `with_headings`, but include the rows that share merged cells with these lines.

        A printed list repeats its headings on every page. Those rows are left out.
        """
        block = set(lines)
        for area in self.merged:
            spanned = range(area.top, area.bottom + 1)
            if len(spanned) <= MAX_HEADING_ROWS and any(line in spanned for line in lines):
                block.update(spanned)
        headings = {line: cells for line, cells in self.cells if line in block}
        sheet = self.with_headings(*headings)
        repeats = {line for line, cells in sheet.rows if cells in headings.values()}
        return replace(sheet, left_out=self.left_out | repeats)

    def toggle_heading(self, line: int) -> Self:
        """Add a row to the headings or remove it. A row that is not next to them replaces them."""
        chosen = sorted(set(self.heading_lines) ^ {line})
        if not chosen:
            return self.with_headings()
        spanned = [number for number, _cells in self.cells if chosen[0] <= number <= chosen[-1]]
        if spanned == chosen and self.heading_lines:
            return self.with_headings(*chosen)
        if line in self.heading_lines:
            return self.with_headings(*(number for number in chosen if number < line))
        return self.with_headings_around(line)


def _summarize(names: Iterable[str]) -> str:
    return summarize_names(list(names), shown=_NAMES_SHOWN)


def _column_letters(column: int) -> str:
    """Return what a spreadsheet calls a zero-based column: A to Z, then AA."""
    rest, letter = divmod(column, len(ascii_uppercase))
    return (_column_letters(rest - 1) if rest else "") + ascii_uppercase[letter]


def join_cells(cells: Sequence[str], columns: Iterable[int]) -> str:
    """Return the non-blank cells of some columns, separated by spaces."""
    return " ".join(cells[column] for column in columns if column < len(cells) and cells[column])


def fill_down(rows: Sequence[NumberedRow], merged: Iterable[MergedRange]) -> None:
    """Copy each merged cell into the later rows that it covers. All rows must have the same length."""
    by_line = dict(rows)
    lines = list(by_line)
    covered: set[tuple[int, int]] = set()
    for area in merged:
        text = join_cells(by_line.get(area.top, ()), [area.left])
        if not text:
            continue
        for index in range(bisect_right(lines, area.top), bisect_right(lines, area.bottom)):
            if (index, area.left) in covered:  # Ranges overlap only in a damaged file.
                break
            covered.add((index, area.left))
            rows[index][1][area.left] = text
