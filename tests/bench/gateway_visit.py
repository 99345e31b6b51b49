"""The CPU time of all Chromium processes until the web page shows what is due, freshly read from the school.

Returning visits alternate with native imports of `BASELINE`'s client, from bytecode.
"""

import asyncio
import contextlib
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

import psutil
from playwright.async_api import Page

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.gateway.site import prepare_site
from tests.bench.against import baseline_worktree, environment
from tests.e2e.lab import temporary_classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.web.chromium import open_phone, wait_until_cached

BASELINE = "6ce0c0ac"
_IMPORT = """
import importlib, time
for name in ("signin", "home.dashboard", "submissions.submit", "submissions.receipts", "grading.grades"):
    importlib.import_module(f"lms_desktop.client.{name}")
print(time.process_time())
import pkgutil
from lms_desktop import client
for module in pkgutil.walk_packages(client.__path__, "lms_desktop.client."):
    importlib.import_module(module.name)
print(time.process_time())
"""


def measure(quick: bool) -> Mapping[str, float]:
    """Return median CPU times, and a visit's ratios to importing the students' part and the whole client."""
    with baseline_worktree(BASELINE) as baseline, tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return asyncio.run(_measure(Path(folder), baseline, 3 if quick else 7))


async def _measure(folder: Path, baseline: Path, visits: int) -> dict[str, float]:
    async with temporary_classroom(folder) as classroom, open_phone(folder / "profile") as phone:
        with GatewayProcess(classroom.school.nodes[0].data, prepare_site()) as gateway:
            await enable_gateway(classroom.admin, gateway.url)
            page = await phone.new_page()
            first = await _visit(page, (await offer_pairing(classroom.students[0], label="Phone")).url)
            await wait_until_cached(page)
            samples = []
            for _number in range(visits):
                await page.close()
                page = await phone.new_page()
                samples.append((*_import_natively(baseline), await _visit(page, gateway.url)))
    student, whole, visit = map(statistics.median, zip(*samples, strict=True))
    return {
        "first_visit_cpu_s": first,
        "returning_visit_cpu_s": visit,
        "student_client_import_cpu_s": student,
        "whole_client_import_cpu_s": whole,
        "visit_to_student_client_ratio": visit / student,
        "visit_to_whole_client_ratio": visit / whole,
    }


async def _visit(page: Page, url: str) -> float:
    before = _chromium_cpu()
    await page.goto(url)
    await page.get_by_test_id("due").wait_for()
    return sum(seconds - before.get(pid, 0.0) for pid, seconds in _chromium_cpu().items())


def _chromium_cpu() -> dict[int, float]:
    seconds = {}
    for process in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.Error):
            if "chrom" in process.name():
                seconds[process.pid] = float(sum(process.cpu_times()[:2]))
    return seconds


def _import_natively(build: Path) -> list[float]:
    output = subprocess.check_output([sys.executable, "-c", _IMPORT], cwd=build, env=environment(build))
    return [float(line) for line in output.split()]
