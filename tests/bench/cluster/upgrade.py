"""The pause in writes during a rolling update, compared with a leader failover.

Three storage nodes and a workstation each write continuously. The leader is killed three times, and then the
storage nodes are updated one at a time to the release of `tests.upgrade.next_release`. The leader goes first
whenever it is still old, which causes the most handovers.

A pause is the longest time that one write took on a computer that stayed on. `update_of_failover` divides the
longest pause of any update by the median pause of the failovers. `lost_writes` must be 0.
"""

import asyncio
import statistics
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.demo.nodes import DemoNode
from tests.e2e.lab import temporary_classroom
from tests.upgrade.any_release import links_follow_releases
from tests.upgrade.lab import Writes, add_computer, wait_until_in_step
from tests.upgrade.next_release import Release

WRITE_INTERVAL_S = 0.02
SETTLE_S = 2.0
ROUNDS = 3


def measure(quick: bool) -> Mapping[str, float]:
    """Return the pauses, their ratio, and the numbers of acknowledged and lost writes."""
    with links_follow_releases():
        return asyncio.run(_measure(1 if quick else ROUNDS))


async def _measure(rounds: int) -> Mapping[str, float]:
    failovers, updates, written, lost = [], [], 0, 0
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        release = Release.build(Path(folder, "release"))
        for number in range(rounds):
            async with temporary_classroom(Path(folder, str(number)), ("A", "B", "C")) as room:
                old = list(room.school.nodes)
                await add_computer(room, "W")
                await wait_until_in_step(room.school.nodes)
                writes = Writes(room, room.school.nodes)
                async with writes.running(WRITE_INTERVAL_S):
                    failovers += [await _pause_s(writes, await _leader_or_first(old), None) for _ in old]
                    while old:
                        old.remove(node := await _leader_or_first(old))
                        updates.append(await _pause_s(writes, node, release))
                await wait_until_in_step(room.school.nodes)
                written += len(writes.acknowledged)
                lost += await writes.count_lost(room.school.nodes[0])
    return {
        "failover_median_s": statistics.median(failovers),
        "failover_worst_s": max(failovers),
        "update_worst_s": max(updates),
        "update_of_failover": max(updates) / statistics.median(failovers),
        "acknowledged_writes": written,
        "lost_writes": lost,
    }


async def _leader_or_first(nodes: list[DemoNode]) -> DemoNode:
    leaders = [node for node in nodes if (await node.status()).role == "leader"]
    return (leaders or nodes)[0]


async def _pause_s(writes: Writes, node: DemoNode, release: Release | None) -> float:
    """Update a node or, without a release, kill and restart it. Return the other nodes' longest write."""
    since = time.monotonic()
    if release is None:
        await asyncio.to_thread(node.kill)
        await node.restart()
    else:
        await release.install(node)
    await asyncio.sleep(SETTLE_S)
    await writes.wait_for_progress()
    return max(
        write.ended - write.started
        for write in writes.acknowledged
        if write.ended > since and write.node is not node
    )
