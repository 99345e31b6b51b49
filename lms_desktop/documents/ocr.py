"""OCR with Tesseract. Use only in the subprocesses that parse untrusted files.

The model covers Latin-script languages (see `resources/README.md`). Confidence is about 90% for clear print
and under 60% for handwriting or upside-down text, so lines below `MIN_CONFIDENCE` are dropped.
"""

import os
from typing import Final

from PIL import Image, ImageChops, ImageOps, ImageStat

from lms_desktop.resources import resource

OCR_DPI: Final = 300
MAX_OCR_PIXELS: Final = 8_700_000  # A4 at 300 dpi; upscaling improves accuracy on 200 dpi scans
MAX_UPSCALE: Final = 2.0  # screenshots have small text
MIN_CONFIDENCE: Final = 70.0  # percent, per line
DARK_THRESHOLD: Final = 128  # a lower median brightness means light text on a dark background


class Tesseract:
    """Single-threaded OCR engine for consecutive pages."""

    def __init__(self) -> None:
        os.environ["OMP_THREAD_LIMIT"] = "1"  # must be set before import; more threads are no faster
        import tesserocr

        model = resource("tutor", "latin.traineddata")
        self._line = tesserocr.RIL.TEXTLINE
        self._block = tesserocr.RIL.BLOCK
        self._engine = tesserocr.PyTessBaseAPI(str(model.parent), model.stem, psm=tesserocr.PSM.AUTO)
        self._engine.SetVariable("thresholding_method", "2")  # Sauvola handles uneven lighting
        self._upside_down = False  # try the previous page's orientation first

    def read(self, page: Image.Image) -> str | None:
        """Return the page's text with line breaks, or None if most of it is illegible."""
        page = _dark_on_light(page)
        scale = min(MAX_UPSCALE, (MAX_OCR_PIXELS / (page.width * page.height)) ** 0.5)
        page = page.resize((round(page.width * scale), round(page.height * scale)), Image.Resampling.BICUBIC)
        for _ in range(2):
            text = self._read(page.rotate(180) if self._upside_down else page)
            if text is not None:
                return text
            self._upside_down = not self._upside_down  # Tesseract detects 90-degree rotations itself
        return None

    def _read(self, page: Image.Image) -> str | None:
        self._engine.SetImage(page)
        self._engine.SetSourceResolution(OCR_DPI)
        self._engine.Recognize()
        lines = []
        accepted_chars = 0
        rejected_chars = 0
        iterator = self._engine.GetIterator()
        while iterator is not None and not iterator.Empty(self._line):
            line = iterator.GetUTF8Text(self._line).strip()
            if iterator.Confidence(self._line) >= MIN_CONFIDENCE:
                lines += [""] * iterator.IsAtBeginningOf(self._block) + [line]
                accepted_chars += len(line)
            else:
                rejected_chars += len(line)
            if not iterator.Next(self._line):
                break
        return "\n".join(lines).strip() if accepted_chars >= rejected_chars else None


def _dark_on_light(page: Image.Image) -> Image.Image:
    """Return a greyscale image, inverted if what lies inside its white margins has a dark background."""
    grey = page.convert("L")
    content = ImageOps.invert(grey).getbbox()
    if ImageStat.Stat(grey.crop(content)).median[0] >= DARK_THRESHOLD:
        return grey
    # Red and blue text has hardly more luminance than a dark background, so use the brightest channel.
    red, green, blue = page.crop(content).convert("RGB").split()
    return ImageOps.autocontrast(ImageOps.invert(ImageChops.lighter(ImageChops.lighter(red, green), blue)))
