"""Help with assignment tasks, using only quotes from the course.

A student who does not understand a task is shown its text with the passages that explain it. A student who
asks for the solution gets progressive hints instead: where to start and which page to read, then the relevant
passage, then a worked example from the course.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
from msgspec.structs import replace

from lms_desktop.protocol.tutor import AuthorisedQuestion, RelevanceReason
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage
from lms_desktop.tutor.ingest.assignment_tasks import Task, find_referenced_task
from lms_desktop.tutor.ingest.quoting import excerpt, to_markdown
from lms_desktop.tutor.relevance.classifier import Classification
from lms_desktop.tutor.retrieval.encoder import Encoder, FloatArray
from lms_desktop.tutor.retrieval.index import CourseIndex
from lms_desktop.tutor.retrieval.search import (
    MAX_QUOTE_CHARS,
    MAX_QUOTES,
    Hit,
    retrieve,
    select_quotes,
    truncate_quote,
)

HINT_LEVELS: Final = (RelevanceReason.HINT, RelevanceReason.BIGGER_HINT, RelevanceReason.WORKED_EXAMPLE)

_SEARCH_DEPTH: Final = 16  # passages searched for a worked example
_TASK_MATCH_THRESHOLD: Final = 0.35  # cosine between the question and a sentence of the task
_EXAMPLE_WORD: Final = (
    r"(?:examples?|beispiele?|exemples?|ejemplos?|exemplos?|esempio?|voorbeeld|eksempel|exempel|esimerkki|exemplu"
    r"|przykład|příklad|príklad|példa|örnek|приклад|пример|مثال|例|예)"
)
_EXAMPLE: Final = re.compile(
    rf"\W*(?:\w+\W){{0,2}}{_EXAMPLE_WORD}\b|.*\b{_EXAMPLE_WORD}\s?[:：]", re.IGNORECASE
)
"""Matches a sentence that introduces an example: "For example, ...", "Here is an example:"."""
_EQUATION: Final = re.compile(r"[\w)]\s*=\s*[\w(\"'-]")  # a step of a calculation, or a line of code
_MIN_EQUATIONS: Final = 2


TOPICALITY_REASONS: Final = frozenset(
    {
        RelevanceReason.ON_TOPIC,
        RelevanceReason.FOLLOW_UP,
        RelevanceReason.CONFIRMED,
        RelevanceReason.UNSURE,
        RelevanceReason.OFF_TOPIC,
        RelevanceReason.NOT_IN_MATERIAL,
        RelevanceReason.CLOSED,
    }
)
"""Reasons that only say how well the question's text matches the course. Context can override them."""


def apply_assignment_context(
    request: AuthorisedQuestion, tasks: Sequence[Task], classification: Classification
) -> Classification:
    """Adjust a classification for the assignment that the question was asked from.

    "i dont get task 2" is off topic in isolation, but is answered if it refers to one of `tasks`. Unreleased
    solutions are never offered as the nearest passage.
    """
    decision = classification.decision
    if decision.nearest is not None and decision.nearest.document in request.solutions:
        decision = replace(decision, nearest=None)
    if decision.reason in TOPICALITY_REASONS and find_referenced_task(request.text, tasks) is not None:
        score = max(decision.score, decision.threshold)
        decision = replace(decision, verdict=AnswerStatus.ANSWERED, score=score, reason=RelevanceReason.TASK)
    return classification._replace(decision=decision)


class TaskHelp:
    """Finds explanations and hints for a question about an assignment."""

    def __init__(
        self,
        course: CourseIndex,
        encoder: Encoder,
        request: AuthorisedQuestion,
        classification: Classification,
        assignments: Mapping[int, Sequence[Task]],
    ) -> None:
        """Identify the task and retrieve passages for it.

        `assignments` maps each of the course's assignments to its tasks; all of them are excluded from
        retrieval. A request to solve the whole assignment is treated as being about its first task.
        """
        decision, query, vector, _ = classification
        self._tasks = assignments.get(request.assignment, ())
        self.task = find_referenced_task(request.text, self._tasks) or self._most_similar_task(
            course, request.assignment, vector
        )
        wants_solution = decision.reason == RelevanceReason.HINT
        if self.task is None and wants_solution:
            self.task = next(iter(self._tasks), None)
        if self.task is not None:
            query = self.task.text if wants_solution else f"{request.text} {self.task.text}"
            (vector,) = encoder.encode_queries([query])
        self._hits = retrieve(
            course, query, vector, _SEARCH_DEPTH, {*request.closed, *request.solutions, *assignments}
        )

    def _most_similar_task(self, course: CourseIndex, assignment: int, vector: FloatArray) -> Task | None:
        """Match a question that describes a task without naming it: "the one with the ruler"."""
        cosines = course.sentence_vectors @ vector
        for index in np.argsort(-cosines):
            if cosines[index] < _TASK_MATCH_THRESHOLD:
                break
            row = int(course.sentence_rows[index])
            passage = course.passages[row]
            if passage.document == assignment:
                start, end = passage.sentences[index - course.sentence_slice(row).start]
                # the first half may belong to the previous task
                tail = passage.text[(start + end) // 2 : end]
                return next((task for task in self._tasks if tail in task.text), None)
        return None

    def explain(self) -> tuple[QuotedPassage, ...]:
        """Return a quote of the task, followed by the passages that explain it."""
        task_quote = [quote_task(self.task)] if self.task is not None else []
        return (*task_quote, *select_quotes(self._hits, MAX_QUOTES - len(task_quote)))

    def next_hint(
        self, hints_given: int, max_level: int
    ) -> tuple[RelevanceReason, tuple[QuotedPassage, ...]]:
        """Return the reason code and the sources of the next hint, up to `max_level` (1 to 3).

        Falls back to a lower level if the course has nothing suitable.
        """
        level = min(hints_given + 1, max_level)
        example = self._find_worked_example() if level == len(HINT_LEVELS) else None
        if example is not None:
            return RelevanceReason.WORKED_EXAMPLE, (example,)
        passages = select_quotes(self._hits, 1)
        if level > 1 and passages:
            return RelevanceReason.BIGGER_HINT, passages
        page_references = (
            QuotedPassage(source.document, source.page, "", source.score, source.file) for source in passages
        )
        return RelevanceReason.HINT, (*self._starting_point(), *page_references)

    def _starting_point(self) -> tuple[QuotedPassage, ...]:
        """Quote the part that was asked about, or otherwise the task's first part."""
        task = self.task
        if task is None:
            return ()
        parts = (candidate for candidate in self._tasks if candidate.number == task.number and candidate.part)
        return (quote_task(task if task.part else next(parts, task)),)

    def _find_worked_example(self) -> QuotedPassage | None:
        """Quote the highest-ranked passage with an example or a calculation, from where that starts."""
        for hit in self._hits:
            text, sentences = hit.passage.text, hit.passage.sentences
            introductions = (start for start, end in sentences if _EXAMPLE.match(text[start:end]))
            steps = [step.start() for step in _EQUATION.finditer(text)]
            if len(steps) >= _MIN_EQUATIONS:
                before = [start for start, _ in sentences if start <= steps[0]]
                # include the sentence that sets up the problem
                return _quote_from(hit, next(introductions, before[-2:][0]))
            if (start := next(introductions, None)) is not None:
                return _quote_from(hit, start)
        return None


def quote_task(task: Task) -> QuotedPassage:
    """Return a task's text as a source, truncated to the maximum quote length."""
    layout = excerpt(task.layout or task.text, task.text, 0, len(truncate_quote(task.text)))
    return QuotedPassage(task.document, task.page, to_markdown(layout), 1000, task.file)


def _quote_from(hit: Hit, start: int) -> QuotedPassage:
    """Quote as many whole sentences as fit, starting at offset `start`."""
    passage = hit.passage
    ends = [end for _, end in passage.sentences if start < end <= start + MAX_QUOTE_CHARS]
    quote = passage.markdown(
        start, start + len(truncate_quote(passage.text[start : max(ends, default=None)]))
    )
    return QuotedPassage(passage.document, passage.page, quote, round(hit.score * 1000), passage.file)
