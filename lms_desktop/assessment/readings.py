"""Tells a student how scoring will read what they typed. It needs no answer key."""

import re
from typing import NamedTuple

from lms_desktop.assessment.algebra.expressions import format_expression
from lms_desktop.assessment.algebra.parser import UnreadableExpressionError, parse_expression
from lms_desktop.assessment.numbers import format_number, parse_quantity
from lms_desktop.assessment.prompts import AnswerField, ItemPrompt, Response
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.numeric import Numeric
from lms_desktop.assessment.units import is_unit
from lms_desktop.i18n import _, decimal_separator


class Reading(NamedTuple):
    """A localised description of an input. A blank input is not unreadable."""

    text: str = ""
    is_unreadable: bool = False


def read_input(text: str, field: AnswerField, decimal_comma: bool) -> Reading:
    """Describe a number or an expression. Other fields are taken literally, so their reading is empty."""
    if field.kind == Numeric.kind():
        return _read_number(text, field, decimal_comma)
    if field.kind == Algebraic.kind():
        return _read_expression(text, field, decimal_comma)
    return Reading()


def is_unreadable(prompt: ItemPrompt, response: Response) -> bool:
    """Return whether any field of a response cannot be read."""
    return any(
        read_input(text, field, response.decimal_comma).is_unreadable
        for text, field in zip(response.values, prompt.fields, strict=False)
    )


def _read_number(text: str, field: AnswerField, decimal_comma: bool) -> Reading:
    if not text.strip():
        return Reading(_("Enter a number and its unit.") if field.has_unit else _("Enter a number."))
    if (quantity := parse_quantity(text, decimal_comma=decimal_comma, any_unit=field.has_unit)) is None:
        return Reading(_("This is not a number. Write it like 1.5, 3/2 or 3x10^8."), True)
    if not is_unit(quantity.unit):
        template = _("“{unit}” does not look like a unit. Enter one number and its unit.")
        return Reading(template.format(unit=quantity.unit), True)
    if field.has_unit:
        template = (
            _("Read as {number}, unit {unit}") if quantity.unit else _("Read as {number}, with no unit")
        )
    else:
        quantity = quantity if field.is_percentage else quantity.without_percent()
        template = _("Read as {number}; “{unit}” is ignored") if quantity.unit else _("Read as {number}")
    return Reading(template.format(number=_localised(format_number(quantity.value, 15)), unit=quantity.unit))


def _read_expression(text: str, field: AnswerField, decimal_comma: bool) -> Reading:
    if not text.strip():
        return Reading(_("Use ^ for a power, / to divide and sqrt( ) for a square root."))
    try:
        expression = parse_expression(text, field.variables, decimal_comma=decimal_comma)
    except UnreadableExpressionError as error:
        return Reading(str(error), True)
    return Reading(_("Read as {number}").format(number=_localised(format_expression(expression))))


def _localised(text: str) -> str:
    return re.sub(r"(?<=\d)e(\+|(?=-))", " × 10^", text.replace(".", decimal_separator()))
