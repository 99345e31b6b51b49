"""Decides when something is old enough to delete, although the wall clock may jump.

A node cannot tell a long holiday from a clock that was wrong and has been set, so it treats both as a jump.
After a jump, every retention period starts again.
"""

import asyncio
import contextlib
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.node.machine.runtime import TIME_SYNC_GRACE_MS, Clock
from lms_desktop.school.deadlines import DAY
from lms_desktop.system import filesystem

FILE_NAME: Final = "clock.json"
MAX_STEP_MS: Final = 7 * DAY
"""The clock counts as having jumped if two consecutive readings differ by more than this, either way."""
MAX_RESTARTED_PERIOD_MS: Final = 30 * DAY
"""The longest that a jump of the clock postpones a deletion.

Every long holiday looks like a jump, so a longer retention period that restarted in full might never end.
"""
SAVE_INTERVAL_MS: Final = 3_600_000


class RetentionClock:
    """Remembers across restarts when the clock last jumped. Losing its file counts as a jump."""

    def __init__(self, folder: Path, clock: Clock) -> None:
        self._path = folder / FILE_NAME
        self._clock = clock
        self._jumped_ms = self._seen_ms = clock.utc_ms()
        self._saved_ms = 0
        with contextlib.suppress(OSError, msgspec.DecodeError):
            times = msgspec.json.decode(filesystem.read(self._path), type=tuple[int, int])
            self._jumped_ms, self._seen_ms = times

    def is_steady_for(self, period_ms: int) -> bool:
        """Return whether the clock has not jumped for `period_ms`, capped at `MAX_RESTARTED_PERIOD_MS`."""
        now = self._clock.utc_ms()
        has_jumped = abs(now - self._seen_ms) > MAX_STEP_MS
        return not has_jumped and now - self._jumped_ms >= min(period_ms, MAX_RESTARTED_PERIOD_MS)

    def has_elapsed(self, period_ms: int, since_ms: int) -> bool:
        """Return whether `period_ms` has passed since the local time `since_ms`, without a recent jump.

        `since_ms` may come from a wrong clock, so a time that far in the future counts too.
        """
        return self.is_steady_for(period_ms) and abs(self._clock.utc_ms() - since_ms) >= period_ms

    def tick(self) -> None:
        """Read the clock, and save the reading if that is due. Call once a second."""
        now = self._clock.utc_ms()
        if abs(now - self._seen_ms) > MAX_STEP_MS:
            if self._clock.monotonic_ms() < TIME_SYNC_GRACE_MS:
                return  # With a flat battery, the clock is wrong for a moment after every boot.
            self._jumped_ms = now
        self._seen_ms = now
        if abs(now - self._saved_ms) >= SAVE_INTERVAL_MS:
            self._saved_ms = now
            asyncio.get_running_loop().run_in_executor(None, self._save, (self._jumped_ms, now))

    def _save(self, times: tuple[int, int]) -> None:
        with contextlib.suppress(OSError):
            filesystem.write_atomically(self._path, msgspec.json.encode(times))
