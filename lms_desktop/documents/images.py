"""Image normalisation with Pillow. Use only in the subprocesses that parse untrusted files."""

from typing import Final

import pi_heif
from PIL import Image, ImageOps

FORMATS: Final = ("PNG", "JPEG", "GIF", "BMP", "TIFF", "WEBP", "AVIF", "HEIF", "ICO", "PPM")
MAX_SOURCE_PIXELS: Final = 200_000_000

pi_heif.register_heif_opener()
Image.MAX_IMAGE_PIXELS = MAX_SOURCE_PIXELS // 2  # Pillow raises at twice this value


def count_image_pages(image: Image.Image) -> int:
    """Return the page count of a TIFF, or 1 for other formats, including animations."""
    return getattr(image, "n_frames", 1) if image.format == "TIFF" else 1


def normalize_image(image: Image.Image, max_pixels: int) -> Image.Image:
    """Return an RGB image with EXIF rotation applied, flattened on white and shrunk to `max_pixels`."""
    if image.mode.startswith("I"):  # 16-bit greyscale
        image = image.point(lambda value: value * (1 / 256)).convert("L")
    elif image.mode in ("1", "P", "PA"):  # these modes cannot be interpolated
        image = image.convert("L" if image.mode == "1" else "RGBA")
    scale = (max_pixels / (image.width * image.height)) ** 0.5
    if scale < 1:
        size = (max(int(image.width * scale), 1), max(int(image.height * scale), 1))
        image.thumbnail(size, reducing_gap=1.0)  # lets JPEG decode at reduced size
    ImageOps.exif_transpose(image, in_place=True)
    if "A" not in image.getbands():
        return image.convert("RGB")
    rgba = image.convert("RGBA")
    background = Image.new("RGB", rgba.size, "white")
    background.paste(rgba, mask=rgba.getchannel("A"))
    return background
