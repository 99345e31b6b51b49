"""The simulated scanners, phones and accidents of the `paper` benchmark. Each turns a page into a file."""

import random
from collections.abc import Callable

from PIL import Image, ImageFilter, ImageOps

from tests.support.paper.paper import (
    add_fold,
    add_noise,
    add_specks,
    add_streak,
    bend,
    black_and_white,
    image_file,
    photograph,
    scan,
    scanner_pdf,
    shade,
    show_through,
    tear_corners,
)

DPI = 200
"""Of the pages that the functions receive."""

Degradation = Callable[[Image.Image, random.Random], bytes]


def greyscale(page: Image.Image, rng: random.Random) -> bytes:
    return scanner_pdf([scan(page, rng).rotate(rng.choice((0, 0, 90, 180)), expand=True)], DPI)


def photo(page: Image.Image, rng: random.Random) -> bytes:
    return image_file(photograph(bend(page, rng, rng.uniform(0, 2)), rng), quality=85)


def threshold(page: Image.Image, rng: random.Random) -> bytes:
    return scanner_pdf([black_and_white(scan(page, rng))], DPI)


def halftone(page: Image.Image, rng: random.Random) -> bytes:
    return scanner_pdf([black_and_white(scan(page, rng), dither=True)], DPI)


def low_resolution(page: Image.Image, rng: random.Random) -> bytes:
    return scanner_pdf([scan(page, rng).reduce(2)], DPI // 2, quality=50)


def blurred(page: Image.Image, rng: random.Random) -> bytes:
    return image_file(
        add_noise(scan(page, rng).filter(ImageFilter.GaussianBlur(rng.uniform(1.5, 2.5))), rng, 3)
    )


def noisy(page: Image.Image, rng: random.Random) -> bytes:
    return image_file(add_noise(shade(scan(page, rng, skew=4), rng), rng, 12), quality=30)


def fitted_to_letter(page: Image.Image, rng: random.Random) -> bytes:
    sheet = ImageOps.pad(ImageOps.expand(page, 40, 255), (round(8.5 * DPI), 11 * DPI), color=255)
    return greyscale(sheet, rng)


def mirrored(page: Image.Image, rng: random.Random) -> bytes:
    return greyscale(ImageOps.mirror(page), rng)


def torn(page: Image.Image, rng: random.Random) -> bytes:
    return greyscale(tear_corners(page, rng.randrange(4)), rng)


def torn_photo(page: Image.Image, rng: random.Random) -> bytes:
    return photo(tear_corners(page, rng.randrange(4)), rng)


def curled(page: Image.Image, rng: random.Random) -> bytes:
    return greyscale(bend(page, rng, rng.uniform(2, 10)), rng)


def streaked(page: Image.Image, rng: random.Random) -> bytes:
    image = scan(page, rng)
    for _streak in range(4):
        image = add_streak(image, rng.randrange(100, 600), rng.uniform(0.2, 0.9), rng.randint(1, 4))
    return scanner_pdf([image], DPI)


def thin_paper(page: Image.Image, rng: random.Random) -> bytes:
    return greyscale(
        show_through(page, ImageOps.mirror(page).rotate(2, translate=(25, 15), fillcolor=255)), rng
    )


def folded(page: Image.Image, rng: random.Random) -> bytes:
    return greyscale(add_fold(page, rng.randrange(200, 550), rng.uniform(0.1, 0.3)), rng)


def speckled(page: Image.Image, rng: random.Random) -> bytes:
    return scanner_pdf([add_specks(scan(page, rng), rng)], DPI)


DEGRADATIONS: tuple[Degradation, ...] = (
    photo,
    threshold,
    halftone,
    low_resolution,
    blurred,
    noisy,
    fitted_to_letter,
    mirrored,
    torn,
    torn_photo,
    curled,
    streaked,
    thin_paper,
    folded,
    speckled,
)
