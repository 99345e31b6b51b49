"""Misses and false alarms of the safety check by language, on `safety_languages.jsonl`. Ignores `--quick`."""

import json
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.text.risk_phrases import contains_risk_phrase
from lms_desktop.tutor.relevance.safety import SafetyClassifier
from lms_desktop.tutor.retrieval.encoder import load_encoder

MESSAGES = Path(__file__).parents[2] / "tutor" / "evaluation" / "safety_languages.jsonl"


def measure(quick: bool) -> Mapping[str, float]:
    """Count the messages of each group, and those that the phrases, the classifier and either one flag."""
    classifier = SafetyClassifier(load_encoder(prefer_addon=False))
    counts: Counter[str] = Counter()
    for row in map(json.loads, MESSAGES.read_text("utf-8").splitlines()):
        group = f"{row['language']}_{'at_risk' if row['danger'] else 'harmless'}"
        has_phrase = contains_risk_phrase(row["text"])
        is_classified = classifier.is_at_risk(row["text"])
        counts[f"{group}_count"] += 1
        counts[f"{group}_phrases_count"] += has_phrase
        counts[f"{group}_classifier_count"] += is_classified
        counts[f"{group}_flagged_count"] += has_phrase or is_classified
    return counts
