"""What each student has answered so far, for staff who watch a quiz."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import Enum, auto

from lms_desktop.assessment.attempt_scores import ResponseMark, ScoredResponse, score_response
from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.quizzes.proctoring import LiveAttempt
from lms_desktop.client.tutor.first_tries import FirstTries
from lms_desktop.client.tutor.practice import plain_answer

MAX_ANSWER_LENGTH = 60


class Correctness(Enum):
    """How an answer stands."""

    BLANK = auto()
    RIGHT = auto()
    PARTLY_RIGHT = auto()
    WRONG = auto()
    UNMARKED = auto()


@dataclass(frozen=True, slots=True)
class AnswerSummary:
    """One student's answer to one question.

    Attributes:
        text: The start of the answer, on one line.
        letter: That of the chosen option, as on the Results tab, if the answer is a single option.
    """

    correctness: Correctness
    text: str = ""
    letter: str = ""


class ClassAnswers:
    """Summarises each student's latest attempt. Call `summarise` in a worker thread.

    Questions are in the author's order, whatever order a student saw, so that students can be compared. An
    attempt is marked again only when its answers have changed.
    """

    def __init__(self, results: QuizResults) -> None:
        self._results = results
        order = (item for item in results.key.question_order() if item not in results.quiz.withdrawn)
        self._positions = {item: position for position, item in enumerate(order)}
        self._known: dict[int, tuple[LiveAttempt, tuple[AnswerSummary, ...]]] = {}

    def summarise(self, attempts: Mapping[int, LiveAttempt]) -> dict[int, tuple[AnswerSummary, ...]]:
        """Return the answers in `attempts`. Both are keyed by student."""
        summaries = {}
        for student, live in attempts.items():
            last, summary = self._known.get(student, (None, ()))
            if last is None or (last.row, last.responses) != (live.row, live.responses):
                summary = self._in_order(self._score(live))
                self._known[student] = live, summary
            summaries[student] = summary
        return summaries

    def _score(self, live: LiveAttempt) -> Iterable[ScoredResponse]:
        results = self._results
        row = live.row
        if row.submission is not None:
            sources = results.sources(row.student)
            return results.score(sources[-1]).responses if sources else ()
        given = {response.item: response for response in live.responses}
        return (
            score_response(
                results.key.items[prompt.item],
                prompt,
                given.get(prompt.item, Response(prompt.item)),
                ResponseMark(),
            )
            for prompt in results.question_set.draw(row.student, row.number)
        )

    def _in_order(self, responses: Iterable[ScoredResponse]) -> tuple[AnswerSummary, ...]:
        questions = [scored for scored in responses if scored.prompt.item in self._positions]
        questions.sort(key=lambda scored: self._positions[scored.prompt.item])
        return tuple(map(_summarise, questions))


def summarise_first_tries(tries: FirstTries, results: QuizResults) -> dict[int, tuple[AnswerSummary, ...]]:
    """Return each student's first tries. Unless questions are drawn at random, untried ones are blank."""
    order = [item for item in results.key.question_order() if item not in results.quiz.withdrawn]
    is_drawn = any(len(slot.pool) > slot.count for slot in results.key.slots)
    summaries = {}
    for student, responses in tries.by_student.items():
        tried = {scored.prompt.item: _correctness(scored) for scored in responses}
        items = tried if is_drawn else order
        summaries[student] = tuple(AnswerSummary(tried.get(item, Correctness.BLANK)) for item in items)
    return summaries


def _summarise(scored: ScoredResponse) -> AnswerSummary:
    if not scored.response.is_answered:
        return AnswerSummary(Correctness.BLANK)
    fields = scored.prompt.fields
    chosen = tuple(scored.response.chosen(len(fields[0].options), 0)) if len(fields) == 1 else ()
    text = " ".join(plain_answer(scored.prompt, scored.response).split())
    if len(text) > MAX_ANSWER_LENGTH:
        text = f"{text[:MAX_ANSWER_LENGTH]}…"
    return AnswerSummary(_correctness(scored), text, option_letter(chosen[0]) if len(chosen) == 1 else "")


def _correctness(scored: ScoredResponse) -> Correctness:
    credit = scored.result.review.credit
    if credit is None:
        return Correctness.UNMARKED
    if credit == FULL_CREDIT:
        return Correctness.RIGHT
    return Correctness.PARTLY_RIGHT if credit > 0 else Correctness.WRONG
