"""The true/false question type."""

from fractions import Fraction

from lms_desktop.assessment.prompts import (
    AnswerField,
    Markdown,
    Response,
)
from lms_desktop.assessment.types.base import (
    Evaluation,
    ItemBody,
)
from lms_desktop.i18n import N_


class TrueFalse(ItemBody, tag="true_false"):
    """Option 0 is True and option 1 is False. Their texts are translated when displayed."""

    LABEL = N_("True/false")

    answer: bool = True
    true_feedback: Markdown = ""
    false_feedback: Markdown = ""

    def fields(self) -> tuple[AnswerField, ...]:
        return (AnswerField(self.kind(), options=(N_("True"), N_("False"))),)

    def evaluate(self, response: Response) -> Evaluation:
        feedback = {"0": self.true_feedback, "1": self.false_feedback}.get(response.value(), "")
        return Evaluation(Fraction((response.value(),) == self.solution()), (feedback,))

    def solution(self) -> tuple[str, ...]:
        return ("0" if self.answer else "1",)
