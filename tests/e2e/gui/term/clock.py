"""One wall clock for the scenario, its nodes and its gateway, so that it always runs on the same dates.

`python -m tests.e2e.gui.term.clock FILE MODULE ARGUMENT...` runs a module with the clock in FILE.
"""

import mmap
import runpy
import sys
import time
from pathlib import Path

_OFFSET_BYTES = 8
_real_time_ns = time.time_ns


def set_time(file: Path, time_ms: int) -> None:
    """Set the clock to a Unix time in milliseconds. It keeps running from there."""
    offset_ns = time_ms * 1_000_000 - _real_time_ns()
    file.touch()
    with file.open("r+b") as shared:  # in place, because the readers have mapped it
        shared.write(offset_ns.to_bytes(_OFFSET_BYTES, signed=True))


def follow(file: Path) -> None:
    """Make `time.time` and `time.time_ns` read the clock, for the rest of this process's life."""
    with file.open("rb") as shared:
        offset = mmap.mmap(shared.fileno(), _OFFSET_BYTES, access=mmap.ACCESS_READ)
    time.time_ns = lambda: _real_time_ns() + int.from_bytes(offset[:], signed=True)
    time.time = lambda: time.time_ns() / 1e9


def with_clock(file: Path, command: list[str]) -> list[str]:
    """Return the equivalent of a `python -m` command that follows the clock."""
    python, flag, *module_and_arguments = command
    return [python, flag, __name__, str(file), *module_and_arguments]


if __name__ == "__main__":
    follow(Path(sys.argv[1]))
    del sys.argv[:2]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
