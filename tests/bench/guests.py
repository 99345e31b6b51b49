"""Write latency while a guest computer reboots thirty times in 15 s.

Three node processes on loopback. Each reboot joins with new keys, which retires the previous ones, and
connects to every node; the guest runs no node of its own. `quiet_*` is the same time without reboots.
"""

import asyncio
import tempfile
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lms_desktop.node.membership.join import JoinCredentials
from lms_desktop.protocol.peers import ForwardedCommands
from tests.bench.writes import measure_writes
from tests.node.joined_peer import guest_credentials, joined_peer
from tests.node.processes import process_cluster

INTERVAL_S = 0.5


def measure(quick: bool) -> Mapping[str, float]:
    reboots = 10 if quick else 30
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as folder,
        process_cluster(Path(folder), "ABC") as school,
        ThreadPoolExecutor(1) as thread,
    ):
        entry, quiet_until = guest_credentials(school), time.monotonic() + reboots * INTERVAL_S
        quiet = measure_writes(school, lambda: time.monotonic() > quiet_until)
        rebooting = thread.submit(asyncio.run, _reboot(entry, reboots))
        figures = measure_writes(school, rebooting.done)
        return {
            "reboots": reboots,
            "duration_s": rebooting.result(),
            **figures,
            **{f"quiet_{name}": value for name, value in quiet.items()},
        }


async def _reboot(entry: JoinCredentials, reboots: int) -> float:
    started = time.monotonic()
    for boot in range(reboots + 1):
        async with joined_peer(entry, "guest") as guest:
            while time.monotonic() < started + min(boot + 1, reboots) * INTERVAL_S:
                for machine in guest.transport.peers:
                    guest.transport.send(machine, ForwardedCommands(()))
                await asyncio.sleep(0.05)
    return time.monotonic() - started
