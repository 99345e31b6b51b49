"""What is placed on a page, and how it is divided into pages.

Lengths are tenths of a PDF point, as in the stored layout.
"""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple, Self

from PySide6.QtCore import QRectF
from PySide6.QtGui import QTextDocument

from lms_desktop.assessment.annotations import UNITS_PER_POINT

PT: Final = UNITS_PER_POINT
MM: Final = PT * 72 / 25.4


class TextSlice(NamedTuple):
    """A horizontal strip of a text document. It starts `top` below the top of the scaled document."""

    document: QTextDocument
    top: float
    scale: float


class Ring(NamedTuple):
    """The printed outline of the bubble for one option. `option` is the option's ID."""

    item: int
    field: int
    option: int


class RuledLine(NamedTuple):
    """A line to write on, along the bottom of its rectangle."""


class BubbleCrop(NamedTuple):
    """Marks the area around one field's bubbles, to be cut out of the scan for review. It is not drawn."""

    question: int
    item: int
    field: int
    is_single: bool


class WrittenCrop(NamedTuple):
    """Marks the area of a handwritten answer, to be cut out of the scan for grading. It is not drawn."""

    question: int
    item: int


class PlacedContent(NamedTuple):
    rect: QRectF
    content: TextSlice | Ring | RuledLine | BubbleCrop | WrittenCrop


class Piece(NamedTuple):
    """A horizontal band that no page break divides. Positions are relative to its top left."""

    height: float
    placed: tuple[PlacedContent, ...] = ()

    def moved(self, right: float = 0, down: float = 0) -> Self:
        """Move the content. The band grows by `down`."""
        placed = (PlacedContent(rect.translated(right, down), content) for rect, content in self.placed)
        return self._replace(height=self.height + down, placed=tuple(placed))

    def mirrored(self, width: float) -> Self:
        """Exchange left and right, for a question in a right-to-left script."""
        placed = (
            PlacedContent(rect.translated(width - rect.right() - rect.left(), 0), content)
            for rect, content in self.placed
        )
        return self._replace(placed=tuple(placed))

    def cropped(self, width: float, crop: BubbleCrop | WrittenCrop) -> Self:
        """Return the piece with its whole area marked as `crop`, a region to cut out of the scan later."""
        return self._replace(placed=(*self.placed, PlacedContent(QRectF(0, 0, width, self.height), crop)))


class PieceGroup(NamedTuple):
    """Pieces that stay on one page if they fit on one. Otherwise, `continued` heads each further page."""

    pieces: Sequence[Piece]
    continued: Piece = Piece(0)

    @property
    def height(self) -> float:
        return sum(piece.height for piece in self.pieces)


def overlay(*pieces: Piece) -> Piece:
    """Combine pieces with their tops aligned."""
    height = max(piece.height for piece in pieces)
    return Piece(height, tuple(placed for piece in pieces for placed in piece.placed))


def stack(pieces: Iterable[Piece]) -> Piece:
    """Combine pieces from top to bottom."""
    height = 0.0
    placed: list[PlacedContent] = []
    for piece in pieces:
        placed += piece.moved(down=height).placed
        height += piece.height
    return Piece(height, tuple(placed))


def in_rows(cells: Sequence[Piece], columns: int, pitch: float) -> list[Piece]:
    """Arrange cells from left to right, `pitch` apart, and return the rows."""
    rows = (cells[start : start + columns] for start in range(0, len(cells), columns))
    return [overlay(*(cell.moved(column * pitch) for column, cell in enumerate(row))) for row in rows]


def paginate(groups: Iterable[PieceGroup], height: float, gap: float) -> list[Piece]:
    """Return the content of each page, with `gap` between groups. There is at least one page."""
    pages: list[list[Piece]] = [[]]
    top = 0.0
    for group in groups:
        needed = group.height if group.height <= height else max(group.pieces[0].height, height / 5)
        if top and top + gap + needed > height:
            pages.append([])
            top = 0
        elif top:
            pages[-1].append(Piece(gap))
            top += gap
        for piece in group.pieces:
            if top and top + piece.height > height:
                pages.append([group.continued])
                top = group.continued.height
            pages[-1].append(piece)
            top += piece.height
    return [stack(page) for page in pages]
