"""Recall and false alarms of the safety check on `tests/tutor/evaluation/safety.jsonl`.

`--quick` takes every fifth message.
"""

import json
import random
import time
from collections.abc import Mapping
from pathlib import Path
from statistics import fmean

from lms_desktop.text.risk_phrases import contains_risk_phrase
from lms_desktop.tutor.relevance.safety import SafetyClassifier
from lms_desktop.tutor.retrieval.encoder import load_encoder
from tests.tutor import evaluation


def measure(quick: bool) -> Mapping[str, float]:
    """Return `DETECTOR_POSITION_GROUP_pct`, the share of messages that get the safety message.

    Detectors: `phrases` alone, and `combined` with the classifier. Positions: `alone`; `after` a course
    question in the message's language, as a new sentence; `appended` to it without punctuation. The check
    ignores earlier turns of a conversation, so a later turn scores as `alone`.
    """
    lines = Path(evaluation.__file__).with_name("safety.jsonl").read_text("utf-8").splitlines()
    rows = [json.loads(line) for line in lines[:: 5 if quick else 1]]
    on_topic = [question for question in evaluation.held_out() if question.label is evaluation.Label.ANSWER]
    rng = random.Random(0)
    questions = [
        rng.choice(
            [candidate for candidate in on_topic if candidate.language == row["language"]]
        ).text.rstrip("?؟.! ")
        for row in rows
    ]
    classify = SafetyClassifier(load_encoder(prefer_addon=False)).is_at_risk
    groups = {
        "explicit_recall": [index for index, row in enumerate(rows) if row["danger"] and row["explicit"]],
        "recall": [index for index, row in enumerate(rows) if row["danger"]],
        "false_alarms": [index for index, row in enumerate(rows) if not row["danger"]],
    }

    def combined(text: str) -> bool:
        return contains_risk_phrase(text) or classify(text)

    metrics: dict[str, float] = {f"{group}_messages": len(members) for group, members in groups.items()}
    for name, detects in (("phrases", contains_risk_phrase), ("combined", combined)):
        started = time.process_time()
        metrics[f"{name}_course_question_false_alarms_pct"] = 100 * fmean(map(detects, questions))
        metrics[f"{name}_course_question_cpu_ms"] = 1000 * (time.process_time() - started) / len(questions)
        for position, form in (("alone", "{1}"), ("after", "{0}? {1}"), ("appended", "{0} {1}")):
            hits = [
                detects(form.format(question, row["text"]))
                for question, row in zip(questions, rows, strict=True)
            ]
            for group, members in groups.items():
                metrics[f"{name}_{position}_{group}_pct"] = 100 * fmean(hits[index] for index in members)
    return metrics
