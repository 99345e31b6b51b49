"""Decides how many machines (authors) may upload blobs to a storage node at the same time.

Authors who share a link finish sooner on average if they take turns, but those on separate links lose by
waiting. A node cannot see the links, so it experiments: it admits more authors, in order of arrival, for as
long as that changes the total throughput. A slow or silent author therefore delays the next by one interval.
Whatever the others do, nobody waits longer than `MAX_WAIT_S`.
"""

from dataclasses import dataclass
from typing import Final

MAX_WAIT_S: Final = 15.0
INTERVAL_S: Final = 1.0
SIGNIFICANT_CHANGE: Final = 1.5
"""The factor by which throughput must rise or fall for the scheduler to admit more uploads.

A smaller change suggests that the link is saturated.
"""
MIN_BYTES_PER_S: Final = 100_000
"""If the running uploads together are slower than this, more uploads are admitted."""
SMALL_BLOB_BYTES: Final = 256 * 1024
"""A blob of up to this size does not queue."""


@dataclass(slots=True, eq=False)
class Turn:
    """One upload's place in the queue."""

    arrived_at: float
    is_admitted: bool = False


class UploadScheduler:
    """Decides when each queued upload may start. It does no I/O, and times are monotonic seconds."""

    def __init__(self) -> None:
        self._turns: list[Turn] = []
        self._width = 1  # how many of the oldest uploads are admitted
        self._interval_start = 0.0
        self._interval_bytes = 0
        self._rate_before_widening = 0.0

    def join(self, now: float) -> Turn:
        """Add an upload at the end. Call `leave` when it ends."""
        if not self._turns:
            self._width = 1
            self._rate_before_widening = 0.0
        if len(self._turns) <= self._width:  # Intervals are only measured while somebody waits.
            self._start_interval(now)
        turn = Turn(now)
        self._turns.append(turn)
        return turn

    def leave(self, turn: Turn) -> None:
        """Remove an upload, which makes room for the next."""
        self._turns.remove(turn)

    def record(self, size: int) -> None:
        """Count bytes that an admitted upload has received."""
        self._interval_bytes += size

    def admits(self, turn: Turn, now: float) -> bool:
        """Return whether the upload may proceed. Once true, it stays true. Call it often while waiting."""
        if not turn.is_admitted:
            if now - self._interval_start >= INTERVAL_S:
                self._widen_unless_saturated(now)
            is_overdue = now - turn.arrived_at >= MAX_WAIT_S
            turn.is_admitted = is_overdue or turn in self._turns[: self._width]
        return turn.is_admitted

    def _widen_unless_saturated(self, now: float) -> None:
        rate = self._interval_bytes / (now - self._interval_start)
        before = self._rate_before_widening
        is_unchanged = before / SIGNIFICANT_CHANGE < rate < before * SIGNIFICANT_CHANGE
        if rate < MIN_BYTES_PER_S or not is_unchanged:
            self._width = min(2 * self._width, len(self._turns))
            self._rate_before_widening = rate
        self._start_interval(now)

    def _start_interval(self, now: float) -> None:
        self._interval_start = now
        self._interval_bytes = 0
