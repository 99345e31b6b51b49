"""Latency from submitting to the signed receipt, on three node processes.

Measures a 10 MB PDF, and compares one 20 MB file with 100 files of 200 kB in alternating runs.
"""

import asyncio
import random
import statistics
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.client.session import Session
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import ItemState
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.lab import Classroom, temporary_classroom

SIZE = 10 * 1000 * 1000
FILES, TOTAL_BYTES = 100, 20 * 1000 * 1000
MACHINES = ("A", "B", "C")


def measure(quick: bool) -> Mapping[str, float]:
    """Return median and worst latencies. `hundred_files_x` is `hundred_files_s` over `one_file_s`."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return asyncio.run(_measure(Path(folder), 3 if quick else 10))


async def _measure(folder: Path, repeats: int) -> dict[str, float]:
    accepted: list[float] = []
    durable: list[float] = []
    async with temporary_classroom(folder, MACHINES) as lab:
        await wait_for_voters(lab.school.nodes)
        for number in range(repeats + 1):
            extra = random.Random(number).randbytes(SIZE)
            path = grow_pdf(pdfs.sample(folder), folder / f"work {number}.pdf", extra)
            latencies = await _submit(lab.students[0], lab.assignment, [path])
            if number:  # the first one warms up connections and caches
                accepted.append(latencies[0])
                durable.append(latencies[1])
        single, hundred = await _compare(lab, folder, repeats)
    return {
        "one_file_s": round(single, 3),
        "hundred_files_s": round(hundred, 3),
        "hundred_files_x": round(hundred / single, 2),
        "receipt_10mb_s": round(statistics.median(accepted), 3),
        "receipt_10mb_worst_s": round(max(accepted), 3),
        "safe_10mb_s": round(statistics.median(durable), 3),
    }


async def _compare(lab: Classroom, folder: Path, repeats: int) -> tuple[float, float]:
    """Return the median seconds to a receipt for 20 MB as one file and as 100 files."""
    latencies: dict[int, list[float]] = {1: [], FILES: []}
    for number in range(repeats):
        for count, seconds in latencies.items():
            work = folder / f"{number} of {count}"
            work.mkdir()
            for index in range(count):
                data = random.Random(f"{number} {count} {index}").randbytes(TOTAL_BYTES // count)
                (work / f"{index}.bin").write_bytes(data)
            seconds.append((await _submit(lab.students[0], lab.assignment, [work]))[0])
    return statistics.median(latencies[1]), statistics.median(latencies[FILES])


async def _submit(session: Session, assignment: int, paths: list[Path]) -> tuple[float, float]:
    """Return the seconds from submitting until the receipt and until durability."""
    checked = await submit.prepare_submission(session, assignment=assignment, paths=paths)
    started_at = time.perf_counter()
    item = await submit.submit_files(session, assignment=assignment, prepared=checked)
    item = await submit.wait_for_submission(session, item=item, until=ItemState.ACCEPTED)
    version = (await load_assignment_details(session, assignment=assignment)).versions[0]
    receipt = await receipts.load_receipt(session, version=version)
    received = time.perf_counter() - started_at
    assert list(receipt.details.files) == [entry.file for entry in checked.files]
    await submit.wait_for_submission(session, item=item)
    return received, time.perf_counter() - started_at
