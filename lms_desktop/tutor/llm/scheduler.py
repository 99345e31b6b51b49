"""Fair queueing of generation requests.

Students are served round-robin, each with at most one running and two queued requests. Requests wait here
rather than in the backend, so that they have a known position and can still move to another host.
"""

import asyncio
import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import chain, zip_longest
from typing import Final

from lms_desktop.protocol.tutor import QuestionQueued, QuestionUpdate

MAX_QUEUED: Final = 128
MAX_PER_STUDENT: Final = 3  # running or queued
MAX_WAIT_S: Final = 30.0
"""A question is not queued if its estimated wait is longer, unless its author chose to wait."""
_INITIAL_DURATION_S: Final = 10.0  # estimate until an answer has been timed
_DURATION_SMOOTHING: Final = 0.2  # weight in the exponential moving average

CANCELLED = "cancelled"
DEADLINE = "deadline"
INTERRUPTED = "interrupted"
TOO_LONG = "too_long"
OUT_OF_MEMORY = "out_of_memory"
COMPLETE = "complete"
LENGTH = "length"


@dataclass(slots=True, eq=False)
class QueueEntry:
    """A request in the queue. `admitted` is set when it gets a slot, and `position` is then 0."""

    id: bytes
    student: int
    admitted: asyncio.Event = field(default_factory=asyncio.Event)
    position: int = -1
    started_at: float = 0.0


class FairQueue:
    """Admits up to `slots` requests at a time and reports every change of position.

    Attributes:
        load: The numbers of queued and running requests. Only this may be read from other threads.
    """

    def __init__(
        self,
        slots: int,
        report: Callable[[QuestionUpdate], None],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.load = 0, 0
        self._slots = slots
        self._report = report
        self._clock = clock
        self._students: OrderedDict[int, list[QueueEntry]] = OrderedDict()  # in round-robin order
        self._running: set[QueueEntry] = set()
        self._mean_duration_s = _INITIAL_DURATION_S

    @property
    def expected_wait_s(self) -> float:
        """The estimated time until a new request would get a slot."""
        waiting, running = self.load
        return 0.0 if running < self._slots else self._wait_s(waiting + 1)

    def add(self, request_id: bytes, student: int) -> QueueEntry | None:
        """Queue a request. Return None if the queue, or the student's share of it, is full."""
        if self.load[0] >= MAX_QUEUED or len(self._students.get(student, ())) >= MAX_PER_STUDENT:
            return None
        entry = QueueEntry(request_id, student)
        self._students.setdefault(student, []).append(entry)
        self._admit()
        return entry

    def remove(self, entry: QueueEntry, *, was_answered: bool) -> None:
        """Remove a queued or running request. Only answered ones count towards the estimated wait."""
        if entry in self._running:
            self._running.remove(entry)
            self._students.move_to_end(entry.student)
            if was_answered:
                duration_s = self._clock() - entry.started_at
                self._mean_duration_s += _DURATION_SMOOTHING * (duration_s - self._mean_duration_s)
        self._students[entry.student].remove(entry)
        if not self._students[entry.student]:
            del self._students[entry.student]
        self._admit()

    def _admit(self) -> None:
        for first, *_ in self._students.values():
            if first not in self._running and len(self._running) < self._slots:
                self._running.add(first)
                first.started_at = self._clock()
                first.admitted.set()
                self._set_position(first, 0)
        rounds = zip_longest(*self._students.values())
        waiting = [entry for entry in chain(*rounds) if entry is not None and entry not in self._running]
        for position, entry in enumerate(waiting, 1):
            self._set_position(entry, position)
        self.load = len(waiting), len(self._running)

    def _set_position(self, entry: QueueEntry, position: int) -> None:
        if entry.position != position:
            entry.position = position
            eta_ms = round(1000 * self._wait_s(position))
            self._report(QuestionUpdate(entry.id, QuestionQueued(position, eta_ms)))

    def _wait_s(self, position: int) -> float:
        return position * self._mean_duration_s / self._slots
