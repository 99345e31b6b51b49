"""Each student's first try at the questions of a practice quiz.

A later try says little, because the student has seen the answer by then. Releases up to 0.5.0 also let
students submit a practice quiz as an attempt, whose answers count unless the question had been tried before.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass

from lms_desktop.assessment.attempt_scores import ResponseResult, ScoredResponse
from lms_desktop.assessment.item_analysis import ItemStatistics, analyse_items
from lms_desktop.assessment.items import ItemReview
from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.grading.quizzes.response_sources import AttemptSource
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.mastery import AnswerTally
from lms_desktop.client.tutor.practice_results import PracticeHistory, load_histories


@dataclass(frozen=True, slots=True)
class FirstTries:
    """A class's first tries.

    Attributes:
        by_student: Of the students who have any, in the author's order of the questions. A try is right or
            wrong, and has no answer, because practice stores none. One that no key could mark has no credit.
        unreadable: The students who have results in the course that cannot be decrypted.
        round_length: How many questions one round of practice asks.
    """

    by_student: Mapping[int, tuple[ScoredResponse, ...]]
    unreadable: frozenset[int]
    round_length: int

    def tally(self, student: int) -> AnswerTally:
        """Count a student's tries that the answer key marked."""
        shares = [scored.result.review.credit for scored in self.by_student.get(student, ())]
        return AnswerTally(shares.count(FULL_CREDIT), len(shares) - shares.count(None))

    def percents(self) -> list[float]:
        """Return the share of right tries of each student who has a marked one."""
        return [
            100 * tally.correct / tally.total for tally in map(self.tally, self.by_student) if tally.total
        ]

    def analyse(self) -> dict[int, ItemStatistics]:
        """Return statistics for each question, by item index."""
        return analyse_items(list(self.by_student.values()))


async def load_first_tries(session: Session, results: QuizResults) -> FirstTries:
    """Return the first tries of the students whom the user teaches."""
    histories = await load_histories(session, results.quiz.course)
    return await asyncio.to_thread(_collect, results, histories)


def _collect(results: QuizResults, histories: Mapping[int, PracticeHistory]) -> FirstTries:
    prompts = results.question_set.content.prompts
    order = [prompts[item] for item in results.key.question_order() if item not in results.quiz.withdrawn]
    by_student = {}
    for row in results.grading_list.rows:
        tries = _find_first(results, row.student, histories.get(row.student, PracticeHistory()))
        if scored := tuple(
            _as_scored(prompt, tries[prompt.item]) for prompt in order if prompt.item in tries
        ):
            by_student[row.student] = scored
    asked = {prompt.item for prompt in order if prompt.kind != FileUpload.kind()}
    round_length = sum(min(slot.count, len(asked.intersection(slot.pool))) for slot in results.key.slots)
    unreadable = frozenset(student for student, history in histories.items() if history.unreadable)
    return FirstTries(by_student, unreadable, round_length)


def _find_first(results: QuizResults, student: int, history: PracticeHistory) -> dict[int, bool | None]:
    """Return whether the first try at each question was right, or None if the key could not mark it."""
    tries = [
        (result.time, item, None if result.is_self_marked else result.is_correct)
        for item, result in history.first_tries(results.quiz.assignment).items()
    ]
    for source in results.sources(student):
        assert isinstance(source, AttemptSource)
        for scored in results.score(source).responses:
            is_right = None if scored.is_manual else scored.result.review.credit == FULL_CREDIT
            tries.append((source.version.received, scored.prompt.item, is_right))
    first: dict[int, bool | None] = {}
    for _time, item, is_right in sorted(tries, key=lambda each: each[0]):
        first.setdefault(item, is_right)
    return first


def _as_scored(prompt: ItemPrompt, is_right: bool | None) -> ScoredResponse:
    review = ItemReview(prompt.item, None, None)
    if is_right is not None:
        review = ItemReview(prompt.item, FULL_CREDIT * is_right, prompt.points * is_right)
    return ScoredResponse(prompt, Response(prompt.item), ResponseResult(review), is_manual=is_right is None)
