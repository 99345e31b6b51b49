"""Decodes the pages of scanners' PDFs and of image files, in the scan subprocess.

PDF pages are rendered, not extracted: scanners split a page into layers and use JBIG2 and CCITT compression.
"""

import math
from contextlib import closing
from typing import Final, NamedTuple

import pypdfium2
from PIL import Image, UnidentifiedImageError
from pypdfium2 import raw

from lms_desktop.documents.images import FORMATS, count_image_pages, normalize_image
from lms_desktop.documents.paper.scan_messages import ScanProblem
from lms_desktop.documents.preview.image_render import open_image
from lms_desktop.documents.preview.messages import PreviewError

PAGE_PIXELS: Final = 2_200_000
"""A4 at 150 dpi."""
DETAIL_PIXELS: Final = 9_000_000
"""A4 at 300 dpi."""
_SAMPLE_PIXELS: Final = 100_000
_PAGES_PER_OPENING: Final = 25
"""PDFium keeps each stream that it has read until the document is closed."""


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
        """Render a page in about this many pixels. Phones' PDFs have arbitrary page sizes."""
        self._decoded_pages += 1
        if self._decoded_pages % _PAGES_PER_OPENING == 0:
            self._document.close()
            self._document = pypdfium2.PdfDocument(self._data)
        with closing(self._document[index]) as page:
            sizes = [image.get_px_size() for image in page.get_objects([raw.FPDF_PAGEOBJ_IMAGE])]
            source_pixels = max((width * height for width, height in sizes), default=0)
            area = page.get_width() * page.get_height()
            sample = page.render(math.sqrt(_SAMPLE_PIXELS / area), no_smoothimage=True).to_pil()
            image = page.render(math.sqrt(pixels / area), grayscale=not _has_colour(sample)).to_pil()
            return DecodedPage(image, _is_bilevel(sample), source_pixels > 1.5 * pixels)


class ImageScan:
    """A photo or a multi-page TIFF. Its methods raise Pillow's errors for a damaged file or page."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self.page_count = count_image_pages(open_image(data, FORMATS))

    def decode(self, index: int, pixels: int) -> DecodedPage:
        """Decode a page, upright according to its EXIF data, in at most this many pixels."""
        source = open_image(self._data, FORMATS)
        source.seek(index)
        is_reduced = source.width * source.height > 1.5 * pixels
        full = normalize_image(source, DETAIL_PIXELS)
        sample = shrink_to(full, _SAMPLE_PIXELS, Image.Resampling.NEAREST)
        image = full if _has_colour(sample) else full.convert("L")
        return DecodedPage(shrink_to(image, pixels), source.mode == "1" or _is_bilevel(sample), is_reduced)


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


def _has_colour(sample: Image.Image) -> bool:
    red, green, blue = (band.tobytes() for band in sample.split()[:3])
    return not red == green == blue


def _is_bilevel(sample: Image.Image) -> bool:
    """Return whether pixels that were sampled without smoothing lack the greys at the edges of print."""
    histogram = sample.convert("L").histogram()
    black = sum(histogram[:48])
    grey = sum(histogram[48:208])
    return grey < 0.1 * black
