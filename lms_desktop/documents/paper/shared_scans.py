"""Finds the separate pages in a scan that shows several, such as a booklet or answer sheets side by side.

Each page is later returned to its student, so it must show nothing of its neighbours. A page is therefore cut
out only if its position is certain and no other page lies on it. What is not cut out is kept for staff.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import numpy as np
from PIL import Image, ImageDraw

from lms_desktop.assessment.paper.layout import Box, PrintedPage, PrintLayout
from lms_desktop.documents.paper.corner_codes import (
    CORNERS,
    FoundCode,
    PageLocation,
    box_outline,
    locate_page,
)

_SPILL: Final = 85
"""How far beyond a page's edge its writing is assumed to reach: 3 mm, in layout units."""
_OVERLAP_SAMPLES: Final = 100
"""The number of points along each side of a page that are tested for overlap: under 3 mm apart on A4."""
_SAME_PAGE_DISTANCE: Final = 0.45
"""How far apart two codes of one page may put its centre, as a share of the page's shorter side."""


class FoundPage(NamedTuple):
    """A printed page in a scan, with one to four of its corner codes."""

    printed: PrintedPage
    codes: Sequence[FoundCode]
    location: PageLocation

    @property
    def size(self) -> np.ndarray:
        """The width and height in layout units."""
        return np.array((self.printed.width, self.printed.height))

    @property
    def knows_perspective(self) -> bool:
        return self.location.is_confirmed and len(self.codes) >= CORNERS - 1

    @property
    def centre(self) -> np.ndarray:
        """The middle of the page in pixels, with shape (1, 2)."""
        return self.location.project(self.size[None] / 2)

    @property
    def between_codes(self) -> np.ndarray:
        """The top left and bottom right of the box around all four codes, in layout units. Shape (2, 2)."""
        corners = np.concatenate([box_outline(box) for box in self.printed.corners])
        return np.array((corners.min(0), corners.max(0)))

    def outline(self, margin: int = 0) -> np.ndarray:
        """Return the corners in pixels, with shape (4, 2), after adding a margin in layout units."""
        box = Box(0, 0, self.printed.width + 2 * margin, self.printed.height + 2 * margin)
        return self.location.project(box_outline(box) - margin)

    def contains_any(self, pixels: np.ndarray) -> bool:
        """Return whether any of these points, of shape (n, 2), is on the page."""
        points = self.location.unproject(pixels)
        return bool(((points > 0) & (points < self.size)).all(1).any())


def find_pages(codes: Sequence[FoundCode], layouts: Sequence[PrintLayout]) -> list[FoundPage]:
    """Group corner codes into pages, in reading order. Codes that no layout has are left out."""
    pages = []
    for page_code in dict.fromkeys(code.page for code in codes):
        printed = next(filter(None, (layout.page(page_code) for layout in layouts)), None)
        if printed is not None:
            groups = _separate_photocopies([code for code in codes if code.page == page_code], printed)
            pages += [_locate(group, printed) for group in groups]
    return sorted(pages, key=lambda page: _row_and_column(page, pages[0]))


def can_cut_out(page: FoundPage, pages: Sequence[FoundPage], codes: Sequence[FoundCode]) -> bool:
    """Return whether a page's position is certain, and none of the scan's other pages or codes lies on it."""
    if page.knows_perspective and any(_may_cover(other, page) for other in pages if other is not page):
        return False
    on_page = [code for code in codes if page.contains_any(code.outline.mean(0, keepdims=True))]
    return page.location.is_confirmed and len(on_page) == len(page.codes)


def _may_cover(other: FoundPage, page: FoundPage) -> bool:
    """Return whether `other` reaches between the codes of `page`, and is not known to lie underneath."""
    visible_codes = np.array([code.outline.mean(0) for code in page.codes])
    if other.location.is_confirmed and other.contains_any(visible_codes):
        return False
    start, end = page.between_codes
    grid = np.stack(np.meshgrid(*np.linspace(start, end, _OVERLAP_SAMPLES).T), axis=-1)
    return other.contains_any(page.location.project(grid.reshape(-1, 2)))


def hide_neighbours(image: Image.Image, page: FoundPage, pages: Sequence[FoundPage]) -> None:
    """Paint over the other pages where they reach into `image`, which is `page` after straightening.

    That happens if a sheet was cut crookedly. If three of the page's codes are visible, then `can_cut_out`
    has established that everything between its codes is its own.
    """
    scale = image.width / page.printed.width
    mask = Image.new("1", image.size)
    draw = ImageDraw.Draw(mask)
    for other in pages:
        if other is not page:
            draw.polygon((scale * page.location.unproject(other.outline(_SPILL))).ravel().tolist(), 1)
    if page.knows_perspective:
        draw.rectangle((scale * page.between_codes).ravel().tolist(), 0)
    image.paste("white", mask=mask)


def without_pages(scan: Image.Image, pages: Sequence[FoundPage]) -> Image.Image:
    """Return a copy of a scan in which these pages are painted over."""
    rest = scan.copy()
    for page in pages:
        ImageDraw.Draw(rest).polygon(page.outline(_SPILL).ravel().tolist(), "white")
    return rest


def vacant_places(pages: Sequence[FoundPage], scan_size: tuple[int, int]) -> Iterator[FoundPage]:
    """Yield the places beside `pages` where the scan has room for another page of the same size."""
    taken = list(pages)
    for page in pages:
        for step in ((1, 0), (-1, 0), (0, 1), (0, -1)):
            shift = np.identity(3)
            shift[:2, 2] = page.size * step
            homography = page.location.homography @ shift
            place = FoundPage(page.printed, (), PageLocation(homography / homography[2, 2], False))
            middle = place.outline(-int(page.size.min()) // 5)
            is_in_scan = ((middle > 0) & (middle < scan_size)).all()
            if is_in_scan and not any(other.contains_any(middle) for other in taken):
                taken.append(place)
                yield place


def _locate(codes: Sequence[FoundCode], printed: PrintedPage) -> FoundPage:
    return FoundPage(printed, codes, locate_page(codes, printed))


def _separate_photocopies(codes: list[FoundCode], printed: PrintedPage) -> list[list[FoundCode]]:
    """Group the codes of one printed page by the sheet that they are on, judging by their positions."""
    if len({code.corner for code in codes}) == len(codes):
        return [codes]
    groups: list[list[FoundCode]] = []
    for code in codes:
        for group in groups:
            if _is_corner_of(code, _locate(group, printed)):
                group.append(code)
                break
        else:
            groups.append([code])
    return groups


def _is_corner_of(code: FoundCode, page: FoundPage) -> bool:
    if any(other.corner == code.corner for other in page.codes):
        return False
    offset = page.location.unproject(_locate([code], page.printed).centre) - page.size / 2
    return bool(np.linalg.norm(offset) < _SAME_PAGE_DISTANCE * page.size.min())


def _row_and_column(page: FoundPage, origin: FoundPage) -> tuple[int, int]:
    """Return a page's position in a grid that is aligned with `origin`, however the scan is turned."""
    column, row = origin.location.unproject(page.centre)[0] // origin.size
    return int(row), int(column)
