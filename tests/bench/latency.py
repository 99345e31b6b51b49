"""One command at a time on this build and another: `python -m tests.bench.latency COMMIT`.

On a shared machine these figures of `cluster` differ by a third from one minute to the next. Here the
clusters of both builds stay up and take short turns, so that a few per cent can be told.
"""

import json
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from tests.bench import cluster
from tests.bench.against import ROOT, Comparison, beside, environment

STARTS = 4
"""Of the clusters, which each time lie elsewhere in memory, and on the disk."""
TURNS = 25
TURN_S = 0.4


def serve() -> None:
    """Take a turn for each line that comes in, and answer by its figures."""
    with tempfile.TemporaryDirectory() as folder, cluster.one_at_a_time(Path(folder), TURN_S) as turn:
        for _ in sys.stdin:
            print(json.dumps(turn()), flush=True)


def _turn(build: subprocess.Popen[str]) -> dict[str, float]:
    assert build.stdin is not None
    assert build.stdout is not None
    print(file=build.stdin, flush=True)
    figures: dict[str, float] = json.loads(next(line for line in build.stdout if line.startswith("{")))
    return figures


def _start(build: Path) -> subprocess.Popen[str]:
    command = (sys.executable, "-c", "from tests.bench.latency import serve; serve()")
    pipe = subprocess.PIPE
    return subprocess.Popen(command, cwd=build, env=environment(build), stdin=pipe, stdout=pipe, text=True)


def main(commit: str) -> None:
    pairs = []
    with beside(commit) as other:
        for _ in range(STARTS):
            with ExitStack() as stack:
                builds = [stack.enter_context(_start(build)) for build in (ROOT, other)]
                for build in builds:
                    _turn(build)  # both are up and warm
                for number in range(TURNS):
                    figures = {build: _turn(build) for build in (builds if number % 2 else builds[::-1])}
                    pairs.append((figures[builds[0]], figures[builds[1]]))
    Comparison.of(pairs).show(commit)


if __name__ == "__main__":
    main(sys.argv[1])
