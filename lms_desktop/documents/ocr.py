"""OCR with Tesseract. Use only in the subprocesses that parse untrusted files.

There is one model per writing system (see `resources/README.md`). Confidence is about 90% for clear print and
under 60% for handwriting or upside-down text, so lines below `MIN_CONFIDENCE` are dropped.

The models are shipped without their dictionaries (findings/tesseract_model_is_a_word_list.sh). RapidOCR 3.10
with PP-OCRv6 was about as accurate, but needed 5 to 9 seconds per page and 1.5 GB of memory.
"""

import os
from collections.abc import Iterator
from itertools import groupby
from statistics import fmean
from typing import Final, NamedTuple

from PIL import Image, ImageChops, ImageOps, ImageStat

from lms_desktop.documents.text.scripts import ocr_model_name
from lms_desktop.resources import resource

OCR_DPI: Final = 300
MAX_OCR_PIXELS: Final = 8_700_000  # A4 at 300 dpi; upscaling improves accuracy on 200 dpi scans
MAX_UPSCALE: Final = 2.0  # screenshots have small text
MIN_CONFIDENCE: Final = 70.0  # percent, per line
DARK_THRESHOLD: Final = 128  # a lower median brightness means light text on a dark background
_WORD_LEVEL: Final = "5"


class _RecognisedLine(NamedTuple):
    text: str
    confidence: float
    starts_block: bool


class Tesseract:
    """Single-threaded OCR engine for consecutive pages."""

    def __init__(self, script: str) -> None:
        """Load the model for an ISO 15924 script. Raises FileNotFoundError if it is missing."""
        os.environ["OMP_THREAD_LIMIT"] = "1"  # must be set before import; more threads are no faster
        import tesserocr

        model = resource("tutor", ocr_model_name(script))
        self._engine = tesserocr.PyTessBaseAPI(str(model.parent), model.stem, psm=tesserocr.PSM.AUTO)
        self._engine.SetVariable("thresholding_method", "2")  # Sauvola handles uneven lighting
        self._is_cursive = script == "Arab"
        self._upside_down = False  # try the previous page's orientation first

    def read(self, page: Image.Image) -> str | None:
        """Return the page's text with line breaks, or None if most of it is illegible."""
        page = _dark_on_light(page)
        scale = min(MAX_UPSCALE, (MAX_OCR_PIXELS / (page.width * page.height)) ** 0.5)
        page = page.resize((round(page.width * scale), round(page.height * scale)), Image.Resampling.BICUBIC)
        for _ in range(2):
            text = self._read(page.rotate(180) if self._upside_down else page)
            if text == "" and self._is_cursive:  # the layout analysis overlooks large joined letters
                return self._read(page.reduce(2)) or ""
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
        # tesserocr's iterator garbles Arabic (findings/tesseract_hindi_and_arabic.sh).
        for line in _parse_lines(self._engine.GetTSVText(0)):
            if line.confidence >= MIN_CONFIDENCE:
                lines += [""] * line.starts_block + [line.text]
                accepted_chars += len(line.text)
            else:
                rejected_chars += len(line.text)
        return "\n".join(lines).strip() if accepted_chars >= rejected_chars else None


def _parse_lines(tsv: str) -> Iterator[_RecognisedLine]:
    """Read Tesseract's TSV: level, page, block, paragraph, line, word, a box, confidence and text."""
    words = (row.split("\t") for row in tsv.split("\n") if row.startswith(_WORD_LEVEL))
    for (_block, paragraph, line), group in groupby(words, lambda word: word[2:5]):
        *_, confidences, texts = zip(*group, strict=True)
        yield _RecognisedLine(
            " ".join(texts).strip(), fmean(map(float, confidences)), paragraph == line == "1"
        )


def _dark_on_light(page: Image.Image) -> Image.Image:
    """Return a greyscale image, inverted if what lies inside its white margins has a dark background."""
    grey = page.convert("L")
    content = ImageOps.invert(grey).getbbox()
    if ImageStat.Stat(grey.crop(content)).median[0] >= DARK_THRESHOLD:
        return grey
    # Red and blue text has hardly more luminance than a dark background, so use the brightest channel.
    red, green, blue = page.crop(content).convert("RGB").split()
    return ImageOps.autocontrast(ImageOps.invert(ImageChops.lighter(ImageChops.lighter(red, green), blue)))
