"""Retrieval accuracy on held-out questions, with 1,000 distractor passages from Python's manual."""

import tempfile
from collections.abc import Mapping
from pathlib import Path

from tests.tutor.evaluation import held_out, metrics
from tests.tutor.evaluation.corpus import index_corpus
from tests.tutor.evaluation.distractors import SEED

DISTRACTORS, QUICK_DISTRACTORS = 1_000, 200


def measure(quick: bool) -> Mapping[str, float]:
    """Return top-1 and top-3 hit rates, the share of verbatim quotes, and the sample sizes."""
    distractors = QUICK_DISTRACTORS if quick else DISTRACTORS
    print(f"{distractors:,} distractors, seed {SEED}")
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        corpus = index_corpus(Path(folder), distractors)
        results = metrics.retrieval_metrics(corpus, held_out(), corpus.classify(held_out()))
    return {**results, "distractors": distractors}
