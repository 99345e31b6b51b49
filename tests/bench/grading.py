"""The grading room's next submission, once it was fetched ahead: from the key to its file on the screen.

A real window (drawn off the screen), a real node, and files of every kind in turn. One counts as shown when
its place looks as it does at last.
"""

import asyncio
import io
import json
import os
import random
import statistics
import tempfile
import time
import zipfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")

from PIL import Image
from PySide6.QtCore import Qt
from PySide6.QtGui import QImage
from PySide6.QtTest import QTest
from reportlab.lib.utils import ImageReader
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.client.grading.grading import StudentRow
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.views.frame.loop import Loop
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.theme import make_application, theme
from tests.bench.bulk import pupils
from tests.e2e.lab import Classroom, classroom, hand_in
from tests.views.barrier import rendered, shown_when
from tests.views.school import open_window, page_of, person

STUDENTS, QUICK = 200, 20
TIMES = 5  # of each kind
PIXELS = 577  # on a side, of noise: 1 MB
STILL_S = 0.4
KINDS = ("pdf", "png", "py", "csv", "ipynb", "zip", "sb3")


def measure(quick: bool) -> Mapping[str, float]:
    """`next_ms`, `next_worst_ms`: from J to the file, fetched ahead; each kind's median; `cold_ms`: a jump
    to other work."""
    application = make_application()
    theme.apply("light")
    loop = Loop(application)
    asyncio.set_event_loop(loop)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder, loop:
        figures: Mapping[str, float] = loop.run_until_complete(
            _measure(Path(folder), QUICK if quick else STUDENTS)
        )
        return figures


async def _measure(folder: Path, count: int) -> dict[str, float]:
    async with classroom(folder, ("A",)) as room:
        for number, student in enumerate(await pupils(room, count)):
            await hand_in(student, room.assignment, _work(folder, number))
        window = open_window(room.school, "A", intervals=Intervals())
        try:
            return await _grade(room, window, count)
        finally:
            await window.finish()
            window.close()


async def _grade(room: Classroom, window: AppWindow, count: int) -> dict[str, float]:
    view = window.sign_in_view
    await shown_when(lambda: view.isVisible() and not window.tasks.running)
    view.login.setText(INSTRUCTOR.login)
    view.passphrase.setText(person(room.school, INSTRUCTOR.login).passphrase)
    view.enter.click()
    await rendered(window)
    assert window.shell is not None
    window.shell.go(Place("grading", room.assignment))
    await rendered(window)
    window.activateWindow()
    await shown_when(window.isActiveWindow)
    page: Any = page_of(window)
    rows = [row for row in page.list.rows.rows if row.counting is not None]
    taken: dict[str, list[float]] = {kind: [] for kind in KINDS}
    page.list.select(rows[0].student)
    await _shown(page, rows[0], 0)
    for row in rows[1 : min(count - 6, TIMES * len(KINDS) + 1)]:
        await _fetched(page, row)
        page.list.setFocus()
        began = time.perf_counter()
        QTest.keyClick(page.list, Qt.Key.Key_J)
        taken[_kind(row)].append(await _shown(page, row, began))
    last = rows[-1]
    assert page._works.ready(last.counting) is None
    began = time.perf_counter()
    page.list.select(last.student)
    cold = await _shown(page, last, began)
    every = [each for kind in taken.values() for each in kind]
    return {
        "submissions": count,
        "next_ms": round(statistics.median(every), 1),
        "next_worst_ms": round(max(every), 1),
        "cold_ms": round(cold, 1),
        **{f"{kind}_ms": round(statistics.median(each), 1) for kind, each in taken.items()},
    }


async def _fetched(page: Any, row: StudentRow) -> None:
    """Wait until a student's work is in memory."""
    await shown_when(lambda: row.counting is not None and page._works.ready(row.counting) is not None)


def _kind(row: StudentRow) -> str:
    return KINDS[int(row.login.removeprefix("pupil")) % len(KINDS)]


async def _shown(page: Any, row: StudentRow, began: float) -> float:
    """Wait until this student's file is there and nothing changes any more; ms from `began` to that."""
    changed, before = time.perf_counter(), QImage()
    while time.perf_counter() - changed < STILL_S:
        picture = page.file.grab().toImage()
        now = time.perf_counter()
        if picture != before or f"({row.login})" not in str(page.file.copy):
            changed, before = now, picture
        await asyncio.sleep(0.002)
    return (changed - began) * 1000


def _work(folder: Path, number: int) -> Path:
    """A file of the kind whose turn it is, unlike any other; pictures and pages have 1 MB."""
    kind = KINDS[number % len(KINDS)]
    path = folder / f"work.{kind}"
    lines = [f"value_{line} = {number} * {line}  # what comes of it" for line in range(2_000)]
    match kind:
        case "pdf":
            canvas = Canvas(str(path), pagesize=(595, 842))
            canvas.drawImage(ImageReader(io.BytesIO(_noise(number))), 50, 200, 495, 495)
            canvas.save()
        case "png":
            Image.open(io.BytesIO(_noise(number))).save(path)
        case "py":
            path.write_text("\n".join(lines))
        case "csv":
            path.write_text("\n".join(f"{number},{line},{line * number}" for line in range(5_000)))
        case "ipynb":
            cells = [{"cell_type": "code", "source": line, "outputs": []} for line in lines[:100]]
            path.write_text(json.dumps({"nbformat": 4, "nbformat_minor": 5, "metadata": {}, "cells": cells}))
        case "zip":
            with zipfile.ZipFile(path, "w") as packed:
                for line in range(100):
                    packed.writestr(f"{number}/{line}.py", lines[line])
        case _:
            path.write_bytes(random.Random(number).randbytes(1_000_000))
    return path


def _noise(number: int) -> bytes:
    pixels = random.Random(number).randbytes(3 * PIXELS * PIXELS)
    return b"P6 %d %d 255\n" % (PIXELS, PIXELS) + pixels
