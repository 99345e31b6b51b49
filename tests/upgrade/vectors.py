"""Test vectors for what apps derive from stored data: draws, option order, scores and totals.

No rules version covers these, so a changed function would reach old exams. Each vector holds its own
inputs. `vector_inputs.py` chooses those of the next release.
"""

import tomllib
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import msgspec

from lms_desktop.assessment.attempt_scores import ResponseMark, attempt_total, counted_attempt, score_response
from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.paper.responses import BubbleDecision, read_answers
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizContent, QuizSettings
from lms_desktop.assessment.term_totals import IssuedTotal
from lms_desktop.client.gradebook.book import (
    Gradebook,
    GradebookCell,
    GradebookLine,
    GradeItem,
    GradeMark,
    calculate_line,
)
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.quizzes.publishing import QuestionSet
from lms_desktop.client.submissions.scores import Score
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses.courses import Course, CourseRow
from lms_desktop.school.deadlines import Absences
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.lateness import GrantedTime
from lms_desktop.school.paper.scripts import ScriptPage

CORRECTIONS = Path(__file__).with_name("score_corrections.toml")
NEEDS_REVIEW = "review"


class Draw(msgspec.Struct, tag="draw"):
    """Gives [item, points, the option order of each field] for each question of each attempt."""

    content: QuizContent
    content_key: bytes
    student: int
    attempts: tuple[int, ...]

    def compute(self) -> Any:
        question_set = QuestionSet(self.content, self.content_key, None)
        return [
            [
                [prompt.item, prompt.points, [list(field.order) for field in prompt.fields]]
                for prompt in question_set.draw(self.student, number)
            ]
            for number in self.attempts
        ]


class Answer(msgspec.Struct, tag="answer"):
    """Gives the hundredths of a point that a response earns."""

    item: QuizItem
    response: Response

    def compute(self) -> Any:
        points = score_response(self.item, self.item.prompt(), self.response, ResponseMark()).points
        return NEEDS_REVIEW if points is None else points


class Attempts(msgspec.Struct, tag="attempts"):
    """Gives the total of each attempt at `items`, and the index of the attempt that counts."""

    settings: QuizSettings
    items: tuple[QuizItem, ...]
    withdrawn: tuple[int, ...]
    attempts: tuple[tuple[tuple[Response, ResponseMark], ...], ...]

    def compute(self) -> Any:
        totals = [self._total(attempt) for attempt in self.attempts]
        return [totals, counted_attempt(totals, self.settings)]

    def _total(self, attempt: Iterable[tuple[Response, ResponseMark]]) -> int | None:
        scored = [
            score_response(item, item.prompt(), response, mark, is_withdrawn=response.item in self.withdrawn)
            for item, (response, mark) in zip(self.items, attempt, strict=True)
        ]
        return attempt_total(scored)


class Work(msgspec.Struct, omit_defaults=True):
    """An assignment, and what is stored about one student's work on it. Times are Unix ms."""

    assignment: Assignment
    grade: GradeContent | None = None
    submitted: int | None = None
    extended: int | None = None
    exempt: bool = False
    granted: tuple[tuple[int, int], ...] = ()


class Total(msgspec.Struct, tag="total"):
    """Gives a student's course total, its label, and [points, days late, deduction] for each assignment.

    The total of each of `terms` follows. They are paired with the percentage that overrides it, if any.
    """

    scheme: GradingScheme
    zone: str
    now: int
    absences: Absences
    work: tuple[Work, ...]
    terms: tuple[tuple[SchoolTerm, int | None], ...] = ()

    def compute(self) -> Any:
        course = CourseRow(1, 1, Course("", "", ""), False, 1, True, False, False, 1, 0, len(self.work))
        columns = [self._column(number, work.assignment) for number, work in enumerate(self.work, 1)]
        override = GradeItem("", 0, self.scheme.rule_for(FINAL_OVERRIDE))
        cells = list(map(self._cell, self.work))
        issued = tuple(IssuedTotal(term.id, percent) for term, percent in self.terms if percent is not None)
        terms = tuple(term for term, _percent in self.terms)
        book = Gradebook(course, self.scheme, None, (*columns, override), (), terms=terms)
        line = GradebookLine(1, "", "", (*cells, GradebookCell()), issued_totals=issued)
        line = calculate_line(book, line, self.now)
        assert line.total is not None
        parts = [
            [cell.released.points, cell.released.days_late, part.penalty]
            for cell, part in zip(line.cells, line.total.contributions, strict=False)
        ]
        return [
            line.percent,
            self.scheme.scale_label(line.percent),
            parts,
            *(term.percent for term in line.terms),
        ]

    def _column(self, number: int, content: Assignment) -> GradeItem:
        row = AssignmentRow(1, number, number, content, False, False, 0, 0, number)
        return GradeItem("", content.points, self.scheme.rule_for(number), row, content.scale)

    def _cell(self, work: Work) -> GradebookCell:
        score = Score.of(work.grade, work.grade.scale, work.submitted) if work.grade else None
        mark = GradeMark(exempt=work.exempt, score=score)
        return GradebookCell(
            mark,
            mark,
            submitted=work.submitted is not None,
            extended=work.extended,
            absences=self.absences,
            granted=GrantedTime(work.granted),
        )


class RubricGrade(msgspec.Struct, tag="rubric"):
    """Gives the points of a stored grade with rubric scores, as the grader of `assignment` shows them."""

    assignment: Assignment
    grade: GradeContent

    def compute(self) -> Any:
        return rescore_grade(self.grade.at_scale(self.assignment.scale), self.assignment.points).points


class PaperScript(msgspec.Struct, tag="paper"):
    """Gives [printed number, item, values, the state of each field] for each question of a script."""

    content: QuizContent
    seed: bytes
    pages: tuple[ScriptPage, ...]
    decisions: tuple[BubbleDecision, ...] = ()

    def compute(self) -> Any:
        return [
            [answer.number, answer.prompt.item, list(answer.response.values), list(answer.origin.states)]
            for answer in read_answers(self.content.draw(self.seed), self.pages, self.decisions)
        ]


Inputs = Draw | Answer | Attempts | Total | RubricGrade | PaperScript


class Vector(msgspec.Struct):
    name: str
    result: Any
    inputs: Inputs


class Correction(msgspec.Struct, forbid_unknown_fields=True):
    """A deliberate change to scoring, with the new `points` of each `Answer` vector that it affects."""

    reason: str
    points: dict[str, int | str]


def dump_vectors(inputs: Mapping[str, Inputs]) -> bytes:
    """Compute this build's results, and return them as JSON Lines."""
    vectors = [Vector(name, value.compute(), value) for name, value in inputs.items()]
    return msgspec.json.Encoder().encode_lines(vectors)


def load_vectors(path: Path) -> list[Vector]:
    return msgspec.json.Decoder(Vector).decode_lines(path.read_bytes())


def load_corrections() -> dict[str, int | str]:
    """Return the corrected results by the name of their vector."""
    listed = tomllib.loads(CORRECTIONS.read_text("utf-8")).get("correction", [])
    corrections = msgspec.convert(listed, list[Correction])
    return {name: points for correction in corrections for name, points in correction.points.items()}


def changed_results(vectors: Iterable[Vector], corrections: Mapping[str, int | str]) -> list[str]:
    """Describe, as lines of TOML, each result of this build that differs. Only scores can be corrected."""
    changes = []
    for vector in vectors:
        expected = vector.result
        if isinstance(vector.inputs, Answer):
            expected = corrections.get(vector.name, expected)
        result = vector.inputs.compute()
        if result != expected:
            changes.append(f"{_json(vector.name)} = {_json(result)}  # was {_json(expected)}")
    return changes


def _json(value: object) -> str:
    return msgspec.json.encode(value).decode()
