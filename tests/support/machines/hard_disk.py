"""A model of a hard disk whose cache is empty, which prices the reads that strace records. Needs Linux.

The disk has one head, needs 7 ms per seek and transfers 100 MB/s. A page is read from it only once, and a
file is assumed to be in one piece. Skipping forward by up to 512 KiB costs only the transfer time. The model
ignores the kernel's own read-ahead, so it overestimates scattered reads.
"""

import math
import re
from collections.abc import Iterator
from pathlib import Path

PAGE_BYTES = 4096
SEEK_S = 0.007
BYTES_PER_S = 100e6
MAX_SKIP_PAGES = 128
STRACE = ("strace", "-qq", "--seccomp-bpf")
_READ = re.compile(r"^(pread64|read)\((\d+), .*?, \d+(?:, (\d+))?\) += (\d+)$")
_CLOSE = re.compile(r"close\((\d+)")


def tracing_reads(file: Path, trace: Path) -> tuple[str, ...]:
    """Return the prefix of a command whose reads of `file` are recorded in `trace.THREAD`."""
    calls = "trace=pread64,read,close"
    return (*STRACE, "-ff", "-ttt", "-s0", "-e", calls, "-P", str(file), "-o", str(trace))


def disk_seconds(trace: Path, until: float = math.inf) -> float:
    """Return the time that the disk needs for the reads that were recorded before the Unix time `until`."""
    cached: set[int] = set()
    head = 0
    seconds = 0.0
    for page in _pages_read(trace, until):
        if page in cached:
            continue
        cached.add(page)
        skipped = page - head
        seconds += skipped * PAGE_BYTES / BYTES_PER_S if 0 <= skipped <= MAX_SKIP_PAGES else SEEK_S
        seconds += PAGE_BYTES / BYTES_PER_S
        head = page + 1
    assert cached, "nothing was traced"
    return seconds


def _pages_read(trace: Path, until: float) -> Iterator[int]:
    lines = [line for path in trace.parent.glob(f"{trace.name}.*") for line in path.read_text().splitlines()]
    positions: dict[str, int] = {}
    for line in sorted(lines):
        time, _, call = line.partition(" ")
        if float(time) > until:
            return
        if closed := _CLOSE.match(call):
            positions.pop(closed[1], None)
        elif read := _READ.match(call):
            name, descriptor, offset, size = read.groups()
            start = int(offset) if name == "pread64" else positions.get(descriptor, 0)
            end = start + int(size)
            if name == "read":
                positions[descriptor] = end
            yield from range(start // PAGE_BYTES, math.ceil(end / PAGE_BYTES))
