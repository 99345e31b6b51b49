"""The bytes of a frozen computer's morning boot in week 10, and the disk space of a member.

It runs as a script in a network namespace of its own, whose loopback interface counts the bytes. The lecture
is a fifth of the school's weekly work, so it stands for the day that the member missed. The guest starts from
a snapshot that has just been taken, which is its best case.
"""

import asyncio
import json
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import psutil

from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes, reserve_ports
from tests.bench.school_year.builder import CLASSES, YearBuilder, YearSize
from tests.bench.school_year.school import NODE_COMMAND, TIMEOUT_S, SchoolYear, running_leader
from tests.support.fast_kdf import derive_quickly, use_kdf

FULL = YearSize(weeks=10, class_size=100, lecture_size=150)
QUICK = YearSize(weeks=10, class_size=8, lecture_size=12)
MEMBER_COMMAND = (*NODE_COMMAND, "--laptop", "on")
"""Like a frozen computer, it joins without becoming a storage node."""


async def measure_boots(folder: Path, size: YearSize) -> dict[str, float]:
    """Build a school in `folder`, and boot a member and a guest of it."""
    year = SchoolYear(reserve_ports(2))
    member, guest = create_demo_nodes(folder, ("member", "guest"), command=MEMBER_COMMAND)
    with closing(member), closing(guest):
        async with asyncio.timeout(TIMEOUT_S), running_leader(folder, year) as leader:
            builder = YearBuilder(folder, year, leader)
            await builder.create_school(size)
            for week in range(1, size.weeks + 1):
                for course in year.courses[: CLASSES if week == size.weeks else None]:
                    await builder.teach(course, week)
            await builder.provision(member.data / PROVISIONING_FILE, guests=False)
            await _boot(member, leader)

            await builder.teach(year.courses[CLASSES], size.weeks)
            await builder.provision(guest.data / PROVISIONING_FILE, guests=True)
            entries = (await leader.status()).applied
            while not any(leader.data.glob(f"snapshots/{entries}.snapshot")):  # noqa: ASYNC110
                await asyncio.sleep(0.2)
            return {
                "entries": entries,
                "member_boot_mb": await _boot(member, leader) / 1e6,
                "guest_boot_mb": await _boot(guest, leader) / 1e6,
                "member_disk_mb": _ledger_bytes(member.data) / 1e6,
            }


async def _boot(node: DemoNode, leader: DemoNode) -> int:
    """Run a node until it has applied the log. Return the bytes sent in both directions, with headers."""
    entries = (await leader.status()).applied
    before = _loopback_bytes()
    await node.restart()
    while (await node.status()).applied < entries:  # noqa: ASYNC110
        await asyncio.sleep(0.2)
    sent = _loopback_bytes() - before
    await asyncio.to_thread(node.stop)
    return sent


def _loopback_bytes() -> int:
    return int(psutil.net_io_counters(pernic=True)["lo"].bytes_sent)


def _ledger_bytes(data: Path) -> int:
    """Return the size of the tables and the log."""
    return sum(path.stat().st_size for pattern in ("ledger.db*", "segments/*") for path in data.glob(pattern))


if __name__ == "__main__":
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
        print(json.dumps(asyncio.run(measure_boots(Path(scratch), QUICK if "--quick" in sys.argv else FULL))))
