"""Accuracy and CPU time of reading scanned tests, against auto-multiple-choice. Linux only.

Tests are printed by the app, and marked by simulated students, who make an unclear mark in 12% of questions.
Half the pages are question papers, and half are answer sheets. A question is *misread* if it differs from
what the student meant and is not flagged. A page is *misassigned* if it is identified as another.

CPU time is for one greyscale 200 dpi PDF with nine questions per page, and includes starting each program.
Install the peer with `apt install auto-multiple-choice`. With `--folder`, real marks are read too: clone
iansan5653/open-mcr and Udayraj123/OMRChecker into that folder.

The `sheets` metrics are for small answer sheets. `paper_sheets` lists the programs that they need.
"""

import random
import shutil
import tempfile
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import closing
from itertools import cycle
from pathlib import Path

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.assessment.paper.readings import BubbleReading
from lms_desktop.documents.paper.page_reader import read_scanned_page
from lms_desktop.documents.paper.printing import PrintedTest
from lms_desktop.documents.paper.scan_file import ScanFile
from lms_desktop.documents.paper.scan_formats import open_scan
from tests.bench.paper.paper_amc import PROGRAM, amc_cpu_seconds
from tests.bench.paper.paper_real import omr_checker_sheets, open_mcr_sheets, read_real_sheet
from tests.bench.paper.paper_scans import DEGRADATIONS, DPI, Degradation, greyscale
from tests.bench.paper.paper_sheets import (
    UNCLEAR,
    cpu_seconds,
    cut_crookedly,
    scanimage,
    sit_test,
    through_cups,
)
from tests.support.paper.paper import WrittenPage, print_bubble_test, scan, scanner_pdf, write_copies

FIRST_SEED = 1_000
"""The reader was tuned on lower seeds."""
QUESTIONS_PER_PAGE = 9
QUESTIONS_PER_SHEET = 48


def measure(quick: bool, folder: Path | None = None) -> dict[str, float]:
    metrics = _cpu_metrics(pages=8 if quick else 60)
    copies = 1 if quick else 5
    tests = [
        print_bubble_test(QUESTIONS_PER_PAGE, copies),
        print_bubble_test(QUESTIONS_PER_SHEET, copies, answer_sheet=True),
    ]
    scans = sum((_read_simulated(tests, greyscale, FIRST_SEED + run) for run in range(10)), Counter[str]())
    metrics |= _rates("greyscale", scans)
    degraded = Counter[str]()
    for seed, degrade in enumerate(DEGRADATIONS, 2 * FIRST_SEED):
        counts = _read_simulated(tests, degrade, seed)
        metrics[f"{degrade.__name__}_flagged_percent"] = 100 * counts["flagged"] / counts["questions"]
        degraded += counts
    metrics |= _rates("degraded", degraded)
    for name in ("pages", "misassigned_pages", "unidentified_pages"):
        metrics[f"{name}_count"] = scans[name] + degraded[name]
    metrics |= sheet_metrics(rounds=1 if quick else 2)
    return metrics | (_real_metrics(folder) if folder else {})


def _read_simulated(tests: Iterable[PrintedTest], degrade: Degradation, seed: int) -> Counter[str]:
    rng = random.Random(seed)
    counts = Counter[str]()
    for test in tests:
        for page in write_copies(test.copies, test.layout, rng.getrandbits(32), unclear=UNCLEAR, dpi=DPI):
            counts += _read_side(degrade(page.image, rng), [page], test.layout)
    return counts


def sheet_metrics(rounds: int) -> dict[str, float]:
    """In each round, every degradation gets four sheets in one image, and four cut sheets one at a time."""
    layout, sides = sit_test(FIRST_SEED)
    printed = cycle(map(through_cups, sides))
    rng = random.Random(FIRST_SEED)
    together = Counter[str]()
    singly = Counter[str]()
    for degrade in (greyscale, scanimage, *DEGRADATIONS) * rounds:
        side = next(printed)
        together += _read_side(degrade(side.image, rng), side.sheets, layout)
        for part in cut_crookedly(side, rng):
            singly += _read_side(degrade(part.image, rng), part.sheets, layout)
    metrics: dict[str, float] = {"sheets_sides_count": len(sides)}
    for name, counts in (("sheets_together", together), ("sheets_singly", singly)):
        metrics |= _rates(name, counts)
        for key in ("pages", "misassigned_pages", "unidentified_pages"):
            metrics[f"{name}_{key}_count"] = counts[key]
    return metrics


def _read_side(data: bytes, pages: Sequence[WrittenPage], layout: PrintLayout) -> Counter[str]:
    file = open_scan(data)
    assert not isinstance(file, str)
    unread = {page.code: page for page in pages}
    counts = Counter(pages=len(pages))
    for result in read_scanned_page(file, 0, [layout]):
        code = result.reading.code
        if code in unread:
            counts += _compare(result.reading.bubbles, unread.pop(code).intended)
        elif code is not None:
            counts["misassigned_pages"] += 1
    counts["unidentified_pages"] = len(unread)
    return counts


def _real_metrics(folder: Path) -> dict[str, float]:
    counts = {"real_bilevel": Counter[str](), "real_grey": Counter[str]()}
    for sheet in (*open_mcr_sheets(folder / "open-mcr"), *omr_checker_sheets(folder / "OMRChecker")):
        readings, is_bilevel = read_real_sheet(sheet)
        counts["real_bilevel" if is_bilevel else "real_grey"] += _compare(readings, sheet.expected)
    return {name: rate for kind in counts for name, rate in _rates(kind, counts[kind]).items()}


def _compare(readings: Sequence[BubbleReading], expected: Sequence[tuple[int, ...]]) -> Counter[str]:
    counts = Counter(questions=len(expected))
    for reading, positions in zip(readings, expected, strict=True):
        counts["flagged"] += reading.needs_review
        counts["misread"] += not reading.needs_review and reading.marked != positions
        counts["answered"] += bool(positions)
        counts["answered_flagged"] += bool(positions) and reading.needs_review
    return counts


def _rates(name: str, counts: Counter[str]) -> dict[str, float]:
    return {
        f"{name}_questions_count": counts["questions"],
        f"{name}_answered_count": counts["answered"],
        f"{name}_misread_count": counts["misread"],
        f"{name}_flagged_percent": 100 * counts["flagged"] / counts["questions"],
        f"{name}_answered_flagged_percent": 100 * counts["answered_flagged"] / counts["answered"],
    }


def _cpu_metrics(pages: int) -> dict[str, float]:
    test = print_bubble_test(QUESTIONS_PER_PAGE, pages)
    rng = random.Random(FIRST_SEED)
    written = write_copies(test.copies, test.layout, FIRST_SEED, dpi=DPI)
    pdf = scanner_pdf([scan(page.image, rng) for page in written], DPI)
    before = cpu_seconds()
    with closing(ScanFile(pdf, "scan.pdf")) as file:
        codes = [file.read_page(index, [test.layout])[0].reading.code for index in range(file.open())]
    metrics = {"page_cpu_ms": 1_000 * (cpu_seconds() - before) / pages}
    assert codes == [page.code for page in written]
    assert len(codes) == pages
    if shutil.which(PROGRAM):
        with tempfile.TemporaryDirectory() as folder:
            metrics["amc_page_cpu_ms"] = (
                1_000 * amc_cpu_seconds(Path(folder), pages, QUESTIONS_PER_PAGE) / pages
            )
        metrics["cpu_ratio"] = metrics["page_cpu_ms"] / metrics["amc_page_cpu_ms"]
    return metrics
