"""Measures daily tasks in real windows, alternating between a new and an old school, and prints JSON.

Signing in includes the dashboard, notifications and background jobs, but not Argon2id. Each time is a median.
The first round, which imports the pages and fetches receipts, does not count.
"""

import asyncio
import itertools
import statistics
import sys
from collections import defaultdict
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED
from tests.bench.school_year.school import TIMEOUT_S
from tests.bench.school_year.window import MeasuredWindow, print_metrics

ROUNDS = 5
VISITS = {"student": ("student0", "grades"), "teacher": ("teacher", "gradebook")}
"""The username of each role, and the page that it opens after signing in."""


async def _visit(folder: Path, node_pid: int, role: str) -> dict[str, float]:
    with closing(NodeClient(folder / "leader" / "machine", UNATTENDED)) as link:
        link.start()
        measured = MeasuredWindow(folder, node_pid)
        measured.window.start(link)
        try:
            async with asyncio.timeout(TIMEOUT_S):
                return await measured.measure_day(*VISITS[role])
        finally:
            await measured.window.shutdown()
            measured.window.hide()
            measured.window.deleteLater()


async def _measure(schools: Mapping[int, tuple[Path, int]]) -> dict[str, float]:
    samples: dict[str, dict[int, list[float]]] = defaultdict(lambda: defaultdict(list))
    for _round, role, age in itertools.product(range(ROUNDS + 1), VISITS, schools):
        for task, elapsed_ms in (await _visit(*schools[age], role)).items():
            samples[f"{role}_{task}"][age].append(elapsed_ms)
    metrics: dict[str, float] = {}
    for name, by_age in samples.items():
        first = statistics.median(by_age[1][1:])
        fifth = statistics.median(by_age[5][1:])
        metrics |= {f"{name}_year1_ms": first, f"{name}_year5_ms": fifth, f"{name}_growth": fifth / first}
    return metrics


if __name__ == "__main__":
    new, new_pid, old, old_pid = sys.argv[1:]
    print_metrics(_measure({1: (Path(new), int(new_pid)), 5: (Path(old), int(old_pid))}))
