"""Runs QTI 2.1 response processing (IMS QTI 2.1 Information Model, sections 8 and 15)."""

import math
import operator
import re
from collections.abc import Callable, Iterable
from fractions import Fraction
from math import prod
from typing import Any, Final

from msgspec.structs import replace

from lms_desktop.assessment.types.numeric import NumericAnswer, exact_number
from lms_desktop.import_export.questions.conversion import (
    margin_answer,
    range_answer,
    rounding_digits,
    unsupported,
)
from lms_desktop.import_export.questions.xml_tree import Element

_Values = tuple[Any, ...]
"""Every value is a tuple of strings, fractions or booleans. NULL is the empty tuple."""

_BINARY: Final[dict[str, Callable[[Any, Any], Any]]] = {
    "lt": operator.lt,
    "lte": operator.le,
    "gt": operator.gt,
    "gte": operator.ge,
    "subtract": operator.sub,
    "divide": operator.truediv,
}
_AGGREGATES: Final[dict[str, Callable[[_Values], Any]]] = {
    "sum": sum,
    "product": prod,
    "min": min,
    "max": max,
}
_MAX_VALUES: Final = 1_000


def typed_value(text: str | None, base_type: str) -> Any:
    text = " ".join((text or "").split())
    if base_type in ("float", "integer"):
        return exact_number(text)
    return text == "true" if base_type == "boolean" else text


def equal_range(test: Element, value: Fraction) -> NumericAnswer:
    """Return the numbers that an `equal` expression accepts around `value`."""
    mode = test.get("toleranceMode", "exact")
    if mode == "exact":
        return range_answer(value, value)
    scale = abs(value) / 100 if mode == "relative" else 1
    margins = [exact_number(text) * scale for text in test.get("tolerance", "0").split()]
    answer = range_answer(value - margins[0], value + margins[-1])
    if mode == "relative" and margins[0] == margins[-1] != 0:
        answer = margin_answer(value, margins[0] / scale, is_relative=True)
    return replace(
        answer,
        excludes_lower=test.get("includeLowerBound") == "false",
        excludes_upper=test.get("includeUpperBound") == "false",
    )


def rounded_figures(test: Element) -> int | None:
    """Return the significant figures of an `equalRounded` expression. None for any other comparison."""
    if test.tag != "equalRounded" or test.get("roundingMode") == "decimalPlaces":
        return None
    return rounding_digits(test.get("figures"))


def rounded_range(test: Element, value: Fraction) -> NumericAnswer:
    """Return the `NumericAnswer` for an `equalRounded` comparison with `value`.

    Rounding to decimal places becomes a range. For significant figures the answer is exact, and the caller
    must pass `rounded_figures` to its `accepts`.
    """
    if rounded_figures(test) is not None:
        return range_answer(value, value)
    place = Fraction(1, 10 ** rounding_digits(test.get("figures")))
    centre = math.floor(abs(value) / place + Fraction(1, 2)) * place * (-1 if value < 0 else 1)
    answer = range_answer(centre - place / 2, centre + place / 2)
    return replace(answer, excludes_lower=centre <= 0, excludes_upper=centre >= 0)


class Qti21Processor:
    """Evaluates one item. Anything that it does not implement raises `InvalidItemError`.

    Attributes:
        rules_omit_score: The item has rules, but none sets SCORE. Its declared key gives the score instead.
    """

    def __init__(self, item: Element) -> None:
        self.declarations = {
            element.get("identifier"): element
            for element in item.xpath("responseDeclaration | outcomeDeclaration")
        }
        self._rules = item.xpath("responseProcessing/*")
        sets_score = item.find("responseProcessing//setOutcomeValue[@identifier='SCORE']") is not None
        self.rules_omit_score = bool(self._rules) and not sets_score
        self._template = item.xpath("string(responseProcessing/@template)")
        self._defaults = {
            name: self._declared(name, "defaultValue")
            or ((Fraction(0),) if element.get("baseType") in ("float", "integer") else ())
            for name, element in self.declarations.items()
            if element.tag == "outcomeDeclaration"
        }
        self.variables: dict[str, _Values] = dict(self._defaults)

    def run(self, responses: dict[str, tuple[str, ...]]) -> Fraction:
        """Return the score, and leave the outcomes in `variables`."""
        self.variables = self._defaults | {"numAttempts": (Fraction(1),)}
        for name, values in responses.items():
            self.variables[name] = tuple(
                typed_value(value, self.declarations[name].get("baseType")) for value in values
            )
        self._execute(self._rules)
        if self._rules and not self.rules_omit_score:
            return Fraction(sum(self.variables.get("SCORE", ())))
        if self._template and not re.search(r"(match_correct|map_response)(\.xml)?$", self._template):
            raise unsupported(self._template)
        return Fraction(sum(self._score_by_template(name) for name in responses))

    def _score_by_template(self, name: str) -> Fraction:
        if "match_correct" not in self._template and self.declarations[name].find("mapping") is not None:
            return self._map(name)
        values = self.variables[name]
        return Fraction(bool(values) and sorted(values) == sorted(self._declared(name, "correctResponse")))

    def _declared(self, name: str, tag: str) -> _Values:
        declaration = self.declarations[name]
        return tuple(
            typed_value(value.text, declaration.get("baseType"))
            for value in declaration.findall(f"{tag}/value")
            if value.text
        )

    def _execute(self, rules: Iterable[Element]) -> bool:
        """Run response processing rules in order. Return False if `exitResponse` stopped them."""
        for rule in rules:
            if rule.tag == "setOutcomeValue":
                values = self.evaluate(rule[0])[:_MAX_VALUES]
                # Float precision, as the standard has it, keeps repeated products from growing without bound.
                self.variables[rule.get("identifier")] = tuple(
                    Fraction(str(float(value))) if isinstance(value, Fraction) else value for value in values
                )
            elif rule.tag == "responseCondition":
                for branch in rule:
                    is_else = branch.tag == "responseElse"
                    if is_else or self.evaluate(branch[0]) == (True,):
                        if not self._execute(branch if is_else else branch[1:]):
                            return False
                        break
            elif rule.tag == "exitResponse":
                return False
            else:
                raise unsupported(rule.tag)
        return True

    def evaluate(self, expression: Element) -> _Values:  # noqa: C901 - one case per QTI expression
        name = expression.get("identifier")
        operands = [self.evaluate(child) for child in expression]
        values = tuple(value for operand in operands for value in operand)
        match expression.tag:
            case "baseValue":
                return (typed_value(expression.text, expression.get("baseType")),)
            case "variable":
                return self.variables.get(name, ())
            case "correct":
                return self._declared(name, "correctResponse")
            case "default":
                return self._declared(name, "defaultValue")
            case "mapResponse":
                return (self._map(name),)
            case "multiple" | "integerToFloat" | "null":
                return values
            case "isNull":
                return (not values,)
            case "containerSize":
                return (Fraction(len(values)),)
            case "or" if any(values):
                return (True,)
            case "and" if not all(values):
                return (False,)
        return (_operate(expression, operands, values),) if all(operands) else ()

    def _map(self, name: str) -> Fraction:
        declaration = self.declarations[name]
        (mapping,) = declaration.findall("mapping")
        base_type = declaration.get("baseType")
        total = Fraction(0)
        for value in set(self.variables.get(name, ())):
            points = mapping.get("defaultValue", "0")
            for entry in mapping:
                key = typed_value(entry.get("mapKey"), base_type)
                if key == value or (
                    entry.get("caseSensitive") == "false" and str(key).lower() == str(value).lower()
                ):
                    points = entry.get("mappedValue", "")
                    break
            total += exact_number(points)
        for bound, clamp in (("lowerBound", max), ("upperBound", min)):
            total = clamp(total, exact_number(mapping.get(bound))) if mapping.get(bound) else total
        return total


def _operate(expression: Element, operands: list[_Values], values: _Values) -> Any:  # noqa: C901 - a flat table
    """Apply an operator to operands that are not NULL."""
    match tag := expression.tag:
        case "and" | "or":
            return all(values)
        case "not":
            return not values[0]
        case "match":
            return set(operands[0]) == set(operands[1])
        case "member":
            return bool(set(operands[0]) & set(operands[1]))
        case "contains":
            return set(operands[0]) >= set(operands[1])
        case "stringMatch" if expression.get("substring") != "true":
            ignores_case = expression.get("caseSensitive") == "false"
            return len({str(value).lower() if ignores_case else value for value in values}) == 1
        case "equal":
            response, key = values if expression[0].tag == "variable" else values[::-1]
            return equal_range(expression, key).accepts(response)
        case "equalRounded":
            response, key = values if expression[0].tag == "variable" else values[::-1]
            return rounded_range(expression, key).accepts(response, rounded_figures(expression))
        case _ if tag in _BINARY:
            return _BINARY[tag](*values)
        case _ if tag in _AGGREGATES and not any(isinstance(value, str) for value in values):
            return _AGGREGATES[tag](values)
    raise unsupported(tag)
