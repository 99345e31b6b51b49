"""Prints a test and reads its scan with a frozen program."""

import io
import json
import random
from collections.abc import Callable
from pathlib import Path

import msgspec
from pypdf import PdfReader

from lms_desktop.assessment.paper.layout import PrintLayout
from tests.support.paper.paper import Mark, scan, scanner_pdf, write_copies

QUESTION = r"Which is equal to \\(\\sqrt\{\\frac\{x^2\}\{\\ce\{H2O\}\}\}\\)? {=a ~b ~c}"


def assert_prints_and_reads(
    run: Callable[..., tuple[int, str]], folder: Path, program_path: Callable[[Path], str] = str
) -> None:
    """`run` starts the program and returns its status and output. `program_path` spells a path for it."""
    questions = folder / "questions.gift"
    printed = folder / "printed"
    scans = folder / "scans.pdf"
    results = folder / "results.json"
    questions.write_text(QUESTION)
    status, output = run(
        "paper", "print", program_path(questions), "--copies", "1", "--out", program_path(printed)
    )
    assert status == 0, output

    layout = msgspec.json.decode((printed / "layout.json").read_bytes(), type=PrintLayout)
    copies = (printed / "copies.pdf").read_bytes()
    text = PdfReader(io.BytesIO(copies)).pages[0].extract_text()
    assert "equal" in text
    assert "H2O" not in text, "the formula was printed as its source"
    (page,) = write_copies(copies, layout, seed=1, choose=lambda _code, _group: [1], habit=Mark.FILLED)
    scans.write_bytes(scanner_pdf([scan(page.image.rotate(180), random.Random(1))]))

    status, output = run(
        "paper", "read", program_path(printed), program_path(scans), "--json", program_path(results)
    )
    assert status == 0, output
    (answer,) = json.loads(results.read_bytes())["answers"]
    assert answer["marked"] == [2]
    assert not answer["needs_review"]
