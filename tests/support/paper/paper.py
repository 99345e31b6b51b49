"""Simulated students, scanners and phones, for tests on paper. The same seeds give the same pixels.

    pages = write_copies(printed.copies, printed.layout, seed, choose=lambda code, group: [0])
    rng = random.Random(seed)
    pdf = scanner_pdf([scan(page.image, rng) for page in pages])
    photo = image_file(photograph(pages[0].image, rng))

Images are in mode "L" unless stated. Writing and scanning a page takes about 0.15 s of CPU time.
"""

import asyncio
import io
import math
import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from enum import Enum, auto
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np
import pypdfium2
from PIL import Image, ImageChops, ImageDraw, ImageFilter, ImageOps

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.paper.layout import Box, BubbleGroup, PageCode, PrintedPage, PrintLayout
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.documents.paper.printing import CopyToPrint, PrintedTest, PrintOptions, print_quiz
from tests.support.quizzes.quiz_items import answers

Stroke = list[tuple[float, float]]
"""Points in radii from a bubble's centre."""
Chooser = Callable[[PageCode, BubbleGroup], Iterable[int]]
"""Returns the printed positions to mark."""

_OVERSAMPLING = 3
_PATCH_RADII = 2.5


class Mark(Enum):
    FILLED = auto()
    CROSS = auto()
    TICK = auto()
    LIGHT = auto()
    PARTIAL = auto()
    CIRCLED = auto()
    ERASED = auto()
    CROSSED_OUT = auto()
    CROSSED_INSIDE = auto()


HABITS = (Mark.FILLED, Mark.FILLED, Mark.FILLED, Mark.CROSS, Mark.TICK)
UNCLEAR_CHOICES = (Mark.LIGHT, Mark.PARTIAL, Mark.CIRCLED)
CANCELLED = (Mark.ERASED, Mark.CROSSED_OUT)


class WrittenPage(NamedTuple):
    """A page after the test.

    Attributes:
        intended: The positions that the student meant, for each of `PrintedPage.bubbles`.
        unclear: For each of those, the unclear mark that it has, if any.
    """

    code: PageCode
    image: Image.Image
    intended: tuple[tuple[int, ...], ...]
    unclear: tuple[Mark | None, ...]


class Pen:
    """One student's pen or pencil, and their way of marking a bubble."""

    def __init__(self, rng: random.Random, habit: Mark | None = None) -> None:
        self._rng = rng
        self.habit = habit or rng.choice(HABITS)
        self._darkness = rng.uniform(0.6, 0.92)
        self._width = rng.uniform(0.17, 0.26)  # in radii: 0.4 to 0.6 mm

    def mark(
        self,
        image: Image.Image,
        page: PrintedPage,
        group: BubbleGroup,
        position: int,
        mark: Mark | None = None,
    ) -> None:
        """Draw on one bubble of `image`, which shows exactly `page`."""
        mark = mark or self.habit
        scale = image.width / page.width
        x, y = group.centres[position]
        place = (x * scale, y * scale, group.radius * scale)
        darkness = self._darkness * self._rng.uniform(0.88, 1.05)
        if mark is Mark.LIGHT:
            self._draw(image, place, self._strokes(self.habit), self._rng.uniform(0.2, 0.4))
        elif mark is Mark.ERASED:
            self._draw(image, place, self._strokes(self.habit), self._rng.uniform(0.06, 0.25), smudge=0.12)
        elif mark is Mark.CROSSED_OUT:
            strokes = self._strokes(Mark.FILLED) + self._cross(self._rng.uniform(1.1, 1.6))
            self._draw(image, place, strokes, darkness)
        elif mark is Mark.CROSSED_INSIDE:
            self._draw(image, place, self._strokes(Mark.FILLED), 0.8 * darkness)
            self._draw(image, place, self._cross(0.68), 0.9)
        else:
            self._draw(image, place, self._strokes(mark), darkness)

    def scribble(
        self, image: Image.Image, page: PrintedPage, box: Box, darkness: float | None = None
    ) -> None:
        """Write a line of loops in `box`."""
        scale = image.width / page.width
        left = (box.left + 0.15 * box.width) * scale
        middle = (box.top + min(box.height / 2, 250)) * scale
        points = []
        for step in range(int(box.width * self._rng.uniform(0.3, 0.7) / 8)):
            height = 40 * scale * self._rng.uniform(0.6, 1.2)
            x = left + (8 * step + 25 * math.cos(step * 0.8)) * scale
            points.append((x, middle + height * math.sin(step * 0.8)))
        level = round(255 * (1 - (darkness or self._darkness)))
        ImageDraw.Draw(image).line(points, level, max(round(11 * scale), 1))

    def _strokes(self, mark: Mark) -> list[Stroke]:
        size = self._rng.uniform(0.85, 1.12)
        if mark is Mark.CROSS:
            return self._cross(0.8 * size)
        if mark is Mark.TICK:
            return [self._shake([(-0.6, -0.05), (-0.15, 0.5), (0.9 * size, -0.95 * size)], 0.1)]
        if mark is Mark.CIRCLED:
            radius = self._rng.uniform(1.25, 1.75)
            circle = [(radius * math.cos(step / 4), radius * math.sin(step / 4)) for step in range(27)]
            return [self._shake(circle, 0.04)]
        rows = np.arange(-0.92, 0.93, self._width * self._rng.uniform(0.55, 0.95))
        if mark is Mark.PARTIAL:
            rows = rows[: int(len(rows) * self._rng.uniform(0.3, 0.65))]
        zigzag = [(size * math.sqrt(1 - y * y) * (-1) ** row, size * y) for row, y in enumerate(rows)]
        angle = self._rng.uniform(0, math.tau)
        cos, sin = math.cos(angle), math.sin(angle)
        return [self._shake([(x * cos - y * sin, x * sin + y * cos) for x, y in zigzag], 0.04)]

    def _cross(self, size: float) -> list[Stroke]:
        return [self._shake([(-size, size * sign), (size, -size * sign)], 0.1) for sign in (1, -1)]

    def _shake(self, stroke: Stroke, amount: float) -> Stroke:
        return [(self._rng.gauss(x, amount), self._rng.gauss(y, amount)) for x, y in stroke]

    def _draw(
        self,
        image: Image.Image,
        place: tuple[float, float, float],
        strokes: list[Stroke],
        darkness: float,
        smudge: float = 0,
    ) -> None:
        x, y, radius = place
        half = round(_PATCH_RADII * radius)
        unit = radius * _OVERSAMPLING
        layer = Image.new("L", (2 * half * _OVERSAMPLING,) * 2)
        centre_x = self._rng.gauss(layer.width / 2, 0.06 * unit)
        centre_y = self._rng.gauss(layer.height / 2, 0.06 * unit)
        for stroke in strokes:
            points = [(centre_x + dx * unit, centre_y + dy * unit) for dx, dy in stroke]
            ImageDraw.Draw(layer).line(points, 255, round(self._width * unit))
        cover = (
            np.asarray(layer.reduce(_OVERSAMPLING).filter(ImageFilter.GaussianBlur(smudge * radius))) / 255
        )
        grain = _generator(self._rng).uniform(0.8, 1.1, cover.shape)
        area = (round(x) - half, round(y) - half, round(x) + half, round(y) + half)
        image.paste(_to_image(np.asarray(image.crop(area)) * (1 - cover * grain * darkness)), area)


def print_bubble_test(questions: int, copies: int = 1, **settings: Any) -> PrintedTest:
    """Print questions with four options. Every fifth allows several, and every fourth is a column.

    `settings` are fields of `PrintOptions`.
    """
    bank = {}
    for number in range(questions):
        padding = " is the name of this one" * 2 if number % 4 == 3 else ""
        options = {
            f"{name}{padding}": 100 * (name == "Mars") for name in ("Venus", "Earth", "Mars", "Saturn")
        }
        kind = MultipleChoice if number % 5 == 4 else SingleChoice
        bank[number] = QuizItem("Which planet is red?", kind(answers(**options)), 100)
    key = build_quiz(QuizPlan(tuple(map(FixedQuestion, bank)), QuizSettings()), bank, b"secret")
    names = [CopyToPrint(f"Student {number}", number.to_bytes(2)) for number in range(copies)]
    return asyncio.run(print_quiz("Planets", PrintOptions(**settings), names, key))


def render_pages(pdf: bytes, dpi: int = 150) -> Iterator[Image.Image]:
    """Yield the pages as a printer would put them on paper."""
    with closing(pypdfium2.PdfDocument(pdf)) as document:
        for page in document:
            yield page.render(dpi / 72, grayscale=True).to_pil().copy()


def _cut_sheets(pdf: bytes, layout: PrintLayout, dpi: int) -> Iterator[Image.Image]:
    """Yield the layout's pages, cutting apart those that were printed on one page."""
    first = layout.copies[0].pages[0]
    for image in render_pages(pdf, dpi):
        yield from cut_up(
            image, round(image.width * image.height * (720 / dpi) ** 2 / first.width / first.height)
        )


def cut_up(image: Image.Image, count: int) -> list[Image.Image]:
    """Cut a page into one, two or four sheets."""
    rows = np.array_split(np.asarray(image), min(count, 2))
    return [
        Image.fromarray(part).copy() for row in rows for part in np.array_split(row, max(count // 2, 1), 1)
    ]


def side_by_side(images: Sequence[Image.Image], columns: int = 2) -> Image.Image:
    """Lay sheets of one size on a scanner's glass, row by row."""
    width, height = images[0].size
    glass = Image.new("L", (columns * width, math.ceil(len(images) / columns) * height), 255)
    for index, image in enumerate(images):
        glass.paste(image, (index % columns * width, index // columns * height))
    return glass


def write_copies(
    pdf: bytes,
    layout: PrintLayout,
    seed: int,
    *,
    choose: Chooser | None = None,
    unclear: float = 0,
    habit: Mark | None = None,
    dpi: int = 150,
) -> list[WrittenPage]:
    """Mark the bubbles and scribble in the written areas of every copy, each with its own pen.

    Args:
        choose: By default, choices are random, and one question in 20 is left empty.
        unclear: The share of answered questions that get an unclear or a cancelled mark.
        habit: How everyone marks. By default, most students fill bubbles and the others cross or tick them.
    """
    rng = random.Random(seed)
    images = _cut_sheets(pdf, layout, dpi)
    written = []
    for number, copy in enumerate(layout.copies, 1):
        pen = Pen(rng, habit)
        for page_number, page in enumerate(copy.pages, 1):
            code = PageCode(layout.run, number, page_number)
            image = next(images)
            intended = tuple(
                tuple(sorted(choose(code, group) if choose else _random_choice(group, rng)))
                for group in page.bubbles
            )
            marks = tuple(
                _answer(image, page, group, chosen, pen, rng, is_unclear=rng.random() < unclear)
                for group, chosen in zip(page.bubbles, intended, strict=True)
            )
            for area in page.written:
                pen.scribble(image, page, area.crop)
            written.append(WrittenPage(code, image, intended, marks))
    return written


def _random_choice(group: BubbleGroup, rng: random.Random) -> list[int]:
    if rng.random() < 0.05:
        return []
    count = len(group.centres)
    return rng.sample(range(count), 1 if group.is_single else rng.randint(1, max(count - 1, 1)))


def _answer(
    image: Image.Image,
    page: PrintedPage,
    group: BubbleGroup,
    chosen: tuple[int, ...],
    pen: Pen,
    rng: random.Random,
    *,
    is_unclear: bool,
) -> Mark | None:
    marks: dict[int, Mark | None] = dict.fromkeys(chosen)
    unclear = None
    if chosen and is_unclear:
        others = [position for position in range(len(group.centres)) if position not in chosen]
        unclear = rng.choice(UNCLEAR_CHOICES + CANCELLED if others else UNCLEAR_CHOICES)
        marks[rng.choice(others if unclear in CANCELLED else chosen)] = unclear
    for position, mark in marks.items():
        pen.mark(image, page, group, position, mark)
    return unclear


def scan(image: Image.Image, rng: random.Random, *, skew: float = 1.5, noise: float = 3) -> Image.Image:
    """Pass a page through a sheet feeder, with a skew of up to `skew` degrees. `noise` is in grey levels."""
    slip = image.width // 125
    offset = (rng.randint(-slip, slip), rng.randint(-slip, slip))
    fed = image.rotate(rng.uniform(-skew, skew), Image.Resampling.BILINEAR, translate=offset, fillcolor=255)
    black = rng.uniform(10, 40)
    white = rng.uniform(232, 255)
    return add_noise(fed.point(lambda level: black + level * (white - black) / 255), rng, noise)


def photograph(
    image: Image.Image, rng: random.Random, *, tilt: float = 0.05, size: int = 2400
) -> Image.Image:
    """Return an "RGB" photo of a page on a table, with perspective, a shadow, blur and noise.

    Args:
        tilt: How far each corner can move, as a share of the photo's size.
        size: The photo's height in pixels.
    """
    frame = (size * 3 // 4, size)
    corners = np.array([(0, 0), (1, 0), (1, 1), (0, 1)])
    moved = 0.5 + (corners - 0.5) * (0.96 - 2 * tilt) + _generator(rng).uniform(-tilt, tilt, (4, 2))
    rows = []
    for (x, y), (u, v) in zip(moved * frame, corners * image.size, strict=True):
        rows += [[x, y, 1, 0, 0, 0, -u * x, -u * y], [0, 0, 0, x, y, 1, -v * x, -v * y]]
    mapping = np.linalg.solve(rows, (corners * image.size).ravel()).tolist()
    table = rng.randint(40, 150)
    seen = image.transform(
        frame, Image.Transform.PERSPECTIVE, mapping, Image.Resampling.BILINEAR, fillcolor=table
    )
    lit = shade(seen.point(lambda level: 25 + level * 0.8), rng)
    grey = add_noise(lit.filter(ImageFilter.GaussianBlur(rng.uniform(0.5, 1.2))), rng, 4)
    return ImageOps.colorize(grey, "black", (255, 246, 228))


def shade(image: Image.Image, rng: random.Random) -> Image.Image:
    """Cast a shadow that takes up to 55% of the light, with a fairly sharp edge, over part of the image."""
    y, x = np.mgrid[-1:1:200j, -1:1:200j]
    angle = rng.uniform(0, math.tau)
    distance = x * math.cos(angle) + y * math.sin(angle) + 0.1 * np.sin(5 * y) - rng.uniform(-0.5, 0.5)
    shadow = rng.uniform(0.25, 0.55) * (distance / rng.uniform(0.02, 0.2)).clip(0, 1)
    light = _to_image(255 * (1 - shadow) * (1 - 0.08 * (x * x + y * y)))
    return ImageChops.multiply(image, light.resize(image.size, Image.Resampling.BILINEAR))


def bend(image: Image.Image, rng: random.Random, millimetres: float = 1.5) -> Image.Image:
    """Move the middle of an A4 page by this much, and leave its top and bottom in place."""
    angle = rng.uniform(0, math.tau)
    amount = millimetres * image.height / 297
    bands = np.linspace(0, image.height, 41).round().astype(int).tolist()
    mesh = []
    for top, bottom in pairwise(bands):
        quad: list[float] = []
        for x, y in ((0, top), (0, bottom), (image.width, bottom), (image.width, top)):
            shift = amount * math.sin(math.pi * y / image.height) ** 2
            quad += [x + shift * math.cos(angle), y + shift * math.sin(angle)]
        mesh.append(((0, top, image.width, bottom), quad))
    return image.transform(image.size, Image.Transform.MESH, mesh, Image.Resampling.BILINEAR, fillcolor=255)


def add_noise(image: Image.Image, rng: random.Random, levels: float) -> Image.Image:
    noise = _generator(rng).standard_normal((image.height, image.width), np.float32)
    return _to_image(np.asarray(image) + levels * noise)


def black_and_white(image: Image.Image, *, dither: bool = False) -> Image.Image:
    """Return an image in mode "1", as a scanner's text mode or its halftone mode makes."""
    if dither:
        return image.convert("1")
    return image.point(lambda level: 255 * (level > 150)).convert("1", dither=Image.Dither.NONE)


def tear_corners(image: Image.Image, *corners: int) -> Image.Image:
    """Remove corners with their codes. They are indices of `PrintedPage.corners`."""
    torn = image.copy()
    for corner in corners:
        x = image.width * (corner % 2)
        y = image.height * (corner // 2)
        reach = 0.21 * min(image.size)
        ImageDraw.Draw(torn).polygon([(x, y), (abs(x - reach), y), (x, abs(y - reach))], 255)
    return torn


def add_streak(image: Image.Image, x: int, darkness: float = 0.7, width: int = 2) -> Image.Image:
    """Darken some columns of pixels, as dirt on a sheet feeder's glass does."""
    pixels = np.array(image, np.float32)
    pixels[:, x : x + width] *= 1 - darkness
    return _to_image(pixels)


def add_fold(image: Image.Image, x: int, darkness: float = 0.2) -> Image.Image:
    """Add the shadow of a vertical fold, about 2 mm wide. A worn printer leaves similar bands."""
    distances = (np.arange(image.width) - x) / (image.width / 200)
    return _to_image(np.asarray(image) * (1 - darkness * np.exp(-(distances**2))))


def add_specks(image: Image.Image, rng: random.Random, share: float = 0.004) -> Image.Image:
    """Blacken this share of the pixels, as a dirty photocopier does."""
    is_speck = _generator(rng).random((image.height, image.width)) < share
    return _to_image(np.where(is_speck, 0, np.asarray(image)))


def fax_file(image: Image.Image) -> bytes:
    """Return an A4 page as a TIFF at a fax's standard resolution, whose pixels are not square."""
    squeezed = black_and_white(image.resize((1687, 1146)))
    return image_file(squeezed, "TIFF", dpi=(204, 98), compression="group4")


def show_through(image: Image.Image, back: Image.Image, strength: float = 0.12) -> Image.Image:
    """Let the other side of the sheet show."""
    faint = ImageOps.mirror(back).resize(image.size).filter(ImageFilter.GaussianBlur(1))
    return ImageChops.multiply(image, faint.point(lambda level: 255 - strength * (255 - level)))


def scanner_pdf(images: Sequence[Image.Image], dpi: int = 150, quality: int = 75) -> bytes:
    """Return a PDF with one image per page, in CCITT Group 4 for mode "1" and otherwise in JPEG."""
    options = {} if any(image.mode == "1" for image in images) else {"quality": quality}
    fixed_dates = {"creationDate": None, "modDate": None}
    return image_file(
        images[0], "PDF", save_all=True, append_images=images[1:], resolution=dpi, **fixed_dates, **options
    )


def image_file(image: Image.Image, file_format: str = "JPEG", **options: Any) -> bytes:
    """Return the image in one of Pillow's formats."""
    output = io.BytesIO()
    image.save(output, file_format, **options)
    return output.getvalue()


def _generator(rng: random.Random) -> np.random.Generator:
    return np.random.default_rng(rng.getrandbits(64))


def _to_image(pixels: np.ndarray) -> Image.Image:
    return Image.fromarray(pixels.clip(0, 255).astype(np.uint8))
