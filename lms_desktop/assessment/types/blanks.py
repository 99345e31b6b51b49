"""Blanks and drop-downs inside the text (cloze). Each is a small question with its own weight."""

import re
from fractions import Fraction
from typing import Annotated, Final, Self

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.prompts import (
    PARTS,
    AnswerField,
    Response,
)
from lms_desktop.assessment.shuffling import derive_seed
from lms_desktop.assessment.types.base import (
    FULL_CREDIT,
    Evaluation,
    InvalidItemError,
    ItemBody,
)
from lms_desktop.assessment.types.numeric import Numeric
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.i18n import N_, _
from lms_desktop.wire import Record

BLANK_MARKER: Final = re.compile(r"\[\[blank (\d{1,3})\]\]")
"""A blank's place in the text, numbered from 1. A bare `[[1]]` would clash with code."""


def blank_marker(number: int) -> str:
    return f"[[blank {number}]]"


class Blank(Record):
    body: ShortAnswer | Numeric | SingleChoice
    weight: Annotated[int, Meta(ge=0, le=FULL_CREDIT)] = 1


class FillInBlanks(ItemBody, tag="blanks"):
    """A cloze question, whose score is the weighted mean of its blanks.

    A blank with negative credit lowers the score, but never below zero.
    """

    LABEL = N_("Fill in the blanks")

    blanks: Annotated[tuple[Blank, ...], PARTS] = ()
    all_or_nothing: bool = False

    def fields(self) -> tuple[AnswerField, ...]:
        return tuple(blank.body.fields()[0] for blank in self.blanks)

    def validate(self, text: str) -> None:
        if not any(blank.weight for blank in self.blanks):
            raise InvalidItemError(_("The question has no blanks"), hint=_("Add at least one."))
        if sorted(map(int, BLANK_MARKER.findall(text))) != list(range(1, len(self.blanks) + 1)):
            raise InvalidItemError(
                _("The blanks in the text do not match the answers"),
                hint=_("The text must contain each blank once, like {marker}.").format(
                    marker=blank_marker(1)
                ),
            )
        for number, blank in enumerate(self.blanks, 1):
            try:
                blank.body.validate(text)
            except InvalidItemError as error:
                error.location = _("Blank {number}").format(number=number)
                raise

    def scrambled(self, seed: bytes) -> Self:
        blanks = (
            replace(blank, body=blank.body.scrambled(derive_seed(seed, index)))
            for index, blank in enumerate(self.blanks)
        )
        return replace(self, blanks=tuple(blanks))

    def ordered_like(self, original: ItemBody) -> Self:
        if not isinstance(original, FillInBlanks) or len(original.blanks) != len(self.blanks):
            return self
        blanks = (
            replace(blank, body=blank.body.ordered_like(other.body))
            for blank, other in zip(self.blanks, original.blanks, strict=True)
        )
        return replace(self, blanks=tuple(blanks))

    def evaluate(self, response: Response) -> Evaluation:
        results = [
            blank.body.evaluate(replace(response, values=(response.value(index),)))
            for index, blank in enumerate(self.blanks)
        ]
        parts = tuple(result.fraction or Fraction(0) for result in results)
        earned = sum(part * blank.weight for part, blank in zip(parts, self.blanks, strict=True))
        total = sum(blank.weight for blank in self.blanks)
        feedback = tuple(text for result in results for text in result.feedback)
        is_any_wrong = any(result.fraction is not None and result.fraction < 1 for result in results)
        if self.all_or_nothing and is_any_wrong:
            return Evaluation(Fraction(0), feedback, parts)
        fraction = Fraction(max(earned, 0), total)
        reasons = [
            _("Blank {number}: {reason}").format(number=index + 1, reason=result.review_reason)
            for index, result in enumerate(results)
            if result.fraction is None and (self.blanks[index].weight or self.all_or_nothing)
        ]
        if not reasons:
            return Evaluation(fraction, feedback, parts)
        if len(reasons) < len(self.blanks) and not self.all_or_nothing:
            others = _("Credit from the other blanks: {percent}%.")
            reasons.append(others.format(percent=round(100 * fraction)))
        return Evaluation(None, feedback, parts, " ".join(reasons))

    def correct_options(self, field: int) -> list[int]:
        return self.blanks[field].body.correct_options(0)

    def accepted_answers(self) -> tuple[str, ...]:
        return tuple(blank.body.accepted_answers()[0] for blank in self.blanks)

    def solution(self) -> tuple[str, ...]:
        return tuple(blank.body.solution()[0] for blank in self.blanks)
