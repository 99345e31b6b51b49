"""The "Multiple answers" question type, in which the student chooses any number of options.

The credits of the chosen options are added, and the sum is clamped to between 0 and 100%.
"""

from fractions import Fraction
from typing import Final

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import (
    FULL_CREDIT,
    ChoiceBody,
    Evaluation,
    credit_fraction,
)
from lms_desktop.i18n import N_

_ROUNDING: Final = Fraction(1, 1000)  # three options of 33.3% earn full points


class MultipleChoice(ChoiceBody, tag="multiple_choice"):
    """With `all_or_nothing`, exactly the options with positive credit must be chosen."""

    LABEL = N_("Multiple answers")

    all_or_nothing: bool = False

    def evaluate(self, response: Response) -> Evaluation:
        chosen = response.chosen(len(self.options))
        feedback = tuple(self.options[index].feedback for index in chosen)
        if self.all_or_nothing:
            return Evaluation(Fraction(chosen == self._correct()), feedback)
        total = sum(credit_fraction(self.options[index].credit) for index in chosen)
        return Evaluation(Fraction(1 if total >= 1 - _ROUNDING else max(total, 0)), feedback)

    def solution(self) -> tuple[str, ...]:
        return (",".join(map(str, self._correct())),)

    def _correct(self) -> list[int]:
        return [index for index, option in enumerate(self.options) if option.credit > 0]


def balanced_credits(correct: list[bool]) -> list[int]:
    """Return credits by Canvas's rule: each wrong option cancels one correct option."""
    share = round(FULL_CREDIT / max(sum(correct), 1))
    return [share if is_correct else -share for is_correct in correct]
