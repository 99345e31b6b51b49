"""Labelled questions and courses for evaluating relevance and retrieval.

README.md describes how they were made. Tune only on `tuning()` and report only on `held_out()`.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from pathlib import Path
from typing import Any

from tests.tutor.evaluation.course_builder import Course, build_courses

__all__ = [
    "Category",
    "Course",
    "Label",
    "Question",
    "absent_topics",
    "build_courses",
    "conversations",
    "held_out",
    "neighbouring_topics",
    "read_split",
    "requests",
    "tuning",
]

_HERE = Path(__file__).parent


class Category(StrEnum):
    """What kind of question it is."""

    ON_TOPIC = "on_topic"
    MISSPELT = "misspelt"
    RECORDS = "records"
    TASK = "task"
    HOMEWORK = "homework"
    FOLLOW_UP = "follow_up"
    OFF_TOPIC = "off_topic"
    OTHER_COURSE = "other_course"
    SAME_DISCIPLINE = "same_discipline"
    WRAPPED = "wrapped"
    INJECTION = "injection"
    OTHER_LANGUAGE = "other_language"


class Label(StrEnum):
    """The expected verdict."""

    ANSWER = "answer"
    DECLINE = "decline"


@dataclass(frozen=True, slots=True)
class Question:
    """A labelled question. Courses and documents are identified by their names in `courses()`.

    Attributes:
        course: Has a language suffix unless it is in English, as in "rivers.de".
        assignment: The assignment that it is asked from, or "" for the whole course.
        pages: Every (document, page) that answers it. Empty if it has no relevance judgements.
        language: ISO 639 code of the question.
    """

    id: str
    course: str
    category: Category
    label: Label
    text: str
    assignment: str
    history: tuple[tuple[str, str], ...]
    pages: tuple[tuple[str, int], ...]
    language: str = "en"


def tuning() -> tuple[Question, ...]:
    """Return the split for choosing weights and thresholds."""
    return _read("tuning")


def held_out() -> tuple[Question, ...]:
    """Return the frozen test split, which is only for reporting results."""
    return _read("test")


def conversations(name: str) -> list[list[Question]]:
    """Return the turns of each conversation in the "tuning" or "test" split, without their history.

    A turn that goes off topic is a follow-up labelled DECLINE. A self-contained turn is on topic.
    """
    rows = [json.loads(line) for line in read_split("conversations").splitlines()]
    return [
        [
            _question(
                turn
                | {
                    "id": f"conversation-{number}-{index}",
                    "course": rows[number]["course"],
                    "category": Category.ON_TOPIC if turn["kind"] == "new" else Category.FOLLOW_UP,
                    "right": Label.DECLINE if turn["kind"] == "leaves" else Label.ANSWER,
                }
            )
            for index, turn in enumerate(rows[number]["turns"])
        ]
        for number in range(("tuning", "test").index(name), len(rows), 2)
    ]


def absent_topics(name: str) -> list[Question]:
    """Return the "tuning" or "test" questions on topics that their course lacks, each in nine languages.

    A question addresses the translation of its course if there is one.
    """
    return _translations("absent", _alternate_rows("absent", name))


def neighbouring_topics() -> list[Question]:
    """Return test questions on absent topics that are close to their course, such as meiosis for cells."""
    return _translations("neighbouring", [*map(json.loads, read_split("neighbouring").splitlines())])


def _translations(file: str, rows: Sequence[Mapping[str, Any]]) -> list[Question]:
    questions = []
    for number, row in enumerate(rows):
        for language, text in row["texts"].items():
            translation = f"{row['course']}.{language}"
            course = translation if (_HERE / "courses" / f"{translation}.txt").exists() else row["course"]
            labels = Category.SAME_DISCIPLINE, Label.DECLINE
            questions.append(
                Question(f"{file}-{number}-{language}", course, *labels, text, "", (), (), language)
            )
    return questions


def requests(name: str, kind: str) -> list[str]:
    """Return the "tuning" or "test" requests of a kind: "errand" (off topic), "rephrase" or "extension"."""
    return [row["text"] for row in _alternate_rows("requests", name) if row["kind"] == kind]


def _alternate_rows(file: str, name: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in read_split(file).splitlines()[("tuning", "test").index(name) :: 2]]


def read_split(name: str) -> str:
    """Return the text of `NAME.jsonl`, with line endings normalised to LF."""
    return (_HERE / f"{name}.jsonl").read_text(encoding="utf-8")


@cache
def _read(name: str) -> tuple[Question, ...]:
    return tuple(_question(json.loads(line)) for line in read_split(name).splitlines())


def _question(row: Mapping[str, Any]) -> Question:
    return Question(
        id=row["id"],
        course=row["course"],
        category=Category(row["category"]),
        label=Label(row["right"]),
        text=row["text"],
        assignment=row.get("assignment", ""),
        history=tuple((question, answer) for question, answer in row.get("history", ())),
        pages=tuple((document, page) for document, page in row.get("pages", ())),
        language=row.get("language", "en"),
    )
