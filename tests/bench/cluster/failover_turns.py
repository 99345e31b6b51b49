"""Step-by-step `failover` without etcd, so that `--against` can interleave two builds.

Each line on stdin runs one step, whose results are printed as a line of JSON.
"""

import asyncio
import json
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack

from tests.bench.cluster import failover


def turns(quick: bool) -> Iterator[dict[str, float]]:
    """Yield empty results for each fault, then the summary of all of them."""
    durations: dict[str, list[float]] = {fault: [] for fault in failover.FAULTS}
    with asyncio.Runner() as runner:
        stack = AsyncExitStack()
        try:
            lms = runner.run(stack.enter_async_context(failover._lms_cluster()))
            for fault in failover.FAULTS * (failover.QUICK_TIMES if quick else failover.TIMES):
                yield {}
                durations[fault].append(runner.run(lms.inject(fault)))
        finally:
            runner.run(stack.aclose())
    yield failover._summarize(durations)


if __name__ == "__main__":
    for _, figures in zip(sys.stdin, turns("--quick" in sys.argv), strict=False):
        print(json.dumps(figures), flush=True)
