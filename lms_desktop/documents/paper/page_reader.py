"""Identifies, straightens and reads one page of a scan, in the scan subprocess."""

import math
from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from PIL import Image

from lms_desktop.assessment.paper.layout import Box, PrintedPage, PrintLayout
from lms_desktop.assessment.paper.readings import BubbleReading, PageProblem, PageReading
from lms_desktop.documents.paper.blank_pages import is_blank
from lms_desktop.documents.paper.bubble_reader import read_bubbles
from lms_desktop.documents.paper.corner_codes import (
    CORNERS,
    FoundCode,
    PageLocation,
    box_outline,
    find_codes,
    locate_page,
    measure_contrast,
)
from lms_desktop.documents.paper.ink import remove_streaks
from lms_desktop.documents.paper.jpeg_pages import encode_jpeg, shrink_jpeg
from lms_desktop.documents.paper.scan_formats import (
    DETAIL_PIXELS,
    PAGE_PIXELS,
    DecodedPage,
    ImageScan,
    PdfScan,
    shrink_to,
)
from lms_desktop.documents.paper.scan_messages import ReadPageResult

PIXELS_PER_UNIT: Final = 150 / 720
"""The scale of a straightened page: 150 dpi, as pixels per layout unit (a tenth of a point)."""


class _SearchedPage(NamedTuple):
    decoded: DecodedPage
    grey: Image.Image  # without streaks
    codes: list[FoundCode]
    is_blank: bool


def read_scanned_page(
    scan: PdfScan | ImageScan, index: int, layouts: Sequence[PrintLayout]
) -> ReadPageResult:
    """Identify and straighten the page at a 0-based index, and read its bubbles.

    The decoder's errors propagate.
    """
    searched = _search(scan.decode(index, PAGE_PIXELS))
    if layouts and searched.decoded.is_reduced and _needs_detail(searched):
        detailed = _search(scan.decode(index, DETAIL_PIXELS))
        if len(detailed.codes) >= len(searched.codes) and not detailed.is_blank:
            searched = detailed
    identified = _identify(searched, layouts)
    if isinstance(identified, PageProblem):
        reading = PageReading(None, identified, is_bilevel=searched.decoded.is_bilevel)
        image = shrink_to(searched.decoded.image, PAGE_PIXELS)
    else:
        reading, image = _read_identified(searched, identified)
    jpeg = encode_jpeg(image)
    return ReadPageResult(reading, jpeg, shrink_jpeg(jpeg))


def _search(decoded: DecodedPage) -> _SearchedPage:
    grey = remove_streaks(decoded.image if decoded.image.mode == "L" else decoded.image.convert("L"))
    if is_blank(grey):  # first, since searching for codes is slowest where there are none
        return _SearchedPage(decoded, grey, [], is_blank=True)
    return _SearchedPage(decoded, grey, find_codes(grey), is_blank=False)


def _needs_detail(searched: _SearchedPage) -> bool:
    """Return whether to decode the page again at a higher resolution.

    That helps if corner codes were not found, or if the page is a small part of a photo.
    """
    if len(searched.codes) < CORNERS - 1:
        return not searched.is_blank
    centres = np.array([code.outline.mean(0) for code in searched.codes])
    return bool(np.ptp(centres, axis=0).prod() < PAGE_PIXELS / 2)


def _identify(searched: _SearchedPage, layouts: Sequence[PrintLayout]) -> PrintedPage | PageProblem:
    codes = searched.codes
    if not codes:
        return PageProblem.BLANK if searched.is_blank else PageProblem.NO_CODE
    if len({code.page for code in codes}) > 1 or len({code.corner for code in codes}) < len(codes):
        return PageProblem.SEVERAL_PAGES
    pages = (layout.page(codes[0].page) for layout in layouts)
    return next(filter(None, pages), PageProblem.OTHER_TEST)


def _read_identified(searched: _SearchedPage, page: PrintedPage) -> tuple[PageReading, Image.Image]:
    original = searched.decoded.image
    is_bilevel = searched.decoded.is_bilevel
    location = locate_page(searched.codes, page)
    image = _straighten(original, location, page)
    grey = image if searched.grey is original else _straighten(searched.grey, location, page)
    contrast = max(measure_contrast(code, searched.grey) for code in searched.codes)
    bubbles = read_bubbles(grey, page.bubbles, PIXELS_PER_UNIT, is_bilevel=is_bilevel, contrast=contrast)
    knows_perspective = location.is_confirmed and len(searched.codes) >= CORNERS - 1
    is_straightened = knows_perspective or _fills_scan(location, page, original)
    if not (is_straightened and location.is_confirmed):
        bubbles = tuple(BubbleReading(bubble.marked, needs_review=True) for bubble in bubbles)
    if not is_straightened:  # straightening could cut off part of the page
        image = _turn_upright(shrink_to(original, PAGE_PIXELS), searched.codes[0])
    reading = PageReading(
        searched.codes[0].page, is_straightened=is_straightened, is_bilevel=is_bilevel, bubbles=bubbles
    )
    return reading, image


def _page_outline(location: PageLocation, page: PrintedPage) -> np.ndarray:
    return location.project(box_outline(Box(0, 0, page.width, page.height)))


def _fills_scan(location: PageLocation, page: PrintedPage, scan: Image.Image) -> bool:
    """Return whether the page's corners are near the scan's, as they are from a scanner."""
    frame = box_outline(Box(0, 0, scan.width, scan.height))
    distances = np.linalg.norm(_page_outline(location, page)[:, None] - frame, axis=2)
    # A4 and Letter differ by 6% in height.
    return bool(distances.min(axis=1).max() < 0.08 * max(scan.size))


def _turn_upright(image: Image.Image, code: FoundCode) -> Image.Image:
    x, y = code.outline[0] - code.outline[3]
    return image.rotate(90 * round(math.degrees(math.atan2(x, -y)) / 90), expand=True)


def _straighten(image: Image.Image, location: PageLocation, page: PrintedPage) -> Image.Image:
    size = (round(page.width * PIXELS_PER_UNIT), round(page.height * PIXELS_PER_UNIT))
    outline = _page_outline(location, page)
    # A transform does not average pixels, so do it at about the scan's resolution, and then reduce.
    factor = 2 if np.linalg.norm(outline[2] - outline[0]) > 1.4 * math.hypot(*size) else 1
    scale = 1 / (PIXELS_PER_UNIT * factor)
    matrix = location.homography @ np.diag([scale, scale, 1])
    straight = image.transform(
        (size[0] * factor, size[1] * factor),
        Image.Transform.PERSPECTIVE,
        tuple(matrix.flat)[:8],
        Image.Resampling.BILINEAR if factor == 1 else Image.Resampling.NEAREST,
        fillcolor="white",
    )
    return straight.reduce(factor)
