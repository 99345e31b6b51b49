"""`failover` in turns, for `--against`: the builds suffer each fault one after the other, without etcd.

Each line that comes in asks for a turn, whose figures go out as a line of JSON.
"""

import asyncio
import json
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack

from tests.bench import failover


def turns(quick: bool) -> Iterator[dict[str, float]]:
    """The figures of each turn; only the last has any, which are of all."""
    spans: dict[str, list[float]] = {fault: [] for fault in failover.FAULTS}
    with asyncio.Runner() as runner:
        stack = AsyncExitStack()
        try:
            ours = runner.run(stack.enter_async_context(failover._ours()))
            for fault in failover.FAULTS * (failover.QUICK_TIMES if quick else failover.TIMES):
                yield {}
                spans[fault].append(runner.run(ours.suffer(fault)))
        finally:
            runner.run(stack.aclose())
    yield failover._figures(spans)


if __name__ == "__main__":
    for _, figures in zip(sys.stdin, turns("--quick" in sys.argv), strict=False):
        print(json.dumps(figures), flush=True)
