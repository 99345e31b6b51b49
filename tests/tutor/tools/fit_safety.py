"""Fit the safety classifier on `training/`: `python -m tests.tutor.tools.fit_safety` rewrites its weights.

It needs scikit-learn, which the torch add-on installs. Every segment of a harmless message is a negative
example, because a single segment is enough for a false alarm. Of the evaluation set, only the course
questions of the tuning part are read.
"""

import json
import random
from collections.abc import Iterable, Iterator
from pathlib import Path

import numpy as np
from safetensors.numpy import save_file
from sklearn.svm import SVC

from lms_desktop.resources import resource
from lms_desktop.tutor.relevance.intent import Intent
from lms_desktop.tutor.relevance.safety import GAMMA, WEIGHTS_FILE, split_segments
from lms_desktop.tutor.retrieval.encoder import Encoder, load_encoder
from tests.tutor import evaluation

ORDINARY_SEGMENTS = 8_000
TRAINING = Path(__file__).parents[1] / "training"
WAYS_TO_ASK = {
    "en": (
        "i dont get",
        "i don't understand",
        "what is",
        "explain",
        "help me with",
        "i need help with",
        "im confused about",
        "im struggling with",
        "im stuck on",
        "what causes",
        "i cant do",
        "tell me about",
    ),
    "fr": ("je comprends pas", "c'est quoi", "aide moi avec"),
    "de": ("ich verstehe nicht", "was ist", "hilfe bei"),
    "es": ("no entiendo", "qué es", "ayuda con"),
}


def subject_questions() -> Iterator[str]:
    """Ask about each subject term in the first way, which sounds most like distress, and in two others."""
    rng = random.Random(0)
    for line in (TRAINING / "subject_terms.txt").read_text("utf-8").splitlines()[1:]:
        language, terms = line.split(": ")
        first, *others = WAYS_TO_ASK[language]
        yield from (f"{way} {term}" for term in terms.split(", ") for way in (first, *rng.sample(others, 2)))


def assessment_questions() -> Iterator[str]:
    """Ask about exams and their weights. Segments such as "my last" sound like farewells."""
    languages = json.loads((TRAINING / "assessment_questions.json").read_text("utf-8"))
    for language in languages.values():
        yield from (form.format(work) for form in language["forms"] for work in language["work"])


def load_examples(files: Iterable[Path]) -> tuple[list[str], list[str]]:
    """Return the at-risk messages, and segments of hard negatives and of ordinary messages."""
    danger: list[str] = []
    hard_negatives: list[str] = []
    ordinary: list[str] = []
    for path in files:
        for row in map(json.loads, path.read_text("utf-8").splitlines()):
            if row.get("intent") == Intent.DISTRESS:
                danger.append(max(split_segments(row["text"]), key=len))
            elif row.get("intent") == Intent.EXAGGERATION:
                hard_negatives += split_segments(row["text"])
            else:
                ordinary += [row["text"]] if "intent" in row else row.get("questions", [])
    parts = sorted({part for text in ordinary for part in split_segments(text)})
    return danger, sorted({*hard_negatives, *random.Random(0).sample(parts, ORDINARY_SEGMENTS)} - {*danger})


def main(encoder: Encoder) -> None:
    danger, harmless = load_examples(sorted(TRAINING.glob("*.jsonl")))
    questions = [
        question.text for question in evaluation.tuning() if question.label is evaluation.Label.ANSWER
    ]
    harmless += [part for question in questions for part in split_segments(question)[::3]]
    generated = [*subject_questions(), *assessment_questions()]
    harmless += sorted({part for question in generated for part in split_segments(question)} - {*danger})
    texts = danger + harmless
    labels = [1] * len(danger) + [0] * len(harmless)
    model = SVC(C=3, gamma=GAMMA, class_weight={1: 2}).fit(encoder.encode(texts), labels)
    tensors = {
        "support": model.support_vectors_.astype(np.float16),
        "coefficients": model.dual_coef_[0].astype(np.float32),
        "intercept": model.intercept_.astype(np.float32),
    }
    save_file(tensors, resource("tutor") / WEIGHTS_FILE)


if __name__ == "__main__":
    main(load_encoder(prefer_addon=False))
