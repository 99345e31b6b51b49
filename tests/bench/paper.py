"""Accuracy and CPU time of reading scanned tests, against auto-multiple-choice. Linux only.

Tests are printed by the app, and marked by simulated students, who make an unclear mark in 12% of questions.
Half the pages are question papers, and half are answer sheets. A question is *misread* if it differs from
what the student meant and is not flagged. A page is *misassigned* if it is identified as another.

CPU time is for one greyscale 200 dpi PDF with nine questions per page, and includes starting each program.
Install the peer with `apt install auto-multiple-choice`. With `--folder`, real marks are read too: clone
iansan5653/open-mcr and Udayraj123/OMRChecker into that folder.
"""

import random
import resource
import shutil
import tempfile
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import closing
from pathlib import Path

import psutil

from lms_desktop.assessment.paper.readings import BubbleReading
from lms_desktop.documents.paper.page_reader import read_scanned_page
from lms_desktop.documents.paper.printing import PrintedTest
from lms_desktop.documents.paper.scan_file import ScanFile
from lms_desktop.documents.paper.scan_formats import open_scan
from tests.bench.paper_amc import PROGRAM, amc_cpu_seconds
from tests.bench.paper_real import omr_checker_sheets, open_mcr_sheets, read_real_sheet
from tests.bench.paper_scans import DEGRADATIONS, DPI, Degradation, greyscale
from tests.support.paper import print_bubble_test, scan, scanner_pdf, write_copies

FIRST_SEED = 1_000
"""The reader was tuned on lower seeds."""
UNCLEAR = 0.12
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
    return metrics | (_real_metrics(folder) if folder else {})


def _read_simulated(tests: Iterable[PrintedTest], degrade: Degradation, seed: int) -> Counter[str]:
    rng = random.Random(seed)
    counts = Counter[str]()
    for test in tests:
        for page in write_copies(test.copies, test.layout, rng.getrandbits(32), unclear=UNCLEAR, dpi=DPI):
            file = open_scan(degrade(page.image, rng))
            assert not isinstance(file, str)
            reading = read_scanned_page(file, 0, [test.layout]).reading
            counts["pages"] += 1
            if reading.code == page.code:
                counts += _compare(reading.bubbles, page.intended)
            else:
                counts["misassigned_pages" if reading.code else "unidentified_pages"] += 1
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
    before = _cpu_seconds()
    with closing(ScanFile(pdf, "scan.pdf")) as file:
        codes = [file.read_page(index, [test.layout]).reading.code for index in range(file.open())]
    metrics = {"page_cpu_ms": 1_000 * (_cpu_seconds() - before) / pages}
    assert codes == [page.code for page in written]
    assert len(codes) == pages
    if shutil.which(PROGRAM):
        with tempfile.TemporaryDirectory() as folder:
            metrics["amc_page_cpu_ms"] = (
                1_000 * amc_cpu_seconds(Path(folder), pages, QUESTIONS_PER_PAGE) / pages
            )
        metrics["cpu_ratio"] = metrics["page_cpu_ms"] / metrics["amc_page_cpu_ms"]
    return metrics


def _cpu_seconds() -> float:
    """Return the time of this process and its subprocesses, which count only once they have been reaped."""
    psutil.wait_procs(psutil.Process().children(), timeout=30)
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)
