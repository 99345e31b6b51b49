"""CPU time and memory of the encoder without torch. `--quick` uses 50 questions and one course."""

import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

import psutil

from lms_desktop.tutor.retrieval.encoder import load_encoder
from tests.tutor import evaluation
from tests.tutor.courses import indexed_courses


def measure(quick: bool) -> Mapping[str, float]:
    """Embed questions one at a time, then index courses. Text extraction in subprocesses is not counted."""
    questions = [question.text for question in evaluation.held_out()][: 50 if quick else None]
    names = ("algorithms",) if quick else ("algorithms", "marine", "history", "chemistry")
    started = time.process_time()
    encoder = load_encoder(prefer_addon=False)
    loaded = time.process_time()
    for question in questions:
        encoder.encode_queries([question])
    asked = time.process_time()
    with tempfile.TemporaryDirectory() as folder, indexed_courses(Path(folder), encoder, names):
        return {
            "load_cpu_s": loaded - started,
            "question_cpu_ms": 1000 * (asked - loaded) / len(questions),
            "indexing_cpu_s": time.process_time() - asked,
            "memory_mb": psutil.Process().memory_info().rss / 1e6,
        }
