"""Lays out answer sheets of which two or four are printed on one page, to be cut apart.

A small sheet is not a scaled page. Its bubbles and corner codes have their usual size, so they are as easy to
fill in and to read. The room comes from printing the options' letters once, above each column.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final, NamedTuple

from PySide6.QtCore import QSizeF

from lms_desktop.documents.paper.typesetting.pieces import MM, Piece, overlay, stack
from lms_desktop.documents.paper.typesetting.questions import (
    GRID_LABEL_WIDTH,
    ROW_HEIGHT,
    QuestionPieces,
)

MIN_COLUMN_WIDTH: Final = 45 * MM
MAX_COLUMN_OPTIONS: Final = 5
"""The most bubbles that fit across a column with a clear zone around each."""
_WRITTEN_GAP: Final = 3 * MM


class _SheetField(NamedTuple):
    question: QuestionPieces
    number: int  # an index into the question's fields

    @property
    def option_count(self) -> int:
        return len(self.question.prompt.fields[self.number].options)


def small_sheet(questions: Sequence[QuestionPieces], area: QSizeF) -> Piece | None:
    """Return the content of one student's answer sheet, or None if it does not fit in `area`."""
    content = stack(_bands(questions, area.width()))
    return content if content.height <= area.height() else None


def _bands(questions: Sequence[QuestionPieces], width: float) -> Iterator[Piece]:
    answered = (question for question in questions if question.prompt.fields)
    for is_wide, run in groupby(answered, lambda question: question.needs_full_width(MAX_COLUMN_OPTIONS)):
        if is_wide:
            yield from (cell for question in run for cell in question.sheet_cells(width))
        else:
            fields = [_SheetField(each, index) for each in run for index in range(len(each.prompt.fields))]
            yield _columns(fields, width)


def _columns(fields: Sequence[_SheetField], width: float) -> Piece:
    count = int(width // MIN_COLUMN_WIDTH)
    rows = math.ceil(len(fields) / count)
    columns = (_column(fields[start : start + rows], width / count) for start in range(0, len(fields), rows))
    return overlay(*(column.moved(index * width / count) for index, column in enumerate(columns)))


def _column(fields: Sequence[_SheetField], width: float) -> Piece:
    widest = max(fields, key=lambda field: field.option_count)
    pitch = min(ROW_HEIGHT, (width - GRID_LABEL_WIDTH) / max(widest.option_count, 1))
    rows = [widest.question.grid_letters(widest.number, pitch)]
    for field in fields:
        if field.option_count:
            rows.append(field.question.grid_row(field.number, pitch))
        else:
            rows.append(field.question.sheet_cells(width - _WRITTEN_GAP)[field.number])
    return stack(rows)
