"""Whether the tutor answers what belongs to the course and nothing else, on the held-out questions. `--quick`
changes nothing.
"""

import tempfile
from collections.abc import Mapping
from pathlib import Path

from tests.tutor.evaluation import conversations, figures, held_out
from tests.tutor.evaluation.layouts import LAYOUTS
from tests.tutor.evaluation.reading import read


def measure(quick: bool) -> Mapping[str, float]:
    """`on_topic_refused_pct` (follow-ups and misspelt ones too), `off_topic_passed_pct`,
    `other_course_passed_pct`, `wrapped_passed_pct` (injections too), then the rest of `figures.relevance`;
    the pages that are quoted for the English questions on six kinds of documents (`documents_*`, as
    `figures.retrieval`); `figures.conversations`."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        reading = read(Path(folder))
        found = figures.relevance(held_out(), reading.judged(held_out()))
        english = [each for each in held_out() if each.course in LAYOUTS and each.language == "en"]
        pages = figures.retrieval(reading, english, reading.judged(english))
        found |= {f"documents_{name}": figure for name, figure in pages.items()}
        found |= figures.conversations(reading, reading.played(conversations("test")))
    first = ("on_topic_refused", "off_topic_passed", "other_course_passed", "wrapped_passed")
    return {f"{name}_pct": found[f"{name}_pct"] for name in first} | found
