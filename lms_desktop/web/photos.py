"""What the page asks of the browser's image codecs. `resources/web/photos.js` does the work."""

from collections.abc import Sequence
from typing import Final, NamedTuple, Protocol

from lms_desktop.file_types import file_extension

MAX_PIXELS: Final = 3_200_000
"""The most pixels in a reduced photo: about 1550 by 2070, or 180 dots per inch for a sheet of A4."""
JPEG: Final = "image/jpeg"
PNG: Final = "image/png"
PDF: Final = "application/pdf"

_JPEG_EXTENSIONS: Final = ("jpg", "jpeg", "jpe")
_HEIF_EXTENSIONS: Final = ("heic", "heif")


class ReducedImage(NamedTuple):
    """An upright copy of an image, without metadata.

    Attributes:
        is_smaller: The original has more than `MAX_PIXELS`.
    """

    data: bytes
    thumbnail: bytes
    is_smaller: bool


class PhotoEditor(Protocol):
    """Shrinks, rotates and combines images in the browser, even offline. Media types are `JPEG` or `PNG`."""

    async def reduce(self, data: bytes, media_type: str, turns: int) -> ReducedImage | None:
        """Copy an image, turned clockwise by quarter `turns`. Returns None if it cannot be decoded."""

    async def combine(self, images: Sequence[tuple[bytes, str]]) -> bytes | None:
        """Return a PDF with a page for each (image, media type), or None if that fails.

        If the first item is a `PDF`, the images are appended to it.
        """


def reduced_type(name: str) -> str:
    """Return the media type of an image's copy: JPEG for cameras' formats, and otherwise lossless PNG."""
    return JPEG if file_extension(name) in (*_JPEG_EXTENSIONS, *_HEIF_EXTENSIONS) else PNG


def reduced_name(name: str) -> str:
    """Return the file name of an image's copy."""
    if file_extension(name) in (*_JPEG_EXTENSIONS, "png"):
        return name
    return name.rpartition(".")[0] + (".jpg" if reduced_type(name) == JPEG else ".png")
