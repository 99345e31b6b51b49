"""Full and incremental backup of a 1 GB school to the same disk, and node latency during them."""

import asyncio
import random
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.client.courses.course import add_material
from lms_desktop.client.machines import backup
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import CompletedBackup
from lms_desktop.school.courses.materials import Material
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.lab import Classroom, temporary_classroom

GIGABYTE = 10**9
FILE_BYTES = 50 * 10**6
POLL_INTERVAL_S = 0.02


def measure(quick: bool) -> Mapping[str, float]:
    """Time both backups through verification (`first_s`, `next_s`), polling the node every 20 ms."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return asyncio.run(_measure(Path(folder), GIGABYTE // 5 if quick else GIGABYTE))


async def _measure(folder: Path, size: int) -> dict[str, float]:
    share = folder / "share"
    async with temporary_classroom(folder / "lab") as lab:
        await asyncio.to_thread(share.mkdir)
        await _fill(lab, folder, size // FILE_BYTES)
        await backup.configure_backup(lab.admin, folder=str(share), hour=2, keep=3)
        first_s, first_ms, full = await _back_up(lab.admin)
        next_s, next_ms, incremental = await _back_up(lab.admin)
    return {
        "covered_mb": full.contents.bytes / 10**6,
        "first_s": round(first_s, 2),
        "next_s": round(next_s, 2),
        "next_new_mb": incremental.new_bytes / 10**6,
        "slowest_answer_ms": round(max(first_ms, next_ms), 1),
    }


async def _fill(lab: Classroom, folder: Path, files: int) -> None:
    for number in range(files):
        path = grow_pdf(
            pdfs.sample(folder), folder / f"{number}.pdf", random.Random(number).randbytes(FILE_BYTES)
        )
        await add_material(
            lab.instructor, course=lab.course, content=Material(f"Reader {number}"), paths=[path]
        )
        await asyncio.to_thread(path.unlink)


async def _back_up(admin: Session) -> tuple[float, float, CompletedBackup]:
    """Run a backup and return (seconds, slowest node response in ms, result)."""
    before = (await backup.get_backup_state(admin)).completed
    started_at = time.perf_counter()
    slowest = 0.0
    await backup.start_backup(admin)
    while True:
        requested_at = time.perf_counter()
        state = await backup.get_backup_state(admin)
        slowest = max(slowest, time.perf_counter() - requested_at)
        if state.error:
            raise RuntimeError(state.error)
        if state.completed is not None and state.completed != before:
            return time.perf_counter() - started_at, 1000 * slowest, state.completed
        await asyncio.sleep(POLL_INTERVAL_S)
