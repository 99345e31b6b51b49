"""Logged errors and memory use of one real node that is connected to 300 simulated machines.

Each simulated machine gossips once a second. The node gossips to all of them and also sends each a request in
turn, so that it opens every possible connection. `--installed` gives the command line of an installed
`lms-desktop` to run instead of the source. The `program_*` metrics repeat the measurement for the command in
`--program`. Under Wine its output must not be a file, so end the command with `| cat`.
"""

import shlex
import tempfile
import time
from collections.abc import Mapping, Sequence
from itertools import cycle
from pathlib import Path

import psutil

from lms_desktop.protocol.local import ListPeersSeenBy
from lms_desktop.system.logs import LOG_FOLDER, NODE_LOG
from tests.bench.learners import SimulatedLearners
from tests.node.processes import CallRejectedError, NodeProcess, ProcessCluster

MACHINES = 300


def measure(
    quick: bool, seconds: float = 60.0, installed: str = "", program: str = ""
) -> Mapping[str, float]:
    """Run for `seconds`, or 10 seconds if `quick`, and return the metrics."""
    span = 10.0 if quick else seconds
    metrics = _measure(span, shlex.split(installed))
    if program:
        other = _measure(span, shlex.split(program))
        metrics |= {f"program_{name}": value for name, value in other.items()}
        metrics["memory_ratio"] = other["memory_mb"] / metrics["memory_mb"]
    return metrics


def _measure(seconds: float, program: Sequence[str]) -> dict[str, float]:
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        school = ProcessCluster(Path(folder), "A")
        try:
            (node,) = school.machines
            school.create_school(node.start("--embedded", command=(*program, "node") if program else ()))
            with SimulatedLearners(school, node, MACHINES) as peers:
                requests, unanswered = _query_peers(node, peers.numbers, seconds)
                memory = _memory(node)
            node.close_stdin()
            log = (node.data / LOG_FOLDER / NODE_LOG).read_text("utf-8")
        finally:
            school.close()
    errors = float(log.count(" ERROR "))
    return {"asked": requests, "unanswered": unanswered, "errors": errors, "memory_mb": memory}


def _query_peers(node: NodeProcess, machines: Sequence[int], seconds: float) -> tuple[float, float]:
    """Have the node query each machine at least once. Return the numbers of requests and failures."""
    unanswered = 0
    deadline = time.monotonic() + seconds
    for requests, machine in enumerate(cycle(machines)):
        if requests >= len(machines) and time.monotonic() > deadline:
            return requests, unanswered
        try:
            node.call(ListPeersSeenBy(machine))
        except CallRejectedError:
            unanswered += 1
    raise ValueError("no machines")


def _memory(node: NodeProcess) -> float:
    """Return the node's RSS in MB. It is found by data folder, because under Wine it may not be a child."""
    folder = str(node.data)
    processes = psutil.process_iter(["cmdline", "memory_info"])
    matching = (process.info for process in processes if folder in " ".join(process.info["cmdline"] or ()))
    return max(float(process["memory_info"].rss) for process in matching) / 1e6
