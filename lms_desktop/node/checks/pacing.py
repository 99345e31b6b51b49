"""Decides when a check may use the computer."""

import asyncio
import math
import time
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.school.quizzes.quizzes import is_exam_running

REST_FACTOR: Final = 9
"""The pause after a step, as a multiple of its duration. An idle node spends 10% of its time on a pass."""
MAX_BUSY_RESTS: Final = 10
"""A busy node rests this many times before a step, so that it spends 1%, and still ends its pass."""


class Pacer:
    """Holds the checks back during exams, and while the node is in use."""

    def __init__(self, host: RaftHost) -> None:
        self._host = host
        self._interval_s = host.timeouts.check_poll_s
        self._asked_at = -math.inf
        self._has_exam = False

    def has_exam(self) -> bool:
        """Return whether any student of the school is taking an exam now."""
        self._has_exam = is_exam_running(self._host.ledger.db, self._host.cluster_time_ms())
        self._asked_at = time.monotonic()
        return self._has_exam

    async def wait_for_exams(self) -> None:
        """Wait until no exam is running. The query reads every attempt, so a recent “no” is reused."""
        if not self._has_exam and time.monotonic() - self._asked_at < self._interval_s:
            return
        while self.has_exam():  # noqa: ASYNC110 (an exam also ends when its time is up)
            await asyncio.sleep(self._interval_s)

    async def wait_until_idle(self, rest_s: float) -> None:
        """Rest until the node has applied no entry and run no query in `rest_s`, or has stayed busy."""
        for _rest in range(MAX_BUSY_RESTS):
            activity = self._host.activity_count
            await asyncio.sleep(rest_s)
            if self._host.activity_count == activity:
                return

    async def rest(self, step_s: float) -> None:
        """Wait until a check whose last step took `step_s` seconds may take the next."""
        await self.wait_until_idle(REST_FACTOR * step_s)
        await self.wait_for_exams()
