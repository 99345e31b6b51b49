"""`cluster` in short turns, for `--against`: on a shared machine its figures differ by a third from one
minute to the next.

Each line that comes in asks for a turn, whose figures go out as a line of JSON. This file is run in both
builds, with the `cluster` of each: it uses only what that has had since 8d435b5.
"""

import json
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

from tests.bench import cluster

TURNS, TURN_S = 12, 0.5


def turns(quick: bool) -> Iterator[dict[str, float]]:
    """The figures of each turn; the first has none: both clusters are up then, and have worked."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        raw = stack.enter_context(closing(cluster._raw(cluster._folder(folder, "raw"))))
        signed, school = cluster._signed(cluster._folder(folder, "signed"))
        stack.callback(signed.close)
        loads = {
            "commit": partial(cluster._load, raw, cluster._opaque),
            "signed": partial(cluster._load, signed, partial(cluster._changes, school)),
        }
        for load in loads.values():
            load(64, TURN_S)
        yield {}
        for count in cluster.UNDER_WAY * (1 if quick else TURNS):
            for name, load in loads.items():
                found: cluster.Figures = defaultdict(list)
                cluster._note(found, name, count, load(count, TURN_S))
                yield {figure: value for figure, (value,) in found.items()}
        yield {"node_rss_mb": raw.memory_mb(), "signed_node_rss_mb": signed.memory_mb()}


if __name__ == "__main__":
    for _, figures in zip(sys.stdin, turns("--quick" in sys.argv), strict=False):
        print(json.dumps(figures), flush=True)
