"""Runs the windowed demo as a teacher would, and prints the figures of `tests.bench.startup.demo` as JSON.

Its argument is the Unix time at which it was launched.
"""

import asyncio
import contextlib
import json
import sys
import time
from collections.abc import Callable
from typing import Any

import psutil

from lms_desktop.cli import demo
from lms_desktop.demo.school import DemoSchool

POLL_S = 0.05
STUDENTS = 25
GRADED_COLUMNS = 8

_seed = DemoSchool.seed
_figures: dict[str, float] = {}


def _record(name: str) -> None:
    """Note the time of a milestone, unless it has been reached before."""
    this = psutil.Process()
    cpu_s = 0.0
    for process in (this, *this.children(recursive=True)):
        with contextlib.suppress(psutil.NoSuchProcess):
            cpu_s += sum(process.cpu_times()[:4])  # its own, and that of its finished children
    _figures.setdefault(f"{name}_s", time.time() - float(sys.argv[1]))
    _figures.setdefault(f"{name}_cpu_s", cpu_s)


async def _until(condition: Callable[[], object]) -> None:
    while not condition():  # noqa: ASYNC110
        await asyncio.sleep(POLL_S)


async def _watch_gradebook(launcher: Any) -> None:
    from lms_desktop.client.courses.course import list_courses
    from lms_desktop.demo.content.algorithms import COURSE
    from lms_desktop.views.screen.page import Route

    launcher.open_as("omar")
    await _until(lambda: "omar" in launcher.windows and launcher.windows["omar"].is_signed_in)
    window = launcher.windows["omar"]
    await _until(lambda: window.shell is not None and window.shell.page.is_loaded)
    _record("role")
    courses: list[int] = []
    while not courses:
        courses = [row.course for row in await list_courses(window.session) if row.content == COURSE]
    window.shell.navigate(Route("gradebook", courses[0], COURSE.title))
    await _until(lambda: window.shell.page.innermost.is_loaded)
    grid = window.shell.page.innermost.table.rows

    def graded_columns() -> set[int]:
        return {index for line in grid.rows for index, cell in enumerate(line.cells) if cell.record}

    await _until(lambda: len(grid.rows) == STUDENTS)
    _record("class")
    await _until(lambda: len(graded_columns()) >= GRADED_COLUMNS)
    _record("grades")


async def _seed_and_record(school: DemoSchool, on_progress: Callable[[str], None]) -> None:
    await _seed(school, on_progress)
    _record("seeded")


async def _timed_seed(school: DemoSchool, on_progress: Callable[[str], None]) -> None:
    from PySide6.QtCore import QTimer
    from PySide6.QtWidgets import QApplication

    (launcher,) = (widget for widget in QApplication.topLevelWidgets() if widget.objectName() == "launcher")
    try:
        await asyncio.gather(_seed_and_record(school, on_progress), _watch_gradebook(launcher))
        print(json.dumps(_figures), flush=True)
    finally:
        QTimer.singleShot(0, launcher.close)


if __name__ == "__main__":
    DemoSchool.seed = _timed_seed  # type: ignore[assignment,method-assign]
    sys.exit(demo.main(["--windowed", "--model", "none"]))
