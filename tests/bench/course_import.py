"""Peak memory while importing a 100 MB and a 1 GB Moodle backup into a school with one node."""

import asyncio
import os
import tarfile
import tempfile
import threading
import time
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from multiprocessing import get_context
from pathlib import Path

import psutil

from lms_desktop.client.transfer.importer import CourseImport, ImportOptions
from lms_desktop.client.transfer.reading import read_course
from tests.e2e.lab import temporary_classroom
from tests.support.course_exports import moodle_course, pack
from tests.support.fast_kdf import derive_quickly, use_kdf


def measure(quick: bool) -> Mapping[str, float]:
    """Import each course in a new process. Memory is the sum of the RSS of the client, parsers and node."""
    metrics: dict[str, float] = {}
    for name, megabytes in (("small", 20 if quick else 100), ("large", 200 if quick else 1000)):
        with (
            tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder,
            ProcessPoolExecutor(1, get_context("spawn")) as pool,
        ):
            results = pool.submit(_run, _write_backup(Path(folder), megabytes)).result()
        metrics |= {f"{name}_{key}": value for key, value in results.items()}
    for key in ("peak", "client_peak"):
        metrics[f"{key}_ratio"] = metrics[f"large_{key}_mb"] / metrics[f"small_{key}_mb"]
    return metrics


def _write_backup(folder: Path, megabytes: int) -> Path:
    """Both the number of items and the largest file grow with the size. Every other section is hidden."""
    backup, sizes = moodle_course(), {}
    for number, size in enumerate([megabytes * 3 // 20] + [4.25] * (megabytes // 5)):
        backup.section(f"Unit {number}", visible=number % 2)
        backup.add("page", f"Page {number}", content="<p>Cells <b>divide</b> by mitosis.</p>" * 100)
        resource = backup.add("resource", f"Data {number}")
        sizes[backup.attach(resource, "mod_resource/content", "data.bin", b"%d" % number)] = int(size * 1e6)
    files = backup.finish()
    with tarfile.open(folder / "course.mbz", "w:gz", compresslevel=0) as archive:
        for name, data in files.items():
            archive.add(
                pack(folder / "next", {"file": os.urandom(sizes[name]) if name in sizes else data}) / "file",
                name,
            )
    return folder / "course.mbz"


def _run(source: Path) -> dict[str, float]:
    use_kdf(derive_quickly)
    return asyncio.run(_import(source, Path(tempfile.mkdtemp(dir=source.parent))))


async def _import(source: Path, scratch: Path) -> dict[str, float]:
    client, done = psutil.Process(), threading.Event()
    peaks = {"peak_mb": 0.0, "client_peak_mb": 0.0}

    def sample() -> None:
        while not done.wait(0.02):
            with suppress(psutil.Error):
                own = client.memory_info().rss
                # Until it calls exec, a new child reports its parent's memory.
                children = (child for child in client.children(True) if child.cmdline() != client.cmdline())
                total = own + sum(child.memory_info().rss for child in children)
                for key, value in zip(peaks, (total, own), strict=True):
                    peaks[key] = max(peaks[key], value / 1e6)

    async with temporary_classroom(source.parent / "school") as lab:
        threading.Thread(target=sample, daemon=True).start()
        started = time.monotonic()
        problems = await CourseImport(lab.instructor, lab.course, await read_course(source, scratch)).run(
            ImportOptions()
        )
        done.set()
        assert not problems.rows, problems
        return {**peaks, "import_s": time.monotonic() - started}
