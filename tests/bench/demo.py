"""How long `lms-desktop demo` lets people wait, on a set-up machine, from the command.

`first_window_s`: to its painted window. `first_sign_in_s`: to the painted sign-in at the first seat, where
somebody whom the window names signs in at once. `first_today_s`: to their painted Today. `whole_school_s`:
until everything is there that the demo shows. Medians of several starts.
"""

import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Mapping

from lms_desktop.processes import child_environment

STARTS, STARTS_QUICK = 3, 1
DEADLINE_S = 600.0
MOMENTS = {
    "chooser": "first_window_s",
    "first_window": "first_sign_in_s",
    "today": "first_today_s",
    "whole": "whole_school_s",
}


def measure(quick: bool) -> Mapping[str, float]:
    """Start the demo anew each time, in a folder of its own."""
    runs = [_start() for _ in range(STARTS_QUICK if quick else STARTS)]
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]}


def _start() -> dict[str, float]:
    environment = {**child_environment(), "QT_QPA_PLATFORM": os.environ.get("QT_QPA_PLATFORM", "offscreen")}
    started = time.time()
    done = subprocess.run(
        [sys.executable, "-m", "tests.bench.demo_started", "--windowed"],
        env=environment,
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
    )
    seen: dict[str, float] = {}
    for line in done.stdout.splitlines():
        if line.startswith("{"):
            seen |= json.loads(line)
    if not MOMENTS.keys() <= seen.keys():
        raise RuntimeError(
            f"the demo was not seen whole (status {done.returncode}):\n{done.stdout}{done.stderr}"
        )
    return {name: seen[moment] - started for moment, name in MOMENTS.items()}
