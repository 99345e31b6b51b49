"""Works out what a sheet's columns of marks are out of.

A mark on a guessed scale looks like any other grade. So a column has a scale only if the user or the file
states one, or if its heading names the grade item exactly and nothing in the file suggests another.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.marks import (
    PERCENT,
    find_mark,
    find_maximum,
    is_maximum_label,
    read_mark,
    split_heading,
)
from lms_desktop.client.tables.sheet import Sheet, join_cells
from lms_desktop.i18n import _

POSSIBLE_ROLE: Final = "possible"
"""The role of a column that has each row's maximum."""


@dataclass(frozen=True, slots=True)
class ColumnScale:
    """What one column's marks are out of, and what they become. All numbers are hundredths of a point.

    Attributes:
        possible: The points of the grade item.
        out_of: None if it is unknown, or if the rows differ.
        by_line: The maximums of the rows that have their own.
        is_missing: Some marks cannot be imported until the user says what they are out of.
        limit: The most points, for an item that allows more than `possible`.
    """

    column: int
    title: str
    possible: int
    out_of: int | None
    by_line: Mapping[int, int] = field(default_factory=dict)
    is_missing: bool = False
    limit: int | None = None

    def read(self, line: int, text: str) -> int:
        """Return the points that a cell stands for. Raises `InvalidInputError`."""
        mark = read_mark(text)
        out_of = mark.out_of or self.by_line.get(line) or self.out_of
        if out_of is None:
            raise InvalidInputError(self.question)
        return mark.points(out_of, self.possible, self.limit)

    def describe(self, line: int, text: str) -> str:
        """Return "18 / 20 → 90 / 100" for a cell that `read` accepts, and other cells as they are."""
        try:
            self.read(line, text)
        except InvalidInputError:
            return text
        return read_mark(text).describe(self.by_line.get(line, self.out_of) or 0, self.possible)

    @property
    def question(self) -> str:
        return _("Enter what the marks in “{title}” are out of.").format(title=self.title)


def find_scale(sheet: Sheet, column: int, possible: int, *, names_item: bool) -> ColumnScale:
    """Return the scale of a column whose marks are for an item that is worth `possible` hundredths.

    Args:
        names_item: The column's heading, as a whole, is the item's title or "points".
    """
    cells = ((line, join_cells(row, [column])) for line, row in sheet.included_rows)
    marks = {line: mark for line, text in cells if (mark := find_mark(text))}
    bare_lines = {line for line, mark in marks.items() if mark.out_of is None}
    in_cells = {mark.out_of for mark in marks.values() if mark.out_of}
    by_line: dict[int, int] = {}
    if column in sheet.out_of:
        out_of = find_maximum(sheet.out_of[column])
    elif stated := _stated_maximums(sheet, column, names_item):
        out_of = _only(stated)
    elif by_line := _row_maximums(sheet):
        out_of = _only(set(by_line.values()))
    elif (names_item or not sheet.has_headings) and in_cells | set(_hints(sheet, column)) <= {possible}:
        out_of = possible
    else:
        # Among percentages, a bare 12 may as well be points.
        out_of = _only(in_cells) if PERCENT not in in_cells or not bare_lines else None
    is_missing = out_of is None and not bare_lines <= by_line.keys()
    return ColumnScale(column, sheet.column_title(column), possible, out_of, by_line, is_missing)


def is_maximum_row(cells: Sequence[str]) -> bool:
    """Return whether a row holds each column's maximum, as the second row of Canvas's gradebook does."""
    label, *others = filter(None, cells) if any(cells) else ("",)
    return is_maximum_label(label) and any(map(find_maximum, others))


def _only(values: set[int]) -> int | None:
    return min(values) if len(values) == 1 else None


def _stated_maximums(sheet: Sheet, column: int, names_item: bool) -> set[int]:
    """Return what the heading and any row of maximums say, and the rows' own if those contradict them."""
    skipped = (cells for line, cells in sheet.cells if line in sheet.left_out or _is_above(sheet, line))
    stated = {find_maximum(join_cells(cells, [column])) for cells in skipped if is_maximum_row(cells)}
    if not names_item and column < len(sheet.headings):  # "Quiz (2)" can be a title.
        stated.add(split_heading(sheet.headings[column])[1])
    maximums = set(filter(None, stated))
    return maximums | set(_row_maximums(sheet).values()) if maximums else maximums


def _is_above(sheet: Sheet, line: int) -> bool:
    return line < min(sheet.heading_lines, default=0)


def _row_maximums(sheet: Sheet) -> dict[int, int]:
    columns = (sheet.roles or {}).get(POSSIBLE_ROLE, ())
    maximums = {line: find_maximum(join_cells(cells, columns)) for line, cells in sheet.included_rows}
    return {line: maximum for line, maximum in maximums.items() if maximum}


def _hints(sheet: Sheet, column: int) -> Iterator[int]:
    """Yield numbers that may be the column's maximum: one in a title, or in a first row without a name."""
    for _line, cells in sheet.above:
        for cell in cells:
            out_of = split_heading(cell)[1]
            if out_of and not cell.endswith(")"):  # "Class 7A (28)" counts students.
                yield out_of
    has_names = any(not find_mark(cells[0]) and cells[0] for _line, cells in sheet.rows[1:])
    if sheet.has_headings and has_names:
        _line, first = sheet.rows[0]
        is_unlabelled = not first[0] and all(find_maximum(cell) for cell in first if cell)
        if is_unlabelled and (out_of := find_maximum(join_cells(first, [column]))):
            yield out_of
