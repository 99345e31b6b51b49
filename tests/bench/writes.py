"""Measures write latency and elections while something disturbs a cluster."""

import statistics
import time
from collections.abc import Callable

import psutil

from lms_desktop.protocol.local import GetCommandResult, Submit
from lms_desktop.school.people.people import WrappedKeysSet
from tests.node.processes import ProcessCluster
from tests.support.timeouts import WAIT_S


def measure_writes(school: ProcessCluster, until: Callable[[], bool]) -> dict[str, float]:
    """Write through a follower, one command at a time, until the condition holds."""
    leader = school.leader()
    follower = next(machine for machine in school.machines if machine is not leader)
    term, latencies = leader.status.term, []
    while not until():
        envelope, started = school.sign(WrappedKeysSet(b"wrapped")), time.monotonic()
        follower.call(Submit(envelope.raw, None, ""))
        while not follower.call(GetCommandResult(envelope.author, envelope.client_session, envelope.seq)):
            assert time.monotonic() - started < WAIT_S, "a write was never committed"
            time.sleep(0.002)
        latencies.append((time.monotonic() - started) * 1000)
        time.sleep(0.02)
    return {
        "writes": len(latencies),
        "write_median_ms": statistics.median(latencies),
        "write_worst_ms": max(latencies),
        "elections": school.leader().status.term - term,
        "load_average": psutil.getloadavg()[0],
    }
