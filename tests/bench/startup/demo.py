"""How long the demo takes, from the start of its process. Use it with `--against`.

- `role_s`: until the teacher's window, opened with one click, has signed in and loaded its dashboard.
- `class_s`: until the teacher has the whole class in the gradebook.
- `grades_s`: until that gradebook also has its eight graded columns.
- `seeded_s`: until seeding has finished, and any of the three nodes can be powered off.
- `headless_s`: the whole headless lesson. `--quick` skips it.

Each figure has a counterpart `NAME_cpu_s` with the CPU time of all processes, which depends less on the
machine's load.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping

import psutil

from lms_desktop.system.subprocesses import subprocess_command, subprocess_environment

DEADLINE_S = 600.0


def measure(quick: bool) -> Mapping[str, float]:
    """Run the demo once in each mode."""
    return _measure_launcher() | ({} if quick else _measure_headless())


def _run(command: list[str]) -> str:
    platform = os.environ.get("QT_QPA_PLATFORM", "offscreen")
    environment = subprocess_environment() | {"QT_QPA_PLATFORM": platform}
    return subprocess.check_output(command, env=environment, text=True, timeout=DEADLINE_S)


def _measure_launcher() -> dict[str, float]:
    output = _run([sys.executable, "-m", "tests.bench.startup.demo_started", str(time.time())])
    return dict(json.loads(next(line for line in output.splitlines() if line.startswith("{"))))


def _measure_headless() -> dict[str, float]:
    cpu_before = _finished_children_cpu_s()
    started = time.monotonic()
    with tempfile.TemporaryDirectory() as folder:
        _run(subprocess_command("demo", "--headless", "--model", "none", "--output", folder))
    return {
        "headless_s": time.monotonic() - started,
        "headless_cpu_s": _finished_children_cpu_s() - cpu_before,
    }


def _finished_children_cpu_s() -> float:
    times = psutil.Process().cpu_times()
    return times.children_user + times.children_system
