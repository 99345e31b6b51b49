"""Time to recover from, or to report, a three-day rollback of two of the three storage nodes.

Each trial uses a new cluster of five node processes. One of its two workstations is rolled back too.

`whole_*`: all five start together. Measures the time until each has the lost entries.

`named_*`: the three rolled-back machines start first and accept writes. Measures the time from starting the
others until all five report a machine that has the lost entries.

`next_day_*`: the three run alone for a day and write less than they lost, then all five start together.
Measures the time until all report such a machine.
"""

import statistics
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from lms_desktop.protocol.local import JoinSchool
from tests.node.processes import NodeProcess, ProcessCluster, process_cluster
from tests.node.test_correlated_disk_failures import (
    all_have,
    reported_survivor,
    roll_back,
    run_one_day,
    start,
)
from tests.support.polling import until

TRIALS, QUICK_TRIALS = 8, 1
ROLLED_BACK = "ABV"
DAYS = 3


def measure(quick: bool) -> Mapping[str, float]:
    """Return the median and worst time for each scenario."""
    metrics: dict[str, float] = {}
    for name, scenario in (
        ("whole", _start_together),
        ("named", _start_rolled_back_first),
        ("next_day", _next_day),
    ):
        durations = [_run_trial(scenario) for _ in range(QUICK_TRIALS if quick else TRIALS)]
        metrics |= {f"{name}_median_s": statistics.median(durations), f"{name}_worst_s": max(durations)}
    return metrics


def _run_trial(scenario: Callable[[ProcessCluster, set[str]], float]) -> float:
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as folder,
        process_cluster(Path(folder), "ABC") as school,
    ):
        file = school.provisioning(school.machines[0])
        for name in "VW":
            school.add(name).start().call(JoinSchool(file))
            until(lambda: school.machines[-1].number)
        school.wait_for_convergence()
        return scenario(school, roll_back(school, _rolled_back_machines(school), DAYS))


def _rolled_back_machines(school: ProcessCluster) -> list[NodeProcess]:
    return [node for node in school.machines if node.name in ROLLED_BACK]


def _start_together(school: ProcessCluster, lost: set[str]) -> float:
    started_at = time.monotonic()
    start(school.machines)
    until(lambda: all_have(school, lost))
    return time.monotonic() - started_at


def _start_rolled_back_first(school: ProcessCluster, _: set[str]) -> float:
    start(_rolled_back_machines(school))
    school.add_person(school.machines[0], "beside")
    school.wait_for_convergence()
    started_at = time.monotonic()
    start([node for node in school.machines if not node.running])
    return _wait_until_reported(school) - started_at


def _next_day(school: ProcessCluster, _: set[str]) -> float:
    run_one_day(school, _rolled_back_machines(school), 1)
    started_at = time.monotonic()
    start(school.machines)
    return _wait_until_reported(school) - started_at


def _wait_until_reported(school: ProcessCluster) -> float:
    intact = {node.name for node in school.machines} - set(ROLLED_BACK)
    until(lambda: all(reported_survivor(machine)[0] in intact for machine in school.machines))
    return time.monotonic()
