"""The "Multiple choice" question type: the student chooses one option, whose credit may be negative."""

from fractions import Fraction

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import (
    ChoiceBody,
    Evaluation,
    credit_fraction,
)
from lms_desktop.i18n import N_


class SingleChoice(ChoiceBody, tag="single_choice"):
    LABEL = N_("Multiple choice")

    def evaluate(self, response: Response) -> Evaluation:
        chosen = response.chosen(len(self.options))
        if len(chosen) != 1:
            return Evaluation(Fraction(0))
        option = self.options[chosen[0]]
        return Evaluation(credit_fraction(option.credit), (option.feedback,))

    def solution(self) -> tuple[str, ...]:
        return (str(max(range(len(self.options)), key=lambda index: self.options[index].credit)),)

    def correct_options(self, field: int) -> list[int]:
        best = max(option.credit for option in self.options)
        return [index for index, option in enumerate(self.options) if option.credit == best]
