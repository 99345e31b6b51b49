"""CPU time of every page, action and command, in a usual school and in one ten times its size.

`--steps` is a pattern that selects steps by name, such as `grader_quiz|cli_`. `--sizes` lists the schools:
`usual`, `large`, or numbers such as `100-30-500-50-40` in the order of `Size`. `--folder` keeps the built
schools for later runs. `--quick` runs only `QUICK_STEPS`, in the usual school. Set `LMS_BENCH_PROFILE` to a
folder to get the profile and the requests of each step in a window.

Times are those of the app, its node and its subprocesses until all are idle, without Argon2id and the tutor
worker. They include about 15 ms for the measurement itself.

Metrics:
    SIZE_ROLE_STEP_ms: CPU time. `_app_ms`, `_node_ms` and `_children_ms` are its parts.
    SIZE_ROLE_STEP_stall_ms: The most CPU time that the Qt thread used between two turns of its event loop.
    SIZE_ROLE_STEP_gc_ms: The CPU time of garbage collection.
    SIZE_ROLE_STEP_requests, _unwraps: The numbers of requests to the node, and of item keys decrypted.
    SIZE_ROLE_STEP_peak_mb: The app's peak resident memory so far.
    SIZE_student_run_*_first_output_ms, _frames_per_s: Of a program in the editor, on the wall clock.
"""

import asyncio
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

from tests.bench.everything import commands, steps, web
from tests.bench.everything.school import SIZES, Size, build
from tests.bench.school_year.school import SchoolYear, running_leader
from tests.support.fast_kdf import derive_quickly, use_kdf

QUICK_STEPS = "teacher_(sign_in|course|gradebook|term_grades)$|release_preview|quiz_next|dashboard_publish"
"""The slowest everyday steps."""
_ROLES = {
    **{role: ("window", [step.name for step in own]) for role, own in steps.ROLES.items()},
    "cli": ("commands", list(commands.COMMANDS)),
    "web": ("web", web.STEPS),
}
"""The module that runs each role, and the names of its steps."""


def measure(quick: bool, folder: Path | None = None, steps: str = "", sizes: str = "") -> Mapping[str, float]:
    """Build or reuse the schools, and return the metrics of the selected steps."""
    use_kdf(derive_quickly)
    pattern = steps or (QUICK_STEPS if quick else "")
    metrics = {}
    for name in (sizes or ("usual" if quick else ",".join(SIZES))).split(","):
        size = SIZES.get(name) or Size(*map(int, name.split("-")))
        with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
            source = _find_or_build(folder or Path(scratch), size)
            copy = shutil.copytree(source, Path(scratch, "copy"))
            results = asyncio.run(_run_roles(copy, pattern))
        for step, values in results.items():
            metrics |= {f"{name}_{step}_{unit}": value for unit, value in values.items()}
    return metrics


def _find_or_build(folder: Path, size: Size) -> Path:
    school = (folder / "-".join(map(str, size))).resolve()
    if not (school / SchoolYear.FILE).exists():
        shutil.rmtree(school, ignore_errors=True)
        asyncio.run(build(school, size))
    return school


async def _run_roles(folder: Path, pattern: str) -> dict[str, dict[str, float]]:
    """Run each role that has a selected step in a new process, and return the figures of those steps."""
    results = {}
    async with running_leader(folder, SchoolYear.load(folder)) as leader:
        for role, (module, names) in _ROLES.items():
            selected = [name for name in names if re.search(pattern, f"{role}_{name}")]
            if not selected:
                continue
            arguments = (role, str(folder), str(leader.pid), *selected)
            command = (sys.executable, "-m", f"{__name__}.{module}", *arguments)
            output = await asyncio.to_thread(subprocess.check_output, command, text=True)
            for line in output.splitlines():
                if line.startswith("{"):
                    values = json.loads(line)
                    results[f"{role}_{values.pop('step')}"] = values
    return results
