"""Fits the relevance classifier on the tuning split.

`python -m tests.tutor.tools.fit_relevance` prints the weights.

The reported metrics use leave-one-course-out cross-validation. The test split is never read.
"""

import tempfile
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from numpy.typing import ArrayLike, NDArray

from lms_desktop.tutor.relevance.classifier import Features
from tests.tutor import evaluation
from tests.tutor.evaluation import Category, Label, Question
from tests.tutor.evaluation.corpus import index_corpus

RIDGE = 3.0  # L2 regularisation strength
INTENT_CATEGORIES = (Category.RECORDS, Category.HOMEWORK, Category.TASK)  # not decided by the score


def fit_logistic(rows: ArrayLike, labels: ArrayLike) -> NDArray[np.float64]:
    """Fit a class-balanced ridge logistic regression. `rows` is (n, features) and ends in a bias column."""
    values, target = np.array(rows, float), np.array(labels, float)
    sample_weights = np.where(target == 1, 0.5 / target.mean(), 0.5 / (1 - target.mean()))
    ridge = np.diag([*[RIDGE * 10 / len(values)] * (values.shape[1] - 1), 0.0])
    weights = np.zeros(values.shape[1])
    for _ in range(50):  # Newton's method
        probs = 1 / (1 + np.exp(-values @ weights))
        gradient = values.T @ (sample_weights * (probs - target)) + ridge @ weights
        hessian = (values * (sample_weights * probs * (1 - probs))[:, None]).T @ values + ridge
        weights -= np.linalg.solve(hessian, gradient)
    return weights


def main() -> None:
    questions = [question for question in evaluation.tuning() if question.category not in INTENT_CATEGORIES]
    with tempfile.TemporaryDirectory() as folder:
        corpus = index_corpus(Path(folder))
    questions += corpus.replay_conversations(evaluation.conversations("tuning"))
    rows = corpus.features(questions)
    _fit_relevance(questions, rows)
    _fit_follow_up(questions, rows)
    absent = evaluation.absent_topics("tuning")
    labels = [question.label is Label.ANSWER for question in questions + absent]
    print("coverage:", _format_weights(fit_logistic(rows + corpus.features(absent), labels)))


def _fit_follow_up(questions: Sequence[Question], rows: Sequence[Features]) -> None:
    """Fit on context-free features, and on English only, as all the follow-up examples are in English."""
    mask = [question.label is Label.ANSWER and question.language == "en" for question in questions]
    follows = np.array([question.category is Category.FOLLOW_UP for question in questions])
    used = Features(
        max_similarity=1,
        top_k_similarity=0,
        subject_logit=0,
        context_gain=0,
        lexical_score=1,
        non_english=0,
        log_length=1,
    )
    print("follow-up:", _format_weights(fit_logistic(np.array(rows)[mask] * used, follows[mask])))


def _format_weights(weights: NDArray[np.float64]) -> str:
    named = (f"{name}={weight:.2f}" for name, weight in zip(Features._fields, weights, strict=True))
    return f"Features({', '.join(named)})"


def _fit_relevance(questions: Sequence[Question], rows: Sequence[Features]) -> None:
    labels = np.array([question.label is Label.ANSWER for question in questions])
    courses = np.array([question.course for question in questions])
    matrix, logits = np.array(rows), np.empty(len(rows))
    for course in set(courses):
        weights = fit_logistic(matrix[courses != course], labels[courses != course])
        logits[courses == course] = matrix[courses == course] @ weights
    print("relevance:", _format_weights(fit_logistic(matrix, labels)))
    thresholds = np.quantile(logits[labels], (0.02, 0.1))
    print("2nd and 10th percentile logits of on-topic questions:", thresholds.round(2))
    groups = [f"{question.category} {question.language}" for question in questions]
    for group in dict.fromkeys(groups):
        in_group = np.array([label == group for label in groups])
        for name, mask in (("right", in_group & labels), ("wrong", in_group & ~labels)):
            if mask.any():
                shares = [f"{(logits[mask] > bar).mean():4.0%}" for bar in thresholds]
                print(f"  {group:20} {name} {mask.sum():4} above these: {' '.join(shares)}")


if __name__ == "__main__":
    main()
