"""The thread that checks whether a message suggests that its author is at risk.

It has its own queue, so that a student who needs help never waits behind indexing or other students' answers.
"""

import queue
import threading
from collections.abc import Callable

from lms_desktop.protocol.tutor import (
    SafetyCheck,
    SafetyResult,
)
from lms_desktop.tutor.relevance.safety import SafetyClassifier


class SafetyThread(threading.Thread):
    """Runs the safety checks that other threads put into `checks`. The node limits the queue's length."""

    def __init__(self, classifier: SafetyClassifier, report: Callable[[SafetyResult], None]) -> None:
        super().__init__(name="safety", daemon=True)
        self._classifier = classifier
        self._report = report
        self.checks: queue.SimpleQueue[SafetyCheck] = queue.SimpleQueue()

    def run(self) -> None:
        while True:
            check = self.checks.get()
            self._report(SafetyResult(check.number, self._classifier.is_at_risk(check.text)))
