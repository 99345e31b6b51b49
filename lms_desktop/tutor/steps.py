"""Help with the tasks of an assignment, from passages alone.

Who does not understand a task reads it again, beside the pages that explain it. Who wants it done for them is
helped to do it themselves, in steps: where to begin and where to look, then the passage that helps, then the
course's own worked example.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
from msgspec.structs import replace

from lms_desktop.protocol.tutor import PermittedAsk, RelevanceReason
from lms_desktop.trust.asks import QuotedPassage, Verdict
from lms_desktop.tutor.encoder import Encoder, Floats
from lms_desktop.tutor.index import CourseIndex
from lms_desktop.tutor.passages import normal
from lms_desktop.tutor.relevance import Judgement
from lms_desktop.tutor.retrieval import QUOTE_CHARS, QUOTES, Hit, cut, quoted, retrieve
from lms_desktop.tutor.tasks import Task, named

STEPS: Final = (RelevanceReason.HINT, RelevanceReason.BIGGER_HINT, RelevanceReason.WORKED_EXAMPLE)

_DEPTH: Final = 16  # passages among which an example is looked for
_ABOUT: Final = 0.35  # cosine of a question and a task's sentence, from which it is about that task
_WORD: Final = (
    r"(?:examples?|beispiele?|exemples?|ejemplos?|exemplos?|esempio?|voorbeeld|eksempel|exempel|esimerkki|exemplu"
    r"|przykład|příklad|príklad|példa|örnek|приклад|пример|مثال|例|예)"
)
_EXAMPLE: Final = re.compile(rf"\W*(?:\w+\W){{0,2}}{_WORD}\b|.*\b{_WORD}\s?[:：]", re.IGNORECASE)
"""A sentence that an example begins with: "For example, ...", "Here is an example:"."""
_WORKED: Final = re.compile(r"[\w)]\s*=\s*[\w(\"'-]")  # a step of a calculation, or a line of code
_WORKED_STEPS: Final = 2


BY_TEXT: Final = frozenset(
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
"""What the words of a question alone led to."""


def in_its_place(ask: PermittedAsk, among: Sequence[Task], judgement: Judgement) -> Judgement:
    """Return the judgement of a question where it was asked: "i dont get task 2" says nothing by itself, but
    on an assignment with these tasks it does. Solutions that are closed are not told as the nearest."""
    judged = judgement.judged
    if judged.nearest is not None and judged.nearest.document in ask.solutions:
        judged = replace(judged, nearest=None)
    if judged.reason in BY_TEXT and named(ask.text, among) is not None:
        score = max(judged.score, judged.threshold)
        judged = replace(judged, verdict=Verdict.ANSWERED, score=score, reason=RelevanceReason.TASK)
    return judgement._replace(judged=judged)


class TaskHelp:
    """What a course has for a question on one of its assignments."""

    def __init__(
        self,
        course: CourseIndex,
        encoder: Encoder,
        ask: PermittedAsk,
        judgement: Judgement,
        assignments: Mapping[int, Sequence[Task]],
    ) -> None:
        """`assignments` are the course's, with their tasks: none explains another one, so none is searched.
        Who wants all of it done begins with the first task."""
        judged, query, vector, _ = judgement
        self._tasks = assignments.get(ask.assignment, ())
        self.task = named(ask.text, self._tasks) or self._nearest(course, ask.assignment, vector)
        done_for_them = judged.reason == RelevanceReason.HINT
        if self.task is None and done_for_them:
            self.task = next(iter(self._tasks), None)
        if self.task is not None:
            query = self.task.text if done_for_them else f"{ask.text} {self.task.text}"
            (vector,) = encoder.encode_questions([query])
        self._hits = retrieve(course, query, vector, _DEPTH, {*ask.closed, *ask.solutions, *assignments})

    def _nearest(self, course: CourseIndex, assignment: int, vector: Floats) -> Task | None:
        """The task that a question is about though it does not name it: "the one with the ruler"."""
        cosines = course.sentence_vectors @ vector
        for place in np.argsort(-cosines):
            if cosines[place] < _ABOUT:
                break
            row = int(course.sentence_rows[place])
            passage = course.passages[row]
            if passage.document == assignment:
                start, end = passage.sentences[place - course.sentences_at(row).start]
                own = passage.text[(start + end) // 2 : end]  # it may begin with the end of the task before
                return next((task for task in self._tasks if own in task.text), None)
        return None

    def explained(self) -> tuple[QuotedPassage, ...]:
        """Return the task's own text, then the passages that explain it."""
        own = [quote_of(self.task)] if self.task is not None else []
        return (*own, *quoted(self._hits, QUOTES - len(own)))

    def step(self, earlier: int, allowed: int) -> tuple[RelevanceReason, tuple[QuotedPassage, ...]]:
        """Return the next step after so many `earlier` ones, at most `allowed` (1 to 3), and what it quotes.
        Where the course has nothing for it, it is the one before."""
        step = min(earlier + 1, allowed)
        example = self._example() if step == len(STEPS) else None
        if example is not None:
            return RelevanceReason.WORKED_EXAMPLE, (example,)
        passages = quoted(self._hits, 1)
        if step > 1 and passages:
            return RelevanceReason.BIGGER_HINT, passages
        where = (QuotedPassage(each.document, each.page, "", each.score, each.file) for each in passages)
        return RelevanceReason.HINT, (*self._beginning(), *where)

    def _beginning(self) -> tuple[QuotedPassage, ...]:
        """What to begin with: the first part of the task."""
        task = self.task
        if task is None:
            return ()
        parts = (each for each in self._tasks if each.number == task.number and each.part)
        return (quote_of(task if task.part else next(parts, task)),)

    def _example(self) -> QuotedPassage | None:
        """The nearest passage that has an example or works something out, from there on."""
        for hit in self._hits:
            text, sentences = hit.passage.text, hit.passage.sentences
            called = (start for start, end in sentences if _EXAMPLE.match(text[start:end]))
            steps = [step.start() for step in _WORKED.finditer(text)]
            if len(steps) >= _WORKED_STEPS:
                before = [start for start, _ in sentences if start <= steps[0]]
                return _from(hit, next(called, before[-2:][0]))  # with the sentence that says what is given
            if (start := next(called, None)) is not None:
                return _from(hit, start)
        return None


def quote_of(task: Task) -> QuotedPassage:
    """Return a task's own text, as much of it as is quoted."""
    return QuotedPassage(task.document, task.page, cut(task.text), 1000, task.file)


def _from(hit: Hit, start: int) -> QuotedPassage:
    """The passage from this place on, as many whole sentences as are quoted."""
    passage = hit.passage
    ends = [end for _, end in passage.sentences if start < end <= start + QUOTE_CHARS]
    quote = cut(normal(passage.text[start : max(ends, default=None)]))
    return QuotedPassage(passage.document, passage.page, quote, round(hit.score * 1000), passage.file)
