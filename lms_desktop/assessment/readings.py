"""Tells a student how scoring will read what they typed. It needs no answer key."""

import re
from typing import Final, NamedTuple

from lms_desktop.assessment.algebra.expressions import format_expression
from lms_desktop.assessment.algebra.parser import UnreadableExpressionError, parse_expression
from lms_desktop.assessment.numbers import (
    ambiguous_separators,
    format_figures,
    format_number,
    localise_numbers,
    parse_quantity,
)
from lms_desktop.assessment.prompts import AnswerField, ItemPrompt, Response
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.numeric import Numeric, accepted_quantity
from lms_desktop.i18n import N_, _, decimal_separator, ngettext
from lms_desktop.locales import Locale

FORM_TITLES: Final = {
    "any": N_("Any equivalent form"),
    "expanded": N_("Expanded"),
    "collected": N_("Expanded, with like terms collected"),
    "factorised": N_("Factorised"),
}
_NUMBER_RULES: Final = {
    "digits": N_("Do not use a fraction or a power of ten."),
    "decimal": N_("Give a whole number or a decimal."),
    "simplified": N_("Simplify your answer."),
}
_SEPARATOR_NOTES: Final = {
    (".", True): N_("Here the point separates thousands."),
    (",", True): N_("Here the comma separates thousands."),
    (".", False): N_("Here the point starts the decimals."),
    (",", False): N_("Here the comma starts the decimals."),
}
"""Explanations of a separator, keyed by (separator, whether it is the locale's thousands separator)."""


class Reading(NamedTuple):
    """A message that tells a student how their input is understood, such as "Read as 1.5".

    `is_unreadable` is set if the input cannot be scored automatically. It is never set for a blank input.
    """

    text: str = ""
    is_unreadable: bool = False


def read_input(text: str, field: AnswerField, locale: Locale) -> Reading:
    """Describe a number or an expression. Other fields are taken literally, so their reading is empty."""
    if field.kind == Numeric.kind():
        return _read_number(text, field, locale)
    if field.kind == Algebraic.kind():
        return _read_expression(text, field, locale)
    return Reading()


def is_unreadable(prompt: ItemPrompt, response: Response) -> bool:
    """Return whether any field of a response cannot be read."""
    return any(
        read_input(text, field, response.number_locale).is_unreadable
        for text, field in zip(response.values, prompt.fields, strict=False)
    )


def with_separator_notes(reading: str, typed: str, locale: Locale) -> str:
    """Add to a reading what the separator of an ambiguous number, such as 25.000, means in this course."""
    if not locale.tag:
        return reading
    notes = [
        _(_SEPARATOR_NOTES[separator, separator == locale.group]) for separator in ambiguous_separators(typed)
    ]
    return "  ·  ".join((reading, *notes))


def localise_key(text: str, field: AnswerField, locale: Locale) -> str:
    """Write a field's correct or accepted answers with the locale's decimal separator."""
    return localise_numbers(text, locale) if field.kind in (Numeric.kind(), Algebraic.kind()) else text


def written_rules(field: AnswerField) -> str:
    """Say how a number or an expression must be written, or return "" if there are no rules."""
    rules = []
    if field.variables:
        rules.append(_("Variables: {names}.").format(names=", ".join(field.variables)))
    if field.form != "any":
        rules.append(_("Required form: {form}.").format(form=_(FORM_TITLES[field.form])))
    if field.simplified:
        rules.append(_("Simplify your answer."))
    if field.number_form != "any":
        rules.append(_(_NUMBER_RULES[field.number_form]))
    if field.has_unit:
        rules.append(_("Include the unit."))
    if field.significant_figures:
        rules.append(_request_figures(field.significant_figures))
    return " ".join(rules)


def _request_figures(count: int) -> str:
    return ngettext("Give {n} significant figure.", "Give {n} significant figures.", count).format(n=count)


def _read_number(text: str, field: AnswerField, locale: Locale) -> Reading:
    reading = _describe_number(text, field, locale)
    if not field.significant_figures or reading.is_unreadable:
        return reading
    return Reading(f"{_request_figures(field.significant_figures)} {reading.text}")


def _describe_number(text: str, field: AnswerField, locale: Locale) -> Reading:
    rule = "" if field.number_form == "any" else _(_NUMBER_RULES[field.number_form])
    if not text.strip():
        request = _("Enter a number and its unit.") if field.has_unit else _("Enter a number.")
        return Reading(f"{request} {rule}".strip())
    typed = parse_quantity(text, locale, field.units)
    if typed is None and field.number_form in ("digits", "decimal"):
        return Reading(_("This is not a number. Write it like 12 or 1.5."), True)
    if typed is None:
        return Reading(_("This is not a number. Write it like 1.5, 3/2 or 3x10^8."), True)
    if not typed.has_form(field.number_form):
        warning = _("In this form, it cannot be marked automatically.")
        return Reading(f"{rule} {warning}", True)
    quantity = accepted_quantity(typed, field)
    if quantity is None and field.has_unit:
        warning = _("“{text}” is not an accepted unit, so this answer cannot be marked automatically.")
        return Reading(warning.format(text=typed.unit), True)
    if quantity is None:
        warning = _("Enter only a number. With “{text}”, this answer cannot be marked automatically.")
        return Reading(warning.format(text=typed.unit), True)
    if quantity.unit:
        template = _("Read as {number}, unit {unit}")
    else:
        template = _("Read as {number}, with no unit") if field.has_unit else _("Read as {number}")
    if field.significant_figures and quantity.value and quantity.figures:  # Trailing zeros affect the score.
        number = _localised(format_figures(quantity.value, quantity.figures[0]), locale)
    else:
        number = _localised(format_number(quantity.value, 15), locale)
    return Reading(with_separator_notes(template.format(number=number, unit=quantity.unit), text, locale))


def _read_expression(text: str, field: AnswerField, locale: Locale) -> Reading:
    if not text.strip():
        return Reading(_("Use ^ for a power, / to divide and sqrt( ) for a square root."))
    try:
        expression = parse_expression(text, field.variables, locale)
    except UnreadableExpressionError as error:
        return Reading(str(error), True)
    reading = _("Read as {number}").format(number=_localised(format_expression(expression), locale))
    return Reading(with_separator_notes(reading, text, locale))


def _localised(text: str, locale: Locale) -> str:
    separator = locale.decimal if locale.tag else decimal_separator()
    return re.sub(r"(?<=\d)e(\+|(?=-))", " × 10^", text.replace(".", separator))
