"""Startup times of `lms-desktop demo` on an installed machine, as medians of several runs.

Measured from the command to: the painted launcher (`first_window_s`), the first machine's sign-in page
(`first_sign_in_s`), the dashboard after signing in immediately (`first_today_s`), and the fully seeded school
(`whole_school_s`).
"""

import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Mapping

from lms_desktop.system.subprocesses import subprocess_environment

STARTS, STARTS_QUICK = 3, 1
DEADLINE_S = 600.0
MILESTONES = {
    "chooser": "first_window_s",
    "first_window": "first_sign_in_s",
    "today": "first_today_s",
    "whole": "whole_school_s",
}


def measure(quick: bool) -> Mapping[str, float]:
    """Run the demo several times, each in a fresh folder."""
    runs = [_start() for _ in range(STARTS_QUICK if quick else STARTS)]
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]}


def _start() -> dict[str, float]:
    environment = {
        **subprocess_environment(),
        "QT_QPA_PLATFORM": os.environ.get("QT_QPA_PLATFORM", "offscreen"),
    }
    started = time.time()
    result = subprocess.run(
        [sys.executable, "-m", "tests.bench.demo_started", "--windowed"],
        env=environment,
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
    )
    timestamps: dict[str, float] = {}
    for line in result.stdout.splitlines():
        if line.startswith("{"):
            timestamps |= json.loads(line)
    if not MILESTONES.keys() <= timestamps.keys():
        raise RuntimeError(
            "the demo did not reach all milestones (status "
            f"{result.returncode}):\n{result.stdout}{result.stderr}"
        )
    return {name: timestamps[moment] - started for moment, name in MILESTONES.items()}
