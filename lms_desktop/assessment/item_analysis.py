"""Classical item analysis (Crocker and Algina, 1986, "Introduction to Classical and Modern Test Theory")."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import correlation, fmean
from typing import Final

from lms_desktop.assessment.attempt_scores import ScoredResponse
from lms_desktop.assessment.prompts import AnswerField
from lms_desktop.assessment.types.base import FULL_CREDIT

MIN_STUDENTS: Final = 5
"""A question's discrimination is reported only if at least this many students have a score for it."""
_TYPED_ANSWER_OPTIONS: Final = 4
"""A typed answer cannot be guessed, so it is given the chance score of a question with this many options."""


@dataclass(frozen=True, slots=True)
class ItemStatistics:
    """How the students who were given a question did on it.

    Attributes:
        difficulty: The mean share of its points earned (the p-value: higher is easier), or None if ungraded.
        discrimination: Pearson's correlation of its score with the score on the other questions, from -1
            to 1. None if there are too few students or either score does not vary.
    """

    responses: tuple[ScoredResponse, ...] = ()
    difficulty: float | None = None
    discrimination: float | None = None

    @property
    def suggests_wrong_key(self) -> bool:
        """Whether stronger students did worse, and the class did worse than it would have by guessing.

        Negative discrimination alone is not enough: in one class, sampling noise gives it to some question of
        many sound quizzes.
        """
        if self.difficulty is None or self.discrimination is None or self.discrimination >= 0:
            return False
        fields = self.responses[0].prompt.fields
        chance = fmean(1 / (len(field.options) or _TYPED_ANSWER_OPTIONS) for field in fields)
        return self.difficulty < chance

    def option_counts(self, field: AnswerField, position: int) -> Counter[int]:
        """Count how often each option ID of the field at `position` was chosen."""
        return Counter(
            option
            for scored in self.responses
            for option in scored.response.chosen(len(field.options), position)
        )

    def answer_counts(self, position: int) -> Counter[tuple[str, bool]]:
        """Count the answers typed into the field at `position`, keyed by (text, is fully correct)."""
        counts: Counter[tuple[str, bool]] = Counter()
        for scored in self.responses:
            review = scored.result.review
            if text := scored.response.value(position).strip():
                counts[text, (review.parts[position] if review.parts else review.credit) == FULL_CREDIT] += 1
        return counts


def analyse_items(attempts: Sequence[Sequence[ScoredResponse]]) -> dict[int, ItemStatistics]:
    """Return statistics by `ItemPrompt.item`, given one attempt per student.

    Discrimination compares a question's score with each student's total on the other questions. That total
    leaves out questions that were withdrawn or are not yet graded for everyone.
    """
    left_out = {
        scored.prompt.item
        for attempt in attempts
        for scored in attempt
        if scored.points is None or scored.result.is_withdrawn
    }
    responses = defaultdict(list)
    scores = defaultdict(list)
    rests = defaultdict(list)
    for attempt in attempts:
        points = {
            scored.prompt.item: scored.points or 0 for scored in attempt if scored.prompt.item not in left_out
        }
        total = sum(points.values())
        for scored in attempt:
            item = scored.prompt.item
            credit = scored.result.review.credit
            responses[item].append(scored)
            if credit is not None:
                scores[item].append(credit)
                rests[item].append(total - points.get(item, 0))
    return {
        item: ItemStatistics(
            tuple(given),
            fmean(scores[item]) / FULL_CREDIT if scores[item] else None,
            _discrimination(scores[item], rests[item]),
        )
        for item, given in responses.items()
    }


def _discrimination(scores: Sequence[int], rests: Sequence[int]) -> float | None:
    if len(scores) < MIN_STUDENTS or len(set(scores)) == 1 or len(set(rests)) == 1:
        return None
    return correlation(scores, rests)
