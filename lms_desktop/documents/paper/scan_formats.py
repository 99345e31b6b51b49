"""Decodes the pages of scanners' PDFs and of image files, in the scan subprocess.

A PDF page is rendered unless it is one JPEG, because scanners can split a page into layers.
"""

import math
from contextlib import closing
from typing import Final, NamedTuple

import numpy as np
import pypdfium2
from PIL import Image, UnidentifiedImageError
from pypdfium2 import raw

from lms_desktop.documents.images import FORMATS, count_image_pages, normalize_image
from lms_desktop.documents.paper.scan_messages import ScanProblem
from lms_desktop.documents.preview.image_render import open_image
from lms_desktop.documents.preview.messages import PreviewError

PAGE_PIXELS: Final = 2_200_000
"""The number of pixels at which a page is normally decoded: A4 at 150 dpi."""
DETAIL_PIXELS: Final = 9_000_000
"""The number of pixels for a second attempt at a page that needs more detail: A4 at 300 dpi."""
_MAX_DECODED_PIXELS: Final = 17_000_000
_SAMPLE_PIXELS: Final = 100_000
_BILEVEL_FILTERS: Final = frozenset({"CCITTFaxDecode", "JBIG2Decode"})
_PAGES_PER_OPENING: Final = 25
"""A PDF is reopened after this many pages, because PDFium keeps what it has read in memory until then."""


class DecodedPage(NamedTuple):
    """A page's pixels.

    Attributes:
        image: In mode "L" or "RGB".
        is_bilevel: The scan is black and white, even if `image` has greys from resampling.
        is_reduced: The file has much more detail than `image`.
    """

    image: Image.Image
    is_bilevel: bool
    is_reduced: bool


class PdfScan:
    """A PDF. Its methods raise `PdfiumError` for a damaged document or page."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._document = pypdfium2.PdfDocument(data)
        self._decoded_pages = 0
        self.page_count = len(self._document)

    def decode(self, index: int, pixels: int) -> DecodedPage:
        """Decode a page in at most a few times this many pixels, whatever its size in points."""
        self._decoded_pages += 1
        if self._decoded_pages % _PAGES_PER_OPENING == 0:
            self._document.close()
            self._document = pypdfium2.PdfDocument(self._data)
        with closing(self._document[index]) as page:
            image = _sole_jpeg(page)
            return self._render(page, pixels) if image is None else _reduce(image, pixels)

    def _render(self, page: pypdfium2.PdfPage, pixels: int) -> DecodedPage:
        parts = list(page.get_objects([raw.FPDF_PAGEOBJ_IMAGE]))
        area = page.get_width() * page.get_height()
        sample = page.render(math.sqrt(_SAMPLE_PIXELS / area), no_smoothimage=True).to_pil()
        if sample.convert("L").getextrema() == (255, 255):
            self._require_intact(parts)
        image = page.render(math.sqrt(pixels / area), grayscale=not _has_colour(sample)).to_pil()
        filters = {name for part in parts for name in part.get_filters(skip_simple=True)}
        is_bilevel = (bool(filters) and filters <= _BILEVEL_FILTERS) or _is_bilevel(sample)
        source_pixels = max((math.prod(part.get_px_size()) for part in parts), default=0)
        return DecodedPage(image, is_bilevel, source_pixels > 1.5 * pixels)

    def _require_intact(self, parts: list[pypdfium2.PdfImage]) -> None:
        """Raise `PdfiumError` if a page rendered white only because its images are damaged or missing.

        PDFium silently leaves such images out, and the page must not be mistaken for a blank one.
        """
        for part in parts:
            part.get_bitmap()
        if not parts and not raw.FPDF_DocumentHasValidCrossReferenceTable(self._document):
            raise pypdfium2.PdfiumError("An empty page of a damaged file")


class ImageScan:
    """A photo or a multi-page TIFF. Its methods raise Pillow's errors for a damaged file or page."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self.page_count = count_image_pages(open_image(data, FORMATS))

    def decode(self, index: int, pixels: int) -> DecodedPage:
        """Decode a page, upright according to its EXIF data, in at most a few times this many pixels."""
        source = open_image(self._data, FORMATS)
        source.seek(index)
        decoded = _reduce(normalize_image(_with_square_pixels(source), _MAX_DECODED_PIXELS), pixels)
        return decoded._replace(is_bilevel=decoded.is_bilevel or source.mode == "1")


def open_scan(data: bytes) -> PdfScan | ImageScan | ScanProblem:
    """Open a file according to its content, or return why that is impossible."""
    try:
        scan = PdfScan(data) if b"%PDF-" in data[:1024] else ImageScan(data)
    except pypdfium2.PdfiumError as error:
        return "password" if error.err_code in (raw.FPDF_ERR_PASSWORD, raw.FPDF_ERR_SECURITY) else "damaged"
    except UnidentifiedImageError:
        return "unsupported"
    except PreviewError:
        return "large"
    except Exception:  # a damaged file can make a decoder raise anything
        return "damaged"
    return scan if scan.page_count else "damaged"


def shrink_to(
    image: Image.Image, pixels: int, resampling: Image.Resampling = Image.Resampling.HAMMING
) -> Image.Image:
    """Return the image in at most about this many pixels."""
    scale = math.sqrt(pixels / (image.width * image.height))
    if scale > 0.95:
        return image
    return image.resize((math.ceil(image.width * scale), math.ceil(image.height * scale)), resampling)


def _sole_jpeg(page: pypdfium2.PdfPage) -> Image.Image | None:
    """Return the page's image if the page is just one full-size JPEG, and otherwise None.

    Decoding that image directly is four times faster than rendering the page.
    """
    if raw.FPDFPage_CountObjects(page) != 1 or raw.FPDFPage_GetAnnotCount(page):
        return None
    part = next(page.get_objects())
    if not isinstance(part, pypdfium2.PdfImage) or part.get_filters(skip_simple=True) != ["DCTDecode"]:
        return None
    left, bottom, right, top = page.get_bbox()
    if not np.allclose(part.get_matrix().get(), (right - left, 0, 0, top - bottom, left, bottom), atol=1):
        return None
    width, height = part.get_px_size()
    if not math.isclose(width / (right - left), height / (top - bottom), rel_tol=0.02):
        return None  # its pixels are not square
    try:
        image: Image.Image = part.get_bitmap().to_pil()
    except pypdfium2.PdfiumError:
        # SANE's scanimage labels a greyscale JPEG as RGB, which PDFium refuses to decode
        # (findings/pdfium_grey_scan_is_blank.sh).
        image = open_image(bytes(part.get_data(decode_simple=True)), ("JPEG",))
    return image.convert("L" if image.mode == "L" else "RGB").rotate(-page.get_rotation(), expand=True)


def _with_square_pixels(image: Image.Image) -> Image.Image:
    """Stretch a fax image vertically so that its pixels are square. Other images are unchanged.

    The standard fax resolution is 204 by 98 dpi (ITU-T T.4).
    """
    across, down = image.info.get("dpi", (1, 1))
    if not 1.5 * down < across < 3 * down:
        return image
    return image.resize((image.width, round(image.height * across / down)), Image.Resampling.NEAREST)


def _reduce(image: Image.Image, pixels: int) -> DecodedPage:
    """Shrink by a whole factor, which is fast, to not much less than this many pixels."""
    sample = shrink_to(image, _SAMPLE_PIXELS, Image.Resampling.NEAREST)
    factor = max(int(math.sqrt(image.width * image.height / pixels) + 0.1), 1)
    reduced = image.reduce(factor).convert("RGB" if _has_colour(sample) else "L")
    return DecodedPage(reduced, _is_bilevel(sample), is_reduced=factor > 1)


def _has_colour(sample: Image.Image) -> bool:
    return len({band.tobytes() for band in sample.split()}) > 1


def _is_bilevel(sample: Image.Image) -> bool:
    """Return whether a scan is pure black and white, judging by the lack of grey at the edges of print.

    `sample` must have been resized without smoothing, which would add greys.
    """
    levels = np.asarray(sample.convert("L"))
    is_black = levels < 48
    is_grey = ~is_black & (levels < 208)
    edges = np.count_nonzero(is_black[1:] != is_black[:-1])  # unlike an area, this ignores a dark table
    return bool(np.count_nonzero(is_grey) < 0.1 * edges)
