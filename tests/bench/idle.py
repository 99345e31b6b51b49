"""Resource use of an idle three-node cluster.

`follower_core_percent` and `leader_core_percent` are CPU use over a minute, as a percentage of one core.
`follower_wakes_per_s` counts main thread wakeups, and `follower_rss_mb` is resident memory. Follower results
are the higher of the two.
"""

import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

import psutil

from tests.node.processes import NodeProcess, process_cluster

SETTLE_S, SPAN_S = 10.0, 60.0
QUICK_SETTLE_S, QUICK_SPAN_S = 3.0, 15.0


def measure(quick: bool) -> Mapping[str, float]:
    """Measure for a minute, or for 15 seconds if `quick`."""
    settle, span = (QUICK_SETTLE_S, QUICK_SPAN_S) if quick else (SETTLE_S, SPAN_S)
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as folder,
        process_cluster(Path(folder), "ABC") as school,
    ):
        school.wait_for_convergence()
        leader = school.leader()
        time.sleep(settle)  # Let the activity after joining die down.
        before = {machine.name: _used(machine) for machine in school.machines}
        started = time.monotonic()
        time.sleep(span)
        elapsed = time.monotonic() - started
        spent = {
            machine.name: [
                after - was for after, was in zip(_used(machine), before[machine.name], strict=True)
            ]
            for machine in school.machines
        }
        followers = [machine for machine in school.machines if machine is not leader]
        cores, wakes = zip(*(spent[follower.name] for follower in followers), strict=True)
        return {
            "follower_core_percent": max(cores) / elapsed * 100,
            "follower_wakes_per_s": max(wakes) / elapsed,
            "leader_core_percent": spent[leader.name][0] / elapsed * 100,
            "follower_rss_mb": max(_process(follower).memory_info().rss for follower in followers) / 1e6,
        }


def _process(machine: NodeProcess) -> psutil.Process:
    return psutil.Process(machine.process.pid)


def _used(machine: NodeProcess) -> tuple[float, float]:
    """Return the process's CPU seconds and its main thread's voluntary context switches."""
    process = _process(machine)
    times = process.cpu_times()
    return times.user + times.system, float(process.num_ctx_switches().voluntary)
