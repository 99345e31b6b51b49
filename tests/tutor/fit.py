"""Fit the weights of relevance on the tuning part: `python -m tests.tutor.fit` prints them, and how they do.

Each course is judged by weights fitted on the other courses only; the figures are of those judgements.
Nothing of the test part is read.
"""

import tempfile
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from numpy.typing import ArrayLike, NDArray

from lms_desktop.tutor.relevance import Features
from tests.tutor import evaluation
from tests.tutor.evaluation import Category, Question, Right
from tests.tutor.evaluation.reading import read

RIDGE = 3.0  # how strongly weights are held small
OTHERWISE = (Category.RECORDS, Category.HOMEWORK, Category.TASK)  # known by what is wanted, not by the score


def logistic(rows: ArrayLike, right: ArrayLike) -> NDArray[np.float64]:
    """Return the weights of a ridge logistic regression, both classes weighing the same; a row ends in 1."""
    values, target = np.array(rows, float), np.array(right, float)
    share = np.where(target == 1, 0.5 / target.mean(), 0.5 / (1 - target.mean()))
    ridge = np.diag([*[RIDGE * 10 / len(values)] * (values.shape[1] - 1), 0.0])
    weights = np.zeros(values.shape[1])
    for _ in range(50):  # Newton's method
        chance = 1 / (1 + np.exp(-values @ weights))
        slope = values.T @ (share * (chance - target)) + ridge @ weights
        curve = (values * (share * chance * (1 - chance))[:, None]).T @ values + ridge
        weights -= np.linalg.solve(curve, slope)
    return weights


def main() -> None:
    questions = [each for each in evaluation.tuning() if each.category not in OTHERWISE]
    with tempfile.TemporaryDirectory() as folder:
        reading = read(Path(folder))
    questions += reading.played(evaluation.conversations("tuning"))
    rows = reading.features(questions)
    _fit(questions, rows)
    _fit_follows(questions, rows)


def _fit_follows(questions: Sequence[Question], rows: Sequence[Features]) -> None:
    """From what a question says and finds by itself; follow-ups were written in English alone."""
    chosen = [each.right is Right.ANSWER and each.language == "en" for each in questions]
    follows = np.array([each.category is Category.FOLLOW_UP for each in questions])
    used = Features(nearest=1, several=0, subject=0, followed=0, words=1, foreign=0, length=1)
    print("follows:", _shown(logistic(np.array(rows)[chosen] * used, follows[chosen])))


def _shown(weights: NDArray[np.float64]) -> str:
    return f"Features({', '.join(f'{weight:.2f}' for weight in weights)})"


def _fit(questions: Sequence[Question], rows: Sequence[Features]) -> None:
    right = np.array([question.right is Right.ANSWER for question in questions])
    courses = np.array([question.course for question in questions])
    table, odds = np.array(rows), np.empty(len(rows))
    for course in set(courses):
        weights = logistic(table[courses != course], right[courses != course])
        odds[courses == course] = table[courses == course] @ weights
    print("belongs:", _shown(logistic(table, right)))
    bars = np.quantile(odds[right], (0.02, 0.1))
    print("log odds that 2 % and 10 % of what is right do not reach:", bars.round(2))
    groups = [f"{question.category} {question.language}" for question in questions]
    for group in dict.fromkeys(groups):
        of_it = np.array([each == group for each in groups])
        for name, chosen in (("right", of_it & right), ("wrong", of_it & ~right)):
            if chosen.any():
                shares = [f"{(odds[chosen] > bar).mean():4.0%}" for bar in bars]
                print(f"  {group:20} {name} {chosen.sum():4} above these: {' '.join(shares)}")


if __name__ == "__main__":
    main()
