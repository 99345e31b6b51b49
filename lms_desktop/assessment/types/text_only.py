"""Instructions or a passage between questions, with no answer and no points."""

from fractions import Fraction

from lms_desktop.assessment.prompts import (
    AnswerField,
    Response,
)
from lms_desktop.assessment.types.base import (
    Evaluation,
    ItemBody,
)
from lms_desktop.i18n import N_


class TextOnly(ItemBody, tag="text_only"):
    LABEL = N_("Text only")

    def fields(self) -> tuple[AnswerField, ...]:
        return ()

    def evaluate(self, response: Response) -> Evaluation:
        return Evaluation(Fraction(0))
