"""Elections and response times of three nodes whose disks stall for 2 s every 30 s, under steady writes.

The disks stall together in one period, and one after another in the next. It needs Linux and a C compiler.
"""

import asyncio
import tempfile
import time
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from pathlib import Path

from lms_desktop.demo.school import wait_for_voters
from lms_desktop.school.people.people import list_people
from tests.e2e.lab import new_assignment, temporary_classroom
from tests.node.launcher import node_command
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.machines.slow_disk import STALLED_MS, SlowDisk

PERIOD_S = 30
STALL_S = 2
REQUEST_INTERVAL_S = 0.5


def measure(quick: bool) -> Mapping[str, float]:
    """Run for ten minutes, or for one period if `quick`."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        return asyncio.run(_measure(Path(folder), 1 if quick else 20))


async def _measure(folder: Path, periods: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("A", "B", "C")) as lab:
        nodes = lab.school.nodes
        disks = [SlowDisk(node.folder) for node in nodes]
        for node, disk in zip(nodes, disks, strict=True):
            await wait_for_voters(nodes)
            node.kill()
            node.command = *disk.command_prefix, *node_command(tutor_worker=False)
            await node.restart()
        await wait_for_voters(nodes)
        await new_assignment(lab)
        first_term = max([(await node.status()).term for node in nodes])
        stalls = asyncio.gather(*(_stall(disk, position, periods) for position, disk in enumerate(disks)))

        async def longest_s(request: Callable[[], Awaitable[object]]) -> float:
            longest = 0.0
            while not stalls.done():
                started_at = time.monotonic()
                await request()
                longest = max(longest, time.monotonic() - started_at)
                await asyncio.sleep(REQUEST_INTERVAL_S)
            return longest

        write_s, *queries_s = await asyncio.gather(
            longest_s(partial(new_assignment, lab)),
            *(longest_s(partial(node.link.query, list_people)) for node in nodes),
        )
        await stalls
        last_term = max([(await node.status()).term for node in nodes])
    return {"elections": last_term - first_term, "write_max_s": write_s, "query_max_s": max(queries_s)}


async def _stall(disk: SlowDisk, position: int, periods: int) -> None:
    for period in range(periods):
        offset_s = position * PERIOD_S / 3 if period % 2 else 0
        await asyncio.sleep(offset_s)
        with disk.fault(delay_ms=STALLED_MS):
            await asyncio.sleep(STALL_S)
        await asyncio.sleep(PERIOD_S - STALL_S - offset_s)
