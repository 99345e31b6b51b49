"""Encodes, shrinks and combines pages' JPEGs, in the scan subprocess. `page_images` is the app's side."""

import io
from collections.abc import Sequence
from contextlib import closing
from typing import Final

import pypdfium2
from PIL import Image

from lms_desktop.assessment.paper.layout import DEFAULT_LONG_SIDE_PT
from lms_desktop.documents.paper.scan_messages import PageImage

JPEG_QUALITY: Final = 70
THUMBNAIL_SIDE: Final = 320


def encode_jpeg(image: Image.Image) -> bytes:
    """Encode an "L" or "RGB" image without its metadata, such as where a photo was taken."""
    image.info.clear()
    output = io.BytesIO()
    image.save(output, "JPEG", quality=JPEG_QUALITY)
    return output.getvalue()


def shrink_jpeg(jpeg: bytes) -> bytes:
    """Return a thumbnail. Decoding at a reduced size is faster than shrinking the page's pixels."""
    image = _open(jpeg)
    scale = min(THUMBNAIL_SIDE / max(image.size), 1)
    image.draft(None, (max(int(image.width * scale), 1), max(int(image.height * scale), 1)))
    image.thumbnail((THUMBNAIL_SIDE, THUMBNAIL_SIDE), Image.Resampling.BILINEAR)
    return encode_jpeg(image)


def jpegs_to_pdf(pages: Sequence[PageImage]) -> bytes:
    """Embed each JPEG unchanged in a page of its own."""
    if not pages:
        raise ValueError("a PDF needs a page")
    output = io.BytesIO()
    with closing(pypdfium2.PdfDocument.new()) as document:
        for page in pages:
            _append_page(document, page)
        document.save(output)
    return output.getvalue()


def _append_page(document: pypdfium2.PdfDocument, source: PageImage) -> None:
    pixels = _open(source.jpeg).size
    scale = DEFAULT_LONG_SIDE_PT / max(pixels)
    width, height = source.size or (pixels[0] * scale, pixels[1] * scale)
    image = pypdfium2.PdfImage.new(document)
    image.load_jpeg(io.BytesIO(source.jpeg), inline=True)
    image.set_matrix(pypdfium2.PdfMatrix().scale(width, height))
    with closing(document.new_page(width, height)) as page:
        page.insert_obj(image)
        page.set_rotation(90 * (source.quarter_turns % 4))
        page.gen_content()


def _open(jpeg: bytes) -> Image.Image:
    return Image.open(io.BytesIO(jpeg), formats=["JPEG"])
