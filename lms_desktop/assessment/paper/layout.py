"""The positions of the QR codes, bubbles and answer spaces on each printed page of a paper test.

The layout is stored instead of being recomputed, because fonts and Qt may change before the pages are
scanned.

Lengths are tenths of a PDF point from the top left of the page, as for annotations. Copies, pages and
questions are numbered from 1, as they are printed.
"""

import re
from itertools import pairwise
from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.assessment.annotations import Point
from lms_desktop.wire import Count, Record

MAX_COPIES: Final = 999
MAX_PAGES: Final = 99
"""The most pages in one student's copy of a test."""
RUN_ID_LENGTH: Final = 10
DEFAULT_LONG_SIDE_PT: Final = 842.0
"""The longer side of A4 in points. It is assumed for a scan that is not aligned with a printed layout."""

RunId = Annotated[str, Meta(pattern=f"^[0-9A-Z]{{{RUN_ID_LENGTH}}}$")]
"""The ID of a print run. It is random, so it reveals nothing about the school, the test or the student."""

_CODE: Final = re.compile(rf"([0-9A-Z]{{{RUN_ID_LENGTH}}})([0-9]{{3}})([0-9]{{2}})([0-3])")


class Box(Record):
    """A rectangle on a page."""

    left: Count
    top: Count
    width: Count
    height: Count


class PageCode(Record):
    """Identifies one printed page."""

    run: RunId
    copy: Annotated[int, Meta(ge=1, le=MAX_COPIES)]
    page: Annotated[int, Meta(ge=1, le=MAX_PAGES)]

    def text(self, corner: int) -> str:
        """Return the text of this page's QR code in one corner, an index into `PrintedPage.corners`.

        The text fits the smallest QR code (version 1) at error correction level M.
        """
        return f"{self.run}{self.copy:03}{self.page:02}{corner}"

    @classmethod
    def parse(cls, text: str) -> tuple[Self, int] | None:
        """Return the page and the corner that a QR code names, or None if it is not one of ours."""
        match = _CODE.fullmatch(text)
        if match is None or not int(match[2]) or not int(match[3]):
            return None
        return cls(match[1], int(match[2]), int(match[3])), int(match[4])


class BubbleGroup(Record):
    """The printed bubbles, one per option, that a student fills in to answer one `AnswerField`.

    Attributes:
        question: The question's printed number.
        item: `ItemPrompt.item`.
        field: An index into `ItemPrompt.fields`.
        is_single: At most one bubble may be marked.
        options: The option ID of each bubble, in printed order.
        centres: The centre of each bubble, in the same order.
        crop: The part of the page that is shown to a person who must decide which bubbles are marked.
    """

    question: Count
    item: Count
    field: Count
    is_single: bool
    options: tuple[Count, ...]
    centres: tuple[Point, ...]
    radius: Count
    crop: Box

    @property
    def is_unlettered(self) -> bool:
        """Whether the bubbles are a row without room for letters between them, as on a small answer sheet."""
        return any(
            y == next_y and abs(next_x - x) < 4 * self.radius
            for (x, y), (next_x, next_y) in pairwise(self.centres)
        )


class WrittenArea(Record):
    """The room for a handwritten answer, with a margin. A long one can continue on the next page."""

    question: Count
    item: Count
    crop: Box


class PrintedPage(Record):
    """The layout of one printed page that students hand in.

    Attributes:
        corners: The QR codes without their quiet zones: top left, top right, bottom left and bottom right.
    """

    width: Count
    height: Count
    corners: tuple[Box, Box, Box, Box]
    bubbles: tuple[BubbleGroup, ...] = ()
    written: tuple[WrittenArea, ...] = ()

    def with_question(self, crop: Box) -> Box:
        """Extend an answer's crop to the text that is printed between it and the answer above.

        The layout does not record where a question starts, so at most an eighth of the page is added. The
        header is never added, because it has the student's name. Nothing is added on a small answer sheet,
        where there are only other answers to add.
        """
        if any(group.is_unlettered for group in self.bubbles):
            return crop
        answers = [group.crop for group in self.bubbles] + [area.crop for area in self.written]
        header_bottom = self.corners[0].top + self.corners[0].height
        bottoms = [other.top + other.height for other in answers if other.top < crop.top]
        top = min(crop.top, max(header_bottom, crop.top - self.height // 8, *bottoms))
        return Box(0, top, self.width, crop.top + crop.height - top)

    @property
    def has_answer_spaces(self) -> bool:
        """Whether the page has bubbles or a written area. The filler page of a double-sided copy has none."""
        return bool(self.bubbles or self.written)


class PrintedCopy(Record):
    """The layout of one student's printed test, or of a spare one. Page ``n`` is ``pages[n - 1]``.

    Attributes:
        seed: The seed from which `QuizContent.draw` chose this copy's questions. It is empty if the teacher's
            own PDF was printed.
    """

    pages: Annotated[tuple[PrintedPage, ...], Meta(max_length=MAX_PAGES)]
    seed: bytes = b""


class PrintLayout(Record):
    """Everything that one print run put on paper, without names. Copy ``n`` is ``copies[n - 1]``."""

    run: RunId
    copies: Annotated[tuple[PrintedCopy, ...], Meta(max_length=MAX_COPIES)]

    def page(self, code: PageCode) -> PrintedPage | None:
        """Return the page that a code names, or None if this run did not print it."""
        if code.run != self.run or code.copy > len(self.copies):
            return None
        pages = self.copies[code.copy - 1].pages
        return pages[code.page - 1] if code.page <= len(pages) else None
