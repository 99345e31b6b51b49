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
from lms_desktop.text.content_roles import ContentRole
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
)
from lms_desktop.tutor.retrieval.text_analysis import content_words, detect_language

HINT_LEVELS: Final = (RelevanceReason.HINT, RelevanceReason.BIGGER_HINT, RelevanceReason.WORKED_EXAMPLE)

_SEARCH_DEPTH: Final = 5  # lower-ranked passages tend to be about other tasks
_EXAMPLE_RATIO: Final = 0.7  # a worked example needs this fraction of the top passage's similarity
_TASK_MATCH_THRESHOLD: Final = 0.35  # cosine between the question and a sentence of the task
_TASK_SWITCH_THRESHOLD: Final = 0.55  # the same, to leave the task that the conversation is about
_MAX_REFERENCE_WORDS: Final = 2  # content words in "i dont get 4"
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
        RelevanceReason.WEAK_MATCH,
        RelevanceReason.REPHRASE,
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
    # A number in a message about something else ("have you seen shrek 2") is not a task's number.
    has_own_topic = len(content_words(request.text, detect_language(request.text))) > _MAX_REFERENCE_WORDS
    explicit = decision.verdict is AnswerStatus.DECLINED and has_own_topic
    if decision.reason in TOPICALITY_REASONS and find_referenced_task(request.text, tasks, explicit=explicit):
        score = max(decision.score, decision.threshold)
        decision = replace(decision, verdict=AnswerStatus.ANSWERED, score=score, reason=RelevanceReason.TASK)
    return classification._replace(decision=decision)


def identify_task(
    course: CourseIndex, question: str, vector: FloatArray, tasks: Sequence[Task], current: Task | None = None
) -> Task | None:
    """Return the task that a question names or describes ("the one with the ruler").

    Defaults to `current`, which the conversation has been about, and then to the first of `tasks`.
    """
    if not tasks:
        return None
    if named := find_referenced_task(question, tasks):
        return named
    default = current or tasks[0]
    cosines = course.sentence_vectors @ vector
    for index in np.argsort(-cosines):
        if cosines[index] < (_TASK_SWITCH_THRESHOLD if current else _TASK_MATCH_THRESHOLD):
            break
        row = int(course.sentence_rows[index])
        passage = course.passages[row]
        if passage.document == default.document:
            start, end = passage.sentences[index - course.sentence_slice(row).start]
            tail = passage.text[(start + end) // 2 : end]  # the first half may belong to the previous task
            described = next((task for task in tasks if tail in task.text), default)
            return default if described.number == default.number else described
    return default


class TaskHelp:
    """Finds explanations and hints for a question about an assignment."""

    def __init__(
        self,
        course: CourseIndex,
        encoder: Encoder,
        request: AuthorisedQuestion,
        classification: Classification,
        assignments: Mapping[int, Sequence[Task]],
        task: Task | None,
    ) -> None:
        """Retrieve passages for `task`, or for the question if it is about no particular task.

        `assignments` maps each of the course's assignments to its tasks; all of them are excluded from
        retrieval.
        """
        decision, query, vector, _ = classification
        self._tasks = assignments.get(request.assignment, ())
        self.task = task
        if task is not None:
            query = task.text if decision.reason == RelevanceReason.HINT else f"{request.text} {task.text}"
            (vector,) = encoder.encode_queries([query])
        self.hits = retrieve(
            course, query, vector, _SEARCH_DEPTH, {*request.closed, *request.solutions, *assignments}
        )

    def explain(self) -> tuple[QuotedPassage, ...]:
        """Return a quote of the task, followed by the passages that explain it."""
        task_quote = [quote_task(self.task)] if self.task is not None else []
        return (*task_quote, *select_quotes(self.hits, MAX_QUOTES - len(task_quote)))

    def next_hint(
        self, hints_given: int, max_level: int
    ) -> tuple[RelevanceReason, tuple[QuotedPassage, ...]]:
        """Return the reason code and the sources of the next hint, up to `max_level` (1 to 3).

        Falls back to a lower level if the course has nothing suitable.
        """
        level = min(hints_given + 1, max_level)
        example = find_worked_example(self.hits) if level == len(HINT_LEVELS) else None
        if example is not None:
            return RelevanceReason.WORKED_EXAMPLE, (example,)
        passages = select_quotes(self.hits, 1)
        if level > 1 and passages:
            return RelevanceReason.BIGGER_HINT, passages
        page_references = (replace(source, quote="", emphasis=None) for source in passages)
        return RelevanceReason.HINT, (*self._starting_point(), *page_references)

    def _starting_point(self) -> tuple[QuotedPassage, ...]:
        """Quote the lettered part of the task that was asked about, or else the task's first part."""
        task = self.task
        if task is None:
            return ()
        parts = (candidate for candidate in self._tasks if candidate.number == task.number and candidate.part)
        return (quote_task(task if task.part else next(parts, task)),)


def find_worked_example(hits: Sequence[Hit]) -> QuotedPassage | None:
    """Quote the highest-ranked passage with an example or a calculation, from where that starts."""
    for hit in hits[:_SEARCH_DEPTH]:
        if hit.score < _EXAMPLE_RATIO * hits[0].score:
            continue
        if hit.passage.role is ContentRole.EXAMPLE:
            return _quote_from(hit, 0)
        if hit.passage.block is not None:  # the author has marked the examples, and this is not one
            continue
        text = hit.passage.text
        sentences = hit.passage.sentences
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
    layout = excerpt(task.layout or task.text, task.text, 0, len(_truncate(task.text)))
    return QuotedPassage(task.document, task.page, to_markdown(layout), 1000, task.file)


def _quote_from(hit: Hit, start: int) -> QuotedPassage:
    """Quote as many whole sentences as fit, starting at offset `start`."""
    passage = hit.passage
    ends = [end for _, end in passage.sentences if start < end <= start + MAX_QUOTE_CHARS]
    end = start + len(_truncate(passage.text[start : max(ends, default=None)]))
    return passage.quote(start, end, round(hit.score * 1000))


def _truncate(text: str) -> str:
    """Truncate text to `MAX_QUOTE_CHARS`, at a word boundary if possible."""
    if len(text) <= MAX_QUOTE_CHARS:
        return text
    head, space, _ = text[: MAX_QUOTE_CHARS + 1].rpartition(" ")
    return head if space else text[:MAX_QUOTE_CHARS]
