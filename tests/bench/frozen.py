"""Startup time of the frozen program, from process start to the painted sign-in page.

The app connects to its node just after painting that page, so a stub socket can time it without
instrumentation. `first_start_s` is the first start after the build, `sign_in_s` the median of several, and
`version_s` the median for `lms-desktop --version`.
"""

from __future__ import annotations

import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

STARTS, STARTS_QUICK = 15, 5
DEADLINE_S = 30.0
BUILD = Path(__file__).resolve().parents[2] / "packaging" / "build.py"


def measure(quick: bool) -> Mapping[str, float]:
    """Build the program if necessary, and start it several times."""
    built = subprocess.run([sys.executable, BUILD, "frozen"], check=True, stdout=subprocess.PIPE, text=True)
    program = Path(built.stdout.splitlines()[-1]) / "lms-desktop"
    starts = STARTS_QUICK if quick else STARTS
    first = _time_sign_in(program)
    sign_in = [_time_sign_in(program) for _ in range(starts)]
    version = [_time_version(program) for _ in range(starts)]
    return {
        "first_start_s": first,
        "sign_in_s": statistics.median(sign_in),
        "version_s": statistics.median(version),
    }


def _time_sign_in(program: Path) -> float:
    with tempfile.TemporaryDirectory() as folder:  # Fresh each time, to avoid a crash notice.
        return _time_sign_in_at(program, Path(folder))


def _time_sign_in_at(program: Path, folder: Path) -> float:
    environment = {
        **os.environ,
        "QT_QPA_PLATFORM": os.environ.get("QT_QPA_PLATFORM", "offscreen"),
        "LMS_DESKTOP_USER_DATA": str(folder / "user"),
    }
    data = folder / "machine"
    with stub_node(data) as node:
        started = time.perf_counter()
        with subprocess.Popen([program, "--data", data, "--attach"], env=environment) as app:
            try:
                node.accept()[0].close()
                return time.perf_counter() - started
            finally:
                app.kill()


@contextmanager
def stub_node(data: Path) -> Iterator[socket.socket]:
    """Create a data folder and yield the socket that stands in for its node."""
    data.mkdir()
    (data / "ledger.db").touch()  # Makes the app show the sign-in page.
    with socket.create_server(("127.0.0.1", 0)) as node:
        node.settimeout(DEADLINE_S)
        link = {
            "port": node.getsockname()[1],
            "public": bytes(32).hex(),
            "pid": os.getpid(),
            "protocol": [1, 1],
        }
        (data / "link.json").write_text(json.dumps(link), "ascii")
        yield node


def _time_version(program: Path) -> float:
    started = time.perf_counter()
    subprocess.run([program, "--version"], check=True, stdout=subprocess.DEVNULL)
    return time.perf_counter() - started
