"""Reads how much of a picture a document shows, and removes the rest from the picture's file.

A crop only hides part of a picture, and Reset Picture brings it back. Office applies it to the pixels as they
are stored, whatever the picture's EXIF orientation.
"""

import io
import math
import re
from collections.abc import Collection
from typing import Any, Final, NamedTuple

from PIL import ExifTags, Image, ImageSequence, JpegImagePlugin

from lms_desktop.documents.office.elements import Element, attribute, local_name
from lms_desktop.documents.office.slide_geometry import odf_points

_FORMATS: Final = ("PNG", "JPEG", "GIF", "BMP", "TIFF", "WEBP")
_MARGIN_PX: Final = 2  # Renderers round a crop differently, and blend the pixels on its edge.
_PLAIN_RANGE: Final = 8  # of 255 levels; the noise of JPEG compression in an area of one colour
_SLIVER: Final = 0.01  # of a picture's width or height; less than a line of text on a whole page
_ASSUMED_INCHES: Final = 4  # for a picture whose size cannot be read, so that a sliver is 1 mm
_DEFAULT_DPI: Final = 96
_DECODING_ERRORS: Final = (OSError, SyntaxError, ValueError, Image.DecompressionBombError)
_ODF_LENGTH: Final = re.compile(r"-?[\d.]+[a-z]{2}")


class Region(NamedTuple):
    """The part of a picture that is shown, in fractions of its width and height from the top left."""

    left: float = 0
    top: float = 0
    right: float = 1
    bottom: float = 1

    @property
    def is_nearly_whole(self) -> bool:
        """Whether too little is cut off each edge to hold anything legible."""
        return max(self.left, self.top, 1 - self.right, 1 - self.bottom) <= _SLIVER

    def in_pixels(self, image: Image.Image, margin: int = 0) -> tuple[int, int, int, int]:
        return (
            max(math.floor(self.left * image.width) - margin, 0),
            max(math.floor(self.top * image.height) - margin, 0),
            min(math.ceil(self.right * image.width) + margin, image.width),
            min(math.ceil(self.bottom * image.height) + margin, image.height),
        )


WHOLE: Final = Region()


def shown_region(use: Element) -> Region:
    """Return what an Office Open XML element that refers to a picture shows of it."""
    if local_name(use) == "imagedata":  # VML
        return _inset(*(_vml_fraction(use.get(f"crop{side}", "0")) for side in Region._fields))
    fill = next(use.iterancestors("{*}blipFill"), None)
    if fill is None:
        return WHOLE
    left, top, right, bottom = _insets(fill.find("{*}srcRect"))
    # A shape that is filled with a picture crops it by stretching it beyond its own edges.
    before_x, before_y, after_x, after_y = _insets(fill.find("{*}stretch/{*}fillRect"))
    left, right = _clip(left, right, before_x, after_x)
    top, bottom = _clip(top, bottom, before_y, after_y)
    return _inset(left, top, right, bottom)


def shown_odf_region(clip: str, data: bytes) -> Region:
    """Return what an `fo:clip` shows of a picture. Its lengths are measured on the unscaled picture."""
    lengths = _ODF_LENGTH.findall(clip)
    if len(lengths) != len(WHOLE):
        return WHOLE
    top, right, bottom, left = (odf_points(length) / 72 for length in lengths)
    width: float = _ASSUMED_INCHES
    height: float = _ASSUMED_INCHES
    if (image := _open(data)) is not None:
        dpi_x, dpi_y = (float(dpi) or _DEFAULT_DPI for dpi in image.info.get("dpi", (0, 0)))
        width = image.width / dpi_x
        height = image.height / dpi_y
    return _inset(left / width, top / height, right / width, bottom / height)


def _insets(rectangle: Element | None) -> list[float]:
    """Strict files write "50%", and others thousandths of a percent."""
    values = (attribute(rectangle, side) or "0" for side in "ltrb")
    return [float(value[:-1]) / 100 if value.endswith("%") else float(value) / 100_000 for value in values]


def _vml_fraction(value: str) -> float:
    divisor = {"f": 65_536, "%": 100}.get(value[-1:], 1)
    return float(value.rstrip("f%") or 0) / divisor


def _clip(start: float, end: float, before: float, after: float) -> tuple[float, float]:
    """Add to a picture's two insets along one axis what overhangs its shape."""
    if before + after >= 1:
        return start, end
    scale = (1 - start - end) / (1 - before - after)
    return start + max(-before, 0) * scale, end + max(-after, 0) * scale


def _inset(left: float, top: float, right: float, bottom: float) -> Region:
    """A negative inset adds a border. Insets that cross each other mirror the picture."""
    xs = sorted(min(max(edge, 0), 1) for edge in (left, 1 - right))
    ys = sorted(min(max(edge, 0), 1) for edge in (top, 1 - bottom))
    return Region(xs[0], ys[0], xs[1], ys[1])


def hides_content(data: bytes, regions: Collection[Region]) -> bool | None:
    """Return whether a picture has more than plain colour outside the regions.

    Returns:
        None if it may have, but cannot be edited, because it is a vector drawing, is animated or is damaged.
    """
    if WHOLE in regions:
        return False
    if_unreadable = False if any(region.is_nearly_whole for region in regions) else None
    image = _open(data)
    if image is None:
        return if_unreadable
    if image.info.get("comment") == _blanking_record(regions):
        return False
    try:
        if not _is_animated(image):
            return _has_detail_outside(image, regions)
        has_detail = any(_has_detail_outside(frame, regions) for frame in ImageSequence.Iterator(image))
    except _DECODING_ERRORS:
        return if_unreadable
    return if_unreadable if has_detail else False


def _has_detail_outside(image: Image.Image, regions: Collection[Region]) -> bool:
    histogram = _with_byte_levels(image).histogram(_mask_outside(image, regions))
    for start in range(0, len(histogram), 256):
        levels = [level for level, count in enumerate(histogram[start : start + 256]) if count]
        if levels and levels[-1] - levels[0] > _PLAIN_RANGE:
            return True
    return False


def blank_outside(data: bytes, regions: Collection[Region]) -> bytes:
    """Paint over all but the regions of a picture that `hides_content`. Its size and format stay the same."""
    image = _open(data)
    assert image is not None
    left, top, _right, _bottom = min(regions).in_pixels(image)
    # A colour from the edge leaves the least trace when a renderer blends it in.
    corner = image.crop((left, top, left + 1, top + 1)).resize(image.size, Image.Resampling.NEAREST)
    image.paste(corner, mask=_mask_outside(image, regions))
    return _encode(image, image, comment=_blanking_record(regions))


def cut_to_region(data: bytes, region: Region) -> bytes:
    """Return only the shown part of a picture, or b"" if it cannot be cut out."""
    if region == WHOLE:
        return data
    image = _open(data)
    try:
        if image is None or _is_animated(image):
            return data if hides_content(data, [region]) is False else b""
        return _encode(image.crop(region.in_pixels(image)), image)
    except _DECODING_ERRORS:
        return b""


def _open(data: bytes) -> Image.Image | None:
    try:
        return Image.open(io.BytesIO(data), formats=_FORMATS)
    except OSError, ValueError, Image.DecompressionBombError:
        return None


def _is_animated(image: Image.Image) -> bool:
    """A phone's JPEG is not, although it can have a second frame, with a depth map or a preview."""
    return image.format != "MPO" and getattr(image, "is_animated", False)


def _with_byte_levels(image: Image.Image) -> Image.Image:
    if image.mode.startswith("I"):  # 16-bit greyscale, which a conversion would clip to white
        return image.convert("I").point(lambda value: value * (1 / 256)).convert("L")
    return image if image.mode in ("L", "RGB", "RGBA", "CMYK") else image.convert("RGBA")


def _mask_outside(image: Image.Image, regions: Collection[Region]) -> Image.Image:
    mask = Image.new("1", image.size, 1)
    for region in regions:
        mask.paste(0, region.in_pixels(image, _MARGIN_PX))
    return mask


def _blanking_record(regions: Collection[Region]) -> bytes:
    """Return the comment by which a blanked JPEG is recognised, since compression blurs the blank's edge."""
    return f"Blank outside {sorted(tuple(map(float, region)) for region in regions)}".encode()[:60_000]


def _encode(image: Image.Image, original: Image.Image, comment: bytes = b"") -> bytes:
    """Save a picture like its original, but without the metadata, which can include a thumbnail."""
    options: dict[str, Any] = {
        key: original.info[key] for key in ("dpi", "icc_profile") if key in original.info
    }
    if orientation := original.getexif().get(ExifTags.Base.Orientation):
        options["exif"] = Image.Exif()
        options["exif"][ExifTags.Base.Orientation] = orientation
    output = io.BytesIO()
    if isinstance(original, JpegImagePlugin.JpegImageFile):
        # With the same tables, the blocks that have not changed lose almost nothing.
        sampling = JpegImagePlugin.get_sampling(original)
        image.save(
            output, "JPEG", qtables=original.quantization, subsampling=sampling, comment=comment, **options
        )
    else:  # A copy has none of a TIFF's tags.
        image.copy().save(output, original.format, lossless=True, **options)
    return output.getvalue()
