"""Choose any number of options. Their credits are added and clamped to between 0 and 100%."""

from fractions import Fraction
from typing import Annotated, Final, Self

from msgspec.structs import replace

from lms_desktop.assessment.prompts import (
    PARTS,
    AnswerField,
    Response,
)
from lms_desktop.assessment.shuffling import shuffled
from lms_desktop.assessment.types.base import (
    FULL_CREDIT,
    Evaluation,
    ItemBody,
    WeightedAnswer,
    credit_fraction,
    validate_options,
)
from lms_desktop.i18n import N_

_ROUNDING: Final = Fraction(1, 1000)  # three options of 33.3% earn full points


class MultipleChoice(ItemBody, tag="multiple_choice"):
    """With `all_or_nothing`, exactly the options with positive credit must be chosen."""

    LABEL = N_("Multiple choice")

    options: Annotated[tuple[WeightedAnswer, ...], PARTS] = ()
    shuffle: bool = True
    all_or_nothing: bool = False

    def fields(self) -> tuple[AnswerField, ...]:
        texts = tuple(option.text for option in self.options)
        return (AnswerField(self.kind(), options=texts, shuffle=self.shuffle),)

    def validate(self, text: str) -> None:
        validate_options(self.options)

    def scrambled(self, seed: bytes) -> Self:
        return replace(self, options=shuffled(self.options, seed)) if self.shuffle else self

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
