"""The answer sheets of 40 students for 20 questions: sides of paper, misreadings and CPU time per student.

The marked pages pass through CUPS's `pdftopdf` filter, which fits them to the printable area, and are
rendered by Poppler. Install `cups-filters-core-drivers`, `poppler-utils` and `sane-utils`.

The sheets are printed with `lms-desktop paper print --answer-sheet`.
"""

import io
import os
import random
import resource
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import closing, redirect_stdout
from pathlib import Path
from typing import NamedTuple

import msgspec
import psutil
from PIL import Image, ImageOps
from pypdf import PdfReader

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.cli.paper import main as paper_command
from lms_desktop.documents.paper.scan_file import ScanFile
from tests.bench.paper.paper_scans import DPI
from tests.support.paper.paper import WrittenPage, cut_up, scan, scanner_pdf, side_by_side, write_copies

STUDENTS = 40
QUESTIONS = 20
UNCLEAR = 0.12
PDFTOPDF = "/usr/lib/cups/filter/pdftopdf"
UNPRINTABLE_PIXELS = DPI // 4


class Side(NamedTuple):
    """One side of paper, with the answer sheets that are on it."""

    image: Image.Image
    sheets: Sequence[WrittenPage]


def sit_test(seed: int) -> tuple[PrintLayout, list[Side]]:
    """Print the answer sheets and mark them."""
    with tempfile.TemporaryDirectory() as folder, redirect_stdout(io.StringIO()):
        questions = Path(folder, "Gases.gift")
        questions.write_text(
            "\n\n".join(f"Gas {n}? {{~Argon =Oxygen ~Neon ~Helium}}" for n in range(QUESTIONS))
        )
        paper_command(["print", str(questions), f"--copies={STUDENTS}", "--answer-sheet", f"--out={folder}"])
        layout = msgspec.json.decode(Path(folder, "layout.json").read_bytes(), type=PrintLayout)
        pdf = Path(folder, "copies.pdf").read_bytes()
    per_side = STUDENTS // len(PdfReader(io.BytesIO(pdf)).pages)
    written = write_copies(pdf, layout, seed, unclear=UNCLEAR, dpi=DPI)
    sides = []
    for start in range(0, STUDENTS, per_side):
        sheets = written[start : start + per_side]
        sides.append(Side(side_by_side([sheet.image for sheet in sheets], max(per_side // 2, 1)), sheets))
    return layout, sides


def through_cups(side: Side) -> Side:
    """Fit an A4 side to Letter, which shrinks it to 85%, and leave a margin of 6.35 mm unprinted."""
    options = "media=Letter fit-to-page"
    fitted = _pipe(scanner_pdf([side.image], DPI, quality=95), PDFTOPDF, "1", "user", "test", "1", options)
    image = Image.open(io.BytesIO(_pipe(fitted, "pdftoppm", "-gray", "-r", str(DPI))))
    printable = ImageOps.crop(image, UNPRINTABLE_PIXELS)
    return Side(ImageOps.expand(printable, UNPRINTABLE_PIXELS, 255), side.sheets)


def cut_crookedly(side: Side, rng: random.Random) -> list[Side]:
    """Cut a side into its sheets, up to 4 mm off the lines at the paper's edge."""
    turned = side.image.rotate(rng.uniform(-1.5, 1.5), Image.Resampling.BILINEAR, fillcolor=255)
    images = cut_up(turned, len(side.sheets))
    return [Side(image, [sheet]) for image, sheet in zip(images, side.sheets, strict=True)]


def scanimage(page: Image.Image, rng: random.Random) -> bytes:
    """Return the PDF that SANE's `scanimage` writes. Its `pnm` backend stands in for a scanner."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "dll.conf").write_text("pnm\n")
        path = Path(folder, "page.pgm")
        scan(page, rng).save(path)
        command = ("scanimage", "-d", "pnm:0", f"--filename={path}", f"--resolution={DPI}", "--format=pdf")
        pdf = Path(folder, "scan.pdf")
        with pdf.open("wb") as output:  # it cannot write a PDF to a pipe
            environment = {**os.environ, "SANE_CONFIG_DIR": folder}
            subprocess.run(command, stdout=output, env=environment, check=True, timeout=60)
        return pdf.read_bytes()


def reading_cpu_ms(pdf: bytes, layout: PrintLayout) -> float:
    """Return the CPU time per student of reading a class's scans, including the subprocess's start."""
    before = cpu_seconds()
    with closing(ScanFile(pdf, "scan.pdf")) as file:
        for index in range(file.open()):
            file.read_page(index, [layout])
    return 1_000 * (cpu_seconds() - before) / STUDENTS


def cpu_seconds() -> float:
    """Return the time of this process and its subprocesses, which count only once they have been reaped."""
    psutil.wait_procs(psutil.Process().children(), timeout=30)
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


def _pipe(data: bytes, *command: str) -> bytes:
    return subprocess.run(command, input=data, capture_output=True, check=True, timeout=60).stdout
