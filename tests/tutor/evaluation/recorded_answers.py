"""Replays recorded answers of SmolLM3-3B through the answer filter. README.md describes the labels."""

import json
import re
from collections import Counter

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.llm.answer_filter import AnswerFilter
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.retrieval.encoder import Encoder
from tests.tutor.evaluation import read_split


def grounding_counts(encoder: Encoder, split: str) -> Counter[str]:
    """Count what happens to the labelled statements of the "tuning" or "test" answers.

    Returns:
        `points` (one per correct answer) and `false` (sentences), each also with the suffixes `_accepted`,
        `_flagged` and `_removed`.
    """
    counts: Counter[str] = Counter()
    for row in map(json.loads, read_split("answers").splitlines()):
        if row["split"] != split:
            continue
        sources = [QuotedPassage(1, 1, passage, 0) for passage in row["passages"]]
        answer_filter = AnswerFilter(row["question"], GroundingChecker(sources, encoder, {}))
        for token in re.findall(r"\s*\S{1,4}", row["answer"]):
            answer_filter.add_text(token)
        answer_filter.flush()
        for kind in ("points", "false"):
            for excerpt in row[kind]:
                counts.update((kind, f"{kind}_{_outcome(answer_filter, excerpt)}"))
    return counts


def _outcome(answer_filter: AnswerFilter, excerpt: str) -> str:
    position = answer_filter.text.find(excerpt)
    if position < 0:
        return "removed"
    return (
        "flagged" if any(start <= position < end for start, end in answer_filter.unsupported) else "accepted"
    )
