"""Simulates scanned pages: greyscale, 200 dpi, slightly skewed, blurred and noisy."""

import textwrap
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from PIL import Image, ImageDraw, ImageFilter, ImageFont

from lms_desktop.resources import resource

A4 = (1654, 2339)


def worksheet() -> str:
    """Return the text of a sample worksheet."""
    return (Path(__file__).parent / "worksheet.txt").read_text("utf-8")


def render_page(text: str, font: str = "DejaVuSans.ttf") -> Image.Image:
    """Return a simulated scan of the text in 10-point type."""
    sheet = Image.new("L", A4, "white")
    lines = (part for line in text.splitlines() for part in textwrap.wrap(line, 84) or [""])
    typeface = ImageFont.truetype(resource("fonts", font), 28)
    ImageDraw.Draw(sheet).multiline_text((160, 160), "\n".join(lines), "black", typeface, spacing=10)
    sheet = sheet.rotate(0.4, Image.Resampling.BICUBIC, fillcolor="white")
    pixels = np.asarray(sheet.filter(ImageFilter.GaussianBlur(0.6)), float) * 0.88 + 12
    pixels += np.random.default_rng(1).normal(0, 8, pixels.shape)
    return Image.fromarray(pixels.clip(0, 255).astype(np.uint8))


def write_pdf(path: Path, pages: Sequence[Image.Image]) -> Path:
    """Write a PDF with one image per page."""
    pages[0].save(path, "PDF", resolution=200, save_all=True, append_images=pages[1:])
    return path
