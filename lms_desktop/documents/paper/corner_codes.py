"""Finds the QR codes in the corners of a scanned page, and fits a mapping from the print to the scan."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

import numpy as np
import segno
import zxingcpp
from PIL import Image, ImageFilter

from lms_desktop.assessment.paper.layout import Box, PageCode, PrintedPage
from lms_desktop.documents.paper.ink import measure_ink

CORNERS: Final = 4
_FORMATS: Final = zxingcpp.BarcodeFormats(zxingcpp.BarcodeFormat.QRCode)
_MIN_CONTRAST: Final = 0.35
"""A mirrored QR code with less contrast than this is showing through from the other side of the sheet."""
_MAX_PIXELS_TO_ENLARGE: Final = 5_000_000
_MAX_ERROR: Final = 0.12
"""How far a code's corners may be from where the mapping puts them, as a share of its side."""


class FoundCode(NamedTuple):
    """A corner code in a scan.

    Attributes:
        outline: Shape (4, 2). Its corners as (x, y) in pixels, clockwise from the top left as printed.
    """

    page: PageCode
    corner: int
    outline: np.ndarray

    @property
    def side(self) -> float:
        return float(np.linalg.norm(self.outline[1] - self.outline[0]))


class PageLocation(NamedTuple):
    """Where a page is in a scan.

    Attributes:
        homography: Shape (3, 3). Maps the layout's coordinates to pixels.
        is_confirmed: Whether at least two corner codes fit the mapping closely. A mapping from fewer than
            three codes ignores perspective.
    """

    homography: np.ndarray
    is_confirmed: bool

    def project(self, points: np.ndarray) -> np.ndarray:
        """Map points of shape (n, 2) to pixels."""
        return _project(self.homography, points)

    def unproject(self, pixels: np.ndarray) -> np.ndarray:
        """Map pixels of shape (n, 2) to the layout's coordinates."""
        return _project(np.linalg.inv(self.homography), pixels)


def find_codes(grey: Image.Image) -> list[FoundCode]:
    """Return the corner codes in a greyscale image. Slower searches run only while codes are missing."""
    found = _search(grey, has_enough_codes)
    for page in dict.fromkeys(code.page for code in found):
        found += _find_fourth_code(grey, [code for code in found if code.page == page])
    return found


def has_enough_codes(codes: Sequence[FoundCode]) -> bool:
    """Return whether there are codes, and they suffice to locate every page that they belong to.

    A page needs three. Photocopies of one page have the same codes, so only one code may be missing among
    them.
    """
    for page in {code.page for code in codes}:
        corners = Counter(code.corner for code in codes if code.page == page)
        if corners.total() < CORNERS * max(corners.values()) - 1:
            return False
    return bool(codes)


def _find_fourth_code(grey: Image.Image, found: Sequence[FoundCode]) -> list[FoundCode]:
    """If `found` has exactly three corners of a page, search closely where the fourth should be."""
    if len(found) != CORNERS - 1 or len({code.corner for code in found}) != len(found):
        return []
    # Opposite corners have indices that add up to 3, and the four form roughly a parallelogram.
    centres = {code.corner: code.outline.mean(0) for code in found}
    (missing,) = set(range(CORNERS)) - set(centres)
    expected = sum(centres.values()) - 2 * centres[3 - missing]
    reach = 4 * found[0].side
    start = np.maximum(expected - reach, 0).astype(int)
    end = np.minimum(expected + reach, grey.size).astype(int)
    if (end - start).min() <= found[0].side:
        return []

    def is_wanted(code: FoundCode) -> bool:
        return code.page == found[0].page and code.corner == missing

    box = (*start.tolist(), *end.tolist())  # Pillow refuses numpy's integers
    nearby = _search(grey.crop(box), lambda codes: any(map(is_wanted, codes)))
    return [code._replace(outline=code.outline + start) for code in nearby if is_wanted(code)]


def find_mirrored_code(ink: np.ndarray) -> FoundCode | None:
    """Return a QR code that shows through from the back of the sheet, however faintly, or None.

    `ink` is a result of `measure_ink`.
    """
    darkest = max(np.percentile(ink[::4, ::4], 99.7), 0.01)  # the codes' black is 2% of a page
    image = _to_grey(ink / darkest).filter(ImageFilter.BoxBlur(1))
    return next(filter(_is_mirrored, _decode(image, zxingcpp.Binarizer.LocalAverage, 1)), None)


def locate_page(codes: Sequence[FoundCode], page: PrintedPage) -> PageLocation:
    """Fit a mapping to one to four codes of different corners of `page`."""
    printed = np.concatenate([box_outline(page.corners[code.corner]) for code in codes])
    scanned = np.concatenate([code.outline for code in codes])
    if len(codes) < CORNERS - 1:
        homography = _fit_similarity(printed, scanned, _is_mirrored(codes[0]))
    else:
        homography = _fit_homography(printed, scanned)
    errors = np.linalg.norm(_project(np.linalg.inv(homography), scanned) - printed, axis=1)
    return PageLocation(
        homography, len(codes) > 1 and bool(errors.max() < _MAX_ERROR * page.corners[0].width)
    )


def measure_contrast(code: FoundCode, grey: Image.Image) -> float:
    """Return how dark a QR code's black print is relative to the paper, from 0 (invisible) to 1."""
    pixels = np.asarray(grey.crop((*code.outline.min(0).tolist(), *code.outline.max(0).tolist())))
    dark, light = np.percentile(pixels, (10, 90))
    return float(1 - dark / max(light, 1))


def box_outline(box: Box) -> np.ndarray:
    """Return the corners, clockwise from the top left, with shape (4, 2)."""
    unit_square = np.array([(0, 0), (1, 0), (1, 1), (0, 1)], float)
    corners: np.ndarray = unit_square * (box.width, box.height) + (box.left, box.top)
    return corners


def _search(grey: Image.Image, is_enough: Callable[[Sequence[FoundCode]], bool]) -> list[FoundCode]:
    found: list[FoundCode] = []
    for image, binarizer in _attempts(grey):
        for code in _decode(image, binarizer, grey.width / image.width):
            is_known = any(_is_same(code, other) for other in found)
            if not is_known and not _shows_through(code, grey):
                found.append(code)
        if is_enough(found):
            break
    return found


def _attempts(grey: Image.Image) -> Iterator[tuple[Image.Image, zxingcpp.Binarizer]]:
    yield grey, zxingcpp.Binarizer.LocalAverage
    yield grey.filter(ImageFilter.BoxBlur(1)), zxingcpp.Binarizer.LocalAverage  # for noise and dithering
    even = _to_grey(measure_ink(grey, 81))
    yield even, zxingcpp.Binarizer.GlobalHistogram  # for shadows
    if grey.width * grey.height < _MAX_PIXELS_TO_ENLARGE:
        larger = even.resize((grey.width * 3 // 2, grey.height * 3 // 2), Image.Resampling.BILINEAR)
        yield larger.filter(ImageFilter.UnsharpMask(3, 200, 0)), zxingcpp.Binarizer.LocalAverage  # for blur


def _to_grey(ink: np.ndarray) -> Image.Image:
    return Image.fromarray((255 * (1 - ink)).clip(0, 255).astype(np.uint8))


def _decode(image: Image.Image, binarizer: zxingcpp.Binarizer, scale: float) -> Iterator[FoundCode]:
    barcodes = zxingcpp.read_barcodes(
        image, _FORMATS, try_downscale=False, try_invert=False, binarizer=binarizer
    )
    for barcode in barcodes:
        if parsed := PageCode.parse(barcode.text):
            position = barcode.position
            points = (position.top_left, position.top_right, position.bottom_right, position.bottom_left)
            outline = scale * np.array([(point.x, point.y) for point in points], float)
            yield FoundCode(*parsed, outline[[0, 3, 2, 1]] if _is_transposed(barcode) else outline)


def _is_transposed(barcode: zxingcpp.Barcode) -> bool:
    """Return whether a QR code was read mirrored, by comparing its modules with a regenerated code.

    zxing-cpp decodes a mirrored code, but swaps two of its corners without saying so
    (findings/zxing_mirrored_code_corners.sh).
    """
    seen = np.asarray(barcode.to_image(scale=1, add_quiet_zones=False)) == 0
    details: Any = barcode.extra
    original = segno.make_qr(
        barcode.text, error=details["ECLevel"], mask=details["DataMask"], boost_error=False
    )
    is_dark = np.array(original.matrix, bool)
    return seen.shape == is_dark.shape and bool((seen == is_dark.T).sum() > (seen == is_dark).sum())


def _is_same(code: FoundCode, other: FoundCode) -> bool:
    distance = np.linalg.norm(code.outline.mean(0) - other.outline.mean(0))
    return (code.page, code.corner) == (other.page, other.corner) and bool(distance < code.side)


def _is_mirrored(code: FoundCode) -> bool:
    return bool(np.linalg.det(code.outline[[1, 3]] - code.outline[0]) < 0)


def _shows_through(code: FoundCode, grey: Image.Image) -> bool:
    return _is_mirrored(code) and measure_contrast(code, grey) < _MIN_CONTRAST


def _fit_homography(source: np.ndarray, target: np.ndarray) -> np.ndarray:
    """Fit the 3×3 perspective transform from `source` points to `target` points, by least squares.

    This is the direct linear transformation (Hartley and Zisserman, 2004, section 4.1) with the last entry
    fixed at 1.
    """
    rows = []
    for (x, y), (u, v) in zip(source, target, strict=True):
        rows.append([x, y, 1, 0, 0, 0, -u * x, -u * y])
        rows.append([0, 0, 0, x, y, 1, -v * x, -v * y])
    solution = np.linalg.lstsq(np.array(rows), target.ravel())[0]
    return np.append(solution, 1).reshape(3, 3)


def _fit_similarity(source: np.ndarray, target: np.ndarray, is_mirrored: bool) -> np.ndarray:
    """Return the 3×3 matrix of the rotation, scale and translation that best map `source` to `target`.

    With points as complex numbers, this is the linear fit `target = factor * source + offset`.
    """
    sign = -1 if is_mirrored else 1
    factor, offset = np.polyfit(source @ (1, sign * 1j), target @ (1, 1j), 1)
    return np.array(
        [
            [factor.real, -sign * factor.imag, offset.real],
            [factor.imag, sign * factor.real, offset.imag],
            [0, 0, 1],
        ]
    )


def _project(homography: np.ndarray, points: np.ndarray) -> np.ndarray:
    homogeneous = np.column_stack([points, np.ones(len(points))]) @ homography.T
    projected: np.ndarray = homogeneous[:, :2] / homogeneous[:, 2:]
    return projected
