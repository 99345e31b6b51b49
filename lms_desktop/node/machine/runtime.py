"""Event loop utilities for node components: clocks, aligned timers, task cancellation and listeners."""

import asyncio
import logging
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

TIME_SYNC_GRACE_MS = 180_000
"""The uptime by which a computer has synchronised its clock, if it ever will."""

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Clock:
    """Injectable time sources: `monotonic_ms` for deadlines and `utc_ms` (Unix time) for timestamps.

    Attributes:
        present_ms: The real Unix time, if `utc_ms` replays the past, as in the demo. Apps date their
            questions by the real time, so the tutor must judge them by it.
    """

    monotonic_ms: Callable[[], int]
    utc_ms: Callable[[], int]
    present_ms: Callable[[], int] | None = None


def seconds_to_next_tick(period_s: float) -> float:
    """Return the delay until the next multiple of `period_s` that is at least half a period away.

    Aligning periodic tasks in this way coalesces their wake-ups on an idle computer.
    """
    return 1.5 * period_s - (time.monotonic() + period_s / 2) % period_s


SYSTEM_CLOCK = Clock(lambda: time.monotonic_ns() // 1_000_000, lambda: time.time_ns() // 1_000_000)


async def cancel_and_wait(*tasks: asyncio.Future[Any] | None) -> None:
    """Cancel the tasks that are not None and wait for them to finish. Their exceptions are discarded."""
    started = [task for task in tasks if task is not None]
    for task in started:
        task.cancel()
    await asyncio.gather(*started, return_exceptions=True)


class Listeners(list[Callable[..., object]]):
    """A list of callbacks, invoked in registration order."""

    def notify(self, *args: object) -> None:
        """Call every listener with `args`. Exceptions are logged and not propagated."""
        for listener in self:
            try:
                listener(*args)
            except Exception:
                _log.exception("listener raised an exception")
