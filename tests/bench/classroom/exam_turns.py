"""Runs the saturating load of `exam` in short turns for `--against`. See `cluster_turns`."""

import asyncio
import json
import sys
import tempfile
from pathlib import Path

from lms_desktop.demo.school import wait_for_voters
from tests.bench.classroom import exam
from tests.bench.classroom.kolibri_load import CLIENTS
from tests.e2e.lab import temporary_classroom
from tests.support.fast_kdf import derive_quickly, use_kdf

TURNS = 12
TURN_S = 1


async def serve_turns(folder: Path, count: int) -> None:
    """Print one line of metrics for each line of input. The first turn only warms up."""
    async with temporary_classroom(folder, ("A", "B", "C")) as lab:
        await wait_for_voters(lab.school.nodes)
        _quiz, attempts = await exam.start_exam(lab, await exam.enrol_students(lab, CLIENTS))
        for turn in range(count + 1):
            if not await asyncio.to_thread(sys.stdin.readline):
                return
            metrics = await exam.saturate(attempts, TURN_S)
            print(json.dumps(metrics if turn else {}), flush=True)
        await asyncio.to_thread(sys.stdin.readline)  # Stopping would disturb the other build's last turn.


if __name__ == "__main__":
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as temporary:
        asyncio.run(serve_turns(Path(temporary), 2 if "--quick" in sys.argv else TURNS))
