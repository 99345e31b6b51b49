"""Works out what a sheet's columns of marks are out of.

A mark on a guessed scale looks like any other grade. So a column has a scale only if the user or the file
states one, or if its heading names the grade item exactly and nothing in the file suggests another.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Final

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.marks import (
    FULL_MARKS_INITIALS,
    MAX_IMPLIED,
    PERCENT,
    find_mark,
    find_maximum,
    find_mentioned_maximums,
    is_maximum_label,
    may_be_formatted_as_fractions,
    may_mean_highest,
    read_mark,
    split_heading,
)
from lms_desktop.client.tables.sheet import MAX_HEADING_ROWS, Sheet, join_cells
from lms_desktop.documents.office.conversion import NumberedRow
from lms_desktop.i18n import _

POSSIBLE_ROLE: Final = "possible"
"""The role of a column that has each row's maximum."""
_NOT_MARKS: Final = ("name", "id", "username", "version", "grade_id", "feedback")  # roles
# Google Classroom's export has "Points".
_POINTS_LABEL: Final = re.compile(rf"(?i)(total|(total )?(points|marks)|{FULL_MARKS_INITIALS}):?")


@dataclass(frozen=True, slots=True)
class ColumnScale:
    """What one column's marks are out of, and what they become. All numbers are hundredths of a point.

    Attributes:
        possible: The points of the grade item.
        out_of: None if it is unknown, or if the rows differ.
        by_line: The maximums of the rows that have their own.
        is_missing: Some marks cannot be imported until the user says what they are out of.
        limit: The most points, for an item that allows more than `possible`.
        has_fraction_format: A bare 1 may be full marks. See `may_be_formatted_as_fractions`.
    """

    column: int
    title: str
    possible: int
    out_of: int | None
    by_line: Mapping[int, int] = field(default_factory=dict)
    is_missing: bool = False
    limit: int | None = None
    has_fraction_format: bool = False

    def read(self, line: int, text: str) -> int:
        """Return the points that a cell stands for. Raises `InvalidInputError`."""
        mark = read_mark(text)
        if self.has_fraction_format and mark.out_of is None and mark.value == 1:
            raise InvalidInputError(
                _("Among fractions, 1 can mean one point or full marks."),
                hint=_("Write it with its maximum, as in 1/10 or 10/10."),
            )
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
        return read_mark(text).describe(self.by_line.get(line) or self.out_of or 0, self.possible)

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
    highest = max((marks[line].scaled(1, 1) for line in bare_lines), default=0)
    # Beside 9/10, a bare 6 is probably out of 10 too. A percentage says nothing about its neighbours.
    shared = {out_of for out_of in in_cells if out_of >= highest and not (bare_lines and out_of == PERCENT)}
    by_line: dict[int, int] = {}
    if column in sheet.out_of:
        out_of = find_maximum(sheet.out_of[column])
    elif stated := _stated_maximums(sheet, column, names_item):
        out_of = _only(stated)
    elif by_line := _row_maximums(sheet, column):
        out_of = _only(set(by_line.values()))
    elif (names_item or not sheet.has_headings) and shared | set(_hints(sheet, column)) <= {possible}:
        out_of = possible
    else:
        out_of = _only(shared)
    is_missing = out_of is None and not bare_lines <= by_line.keys()
    return ColumnScale(
        column,
        sheet.column_title(column),
        possible,
        out_of,
        by_line,
        is_missing,
        has_fraction_format=may_be_formatted_as_fractions(sheet.values(column)),
    )


def is_maximum_row(cells: Sequence[str]) -> bool:
    """Return whether a row holds each column's maximum, as the second row of Canvas's gradebook does."""
    label, *others = filter(None, cells) if any(cells) else ("",)
    if may_mean_highest(label) and others and not find_maximum(others[0]):
        return False  # Max is also a first name.
    return is_maximum_label(label) and any(map(find_maximum, others))


def _label(cells: Sequence[str]) -> str:
    return next(filter(None, cells), "")


def _may_be_statistic(sheet: Sheet, line: int, cells: Sequence[str]) -> bool:
    """Return whether a row of maximums is a "Max" below some marks, where it often follows their average."""
    return may_mean_highest(_label(cells)) and any(first < line for first, _cells in sheet.included_rows[:1])


def _only(values: set[int]) -> int | None:
    return min(values) if len(values) == 1 else None


def _stated_maximums(sheet: Sheet, column: int, names_item: bool) -> set[int]:
    """Return what the heading and any row of maximums say, and the rows' own if those contradict them."""
    stated = {
        find_maximum(join_cells(cells, [column]))
        for line, cells in _maximum_rows(sheet)
        if not _may_be_statistic(sheet, line, cells)
    }
    if not names_item and column < len(sheet.headings):  # "Quiz (2)" can be a title.
        stated.add(split_heading(sheet.headings[column])[1])
    maximums = set(filter(None, stated))
    return maximums | set(_row_maximums(sheet, column).values()) if maximums else maximums


def _maximum_rows(sheet: Sheet) -> list[NumberedRow]:
    skipped = (*sheet.above, *(row for row in sheet.rows if row[0] in sheet.left_out))
    return [(line, cells) for line, cells in skipped if is_maximum_row(cells)]


def _row_maximums(sheet: Sheet, column: int) -> dict[int, int]:
    """Return each line's maximum. A column of maximums belongs to the nearest marks before it, if any."""
    if beside := _maximums_beside(sheet, column):
        return beside
    roles = sheet.roles or {}
    labelled = [index for index, heading in enumerate(sheet.headings) if is_maximum_label(heading)]
    if len(labelled) > 1 and column + 1 in labelled:  # "Oral, Out of, Essay, Out of"
        return _read_maximums(sheet, [column + 1])
    columns = roles.get(POSSIBLE_ROLE, ())
    not_marks = {index for role in _NOT_MARKS for index in roles.get(role, ())}
    earlier = (index for index in reversed(range(min(columns, default=0))) if index not in not_marks)
    owners = (index for index in earlier if index == column or any(map(find_mark, sheet.values(index))))
    return _read_maximums(sheet, columns) if next(owners, column) == column else {}


def _maximums_beside(sheet: Sheet, column: int) -> dict[int, int]:
    """Return the maximums of marks that are written across cells, as "18 | /20" or "18 | / | 20"."""
    following = set(sheet.values(column + 1))
    if following == {"/"}:
        return _read_maximums(sheet, [column + 2])
    if all(find_maximum(text) and not find_mark(text) for text in following):
        return _read_maximums(sheet, [column + 1])
    return {}


def _read_maximums(sheet: Sheet, columns: Sequence[int]) -> dict[int, int]:
    maximums = {line: find_maximum(join_cells(cells, columns)) for line, cells in sheet.included_rows}
    return {line: maximum for line, maximum in maximums.items() if maximum}


def _title_hints(cells: Sequence[str]) -> Iterator[int]:
    """Yield the maximums in a row above the headings: "Oral out of 20", "Max marks: 20" or "Out of | 20"."""
    for cell in cells:
        out_of = split_heading(cell)[1]
        if out_of and not re.search(r"\(\d+\)$", cell):  # "Class 7A (28)" counts students.
            yield out_of
        yield from find_mentioned_maximums(cell)
    parts = [part.strip() for cell in cells for part in cell.split(":") if part.strip()]
    for label, value in pairwise(parts):
        if (is_maximum_label(label) or _POINTS_LABEL.fullmatch(label)) and (out_of := find_maximum(value)):
            yield out_of


def _hints_around_table(sheet: Sheet, column: int, highest: int) -> Iterator[int]:
    """Yield what titles and notes suggest. `highest` is the column's highest mark."""
    for _line, cells in sheet.above:
        if not (is_maximum_row(cells) and join_cells(cells, [column])):
            yield from _title_hints(cells)
        over_heading = find_maximum(join_cells(cells, [column]))
        if over_heading and highest <= over_heading <= MAX_IMPLIED:  # Its label can be in any language.
            yield over_heading
    for _line, cells in sheet.rows:
        if sum(map(bool, cells)) == 1 and not find_mark(_label(cells)):
            yield from find_mentioned_maximums(_label(cells))


def _hints(sheet: Sheet, column: int) -> Iterator[int]:
    """Yield numbers that may be the column's maximum, although the file does not clearly say so."""
    yield from _read_maximums(sheet, (sheet.roles or {}).get(POSSIBLE_ROLE, ())).values()
    highest = max(filter(None, map(find_maximum, sheet.values(column))), default=0)
    for _line, cells in _maximum_rows(sheet):
        out_of = find_maximum(join_cells(cells, [column]))
        if out_of and (out_of != highest or " " in _label(cells)):  # "Max marks" is rarely a statistic.
            yield out_of
    yield from _hints_around_table(sheet, column, highest)
    for _line, cells in sheet.rows[:-1][:MAX_HEADING_ROWS]:  # A total in the last row adds up the marks.
        out_of = find_maximum(join_cells(cells, [column]))
        if out_of and _POINTS_LABEL.fullmatch(_label(cells)):
            yield out_of
    has_names = any(not find_mark(cells[0]) and cells[0] for _line, cells in sheet.rows[1:])
    if sheet.has_headings and has_names:
        _line, first = sheet.rows[0]
        is_unlabelled = not first[0] and all(find_maximum(cell) for cell in first if cell)
        if is_unlabelled and (out_of := find_maximum(join_cells(first, [column]))):
            yield out_of
