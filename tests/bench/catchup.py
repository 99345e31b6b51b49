"""Catch-up of a lagging node in a three-node cluster with 100,000 signed commands, CURVE and fsync.

- `wiped_s`: from starting a node that has only the bootstrap entries until all are verified and applied.
- `fetched_s`: the part of that until all segments are on disk. Applying overlaps with fetching.
- `behind_s`: the same for a node that lacks 1,000 entries, from when it is connected.
- `*_lag_ms`: the worst event loop lag on that node, or on the leader for `leader_lag_ms`.
"""

import shutil
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import EntryType
from tests.bench.ledgers import create_school, read_commands, write_ledger
from tests.bench.plan import GetProgress
from tests.bench.processes import Client, Cluster

VOTERS = (2, 4, 6)
LAG_ENTRIES = 1000
TIMEOUT_S = 180.0


def measure(quick: bool) -> Mapping[str, float]:
    """Return all metrics. `quick` uses 30,000 commands."""
    with tempfile.TemporaryDirectory() as folder:
        return _measure(Path(folder), 30_000 if quick else 100_000)


def _measure(folder: Path, count: int) -> Mapping[str, float]:
    cluster = Cluster(folder, "signed", VOTERS)
    school = create_school()
    payloads = read_commands(school)
    school.append(EntryType.CONFIG, cluster.configuration(len(school.entries)))
    first, second, lagging = cluster.plan.machines
    started_at = time.perf_counter()
    write_ledger(Path(first.folder), bytes.fromhex(first.incarnation), school, payloads, count)
    metrics: dict[str, float] = {"entries": count, "lived_per_s": count / (time.perf_counter() - started_at)}
    for name in ("ledger.db", "segments"):
        source = Path(first.folder) / name
        if source.is_dir():
            shutil.copytree(source, Path(second.folder) / name)
        else:
            shutil.copy(source, Path(second.folder) / name)
    storage = LogStorage.open(Path(second.folder))
    storage.set_incarnation(bytes.fromhex(second.incarnation))
    storage.close()
    cluster.write(school.entries, [lagging])
    try:
        for machine in (first, second):
            cluster.start(machine.number)
        leader = cluster.client(cluster.leader())
        started_at = time.perf_counter()
        cluster.start(lagging.number)
        client = cluster.client(lagging.number)
        _progress(leader)
        metrics["fetched_s"] = _wait_for_segments(Path(lagging.folder), Path(first.folder), started_at)
        metrics["wiped_s"], metrics["wiped_lag_ms"] = _wait_until_caught_up(client, leader, started_at)
        _, metrics["leader_lag_ms"] = _progress(leader)
        client.close()
        cluster.kill(lagging.number)
        leader.close()
        leader = cluster.client(cluster.leader())
        before = _progress(leader)[0]
        while _progress(leader)[0] < before + LAG_ENTRIES:
            leader.load(payloads, 64, 0.02)
        cluster.start(lagging.number)
        client = cluster.client(lagging.number)
        metrics["behind_s"], metrics["behind_lag_ms"] = _wait_until_caught_up(
            client, leader, time.perf_counter()
        )
        metrics["node_rss_mb"] = cluster.memory_mb()
        return metrics
    finally:
        cluster.close()


def _wait_for_segments(folder: Path, source: Path, started_at: float) -> float:
    """Return the seconds from `started_at` until `folder` has all the segments of `source`."""
    expected = [folder / file.relative_to(source) for file in source.glob("segments/*.data")]
    while not all(file.exists() for file in expected):
        if time.perf_counter() - started_at > TIMEOUT_S:
            raise RuntimeError("the machine did not fetch its segments")
        time.sleep(0.02)
    return time.perf_counter() - started_at


def _wait_until_caught_up(client: Client, leader: Client, started_at: float) -> tuple[float, float]:
    """Return the seconds from `started_at` until a node has caught up, and its worst loop lag in ms."""
    target, worst = _progress(leader)[0], 0
    while True:
        applied, lag_ms = _progress(client)
        worst = max(worst, lag_ms)
        if applied >= target:
            return time.perf_counter() - started_at, worst
        if time.perf_counter() - started_at > TIMEOUT_S:
            raise RuntimeError(f"the node did not catch up: {applied} of {target}")
        time.sleep(0.02)


def _progress(client: Client) -> tuple[int, int]:
    """Return the applied index and the worst event loop lag in ms since the last call."""
    response = client.request(GetProgress(), 10.0)
    if response is None:
        raise RuntimeError("a node did not respond")
    return response
