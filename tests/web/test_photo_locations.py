"""Blanking the position in a photo's metadata."""

import io
import struct
from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st
from PIL import ExifTags, Image
from PIL.PngImagePlugin import PngInfo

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


def raw_profile(exif: Image.Exif) -> str:
    """Encode Exif as ImageMagick and Exiv2 do in a PNG's text."""
    data = exif.tobytes()
    return f"\nexif\n{len(data):8}\n{data.hex('\n', 36)}\n"


@pytest.mark.parametrize("is_compressed", [False, True])
@pytest.mark.parametrize("add", [PngInfo.add_text, PngInfo.add_itxt])
@pytest.mark.parametrize(
    ("keyword", "text", "is_located"),
    [
        ("Raw profile type exif", raw_profile(Image.open(io.BytesIO(PHOTO)).getexif()), True),
        ("Raw profile type exif", raw_profile(Image.Exif()), False),
        ("Raw profile type exif", "damaged", False),
        ("XML:com.adobe.xmp", '<x exif:GPSLatitude="48,51.5N"/>', True),
        ("exif:GPSLatitude", "48/1, 51/1, 30/1", True),
    ],
    ids=["exif", "exif without one", "damaged", "xmp", "property"],
)
def test_a_position_in_the_text_of_a_png_is_removed(
    add: Callable[..., None], is_compressed: bool, keyword: str, text: str, is_located: bool
) -> None:
    info = PngInfo()
    add(info, keyword, text, zip=is_compressed)
    info.add_text("Title", "Reef")

    blanked = remove_location(save_image(Image.new("RGB", (16, 12)), "PNG", pnginfo=info))

    assert (blanked is not None) == is_located
    if blanked is not None:
        Image.open(io.BytesIO(blanked)).verify()
        assert Image.open(io.BytesIO(blanked)).info == {"Title": "Reef"}


def test_the_position_of_a_drone_or_of_a_motion_photos_video_is_removed() -> None:
    assert remove_location(b'drone-dji:GpsLatitude="+48.85"') == b'drone-dji:GpsLatitude="      "'
    video = b"\xa9xyz\0\x12\x15\xc7%s/"
    assert remove_location(video % b"+48.8583-002.2945") == video % b"+00.0000-000.0000"


@given(st.integers(0, 120), st.binary(max_size=4), st.integers(0, len(PHOTO)))
def test_damaged_metadata_raises_nothing_and_keeps_the_length(position: int, noise: bytes, end: int) -> None:
    damaged = (PHOTO[:position] + noise + PHOTO[position + len(noise) :])[:end]
    assert len(remove_location(damaged) or damaged) == len(damaged)
