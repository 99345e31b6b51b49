"""auto-multiple-choice's side of the `paper` benchmark: the same kind of test, pens and scanner."""

import random
import resource
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

from lms_desktop.assessment.paper.layout import Box, BubbleGroup, PrintedPage
from tests.bench.paper.paper_scans import DPI
from tests.support.paper.paper import Mark, Pen, render_pages, scan, scanner_pdf

PROGRAM = "auto-multiple-choice"
SOURCE = r"""\documentclass[a4paper]{article}
\usepackage[box]{automultiplechoice}
\begin{document}
\onecopy{COPIES}{QUESTIONS}
\end{document}
"""
QUESTION = r"""\begin{question}{qNUMBER}Which planet is nearest to the Sun?
\begin{choiceshoriz}
\correctchoice{Mercury}\wrongchoice{Venus}\wrongchoice{Earth}\wrongchoice{Mars}
\end{choiceshoriz}
\end{question}
"""


def amc_cpu_seconds(folder: Path, pages: int, questions: int) -> float:
    """Return the CPU time to extract and analyse a scanner's PDF of one-page copies, without scoring it."""
    for name in ("data", "cr/zooms", "scans"):
        (folder / name).mkdir(parents=True)
    text = "".join(QUESTION.replace("NUMBER", str(number)) for number in range(questions))
    (folder / "test.tex").write_text(SOURCE.replace("COPIES", str(pages)).replace("QUESTIONS", text))
    outputs = "--out-sujet copies.pdf --out-calage positions.xy"
    _run(folder, f"prepare --mode s --with pdflatex --prefix ./ --data data {outputs} test.tex")
    _run(folder, "meptex --src positions.xy --data data")
    _write_and_scan(folder)
    seconds = _run(folder, "getimages --list scans.txt --copy-to scans scan.pdf")
    seconds += _run(folder, "analyse --projet ./ --data data --cr cr --n-procs 1 --liste-fichiers scans.txt")
    with closing(sqlite3.connect(folder / "data/capture.sqlite")) as database:
        assert database.execute("SELECT count(*) FROM capture_page").fetchone() == (pages,)
    return seconds


def _write_and_scan(folder: Path) -> None:
    rng = random.Random(1)
    scans = []
    with closing(sqlite3.connect(folder / "data/layout.sqlite")) as database:
        width, height = map(round, database.execute("SELECT width, height FROM layout_page").fetchone())
        unused = Box(0, 0, 0, 0)
        page = PrintedPage(width, height, (unused, unused, unused, unused))
        for student, image in enumerate(render_pages((folder / "copies.pdf").read_bytes(), DPI), 1):
            pen = Pen(rng, Mark.FILLED)
            boxes = "SELECT xmin, xmax, ymin, ymax FROM layout_box WHERE student = ? AND answer = 1"
            for left, right, top, bottom in database.execute(boxes, (student,)):
                centre = (round((left + right) / 2), round((top + bottom) / 2))
                group = BubbleGroup(0, 0, 0, True, (0,), (centre,), round((right - left) / 2), unused)
                pen.mark(image, page, group, 0)
            scans.append(scan(image, rng))
    (folder / "scan.pdf").write_bytes(scanner_pdf(scans, DPI))


def _run(folder: Path, arguments: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([PROGRAM, *arguments.split()], cwd=folder, check=True, capture_output=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
