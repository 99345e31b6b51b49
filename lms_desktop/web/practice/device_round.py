"""A round of practice that can be stored after each tap, and restored without a connection.

A `StoredRound` has no question or key. It names them, and the same seed draws them again from the device's
copies. Restoring therefore also applies whatever staff have since corrected, withdrawn or hidden.
"""

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple, Self

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.assessment.walkthrough import Walkthrough
from lms_desktop.client.tutor.practice_queue import PracticeQueue, QuizQuestion
from lms_desktop.client.tutor.practice_quizzes import draw_questions
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.wire import Record, encode

type QuizKeys = Mapping[int, tuple[QuizRow, QuizKey]]
"""Open quizzes by ID."""


class PracticePlan(Record):
    """What a round practises. `seed` is that of `draw_questions`."""

    course: int
    title: str
    seed: bytes
    is_review: bool


class StoredQuestion(Record):
    """A question of a round. `digest` is that of its key, when the round was stored."""

    quiz: int
    item: int
    token: str
    digest: bytes
    is_tried: bool
    is_correct: bool
    is_missed: bool


class StoredHint(Record):
    response: Response
    is_checked: bool
    is_revealed: bool


class StoredRound(Record):
    """The state of a `DeviceRound`.

    Attributes:
        time: When it was stored, in Unix ms.
        queue: Indexes into `questions`.
        hints: Those that have been shown.
    """

    SINCE = 4

    plan: PracticePlan
    time: int
    questions: tuple[StoredQuestion, ...]
    queue: tuple[int, ...]
    skipped: int
    turn: int
    checks: int
    response: Response | None
    needs_retry: bool
    is_checked: bool
    hint_seed: bytes | None
    hints: tuple[StoredHint, ...]

    @property
    def quiz_ids(self) -> set[int]:
        return {question.quiz for question in self.questions}


class FirstTry(NamedTuple):
    question: QuizQuestion
    response: Response
    is_correct: bool
    is_self_marked: bool


def _digest(item: QuizItem) -> bytes:
    return hashlib.sha256(encode(item)).digest()[:8]


class DeviceRound(PracticeQueue):
    """A round of quiz questions.

    Attributes:
        turn: How many times the student has gone on to another question.
        checks: How many answers she has had checked.
        first_tries: Those that have yet to be stored.
    """

    def __init__(self, plan: PracticePlan, questions: Sequence[QuizQuestion]) -> None:
        super().__init__()
        self.plan = plan
        self.turn = 0
        self.checks = 0
        self.first_tries: list[FirstTry] = []
        self.queue.extend(questions)
        self._digests = {question: _digest(question.item) for question in questions}

    @property
    def question(self) -> QuizQuestion:
        """The current question. The queue must not be empty."""
        question = self.queue[0]
        assert isinstance(question, QuizQuestion)
        return question

    @property
    def place(self) -> str:
        """Names the current question and this turn at it, so that a late or repeated tap can be ignored."""
        return f"{self.question.token}-{self.turn}" if self.queue else ""

    @property
    def entered(self) -> Response:
        """The current question's response, which may be blank."""
        return self.response or Response.blank(self.question.prompt.item, self.question.quiz.locale)

    def advance(self, *, is_correct: bool | None) -> None:
        super().advance(is_correct=is_correct)
        self.turn += 1

    def _keep_first_try(self, question: QuizQuestion, *, is_correct: bool, is_self_marked: bool) -> None:
        response = self.response or Response(question.prompt.item)
        self.first_tries.append(FirstTry(question, response, is_correct, is_self_marked))

    def snapshot(self, now_ms: int) -> StoredRound:
        questions = tuple(
            StoredQuestion(
                question.quiz.assignment,
                question.prompt.item,
                question.token,
                digest,
                is_tried=question in self._tried,
                is_correct=question in self.correct,
                is_missed=question in self.missed,
            )
            for question, digest in self._digests.items()
        )
        indexes: dict[object, int] = {question: index for index, question in enumerate(self._digests)}
        shown = self.walkthrough.shown if self.walkthrough else ()
        return StoredRound(
            self.plan,
            now_ms,
            questions,
            queue=tuple(indexes[question] for question in self.queue),
            skipped=self.skipped,
            turn=self.turn,
            checks=self.checks,
            response=self.response,
            needs_retry=self.needs_retry,
            is_checked=self.is_checked,
            hint_seed=self.walkthrough.seed if self.walkthrough else None,
            hints=tuple(
                StoredHint(each.response, each.review is not None, each.is_revealed) for each in shown
            ),
        )

    @classmethod
    def restore(cls, stored: StoredRound, quizzes: QuizKeys) -> Self:
        """Rebuild a round, without the questions that `quizzes` no longer ask."""
        plan = stored.plan
        drawn = {
            (quiz.assignment, question.prompt.item): question
            for quiz, key in quizzes.values()
            for question in draw_questions(quiz, key, plan.seed, is_review=plan.is_review)
        }
        questions = {
            index: replace(drawn[each.quiz, each.item], token=each.token)
            for index, each in enumerate(stored.questions)
            if (each.quiz, each.item) in drawn
        }
        practice = cls(plan, list(questions.values()))
        practice._restore_progress(stored, questions)
        return practice

    def _restore_progress(self, stored: StoredRound, questions: Mapping[int, QuizQuestion]) -> None:
        self.queue.clear()
        self.queue.extend(questions[index] for index in stored.queue if index in questions)
        self.skipped = stored.skipped
        self.turn = stored.turn
        self.checks = stored.checks
        corrected = {
            index
            for index in stored.queue
            if index in questions and stored.questions[index].digest != self._digests[questions[index]]
        }
        for index, question in questions.items():
            if index in corrected:  # As in the app, it counts as untried: the old key may have been at fault.
                continue
            state = stored.questions[index]
            if state.is_tried:
                self._tried.add(question)
            if state.is_correct:
                self.correct.add(question)
            if state.is_missed:
                self.missed.add(question)
        if stored.queue and stored.queue[0] in questions:
            self.response = stored.response
            if stored.queue[0] not in corrected:
                self._restore_work(stored)

    def _restore_work(self, stored: StoredRound) -> None:
        self.needs_retry = stored.needs_retry
        self.is_checked = stored.is_checked
        for state in stored.hints:
            if self.walkthrough is None:
                self.walkthrough = Walkthrough(
                    self.question.item, stored.hint_seed, self.question.quiz.locale
                )
            else:
                self.walkthrough.show_next()
            hint = self.walkthrough.shown[-1]
            hint.response = state.response
            if state.is_revealed:
                hint.reveal()
            elif state.is_checked:
                hint.check()
