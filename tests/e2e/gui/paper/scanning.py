"""What happens to the collected pages between the classroom and the teacher's computer."""

import random
from collections.abc import Sequence
from pathlib import Path

from PIL import Image

from tests.e2e.gui.paper.students import Sheet, find_sheet
from tests.support.paper import paper

MISSING = ("Chloé Martin", 2)
REPEATED = ("Arjun Nair", 1)
WITHOUT_CODES = ("Thea Strand", 1)
TORN = ("Jonas Lie", 2)
BLACK_AND_WHITE = ("Wei Zhang", 1)
PHOTOGRAPHED = (("Mia Larsen", 2), ("Yusuf Demir", 1), ("Hana Kobayashi", 1), ("Noah Eriksen", 2))
UPSIDE_DOWN_SHARE = 0.25
MAX_SKEW = 3  # degrees


def scan_pile(folder: Path, sheets: Sequence[Sheet], other_test: Image.Image) -> dict[tuple[str, int], Sheet]:
    """Write the scans to a new folder, and return the sheet that each shows, by file name and position."""
    rng = random.Random(1)
    folder.mkdir()
    apart = (MISSING, BLACK_AND_WHITE, *PHOTOGRAPHED)
    fed = [sheet for sheet in sheets if (sheet.name, sheet.number) not in apart]
    fed.append(find_sheet(sheets, *REPEATED))
    rng.shuffle(fed)
    images = [*map(_damage, fed), Image.new("L", other_test.size, "white"), other_test]
    (folder / "scanner.pdf").write_bytes(paper.scanner_pdf([_feed(image, rng) for image in images]))
    scans = {("scanner.pdf", index): sheet for index, sheet in enumerate(fed)}

    sheet = find_sheet(sheets, *BLACK_AND_WHITE)
    copied = paper.black_and_white(paper.scan(sheet.image, rng))
    (folder / "photocopier.pdf").write_bytes(paper.scanner_pdf([copied]))
    scans["photocopier.pdf", 0] = sheet

    for number, page in enumerate(PHOTOGRAPHED, 1):
        sheet = find_sheet(sheets, *page)
        name = f"IMG_{number}.jpg"
        take_photo(folder / name, sheet)
        scans[name, 0] = sheet
    return scans


def take_photo(path: Path, sheet: Sheet) -> None:
    """Save a photo with perspective and a shadow."""
    path.write_bytes(paper.image_file(paper.photograph(sheet.image, random.Random(path.name))))


def _damage(sheet: Sheet) -> Image.Image:
    corners = {TORN: (3,), WITHOUT_CODES: (0, 1, 2, 3)}.get((sheet.name, sheet.number), ())
    return paper.tear_corners(sheet.image, *corners)


def _feed(image: Image.Image, rng: random.Random) -> Image.Image:
    if rng.random() < UPSIDE_DOWN_SHARE:
        image = image.rotate(180)
    return paper.scan(image, rng, skew=MAX_SKEW)
