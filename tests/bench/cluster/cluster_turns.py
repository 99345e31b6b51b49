"""Runs `cluster` in short turns for `--against`, because results on a shared machine drift by a third.

Each input line requests a turn, whose metrics are printed as one line of JSON.
"""

import json
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

from tests.bench.cluster import cluster

TURNS, TURN_S = 12, 0.5


def turns(quick: bool) -> Iterator[dict[str, float]]:
    """Yield each turn's metrics. The first is empty and signals that both clusters are warmed up."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        raw = stack.enter_context(closing(cluster.start_raw_cluster(cluster.make_folder(folder, "raw"))))
        signed, school = cluster.start_signed_cluster(cluster.make_folder(folder, "signed"))
        stack.callback(signed.close)
        loads = {
            "commit": partial(cluster.run_load, raw, cluster.opaque_commands),
            "signed": partial(cluster.run_load, signed, partial(cluster.signed_commands, school)),
        }
        for load in loads.values():
            load(64, TURN_S)
        yield {}
        for count in cluster.IN_FLIGHT * (1 if quick else TURNS):
            for name, load in loads.items():
                samples: cluster.Figures = defaultdict(list)
                cluster.record_sample(samples, name, count, load(count, TURN_S))
                yield {metric: value for metric, (value,) in samples.items()}
        yield {"node_rss_mb": raw.memory_mb(), "signed_node_rss_mb": signed.memory_mb()}


if __name__ == "__main__":
    for _, metrics in zip(sys.stdin, turns("--quick" in sys.argv), strict=False):
        print(json.dumps(metrics), flush=True)
