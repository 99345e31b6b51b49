"""Type a word or phrase. The first accepted answer that matches counts."""

import re
import unicodedata
from fractions import Fraction
from typing import Annotated, Final

from lms_desktop.assessment.prompts import (
    MAX_ANSWER_LENGTH,
    PARTS,
    Response,
)
from lms_desktop.assessment.types.base import (
    Evaluation,
    InvalidItemError,
    ItemBody,
    WeightedAnswer,
    credit_fraction,
    require_correct_answer,
)
from lms_desktop.i18n import N_, _

_TYPOGRAPHY: Final = str.maketrans("‘’“”−–", "''\"\"--")
_OPERATOR: Final = r"[-+*/^=<>±×÷·%&|:;()\[\]{}←-⋿]|!="  # The range has Unicode's arrows and operators.
_OPERATOR_SPACE: Final = re.compile(rf" ?({_OPERATOR}) ?")


class ShortAnswer(ItemBody, tag="short_answer"):
    r"""Answers are plain text. With `wildcards`, `*` matches anything and `\*` a star, as in Moodle."""

    LABEL = N_("Short answer")

    answers: Annotated[tuple[WeightedAnswer, ...], PARTS] = ()
    case_sensitive: bool = False
    wildcards: bool = False

    def validate(self, text: str) -> None:
        require_correct_answer(answer.credit for answer in self.answers)
        if not all(0 < len(answer.text.strip()) <= MAX_ANSWER_LENGTH for answer in self.answers):
            raise InvalidItemError(
                _("An accepted answer is empty or too long"),
                hint=_("Use 1 to {limit} characters.").format(limit=MAX_ANSWER_LENGTH),
            )

    def evaluate(self, response: Response) -> Evaluation:
        typed = self._normalise(response.value())
        for answer in self.answers if typed else ():
            if self._accepts(self._normalise(answer.text), typed):
                return Evaluation(credit_fraction(answer.credit), (answer.feedback,))
        return Evaluation(Fraction(0))

    def solution(self) -> tuple[str, ...]:
        return ("*".join(self._literals(max(self.answers, key=lambda answer: answer.credit).text)),)

    def _accepts(self, pattern: str, typed: str) -> bool:
        literals = self._literals(pattern)
        if _tighten("*".join(literals)) == _tighten(typed):  # An imported `2 * x` has a wildcard.
            return True
        return len(literals) > 1 and (
            _matches(literals, typed) or _matches(list(map(_tighten, literals)), _tighten(typed))
        )

    def _normalise(self, text: str) -> str:
        text = " ".join(unicodedata.normalize("NFC", text).translate(_TYPOGRAPHY).split())
        return text if self.case_sensitive else text.lower()

    def _literals(self, pattern: str) -> list[str]:
        if not self.wildcards:
            return [pattern]
        return [part.replace(r"\*", "*") for part in re.split(r"(?<!\\)\*", pattern)]


def _tighten(text: str) -> str:
    if re.search(r"[(\[{]", text):  # Without brackets, "1,2" may be a decimal and "1, 2" a list.
        text = re.sub(" ?, ?", ",", text)
    return "".join(_OPERATOR_SPACE.split(text))


def _matches(literals: list[str], typed: str) -> bool:
    """Match literals separated by wildcards, without a regular expression's backtracking."""
    first, *middle, last = literals
    position = len(first)
    for literal in middle:
        if (start := typed.find(literal, position)) < 0:
            return False
        position = start + len(literal)
    return typed.startswith(first) and typed[position:].endswith(last)
