"""CPU time of 10 submissions x 10 input/output tests, against nbgrader. Linux only.

Set NBGRADER to the `nbgrader` program of a separate environment. Both commands get a warm-up, and must give
the same scores. nbgrader runs all tests of a submission in one kernel, without a sandbox.
"""

import csv
import json
import os
import resource
import subprocess
import tempfile
from pathlib import Path

from lms_desktop.system.subprocesses import subprocess_command, subprocess_environment

TESTS = {f"case{n}": (f"{n}\n", f"{n * (n + 1) // 2}\n") for n in range(1, 11)}
PROGRAM = "def main():\n    n = int(input())\n    print(sum(range(min(n, {}) + 1)))\n"
"""Passes as many tests as the number that it is formatted with."""
TEST_CELL = """import contextlib, io
input = io.StringIO({!r}).readline
with contextlib.redirect_stdout(io.StringIO()) as output:
    main()
assert output.getvalue() == {!r}"""


def measure(quick: bool) -> dict[str, float]:
    scores = {f"student{number}": number for number in range(1, 4 if quick else 11)}
    with tempfile.TemporaryDirectory() as folder:
        metrics = {"cpu_s": _autograde(Path(folder), scores)}
        if program := os.environ.get("NBGRADER"):
            metrics["nbgrader_cpu_s"] = _nbgrader(program, Path(folder), scores)
            metrics["speedup_ratio"] = metrics["nbgrader_cpu_s"] / metrics["cpu_s"]
    return metrics


def _autograde(folder: Path, scores: dict[str, int]) -> float:
    for name, (stdin, expected) in TESTS.items():
        _write(folder / f"cases/{name}.in", stdin)
        _write(folder / f"cases/{name}.out", expected)
    for student, score in scores.items():
        _write(folder / f"programs/{student}/main.py", PROGRAM.format(score) + "main()")
    command = subprocess_command("autograde", "cases", "programs", "--json", "out.json")
    _cpu_seconds(folder, *command)
    seconds = _cpu_seconds(folder, *command)
    report = json.loads((folder / "out.json").read_bytes())
    assert {name: [*results.values()].count("passed") for name, results in report.items()} == scores
    return seconds


def _nbgrader(program: str, folder: Path, scores: dict[str, int]) -> float:
    cells = [_cell("answer", PROGRAM.format(10), is_test=False)]
    cells += [_cell(name, TEST_CELL.format(*texts), is_test=True) for name, texts in TESTS.items()]
    kernel = {"kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}}
    source = {"nbformat": 4, "nbformat_minor": 4, "metadata": kernel, "cells": cells}
    _write(folder / "source/sums/sums.ipynb", json.dumps(source))
    _cpu_seconds(folder, program, "generate_assignment", "sums")
    notebook = json.loads((folder / "release/sums/sums.ipynb").read_bytes())
    for student, score in scores.items():
        notebook["cells"][0]["source"] = PROGRAM.format(score)
        _write(folder / f"submitted/{student}/sums/sums.ipynb", json.dumps(notebook))
    _cpu_seconds(folder, program, "autograde", "sums", "--student", "student1")
    seconds = _cpu_seconds(folder, program, "autograde", "sums", "--force")
    _cpu_seconds(folder, program, "export")
    rows = csv.DictReader((folder / "grades.csv").read_text("utf-8").splitlines())
    assert {row["student_id"]: int(float(row["score"])) for row in rows} == scores
    return seconds


def _cell(name: str, source: str, *, is_test: bool) -> dict[str, object]:
    grading = {
        "schema_version": 3,
        "grade_id": name,
        "grade": is_test,
        "locked": is_test,
        "solution": not is_test,
    }
    metadata = {"nbgrader": {**grading, "points": 1} if is_test else grading}
    return {
        "cell_type": "code",
        "execution_count": None,
        "outputs": [],
        "source": source,
        "metadata": metadata,
    }


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, "utf-8")


def _cpu_seconds(folder: Path, *command: str) -> float:
    """Return the user and system time of a command and its subprocesses."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    environment = {**subprocess_environment(), "HOME": str(folder)}
    environment["PATH"] = f"{Path(command[0]).parent}:{os.defpath}"  # nbgrader runs alembic
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
