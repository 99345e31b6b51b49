"""The rules of a round of practice: marking, hints, first tries, and when a missed question comes back.

They need no connection, so the web page follows them offline.
"""

import secrets
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.assessment.attempt_scores import ResponseMark, ScoredResponse, score_response
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.walkthrough import Walkthrough
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.tutor.mastery import question_skills
from lms_desktop.i18n import _
from lms_desktop.school.quizzes.practice_results import PracticeResult
from lms_desktop.school.quizzes.quizzes import QuizRow

RETRY_GAP: Final = 3
"""A missed question returns after this many others."""
MAX_KEPT_ROUNDS: Final = 20
"""How many rounds a window or a phone keeps for the student to come back to."""


@dataclass(frozen=True, slots=True, eq=False)
class QuizQuestion:
    """A question of a practice quiz, with the text-only item that introduces it, if any.

    `token` names its result. A corrected question keeps it, so that a new try replaces an unsent result.
    """

    quiz: QuizRow
    item: QuizItem
    prompt: ItemPrompt
    introduction: ItemPrompt | None
    token: str

    @property
    def skills(self) -> tuple[str, ...]:
        """The skills that the question practises: its own, or else its category or the quiz's title."""
        return question_skills(self.item, self.quiz.title)

    def score(self, response: Response) -> ScoredResponse:
        """Check a response. If the result `is_manual`, the student marks it."""
        return score_response(self.item, self.prompt, response, ResponseMark())

    def results(self, time: int, *, is_correct: bool, is_self_marked: bool) -> tuple[PracticeResult, ...]:
        """Return what a try at `time` (Unix ms) shows about each of the question's skills."""
        return tuple(
            PracticeResult(skill, self.quiz.assignment, self.prompt.item, time, is_correct, is_self_marked)
            for skill in self.skills
        )


@dataclass(frozen=True, slots=True, eq=False)
class SelfMarkedQuestion:
    """A question from a material. `passage` has no quote if the tutor found nothing that answers it."""

    question: Source
    passage: Source


PracticeQuestion = QuizQuestion | SelfMarkedQuestion


class PracticeQueue(ABC):
    """A queue of questions that ends when each has been answered correctly or skipped.

    Attributes:
        response: What the student has entered for the current question.
        needs_retry: `response` was checked and not accepted, and the answer is not shown.
        walkthrough: The hints that the current question has needed so far, if any.
        is_checked: The current question's answer is shown.
        missed: The questions that were answered wrongly at least once.
    """

    def __init__(self) -> None:
        self.queue: deque[PracticeQuestion] = deque()
        self.response: Response | None = None
        self.needs_retry = False
        self.walkthrough: Walkthrough | None = None
        self.is_checked = False
        self.correct: set[PracticeQuestion] = set()
        self.missed: set[PracticeQuestion] = set()
        self.skipped = 0
        self._tried: set[QuizQuestion] = set()
        self._previous: PracticeQuestion | None = None

    @abstractmethod
    def _keep_first_try(self, question: QuizQuestion, *, is_correct: bool, is_self_marked: bool) -> None:
        """Keep the result of the first try at a question, until it is sent."""

    def describe_progress(self) -> str:
        correct, missed = self.count_results()
        progress = _("Correct: {correct}  ·  To try again: {missed}  ·  Not graded")
        return progress.format(correct=correct, missed=missed)

    def describe_outcome(self) -> str:
        """Sum up a finished round, or return "" if it had no questions."""
        total = len(self.correct) + self.skipped
        outcome = _("Right the first time: {count} of {total}")
        return outcome.format(count=len(self.correct - self.missed), total=total) if total else ""

    def count_results(self) -> tuple[int, int]:
        """Return how many questions are correct and how many will come back, including a checked one."""
        correct = set(self.correct)
        missed = self.missed.intersection(self.queue)
        is_correct = self._current_result()
        if is_correct:
            correct.add(self.queue[0])
            missed.discard(self.queue[0])
        elif is_correct is not None:
            missed.add(self.queue[0])
        return len(correct), len(missed)

    def _current_result(self) -> bool | None:
        """Return whether the current question counts as correct, or None if that is undecided."""
        if self.walkthrough is not None:
            return False
        if not self.is_checked or not isinstance(question := self.queue[0], QuizQuestion):
            return None
        scored = question.score(self.response or Response(question.prompt.item))
        return None if scored.is_manual else scored.result.review.credit == FULL_CREDIT

    def enter(self, response: Response) -> None:
        """Keep what the student has entered for the current question."""
        self.response = response
        self.needs_retry = False

    def check(self) -> None:
        """Show the current question's answer, unless it has hints and the response is not correct.

        A wrong response then starts the `walkthrough`. One that cannot be marked does not.
        A first try is noted at once, because a student who is stuck may never go on to the next question.
        """
        question = self.queue[0]
        if not isinstance(question, QuizQuestion):
            self.reveal()
            return
        self.response = self.response or Response(question.prompt.item)
        scored = question.score(self.response)
        is_correct = scored.result.review.credit == FULL_CREDIT
        if not scored.is_manual:
            self._note_first_try(question, is_correct=is_correct)
        if is_correct or not question.item.hints:
            self.reveal()
            return
        self.needs_retry = True
        if self.walkthrough is None and not scored.is_manual:
            seed = secrets.token_bytes(16) if question.quiz.settings.shuffle_options else None
            self.walkthrough = Walkthrough(question.item, seed, question.quiz.locale)

    def reveal(self) -> None:
        """Show the current question's answer."""
        self.is_checked = True
        self.needs_retry = False

    def advance(self, *, is_correct: bool | None) -> None:
        """Record the current question's result, or None to skip it.

        A question that needed hints is missed, whatever `is_correct` says.
        """
        if self.walkthrough is not None:
            is_correct = False
        question = self._previous = self.queue.popleft()
        if isinstance(question, QuizQuestion) and is_correct is not None:
            self._note_first_try(question, is_correct=is_correct)
        self._clear_work()
        if is_correct is None:
            self.skipped += 1
        elif is_correct:
            self.correct.add(question)
        else:
            self.missed.add(question)
            self.queue.insert(RETRY_GAP, question)

    def _note_first_try(self, question: QuizQuestion, *, is_correct: bool) -> None:
        if question not in self._tried:
            self._tried.add(question)
            is_self_marked = question.score(self.response or Response(question.prompt.item)).is_manual
            self._keep_first_try(question, is_correct=is_correct, is_self_marked=is_self_marked)

    def _keep_only(self, is_available: Callable[[PracticeQuestion], bool]) -> bool:
        """Drop the other questions. Return whether the current one is among them."""
        has_lost_current = bool(self.queue) and not is_available(self.queue[0])
        if has_lost_current:
            self._clear_work()
        self.queue = deque(filter(is_available, self.queue))
        return has_lost_current

    def _correct(self, position: int, item: QuizItem) -> None:
        """Give a quiz question in the queue its corrected key, and let it count as untried.

        The current question keeps the student's `response`, but becomes unchecked and its hints start again.
        """
        question = self.queue[position]
        assert isinstance(question, QuizQuestion)
        self.queue[position] = replace(question, item=item)
        self.missed.discard(question)  # the old key may have been at fault
        if position == 0:
            response = self.response
            self._clear_work()
            self.response = response

    def _clear_work(self) -> None:
        self.response = None
        self.needs_retry = False
        self.walkthrough = None
        self.is_checked = False
