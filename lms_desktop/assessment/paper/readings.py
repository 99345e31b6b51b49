"""What was read from a scanned page."""

from enum import IntEnum

from lms_desktop.assessment.paper.layout import PageCode
from lms_desktop.wire import Count, Record


class BubbleReading(Record):
    """Which bubbles of one `BubbleGroup` appear filled in on a scan.

    Attributes:
        marked: 0-based positions in printed order, ascending.
        needs_review: A person must decide. `marked` is then only a suggestion, and never counts.
        is_blank: The only reason for the review is that every bubble is empty.
    """

    marked: tuple[Count, ...]
    needs_review: bool
    is_blank: bool = False


class PageProblem(IntEnum):
    """Why a page was not identified."""

    NONE = 0
    NO_CODE = 1
    """The page has no readable corner code, like every page of a test that the app did not print."""
    BLANK = 2
    SEVERAL_PAGES = 3
    """The scan shows pages that could not be separated, because they overlap or lack corner codes."""
    OTHER_TEST = 4
    """The page's corner codes belong to none of this test's print runs."""
    UNREADABLE = 5
    """The file has this page, but it could not be decoded. There is no image."""


class PageReading(Record):
    """The result of reading one page.

    Attributes:
        code: Set exactly if `problem` is `PageProblem.NONE`.
        is_straightened: The image shows the whole printed page, so positions in the layout apply to it.
        is_bilevel: It was scanned in black and white, which loses light pencil.
        bubbles: One for each of `PrintedPage.bubbles`, or none without a code.
    """

    code: PageCode | None
    problem: PageProblem = PageProblem.NONE
    is_straightened: bool = False
    is_bilevel: bool = False
    bubbles: tuple[BubbleReading, ...] = ()

    @property
    def clear_marks(self) -> list[tuple[int, ...] | None]:
        """For comparing two scans: the positions that each group clearly shows as marked, or None.

        Empty bubbles count as clear, except in black and white.
        """

        def is_clear(group: BubbleReading) -> bool:
            return not group.needs_review or (group.is_blank and not self.is_bilevel)

        return [group.marked if is_clear(group) else None for group in self.bubbles]
