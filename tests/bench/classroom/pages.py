"""Requests and CPU time of signing in and opening pages, in real windows on the demo's class in week six.

A student opens nine pages: a course, an assignment, My work, the tutor, Messages and the calendar, and then
the first three again. A teacher opens a course, its gradebook, grading, attendance and Messages. An
administrator opens People. Each then returns to their dashboard.

Each step lasts until the window is idle. Times are those of the app and its node together, without Argon2id
and the tutor worker. Every turn starts a new app, so a first visit includes importing the page. There are
five turns, or one with `--quick`. Building the school takes longer than the usual quick run.

Metrics:
    ROLE_STEP_requests, ROLE_STEP_ms: Signing in (`sign_in`), or opening the page with that route. My work is
        `grades`, and a second visit ends in `_again`.
    ROLE_pages_requests, ROLE_pages_ms: The sum over the pages, without signing in and the dashboard.
"""

import statistics
from collections.abc import Mapping

from tests.bench.classroom.pages_turns import turns


def measure(quick: bool) -> Mapping[str, float]:
    """Build a school and return the median of each metric."""
    samples = [metrics for metrics in turns(quick) if metrics]
    names = dict.fromkeys(name for sample in samples for name in sample)
    return {name: statistics.median(sample[name] for sample in samples if name in sample) for name in names}
