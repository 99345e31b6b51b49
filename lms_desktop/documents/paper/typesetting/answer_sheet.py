"""Arranges the bubbles and ruled lines of an answer sheet in columns, in the order of the questions."""

from collections import deque
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from PySide6.QtCore import QSizeF

from lms_desktop.documents.paper.typesetting.pieces import MM, Piece, PieceGroup, overlay, paginate, stack
from lms_desktop.documents.paper.typesetting.questions import COLUMN_GAP, QuestionPieces

GAP: Final = 2 * MM
MAX_COLUMN_OPTIONS: Final = 12
"""The most options that fit in a column of the answer sheet. A question with more takes the full width."""


def answer_sheet_pages(questions: Sequence[QuestionPieces], area: QSizeF) -> list[Piece]:
    """Return the content of each page. There are two columns, or three if that saves a page."""
    choices = (paginate(_groups(questions, area, columns), area.height(), GAP) for columns in (2, 3))
    return min(choices, key=len)


def _groups(questions: Sequence[QuestionPieces], area: QSizeF, columns: int) -> Iterator[PieceGroup]:
    pitch = (area.width() + COLUMN_GAP) / columns
    for is_wide, run in groupby(questions, lambda question: question.needs_full_width(MAX_COLUMN_OPTIONS)):
        if is_wide:
            yield from (PieceGroup(question.sheet_cells(area.width())) for question in run)
            continue
        cells = deque(cell for question in run for cell in question.sheet_cells(pitch - COLUMN_GAP))
        while cells:
            share = sum(cell.height for cell in cells) / columns
            filled = [
                _take_column(cells, share, area.height()).moved(index * pitch) for index in range(columns)
            ]
            yield PieceGroup([overlay(*filled)])


def _take_column(cells: deque[Piece], share: float, limit: float) -> Piece:
    """Remove cells from the front until they are `share` high, or the next one would exceed `limit`."""
    column = []
    height = 0.0
    while cells and height < share - 1 and height + cells[0].height <= limit:
        height += cells[0].height
        column.append(cells.popleft())
    return stack(column)
