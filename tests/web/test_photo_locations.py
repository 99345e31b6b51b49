"""Blanking the position in a photo's metadata."""

import io
import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st
from PIL import ExifTags, Image

from lms_desktop.web.photo_locations import remove_location
from tests.web.photos import SIDEWAYS, camera_photo, has_position, save_image

PHOTO = camera_photo("red", (16, 12))


@pytest.mark.parametrize("order", ["<", ">"])
@pytest.mark.parametrize("file_format", ["JPEG", "WEBP", "AVIF"])
def test_only_the_position_is_removed(file_format: str, order: str) -> None:
    exif = Image.Exif()
    exif.endian = order
    exif[ExifTags.Base.Orientation] = SIDEWAYS
    exif.get_ifd(ExifTags.IFD.GPSInfo)[ExifTags.GPS.GPSLatitude] = (48.0, 51.0, 30.0)
    photo = save_image(Image.new("RGB", (16, 12), "red"), file_format, exif=exif.tobytes())
    assert has_position(photo)

    blanked = remove_location(photo)

    assert blanked is not None
    assert not has_position(blanked)
    assert not any(struct.pack(f"{each}4I", 48, 1, 51, 1) in blanked for each in "<>")
    before, after = (Image.open(io.BytesIO(data)) for data in (photo, blanked))
    assert after.getexif()[ExifTags.Base.Orientation] == SIDEWAYS
    assert after.tobytes() == before.tobytes()
    assert remove_location(blanked) is None


def test_a_position_is_found_in_xmp_and_in_a_png() -> None:
    xmp = b'<x exif:GPSLatitude="48,51.5N"><exif:GPSLongitude>2,21.1E</exif:GPSLongitude></x>'
    assert remove_location(xmp) == xmp.replace(b"48,51.5N", b" " * 8).replace(b"2,21.1E", b" " * 7)
    image = Image.open(io.BytesIO(PHOTO))
    assert remove_location(save_image(image, "PNG", exif=image.getexif()))
    assert remove_location(save_image(Image.new("RGB", (16, 12)), "PNG")) is None


@given(st.integers(0, 120), st.binary(max_size=4), st.integers(0, len(PHOTO)))
def test_damaged_metadata_raises_nothing_and_keeps_the_length(position: int, noise: bytes, end: int) -> None:
    damaged = (PHOTO[:position] + noise + PHOTO[position + len(noise) :])[:end]
    assert len(remove_location(damaged) or damaged) == len(damaged)
