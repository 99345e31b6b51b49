"""Time from a key press to the next prefetched submission appearing on the grading page.

Uses a real offscreen window, a real node and each file type in turn. A file counts as shown once the viewer's
pixels stop changing. Every submission has rubric scores and 20 annotations.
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

from lms_desktop.client.grading.grades import GradingRow
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.event_loop import QtEventLoop
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.theme import make_application, theme
from tests.bench.bulk import enrol_students
from tests.bench.grading_marks import mark_submissions
from tests.e2e.lab import Classroom, submit_file, temporary_classroom
from tests.views.barrier import wait_for_render, wait_until_shown
from tests.views.school import current_page, get_demo_person, open_window

STUDENTS, QUICK = 200, 20
TIMES = 5  # of each kind
PIXELS = 577  # on a side, of noise: 1 MB
STABLE_S = 0.4
KINDS = ("pdf", "png", "py", "csv", "ipynb", "zip", "sb3")


def measure(quick: bool) -> Mapping[str, float]:
    """Return prefetched latencies (`next_ms`, `next_worst_ms`, per type) and the uncached `cold_ms`."""
    application = make_application()
    theme.apply("light")
    loop = QtEventLoop(application)
    asyncio.set_event_loop(loop)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder, loop:
        figures: Mapping[str, float] = loop.run_until_complete(
            _measure(Path(folder), QUICK if quick else STUDENTS)
        )
        return figures


async def _measure(folder: Path, count: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("A",)) as classroom:
        for number, student in enumerate(await enrol_students(classroom, count)):
            await submit_file(student, classroom.assignment, _sample_file(folder, number))
        await mark_submissions(classroom)
        window = open_window(classroom.school, "A", intervals=Intervals())
        try:
            return await _grade(classroom, window, count)
        finally:
            await window.shutdown()
            window.close()


async def _grade(classroom: Classroom, window: AppWindow, count: int) -> dict[str, float]:
    view = window.sign_in_view
    await wait_until_shown(lambda: view.isVisible() and not window.tasks.running)
    view.username.setText(INSTRUCTOR.username)
    view.passphrase.setText(get_demo_person(classroom.school, INSTRUCTOR.username).passphrase)
    view.sign_in_button.click()
    await wait_for_render(window)
    assert window.shell is not None
    window.shell.navigate(Route("grading", classroom.assignment))
    await wait_for_render(window)
    window.activateWindow()
    await wait_until_shown(window.isActiveWindow)
    page: Any = current_page(window)
    rows = [row for row in page.list.rows.rows if row.current_version is not None]
    latencies: dict[str, list[float]] = {kind: [] for kind in KINDS}
    page.list.select(rows[0].student)
    await _time_until_shown(page, rows[0], 0)
    for row in rows[1 : min(count - 6, TIMES * len(KINDS) + 1)]:
        await _wait_for_prefetch(page, row)
        page.list.setFocus()
        started_at = time.perf_counter()
        QTest.keyClick(page.list, Qt.Key.Key_J)
        latencies[_kind(row)].append(await _time_until_shown(page, row, started_at))
    last = rows[-1]
    assert page._cache.peek(last.current_version) is None
    started_at = time.perf_counter()
    page.list.select(last.student)
    cold = await _time_until_shown(page, last, started_at)
    all_latencies = [sample for kind in latencies.values() for sample in kind]
    return {
        "submissions": count,
        "next_ms": round(statistics.median(all_latencies), 1),
        "next_worst_ms": round(max(all_latencies), 1),
        "cold_ms": round(cold, 1),
        **{f"{kind}_ms": round(statistics.median(sample), 1) for kind, sample in latencies.items()},
    }


async def _wait_for_prefetch(page: Any, row: GradingRow) -> None:
    """Wait until a student's work is in memory."""
    await wait_until_shown(
        lambda: row.current_version is not None and page._cache.peek(row.current_version) is not None
    )


def _kind(row: GradingRow) -> str:
    return KINDS[int(row.username.removeprefix("student")) % len(KINDS)]


async def _time_until_shown(page: Any, row: GradingRow, started_at: float) -> float:
    """Return the milliseconds from `started_at` until the student's file is fully drawn."""
    changed, before = time.perf_counter(), QImage()
    while time.perf_counter() - changed < STABLE_S:
        image = page.file.grab().toImage()
        now = time.perf_counter()
        if image != before or f"({row.username})" not in str(page.file.export_name):
            changed, before = now, image
        await asyncio.sleep(0.002)
    return (changed - started_at) * 1000


def _sample_file(folder: Path, number: int) -> Path:
    """Write a unique file, cycling through the types. Images and PDFs are about 1 MB."""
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
