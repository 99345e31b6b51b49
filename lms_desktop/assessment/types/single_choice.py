"""Choose one option. A wrong option may have negative credit."""

from fractions import Fraction
from typing import Annotated, Self

from msgspec.structs import replace

from lms_desktop.assessment.prompts import (
    PARTS,
    AnswerField,
    Response,
)
from lms_desktop.assessment.shuffling import shuffled
from lms_desktop.assessment.types.base import (
    Evaluation,
    ItemBody,
    WeightedAnswer,
    credit_fraction,
    validate_options,
)
from lms_desktop.i18n import N_


class SingleChoice(ItemBody, tag="single_choice"):
    LABEL = N_("Single choice")

    options: Annotated[tuple[WeightedAnswer, ...], PARTS] = ()
    shuffle: bool = True

    def fields(self) -> tuple[AnswerField, ...]:
        texts = tuple(option.text for option in self.options)
        return (AnswerField(self.kind(), options=texts, shuffle=self.shuffle),)

    def validate(self, text: str) -> None:
        validate_options(self.options)

    def scrambled(self, seed: bytes) -> Self:
        return replace(self, options=shuffled(self.options, seed)) if self.shuffle else self

    def evaluate(self, response: Response) -> Evaluation:
        chosen = response.chosen(len(self.options))
        if len(chosen) != 1:
            return Evaluation(Fraction(0))
        option = self.options[chosen[0]]
        return Evaluation(credit_fraction(option.credit), (option.feedback,))

    def solution(self) -> tuple[str, ...]:
        return (str(max(range(len(self.options)), key=lambda index: self.options[index].credit)),)
