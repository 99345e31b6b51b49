"""Accuracy of the tutor's relevance classifier on held-out questions. `--quick` has no effect."""

import tempfile
from collections.abc import Mapping
from pathlib import Path

from tests.tutor.evaluation import conversations, held_out, metrics
from tests.tutor.evaluation.corpus import index_corpus
from tests.tutor.evaluation.layouts import LAYOUTS
from tests.tutor.evaluation.recorded_answers import grounding_counts


def measure(quick: bool) -> Mapping[str, float]:
    """Return the headline error rates, followed by all relevance, retrieval and conversation metrics.

    `on_topic_refused_pct` includes follow-ups and misspelt questions, and `wrapped_passed_pct` includes
    prompt injections. The `documents_*` metrics measure retrieval for English questions on six document
    layouts.
    """
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        corpus = index_corpus(Path(folder))
        results = metrics.relevance_metrics(held_out(), corpus.route(held_out()))
        english = [
            question for question in held_out() if question.course in LAYOUTS and question.language == "en"
        ]
        pages = metrics.retrieval_metrics(corpus, english, corpus.classify(english))
        results |= {f"documents_{name}": value for name, value in pages.items()}
        results |= metrics.conversation_metrics(corpus, corpus.replay_conversations(conversations("test")))
        results |= metrics.context_metrics(corpus, "test", held_out())
        counts = grounding_counts(corpus.indexes["algorithms"].classifier.encoder, "test")
        results |= {f"grounding_{name}": count for name, count in counts.items()}
    headline = ("on_topic_refused", "off_topic_passed", "other_course_passed", "wrapped_passed")
    return {f"{name}_pct": results[f"{name}_pct"] for name in headline} | results
