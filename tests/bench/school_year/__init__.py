"""CPU time that a guest computer needs in week 40 of a school year (week 4 of a small school with `--quick`).

Each build creates its own school, which takes minutes. Set `LMS_BENCH_SCHOOLS` to a folder to keep one school
per committed version of `lms_desktop/`. Measurements run on a copy. Times are those of the guest's node and
app together, without Argon2id and the tutor worker.

Metrics:
    guest_boot_ms: From an empty disk until Today shows current data: `guest_node_ms` plus `sign_in_ms`.
    guest_node_ms: From starting the node until it has applied the whole log.
    sign_in_ms: From clicking Sign in until Today is shown, for a student with six courses.
    sign_in_leader_ms: What that sign-in and its background work, such as fetching receipts, cost the leader.
    gradebook_first_screen_ms: From first opening the 400 x 20 gradebook until decrypted grades are painted.
    gradebook_complete_ms: Until it also has every total.
    gradebook_submission_ms, course_submission_ms: One incoming submission while that page is open.
    unrelated_submission_ms: The same for another instructor's course. The node still has to apply it.
    *_queries: The number of queries that the window makes for one such submission.
    *_reloads: How often the whole page was reloaded during all of them. It should be 0.

With `--frozen`, it instead measures week 10 of a school of 745 students (55 with `--quick`). That needs Linux
with user namespaces.

Metrics:
    member_boot_mb: The traffic until a member that was off for a day, such as a frozen computer, is current.
    guest_boot_mb: The same for a guest.
    member_disk_mb: The member's tables and log.

With `--aged`, it compares a school's fifth year with its first. See `aged.py`.
"""

import asyncio
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import create_demo_nodes
from tests.bench.against import ROOT
from tests.bench.school_year import aged
from tests.bench.school_year.builder import DUE_AFTER_MS, FULL, QUICK, YearSize, build_school
from tests.bench.school_year.school import NODE_COMMAND, TIMEOUT_S, SchoolYear, cpu_ms, running_leader
from tests.support.fast_kdf import derive_quickly, use_kdf


def measure(quick: bool) -> Mapping[str, float]:
    """Build or reuse a school and return all metrics."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
        source = ensure_school(Path(os.environ.get("LMS_BENCH_SCHOOLS", scratch)), QUICK if quick else FULL)
        return asyncio.run(_measure(shutil.copytree(source, Path(scratch, "copy"))))


def measure_frozen(quick: bool) -> Mapping[str, float]:
    """Return the metrics of `frozen.py`."""
    isolated = ("unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh")
    command = (*isolated, sys.executable, "-m", f"{__name__}.frozen", *(["--quick"] if quick else []))
    return dict(json.loads(subprocess.check_output(command)))


def measure_aged(quick: bool) -> Mapping[str, float]:
    """Return the metrics of `aged.py`."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
        return asyncio.run(aged.measure_ages(Path(scratch), aged.QUICK if quick else aged.FULL))


def ensure_school(cache: Path, size: YearSize) -> Path:
    """Return the folder of this build's school in `cache`, building it unless it is complete.

    Waits until the minute of its last due date has ended, because that reloads any open page.
    """
    tree = subprocess.check_output(("git", "rev-parse", "HEAD:lms_desktop"), cwd=ROOT, text=True)
    folder = cache / f"{tree[:12]}-week-{size.weeks}"
    if not (folder / SchoolYear.FILE).exists():
        shutil.rmtree(folder, ignore_errors=True)
        asyncio.run(build_school(folder, size))
    settled_at = (folder / SchoolYear.FILE).stat().st_mtime + DUE_AFTER_MS / 1000 + 60
    time.sleep(max(0, settled_at - time.time()))
    return folder


async def _measure(folder: Path) -> dict[str, float]:
    async with asyncio.timeout(TIMEOUT_S), running_leader(folder, SchoolYear.load(folder)) as leader:
        with closing(create_demo_nodes(folder, ("guest",), command=NODE_COMMAND)[0]) as guest:
            guest.data.mkdir(parents=True)
            shutil.copy(folder / PROVISIONING_FILE, guest.data)
            entries = (await leader.status()).applied
            await guest.restart()
            while (await guest.status()).applied <= entries:  # its own enrolment is the next entry  # noqa: ASYNC110
                await asyncio.sleep(0.2)
            metrics = {"entries": entries, "guest_node_ms": cpu_ms(guest.pid)}
            for role in ("student", "lecturer"):
                arguments = map(str, (folder, role, guest.pid, leader.pid))
                command = (sys.executable, "-m", f"{__name__}.window", *arguments)
                metrics |= json.loads(await asyncio.to_thread(subprocess.check_output, command))
    return {"guest_boot_ms": metrics["guest_node_ms"] + metrics["sign_in_ms"], **metrics}
