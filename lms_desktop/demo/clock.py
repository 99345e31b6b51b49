"""The wall clock of the demo's first node, which starts weeks behind so that past work has past dates.

The node applies every rule as usual. To it, this is a computer whose clock is being corrected.
"""

import mmap
import sys
import time
from collections.abc import Callable
from pathlib import Path

_LAG_BYTES = 8


def _real_ms() -> int:
    return time.time_ns() // 1_000_000


class PastClock:
    """A clock that starts in the past and can skip forward, but never beyond the real time.

    It keeps its lag in `file`, from which another process reads it with `read_clock`.
    """

    def __init__(self, file: Path, start_ms: int) -> None:
        self._file = file
        self._lag_ms = max(0, _real_ms() - start_ms)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(self._lag_ms.to_bytes(_LAG_BYTES))

    def now_ms(self) -> int:
        """Return the clock's time in Unix milliseconds."""
        return _real_ms() - self._lag_ms

    def advance_to(self, time_ms: int) -> None:
        """Skip forward to a time in Unix milliseconds, but not beyond the present."""
        self._lag_ms = max(0, min(self._lag_ms, _real_ms() - time_ms))
        with self._file.open("r+b") as file:  # in place, because the reader has mapped it
            file.write(self._lag_ms.to_bytes(_LAG_BYTES))

    def catch_up(self) -> None:
        """Skip to the present, for good."""
        self.advance_to(sys.maxsize)


def read_clock(file: Path) -> Callable[[], int]:
    """Return a function that tells the time of the `PastClock` with this file, in Unix milliseconds."""
    with file.open("rb") as opened:
        lag = mmap.mmap(opened.fileno(), _LAG_BYTES, access=mmap.ACCESS_READ)
    return lambda: _real_ms() - int.from_bytes(lag[:])
