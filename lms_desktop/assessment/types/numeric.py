"""Type a number, possibly with a unit. The first answer in range counts."""

from fractions import Fraction
from functools import lru_cache
from typing import Annotated, Final, Self

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.numbers import is_about_percentages, normalise_unit, parse_quantity
from lms_desktop.assessment.prompts import (
    PARTS,
    AnswerField,
    Line,
    Markdown,
    Response,
)
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.base import (
    FULL_CREDIT,
    Credit,
    Evaluation,
    InvalidItemError,
    ItemBody,
    credit_fraction,
    require_correct_answer,
)
from lms_desktop.assessment.units import is_unit
from lms_desktop.i18n import N_, _
from lms_desktop.wire import Record

ANY_NUMBER: Final = "*"
_FLOAT_NOISE: Final = Fraction(1, 10**14)
"""The relative error that Moodle allows, because generated keys look like 0.30000000000000004."""


class NumericAnswer(Record):
    """Accepts `value` ± `tolerance`, both as `parse_quantity` reads them. `value` may be `ANY_NUMBER`."""

    value: Line
    tolerance: Line = "0"
    credit: Credit = FULL_CREDIT
    feedback: Markdown = ""
    excludes_lower: bool = False
    excludes_upper: bool = False

    def accepts(self, number: Fraction) -> bool:
        if self.value == ANY_NUMBER:
            return True
        value, tolerance = exact_number(self.value), abs(exact_number(self.tolerance))
        excess = abs(number - value) - tolerance
        is_whole = "." not in self.value and excess.denominator == 1
        if abs(excess) > (0 if is_whole else _FLOAT_NOISE * max(abs(value), tolerance)):
            return excess < 0
        return not (self.excludes_lower if number < value else self.excludes_upper)


class NumericUnit(Record):
    """An accepted unit. If the answers are in metres, "cm" has the multiplier 100, as in Moodle."""

    name: Line
    multiplier: Line = "1"


class Numeric(ItemBody, tag="numeric"):
    """A missing or unknown unit loses the share `unit_penalty` of the credit.

    Without a penalty the unit is optional, but an unknown one is wrong: 5 kg is not 5 m.
    Without units, "50%" is 0.5, unless the answer `is_percentage`.
    """

    LABEL = N_("Numeric")

    answers: Annotated[tuple[NumericAnswer, ...], PARTS] = ()
    units: Annotated[tuple[NumericUnit, ...], PARTS] = ()
    unit_penalty: Annotated[int, Meta(ge=0, le=FULL_CREDIT)] = 0
    is_percentage: bool = False

    def asked_with(self, text: str) -> Self:
        return replace(self, is_percentage=self.is_percentage or _is_about_percentages(text))

    def fields(self) -> tuple[AnswerField, ...]:
        return (AnswerField(self.kind(), has_unit=bool(self.units), is_percentage=self.is_percentage),)

    def validate(self, text: str) -> None:
        require_correct_answer(answer.credit for answer in self.answers)
        for answer in self.answers:
            answer.accepts(Fraction(0))
            require_unambiguous(answer.value, answer.tolerance)
        require_unambiguous(*(unit.multiplier for unit in self.units))
        if not all(unit.name.strip() and exact_number(unit.multiplier) > 0 for unit in self.units):
            raise InvalidItemError(_("Each unit needs a name and a multiplier above zero"))

    def evaluate(self, response: Response) -> Evaluation:
        quantity = parse_quantity(response.value(), decimal_comma=response.decimal_comma, any_unit=True)
        if quantity is None:
            return Evaluation(Fraction(0))
        if not (self.units or self.is_percentage) and is_unit(quantity.unit):
            quantity = quantity.without_percent()
        multipliers = {normalise_unit(unit.name): unit.multiplier for unit in self.units}
        number, share = quantity.value, Fraction(1)
        if multiplier := multipliers.get(normalise_unit(quantity.unit)):
            number /= exact_number(multiplier)
        elif quantity.unit and not is_unit(quantity.unit):
            return Evaluation(Fraction(0))
        elif self.units and self.unit_penalty:
            share -= credit_fraction(self.unit_penalty)
        elif self.units and quantity.unit:
            return Evaluation(Fraction(0))
        for answer in self.answers:
            if answer.accepts(number):
                return Evaluation(credit_fraction(answer.credit) * share, (answer.feedback,))
        return Evaluation(Fraction(0))

    def solution(self) -> tuple[str, ...]:
        value = max(self.answers, key=lambda answer: answer.credit).value
        unit = next((unit.name for unit in self.units if exact_number(unit.multiplier) == 1), "")
        return (f"{0 if value == ANY_NUMBER else value} {unit}".strip(),)


@lru_cache(maxsize=256)
def _is_about_percentages(text: str) -> bool:
    return is_about_percentages(item_plain_text(text))


def require_unambiguous(*numbers: str) -> None:
    """Raise `InvalidItemError` for a number such as 1,500, whose value depends on the language."""
    for text in numbers:
        if "," in text and parse_quantity(text) != parse_quantity(text, decimal_comma=True):
            raise InvalidItemError(
                _("“{text}” can be read in two ways").format(text=text),
                hint=_("Write {whole} or {decimal}.").format(
                    whole=text.replace(",", ""), decimal=text.replace(",", ".")
                ),
            )


@lru_cache(maxsize=1_024)
def exact_number(text: str) -> Fraction:
    """Read a number in an answer key. Raises `InvalidItemError` if it is not one."""
    quantity = parse_quantity(text, decimal_comma=True)
    if quantity is None or quantity.unit:
        raise InvalidItemError(
            _("“{text}” is not a number").format(text=text[:40]), hint=_("Write it like 1.5, 3/2 or 3e8.")
        )
    return quantity.value
