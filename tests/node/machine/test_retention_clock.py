"""Retention periods across jumps of the clock."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.node.machine.retention_clock import RetentionClock
from lms_desktop.node.machine.runtime import TIME_SYNC_GRACE_MS, Clock
from lms_desktop.school.deadlines import DAY

START = 20_000 * DAY
TWELVE_YEARS = 12 * 365 * DAY


def boot(folder: Path, now: int, uptime: int = TIME_SYNC_GRACE_MS) -> RetentionClock:
    """Start a node at this time, and let it save its reading."""
    clock = RetentionClock(folder, Clock(lambda: uptime, lambda: now))

    async def tick() -> None:
        clock.tick()

    asyncio.run(tick())  # Closing the loop waits for the thread that saves the reading.
    return clock


@pytest.mark.parametrize("jump", [TWELVE_YEARS, -TWELVE_YEARS, 92 * DAY])
def test_period_starts_again_after_a_jump(tmp_path: Path, jump: int) -> None:
    assert [boot(tmp_path, START + days * DAY).has_elapsed(10 * DAY, START) for days in (0, 5, 10)] == [
        False,
        False,
        True,
    ]
    elapsed = [boot(tmp_path, START + jump + days * DAY).has_elapsed(10 * DAY, START) for days in (0, 5, 10)]
    assert elapsed == [False, False, True]


def test_clock_that_is_wrong_only_while_booting_delays_nothing(tmp_path: Path) -> None:
    boot(tmp_path, START)
    assert not boot(tmp_path, START - TWELVE_YEARS, uptime=0).has_elapsed(DAY, START)
    assert boot(tmp_path, START + DAY).has_elapsed(DAY, START)
