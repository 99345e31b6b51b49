"""CPU time of loading a gradebook of 30 students, and a student's To do, in week 12 (week 4 with `--quick`).

Times are those of the app and its node together. The course has one graded assignment a week, and three more
that nobody has submitted: one is overdue and two are not yet due.

Metrics:
    gradebook_ms: Loading the teacher's gradebook with every total, starting with no grade decrypted.
    to_do_ms: Loading a student's dashboard, which has their To do list.
"""

import statistics
from collections.abc import Mapping

from tests.bench.classroom.gradebook_turns import turns


def measure(quick: bool) -> Mapping[str, float]:
    """Build a school and return the median of each metric."""
    samples = [metrics for metrics in turns(quick) if metrics]
    return {name: statistics.median(sample[name] for sample in samples) for name in samples[0]}
