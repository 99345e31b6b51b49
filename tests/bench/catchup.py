"""Three node processes, CURVE and fsync on, whose ledger has 100,000 signed commands; one comes up behind.

`wiped_s`: from the start of a node process that has the school's first entries alone (who lacks these
hears no leader) to all of it verified and applied there.
`fetched_s`: of that, until all segments are on its disk; it applies the first meanwhile.
`behind_s`: as `wiped_s`, of one that lacks 1,000, from when its links are up.
`*_lag_ms`: how late its loop was at worst meanwhile; `leader_lag_ms`: the leader's.
"""

import shutil
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import EntryType
from tests.bench.ledgers import founded, lived_through, reads
from tests.bench.plan import GetProgress
from tests.bench.processes import Client, Cluster

VOTERS = (2, 4, 6)
BEHIND = 1000
WAIT_S = 180.0


def measure(quick: bool) -> Mapping[str, float]:
    """All figures; `quick` takes 30,000 commands."""
    with tempfile.TemporaryDirectory() as folder:
        return _measure(Path(folder), 30_000 if quick else 100_000)


def _measure(folder: Path, count: int) -> Mapping[str, float]:
    cluster = Cluster(folder, "signed", VOTERS)
    school = founded()
    payloads = reads(school)
    school.append(EntryType.CONFIG, cluster.configuration(len(school.entries)))
    first, second, away = cluster.plan.machines
    began = time.perf_counter()
    lived_through(Path(first.folder), bytes.fromhex(first.incarnation), school, payloads, count)
    figures: dict[str, float] = {"entries": count, "lived_per_s": count / (time.perf_counter() - began)}
    for name in ("ledger.db", "segments"):
        source = Path(first.folder) / name
        if source.is_dir():
            shutil.copytree(source, Path(second.folder) / name)
        else:
            shutil.copy(source, Path(second.folder) / name)
    storage = Storage.open(Path(second.folder))
    storage.adopt(bytes.fromhex(second.incarnation))
    storage.close()
    cluster.write(school.entries, [away])
    try:
        for machine in (first, second):
            cluster.start(machine.number)
        leader = cluster.client(cluster.leader())
        began = time.perf_counter()
        cluster.start(away.number)
        client = cluster.client(away.number)
        _progress(leader)
        figures["fetched_s"] = _fetched(Path(away.folder), Path(first.folder), began)
        figures["wiped_s"], figures["wiped_lag_ms"] = _caught_up(client, leader, began)
        _, figures["leader_lag_ms"] = _progress(leader)
        client.close()
        cluster.kill(away.number)
        leader.close()
        leader = cluster.client(cluster.leader())
        before = _progress(leader)[0]
        while _progress(leader)[0] < before + BEHIND:
            leader.load(payloads, 64, 0.02)
        cluster.start(away.number)
        client = cluster.client(away.number)
        figures["behind_s"], figures["behind_lag_ms"] = _caught_up(client, leader, time.perf_counter())
        figures["node_rss_mb"] = cluster.memory_mb()
        return figures
    finally:
        cluster.close()


def _fetched(folder: Path, source: Path, began: float) -> float:
    """Seconds since `began` until the one folder has the segments of the other."""
    wanted = [folder / file.relative_to(source) for file in source.glob("segments/*.bodies")]
    while not all(file.exists() for file in wanted):
        if time.perf_counter() - began > WAIT_S:
            raise RuntimeError("the machine did not fetch its segments")
        time.sleep(0.02)
    return time.perf_counter() - began


def _caught_up(client: Client, leader: Client, began: float) -> tuple[float, float]:
    """Seconds since `began` until the one has applied what the other has; how late its loop was at worst."""
    target, worst = _progress(leader)[0], 0
    while True:
        applied, late = _progress(client)
        worst = max(worst, late)
        if applied >= target:
            return time.perf_counter() - began, worst
        if time.perf_counter() - began > WAIT_S:
            raise RuntimeError(f"the machine did not come up: {applied} of {target}")
        time.sleep(0.02)


def _progress(client: Client) -> tuple[int, int]:
    """The index applied; how late the node's loop was at worst since the last question (ms)."""
    answer = client.ask(GetProgress(), 10.0)
    if answer is None:
        raise RuntimeError("a node does not answer")
    return answer
