"""Photos as cameras write them, and a stand-in for the browser's codecs."""

import io
import random
from collections.abc import Mapping, Sequence
from itertools import groupby

from PIL import ExifTags, Image, ImageOps

from lms_desktop.web.photos import JPEG, MAX_PIXELS, ReducedImage

SIDEWAYS = 6
"""The Exif orientation of a phone that is held upright: the stored image must be turned clockwise."""


def camera_photo(colour: str, size: tuple[int, int] = (4000, 3000)) -> bytes:
    """Return a grainy JPEG with a location. Shown upright, it is a portrait with a black top left corner."""
    grain = Image.frombytes("L", size, random.Random(colour).randbytes(size[0] * size[1])).convert("RGB")
    image = Image.blend(Image.new("RGB", size, colour), grain, 0.06)
    image.paste("black", (0, size[1] * 3 // 4, size[0] // 4, size[1]))
    exif = Image.Exif()
    exif[ExifTags.Base.Orientation] = SIDEWAYS
    exif.get_ifd(ExifTags.IFD.GPSInfo)[ExifTags.GPS.GPSLatitude] = (48.0, 51.0, 30.0)
    return save_image(image, "JPEG", exif=exif, quality=90)


def has_position(photo: bytes) -> bool:
    return bool(Image.open(io.BytesIO(photo)).getexif().get_ifd(ExifTags.IFD.GPSInfo))


def save_image(image: Image.Image, file_format: str, **options: object) -> bytes:
    output = io.BytesIO()
    image.save(output, file_format, **options)
    return output.getvalue()


class PillowEditor:
    """A `PhotoEditor` for the tests that run the page's Python natively."""

    async def reduce(self, data: bytes, media_type: str, turns: int) -> ReducedImage | None:
        try:
            image = ImageOps.exif_transpose(Image.open(io.BytesIO(data))).convert("RGB")
        except OSError:
            return None
        is_smaller = image.width * image.height > MAX_PIXELS
        image = image.reduce(2 if is_smaller else 1).rotate(-90 * turns, expand=True)
        file_format = "JPEG" if media_type == JPEG else "PNG"
        return ReducedImage(
            save_image(image, file_format), save_image(image.reduce(8), file_format), is_smaller
        )

    async def combine(self, images: Sequence[tuple[bytes, str]]) -> bytes | None:
        first, *others = (Image.open(io.BytesIO(data)) for data, _media_type in images)
        return save_image(first, "PDF", save_all=True, append_images=others)


def plain_photo(colour: str) -> bytes:
    """Return a JPEG of 1200 by 1600 pixels in one colour."""
    Image.new("RGB", (1200, 1600), colour).save(output := io.BytesIO(), "JPEG")
    return output.getvalue()


def count_bars(screenshot: bytes, box: Mapping[str, float]) -> int:
    """Count the dark lines that cross the middle of a DOMRect, from its top to its bottom."""
    image = Image.open(io.BytesIO(screenshot)).convert("L")
    middle = round(box["x"] + box["width"] / 2)
    column = image.crop((middle, round(box["y"]) - 2, middle + 1, round(box["y"] + box["height"]) + 2))
    return sum(is_dark for is_dark, _run in groupby(level < 200 for level in column.tobytes()))
