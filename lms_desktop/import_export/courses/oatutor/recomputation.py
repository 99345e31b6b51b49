"""Recomputes answer keys. About one in twenty is wrong, so only one that was confirmed may mark answers.

OATutor does not record what a question asks for, so this goes by the English verbs of its instruction. They
only choose which calculation to try. A key is confirmed by that calculation giving exactly the same result.
"""

import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Final, NamedTuple

from lms_desktop.assessment.algebra.comparison import Domains, matches
from lms_desktop.assessment.algebra.expressions import FUNCTIONS, Expression, format_expression, value_at
from lms_desktop.import_export.courses.oatutor.notation import Wording, read_expression

_REWRITE: Final = re.compile(
    r"\b(simplif(y|ying)|evaluat(e|ing)|add(ing)?|subtract(ing)?|multiply(ing)?|divid(e|ing)|expand(ing)?"
    r"|rationaliz(e|ing)|combin(e|ing)|simplest|(?<!common )factor(ing)?|calculate|compute"
    r"|find the (value|sum|difference|product|quotient))\b"
)
_VALUE: Final = re.compile(
    r"(what is( the value of)?|simplify|evaluate|calculate|compute)?( when| if| for| and)*"
)
_SOLVE: Final = re.compile(r"\b(solv(e|ing)|find the value of the variable)\b")
_ROUND: Final = re.compile(r"\b(round\w*|nearest|approximat\w*|estimate)\b")
_ASSIGNMENT: Final = re.compile(r"([A-Za-z]) *=([^=]*)")
_NEGLIGIBLE: Final = Decimal("1e-20")
_ANGLE: Final = re.compile("sin|cos|tan")


class Recomputation(NamedTuple):
    """How a key compares with the question's `formula`. A rounded key is neither confirmed nor wrong."""

    formula: str
    is_confirmed: bool
    is_wrong: bool


def recompute(question: Wording, key: Expression, *, is_subquestion: bool) -> Recomputation | None:
    """Work out a question's answer and compare `key` with it. Return None if that is not possible.

    Args:
        is_subquestion: Whether the question is inside a hint. It may then rely on earlier hints, so fewer
            forms are checked.
    """
    instruction = " ".join(question.words)
    values, formulas = _split_assignments(question.formulas)
    if len(formulas) != 1 or _ANGLE.search(formulas[0]):  # An angle may be in degrees.
        return None
    if not FUNCTIONS.keys().isdisjoint(question.words):  # The formula is only that function's argument.
        return None
    margin = _rounding_margin(key, is_rounded=bool(_ROUND.search(instruction)))
    sides = [read_expression(side) for side in formulas[0].split("=")]
    asks_value = _VALUE.fullmatch(instruction) or (not is_subquestion and _REWRITE.search(instruction))
    match sides:
        case [Expression() as shown] if asks_value and shown.operands and "i" not in shown.variables:
            if is_subquestion and not values and shown.variables != key.variables:
                return None
            is_confirmed = _is_equal(shown, values, key, _NEGLIGIBLE) is True
            return Recomputation(formulas[0], is_confirmed, _is_equal(shown, values, key, margin) is False)
        case [Expression() as left, Expression() as right] if not is_subquestion and not values:
            equation = Expression("sum", (left, Expression("negative", (right,))))
            if _SOLVE.search(instruction):
                return Recomputation(
                    formulas[0], _is_only_root(equation, key), _is_not_root(equation, key, margin)
                )
    return None


def _split_assignments(formulas: Sequence[str]) -> tuple[dict[str, Decimal], list[str]]:
    """Return the values that formulas such as `x = 2` give, and the other formulas except lone letters."""
    values = {}
    others = []
    for formula in formulas:
        assignment = _ASSIGNMENT.fullmatch(formula)
        value = _constant(read_expression(assignment[2])) if assignment else None
        if assignment and value is not None and assignment[1] not in values:
            values[assignment[1]] = value
        elif not re.fullmatch("[A-Za-z]", formula):
            others.append(formula)
    return values, others


def _constant(expression: Expression | None) -> Decimal | None:
    return None if expression is None or expression.variables else value_at(expression, {})


def _rounding_margin(key: Expression, *, is_rounded: bool) -> Decimal:
    """Return how far an answer key may be from the exact value because it was rounded.

    That is half a unit in the last place of a decimal, or of a whole number if the question asks for
    rounding. Any other key must be exact.
    """
    number = re.fullmatch(r"−?\d+(?:\.(\d+))?", format_expression(key))
    if number and (number[1] or is_rounded):
        return Decimal("0.5").scaleb(-len(number[1] or ""))
    return Decimal("1e-40")


def _is_equal(
    shown: Expression, values: Mapping[str, Decimal], key: Expression, margin: Decimal
) -> bool | None:
    """Return None if it cannot be decided."""
    if shown.variables <= values.keys() and not key.variables:
        computed = value_at(shown, values)
        stated = value_at(key, {})
        return None if computed is None or stated is None else abs(computed - stated) <= margin
    if values or "i" in key.variables:
        return None
    return matches(shown, key, positive_domains(shown, key))


def positive_domains(*expressions: Expression) -> Domains:
    """Declare every variable of the expressions positive, as textbooks assume when they simplify roots."""
    names = {name for expression in expressions for name in expression.variables}
    return tuple((name, "positive") for name in sorted(names))


def _is_not_root(expression: Expression, key: Expression, margin: Decimal) -> bool:
    root = _constant(key)
    if root is None or len(expression.variables) != 1:
        return False
    (name,) = expression.variables
    exact = value_at(expression, {name: root})
    if exact is None or abs(exact) < _NEGLIGIBLE:
        return False
    below = value_at(expression, {name: root - margin})
    above = value_at(expression, {name: root + margin})
    return below is not None and above is not None and below * above > 0


def _is_only_root(expression: Expression, key: Expression) -> bool:
    """Return whether the expression is a sloping line through `key`. Any other may have further roots."""
    root = _constant(key)
    if root is None or len(expression.variables) != 1:
        return False
    (name,) = expression.variables
    slope = value_at(expression, {name: root + 1})
    if slope is None or abs(slope) < _NEGLIGIBLE:
        return False
    for offset in (0, -1, 7, -13, 1009, -1013):
        value = value_at(expression, {name: root + offset})
        if value is None or abs(value - slope * offset) > _NEGLIGIBLE * max(Decimal(1), abs(value)):
            return False
    return True
