"""A busy computer, on Linux."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

needs_affinity = pytest.mark.skipif(not hasattr(os, "sched_setaffinity"), reason="pins processes to one CPU")


@contextmanager
def busy_loops(count: int) -> Iterator[None]:
    """Make this thread, and the threads and processes that it starts, share one CPU with busy loops."""
    cpus = os.sched_getaffinity(0)
    with ExitStack() as stack:
        os.sched_setaffinity(0, {min(cpus)})
        stack.callback(os.sched_setaffinity, 0, cpus)
        for _ in range(count):
            loop = stack.enter_context(subprocess.Popen(["sh", "-c", "while kill -0 $PPID; do :; done"]))
            stack.callback(loop.kill)
        yield
