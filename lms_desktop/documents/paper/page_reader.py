"""Identifies, straightens and reads the printed pages in one image of a scan, in the scan subprocess.

Small answer sheets are cut apart and scanned in any arrangement, so each is an ordinary page of the layout.
Printing four full pages on one side instead would halve the bubbles, and move the corner codes into the
printer's margin.
"""

import math
from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace
from PIL import Image, ImageOps

from lms_desktop.assessment.paper.layout import Box, PrintLayout
from lms_desktop.assessment.paper.readings import BubbleReading, PageProblem, PageReading
from lms_desktop.documents.paper.blank_pages import is_blank
from lms_desktop.documents.paper.bubble_reader import read_bubbles
from lms_desktop.documents.paper.corner_codes import (
    CORNERS,
    FoundCode,
    box_outline,
    find_codes,
    has_enough_codes,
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
from lms_desktop.documents.paper.shared_scans import (
    FoundPage,
    can_cut_out,
    find_pages,
    hide_neighbours,
    vacant_places,
    without_pages,
)

PIXELS_PER_UNIT: Final = 150 / 720
"""The scale of a straightened page: 150 dpi, as pixels per layout unit (a tenth of a point)."""
_MIN_CODE_PIXELS: Final = 72
"""The side of a corner code at about 120 dpi. With smaller codes, a file's full detail is worth decoding."""
_MIN_PAPER_BRIGHTNESS: Final = 0.85
"""How bright an area must be, relative to a page beside it, to be taken for paper rather than the table."""


class _SearchedPage(NamedTuple):
    decoded: DecodedPage
    grey: Image.Image  # without streaks
    codes: list[FoundCode]
    is_blank: bool


def read_scanned_page(
    scan: PdfScan | ImageScan, index: int, layouts: Sequence[PrintLayout]
) -> list[ReadPageResult]:
    """Identify, straighten and read each printed page on the file's page with this 0-based index.

    The decoder's errors propagate.

    Returns:
        At least one result. If the image shows more than the pages that could be cut out of it, the last
        result is the rest of the image, with a `PageProblem`.
    """
    searched = _search(scan.decode(index, PAGE_PIXELS))
    if layouts and searched.decoded.is_reduced and _needs_detail(searched):
        detailed = _search(scan.decode(index, DETAIL_PIXELS))
        if len(detailed.codes) >= len(searched.codes) and not detailed.is_blank:
            searched = detailed
    pages = find_pages(searched.codes, layouts)
    has_uncoded_page = _has_uncoded_page(searched.grey, pages)
    is_alone = len(pages) == 1 and len(pages[0].codes) == len(searched.codes) and not has_uncoded_page
    if is_alone:
        return [_read_alone(searched, pages[0])]
    cut_out = [page for page in pages if can_cut_out(page, pages, searched.codes)]
    if has_uncoded_page or sum(len(page.codes) for page in pages) < len(searched.codes):
        # A neighbour without a layout cannot be painted over, and it may be what hides a missing code.
        cut_out = [page for page in cut_out if len(page.codes) == CORNERS]
    results = [_read_among(searched, page, pages) for page in cut_out]
    has_other_codes = sum(len(page.codes) for page in cut_out) < len(searched.codes)
    if len(cut_out) < len(pages):
        results.append(_rest(searched, cut_out, PageProblem.SEVERAL_PAGES))
    elif has_other_codes:
        results.append(_rest(searched, cut_out, PageProblem.OTHER_TEST))
    elif has_uncoded_page or not pages:
        results.append(
            _rest(searched, cut_out, PageProblem.BLANK if searched.is_blank else PageProblem.NO_CODE)
        )
    return results


def _encode(reading: PageReading, image: Image.Image) -> ReadPageResult:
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
    if not has_enough_codes(searched.codes):
        return not searched.is_blank
    return bool(np.median([code.side for code in searched.codes]) < _MIN_CODE_PIXELS)


def _has_uncoded_page(grey: Image.Image, pages: Sequence[FoundPage]) -> bool:
    """Return whether there is paper with writing beside these pages, such as a booklet's spare page."""
    for place in vacant_places(pages, grey.size):
        beside = _median_level(grey, place)
        if beside < _MIN_PAPER_BRIGHTNESS * _median_level(grey, pages[0]):
            continue
        image = _straighten(grey, place, background=beside)
        if not is_blank(ImageOps.crop(image, min(image.size) // 25)):  # without edges and cutting lines
            return True
    return False


def _median_level(grey: Image.Image, page: FoundPage) -> int:
    corners = page.outline().ravel().tolist()
    return int(np.median(np.asarray(grey.transform((32, 32), Image.Transform.QUAD, corners))))


def _rest(searched: _SearchedPage, cut_out: Sequence[FoundPage], problem: PageProblem) -> ReadPageResult:
    image = shrink_to(without_pages(searched.decoded.image, cut_out), PAGE_PIXELS)
    return _encode(PageReading(None, problem, is_bilevel=searched.decoded.is_bilevel), image)


def _read_alone(searched: _SearchedPage, page: FoundPage) -> ReadPageResult:
    original = searched.decoded.image
    is_straightened = page.knows_perspective or _fills_scan(page, original)
    reading, image = _read(searched, page, is_aligned=is_straightened and page.location.is_confirmed)
    if not is_straightened:  # straightening could cut off part of the page
        image = _turn_upright(shrink_to(original, PAGE_PIXELS), page.codes[0])
    return _encode(replace(reading, is_straightened=is_straightened), image)


def _read_among(searched: _SearchedPage, page: FoundPage, pages: Sequence[FoundPage]) -> ReadPageResult:
    reading, image = _read(searched, page, is_aligned=page.knows_perspective)
    hide_neighbours(image, page, pages)
    return _encode(reading, image)


def _read(searched: _SearchedPage, page: FoundPage, *, is_aligned: bool) -> tuple[PageReading, Image.Image]:
    """Straighten a page and read its bubbles. Unless it `is_aligned` for certain, they all need review."""
    original = searched.decoded.image
    is_bilevel = searched.decoded.is_bilevel
    image = _straighten(original, page)
    grey = image if searched.grey is original else _straighten(searched.grey, page)
    contrast = max(measure_contrast(code, searched.grey) for code in page.codes)
    groups = page.printed.bubbles
    bubbles = read_bubbles(grey, groups, PIXELS_PER_UNIT, is_bilevel=is_bilevel, contrast=contrast)
    if not is_aligned:
        bubbles = tuple(BubbleReading(bubble.marked, needs_review=True) for bubble in bubbles)
    return PageReading(
        page.codes[0].page, is_straightened=True, is_bilevel=is_bilevel, bubbles=bubbles
    ), image


def _fills_scan(page: FoundPage, scan: Image.Image) -> bool:
    """Return whether the page's corners are near the scan's, as they are from a scanner."""
    frame = box_outline(Box(0, 0, scan.width, scan.height))
    distances = np.linalg.norm(page.outline()[:, None] - frame, axis=2)
    # A4 and Letter differ by 6% in height.
    return bool(distances.min(axis=1).max() < 0.08 * max(scan.size))


def _turn_upright(image: Image.Image, code: FoundCode) -> Image.Image:
    x, y = code.outline[0] - code.outline[3]
    return image.rotate(90 * round(math.degrees(math.atan2(x, -y)) / 90), expand=True)


def _straighten(image: Image.Image, page: FoundPage, background: int | str = "white") -> Image.Image:
    size = (round(page.printed.width * PIXELS_PER_UNIT), round(page.printed.height * PIXELS_PER_UNIT))
    outline = page.outline()
    # A transform does not average pixels, so do it at about the scan's resolution, and then reduce.
    factor = 2 if np.linalg.norm(outline[2] - outline[0]) > 1.4 * math.hypot(*size) else 1
    scale = 1 / (PIXELS_PER_UNIT * factor)
    matrix = page.location.homography @ np.diag([scale, scale, 1])
    straight = image.transform(
        (size[0] * factor, size[1] * factor),
        Image.Transform.PERSPECTIVE,
        tuple(matrix.flat)[:8],
        Image.Resampling.BILINEAR if factor == 1 else Image.Resampling.NEAREST,
        fillcolor=background,
    )
    return straight.reduce(factor)
