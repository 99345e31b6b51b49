"""What a computer with a hard disk pays to join, to start and to back up. Needs Linux and strace.

Disk times come from a model (`tests.support.machines.hard_disk`), and cover only the reads of `ledger.db`.

Metrics:
    start_disk_s: From a workstation's cold start until its node answers.
    settled_disk_s: The same until ten seconds later, which includes the search for damage.
    join_ms, join_written_mb, join_peak_mb: A workstation's CPU time, writes and memory to join from nothing.
    clone_join_ms: Its CPU time to join from an image that is `image_behind_percent` behind. For a build whose
        images keep no records, this is `join_ms`.
    backup_syncs: The calls of fsync, fdatasync and syncfs during the first backup.
"""

import asyncio
import re
import shutil
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

import psutil

from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from tests.bench.school_year.disk_school import LAST_WEEK
from tests.bench.school_year.school import NODE_COMMAND, SchoolYear, cpu_ms, running_leader
from tests.support.machines.hard_disk import STRACE, disk_seconds, tracing_reads

PROGRAM = (sys.executable, "-m", "lms_desktop")
WORKSTATION = (*NODE_COMMAND, "--laptop", "on")
SETTLE_S = 10
USAGE_ERROR = 2


async def measure_costs(folder: Path) -> dict[str, float]:
    """Return the metrics for a school from `build_disk_school`, which this changes."""
    with closing(sqlite3.connect(folder / LAST_WEEK / "ledger.db")) as db:
        (image_entries,) = db.execute("SELECT applied FROM ledger_state").fetchone()
    async with running_leader(folder, SchoolYear.load(folder)) as leader:
        entries = (await leader.status()).applied
        metrics = {"entries": entries, "image_behind_percent": 100 * (1 - image_entries / entries)}
        metrics |= await _measure_join(folder, leader)
        metrics |= await _measure_start(folder)
        metrics["clone_join_ms"] = await _measure_clone(folder, leader) or metrics["join_ms"]
    metrics["backup_syncs"] = _count_backup_syncs(folder, leader.data)
    return metrics


async def _join(folder: Path, node: DemoNode, leader: DemoNode) -> None:
    """Run a new node until it has the leader's state."""
    node.data.mkdir(parents=True, exist_ok=True)
    shutil.copy(folder / PROVISIONING_FILE, node.data)
    await node.restart()
    while (status := await node.status()).digest != (await leader.status()).digest:  # noqa: ASYNC110
        await asyncio.sleep(0.2)
    assert not status.alarms, status.alarm_text


async def _measure_join(folder: Path, leader: DemoNode) -> dict[str, float]:
    with closing(create_demo_nodes(folder, ("pc",), command=WORKSTATION)[0]) as pc:
        await _join(folder, pc, leader)
        metrics = {"join_ms": cpu_ms(pc.pid)}
        await asyncio.sleep(SETTLE_S)  # The last transaction and its checkpoint count too.
        return metrics | {
            "join_written_mb": psutil.Process(pc.pid).io_counters().write_bytes / 1e6,
            "join_peak_mb": _peak_memory_bytes(pc.pid) / 1e6,
        }


def _peak_memory_bytes(pid: int | None) -> int:
    (kibibytes,) = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(kibibytes) * 1024


async def _measure_start(folder: Path) -> dict[str, float]:
    ledger = folder / "pc" / "machine" / "ledger.db"
    trace = folder / "reads"
    command = (*tracing_reads(ledger, trace), *WORKSTATION)
    with closing(create_demo_nodes(folder, ("pc",), command=command)[0]) as pc:
        await pc.restart()
        answered_at = time.time()
        await asyncio.sleep(SETTLE_S)
    return {
        "ledger_mb": ledger.stat().st_size / 1e6,
        "start_disk_s": disk_seconds(trace, answered_at),
        "settled_disk_s": disk_seconds(trace),
    }


async def _measure_clone(folder: Path, leader: DemoNode) -> float | None:
    """Return None if this build cannot keep the records in an image."""
    with closing(create_demo_nodes(folder, ("clone",), command=WORKSTATION)[0]) as clone:
        shutil.copytree(folder / LAST_WEEK, clone.data)
        options = ("--data", str(clone.data), "--reset-identity", "--discard-work", "--keep-records")
        reset = await asyncio.to_thread(subprocess.run, (*PROGRAM, "node", *options), capture_output=True)
        if reset.returncode == USAGE_ERROR:
            return None
        assert not reset.returncode, reset.stderr
        await _join(folder, clone, leader)
        return cpu_ms(clone.pid)


def _count_backup_syncs(folder: Path, data: Path) -> int:
    drive = folder / "drive"
    drive.mkdir()
    trace = folder / "syncs"
    tracing = (*STRACE, "-f", "-e", "trace=fsync,fdatasync,syncfs", "-o", str(trace))
    backup = (*PROGRAM, "admin", "backup", str(drive), "--data", str(data), "--json")
    subprocess.run((*tracing, *backup), check=True, stdout=subprocess.DEVNULL)
    return len(re.findall(r"\b(?:fsync|fdatasync|syncfs)\(", trace.read_text()))
