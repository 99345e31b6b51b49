"""Real marks for the `paper` benchmark, from the sample sheets of open-mcr and OMRChecker.

These are other programs' forms, without our codes and with letters inside closely spaced bubbles. So each
bubble is cut out with its ring, its letter is painted over with the ink around it, and it is placed at our
spacing. That tests the reading of real pens, paper and sensors, but not the locating of a page.
The expected answers are those in each program's own tests.
"""

import csv
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
from PIL import Image, ImageFilter

from lms_desktop.assessment.paper.layout import Box, BubbleGroup
from lms_desktop.assessment.paper.readings import BubbleReading
from lms_desktop.documents.paper.bubble_reader import read_bubbles
from lms_desktop.documents.paper.scan_formats import PAGE_PIXELS, ImageScan

RADIUS = 16
HALF = 32
SEARCH = 10
"""Pixels of a cut-out bubble."""
_DISTANCE = np.hypot(*np.mgrid[-HALF:HALF, -HALF:HALF]) / RADIUS

PHOTOS = (
    ("sample2/AdrianSample/adrian_omr.png", 5, 5, 0.38, (397, 393, 713, 393, 394, 692, 729, 692)),
    ("sample2/AdrianSample/adrian_omr_2.png", 5, 5, 0.38, (283, 231, 723, 231, 285, 597, 723, 597)),
    ("sample3/colored-thick-sheet/rgb-100-gsm.jpg", 40, 4, 0.21, (379, 414, 452, 413, 381, 812, 454, 812)),
    ("sample3/xeroxed-thin-sheet/grayscale-80-gsm.jpg", 40, 4, 0.2, (374, 404, 438, 409, 308, 761, 377, 768)),
    ("sample4/IMG_20201116_143512.jpg", 11, 4, 0.245, (216, 429, 332, 419, 240, 749, 362, 739)),
    ("sample4/IMG_20201116_150717658.jpg", 11, 4, 0.225, (347, 522, 434, 522, 328, 690, 420, 692)),
    ("sample4/IMG_20201116_150750830.jpg", 11, 4, 0.23, (365, 545, 444, 534, 390, 702, 471, 692)),
)
"""A file, the rows and columns of its first block, the radius as a share of a column, and the centres of the
top left, top right, bottom left and bottom right bubbles in thousandths of the image."""


class RealSheet(NamedTuple):
    """`centres` has shape (questions, options, 2). It and `radius` are in pixels."""

    path: Path
    image: Image.Image
    centres: np.ndarray
    radius: float
    expected: list[tuple[int, ...]]


def open_mcr_sheets(repository: Path) -> Iterator[RealSheet]:
    """Yield the scans of the 75-question form, whose grid has 36 by 48 cells between its corner marks."""
    cells = [
        [(2.5 + 7 * (question // 15) + option, 32.5 + question % 15) for option in range(5)]
        for question in range(75)
    ]
    for results in sorted(repository.glob("test/end-to-end/75q-core-*/output/results.csv")):
        for row in csv.DictReader(results.read_text("utf-8").splitlines()):
            path = results.parents[1] / "input" / row["Source File"]
            image = Image.open(path).convert("L")
            corners = _corner_marks(image)
            centres = _interpolate(corners, np.array(cells) / (36, 48))
            radius = 0.265 * float(np.linalg.norm(corners[1] - corners[0])) / 36
            expected = [_positions(row.get(f"Q{number}") or "") for number in range(1, 76)]
            yield RealSheet(path, image, centres, radius, expected)


def omr_checker_sheets(repository: Path) -> Iterator[RealSheet]:
    """Yield the photos that have round bubbles."""
    snapshots = (repository / "src/tests/__snapshots__/test_all_samples.ambr").read_text("utf-8").splitlines()
    for name, rows, columns, radius, thousandths in PHOTOS:
        path = repository / "samples" / name
        image = Image.open(path).convert("L")
        corners = np.reshape(thousandths, (4, 2)) * image.size / 1000
        grid = np.stack(np.meshgrid(np.linspace(0, 1, columns), np.linspace(0, 1, rows)), axis=2)
        centres = _interpolate(corners, grid)
        pitch = float(np.linalg.norm(np.diff(centres, axis=1), axis=2).mean())
        (result,) = csv.reader(line.strip() for line in snapshots if f"samples/{name}" in line)
        yield RealSheet(path, image, centres, radius * pitch, list(map(_positions, result[4 : 4 + rows])))


def read_real_sheet(sheet: RealSheet) -> tuple[tuple[BubbleReading, ...], bool]:
    """Return our reading of each question, and whether the scan is black and white."""
    page, groups = rearrange(sheet)
    is_bilevel = ImageScan(sheet.path.read_bytes()).decode(0, PAGE_PIXELS).is_bilevel
    return read_bubbles(page, groups, 1, is_bilevel=is_bilevel), is_bilevel


def rearrange(sheet: RealSheet) -> tuple[Image.Image, list[BubbleGroup]]:
    """Return a page with one question in each row, and its groups in pixels."""
    columns = [_without_letters(_cut_out(sheet, centres)) for centres in sheet.centres.swapaxes(0, 1)]
    pixels = np.pad(np.hstack([np.vstack(list(column)) for column in columns]), 4 * HALF, constant_values=1)
    groups = []
    for row in range(len(sheet.centres)):
        centres = tuple(((5 + 2 * column) * HALF, (5 + 2 * row) * HALF) for column in range(len(columns)))
        options = tuple(range(len(columns)))
        groups.append(BubbleGroup(row + 1, row, 0, True, options, centres, RADIUS, Box(0, 0, 0, 0)))
    return Image.fromarray((230 * pixels).clip(0, 255).astype(np.uint8)), groups


def _positions(answer: str) -> tuple[int, ...]:
    return tuple(position for position, letter in enumerate("ABCDE") if letter in answer)


def _corner_marks(image: Image.Image) -> np.ndarray:
    """Return the outer corners of the solid marks nearest to the corners of the page."""
    factor = image.width // 600
    solid = np.asarray(image.reduce(factor).filter(ImageFilter.MaxFilter(5))) < 150
    points = np.argwhere(solid[8:-8, 8:-8])[:, ::-1] + 8.5
    directions = np.array([(-1, -1), (1, -1), (-1, 1), (1, 1)])
    corners: np.ndarray = points[(points @ directions.T).argmax(0)] + 2.5 * directions
    return corners * factor


def _interpolate(corners: np.ndarray, shares: np.ndarray) -> np.ndarray:
    across = shares[..., :1]
    top = corners[0] + across * (corners[1] - corners[0])
    bottom = corners[2] + across * (corners[3] - corners[2])
    points: np.ndarray = top + shares[..., 1:] * (bottom - top)
    return points


def _cut_out(sheet: RealSheet, centres: np.ndarray) -> np.ndarray:
    """Return each bubble centred on its ring, with paper at 1, and without its neighbours."""
    side = 2 * (HALF + SEARCH)
    reach = sheet.radius * side / 2 / RADIUS
    boxes = [(x - reach, y - reach, x + reach, y + reach) for x, y in centres]
    wide = np.array(
        [sheet.image.resize((side, side), Image.Resampling.BILINEAR, box) for box in boxes], float
    )
    ring = (np.abs(_DISTANCE - 1) < 0.1) * 1.0
    gap = (np.abs(_DISTANCE - 1.3) < 0.1) * 1.0
    kernel = np.fft.rfft2(gap / gap.sum() - ring / ring.sum(), (side, side))
    scores = np.fft.irfft2(np.fft.rfft2(wide) * kernel.conj())[:, : 2 * SEARCH + 1, : 2 * SEARCH + 1]
    pitch = np.linalg.norm(sheet.centres[[0, 1], [1, 0]] - sheet.centres[0, 0], axis=1).min() / sheet.radius
    is_kept = np.clip(pitch - 1.6, 1.3, 1.9) > _DISTANCE
    patches = []
    for pixels, score in zip(wide, scores, strict=True):
        top, left = np.unravel_index(score.argmax(), score.shape)
        patch = pixels[top : top + 2 * HALF, left : left + 2 * HALF]
        patches.append(np.where(is_kept, patch / np.median(patch[_DISTANCE > 1.2]), 1))
    return np.array(patches)


def _without_letters(patches: np.ndarray) -> np.ndarray:
    """Replace what is dark in nearly all these bubbles with the average of the other pixels nearby."""
    printed = Image.fromarray((np.percentile(patches, 70, axis=0) < 0.9).astype(np.uint8))
    is_print = np.asarray(printed.filter(ImageFilter.MaxFilter(3))) > 0
    is_letter = is_print & (_DISTANCE < 0.75)
    known = np.argwhere(~is_print & (_DISTANCE < 0.8))
    if not len(known):
        raise ValueError("the letter fills the bubble")
    weights = np.exp(-np.linalg.norm(np.argwhere(is_letter)[:, None] - known, axis=2))
    cleaned = patches.copy()
    cleaned[:, is_letter] = patches[:, known[:, 0], known[:, 1]] @ (weights.T / weights.sum(1))
    return cleaned
