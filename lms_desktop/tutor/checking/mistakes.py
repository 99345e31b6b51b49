"""Common wrong methods, as rewrites of an expression ("buggy rules": Brown and Burton, 1978).

A rule explains a student's result if applying it once, anywhere in the expression, gives that result.
"""

from collections.abc import Iterator
from enum import Enum, auto
from itertools import islice, zip_longest
from typing import Final

from lms_desktop.assessment.algebra.expressions import Expression

MAX_REWRITES: Final = 200


class Mistake(Enum):
    """A wrong method. If several explain a result, the first in this order is named."""

    ORDER_OF_OPERATIONS = auto()
    ADDED_DENOMINATORS = auto()
    PARTLY_DISTRIBUTED = auto()
    POWER_OF_SUM = auto()
    POWER_AS_PRODUCT = auto()
    SIGN_OF_MOVED_TERM = auto()
    SIGN = auto()
    OTHER_OPERATION = auto()
    SMALLER_FROM_LARGER = auto()
    LOST_CARRY = auto()
    POWER_OF_TEN = auto()
    ONE_GROUP_OFF = auto()


Rewrite = tuple[Mistake, Expression]


def wrong_results(expression: Expression) -> list[Rewrite]:
    """Return (mistake, resulting expression) pairs for the ways to get an expression wrong.

    They are sorted in the order of `Mistake`.
    """
    rewrites = [*islice(_rewrite_anywhere(expression), MAX_REWRITES), (Mistake.SIGN, _negative(expression))]
    for power in ("10", "100", "1000", "0.1", "0.01", "0.001"):
        rewrites.append((Mistake.POWER_OF_TEN, _product(expression, _number(power))))
    return sorted(rewrites, key=lambda rewrite: rewrite[0].value)


def wrong_rearrangements(side: Expression) -> list[Rewrite]:
    """Like `wrong_results`, for one side of an equation. It adds mistakes in moving terms and factors."""
    rewrites = list(islice(_rewrite_anywhere(side), MAX_REWRITES))
    if side.kind == "sum":
        for index, term in enumerate(side.operands):
            rewrites.append((Mistake.SIGN_OF_MOVED_TERM, _with_operand(side, index, _negative(term))))
    elif side.kind == "product" and len(side.operands) == 2 and not side.operands[0].variables:
        coefficient, unknown = side.operands
        rewrites.append((Mistake.OTHER_OPERATION, _product(unknown, _inverse(coefficient))))
    rewrites.append((Mistake.SIGN, _negative(side)))
    return sorted(rewrites, key=lambda rewrite: rewrite[0].value)


def _rewrite_anywhere(expression: Expression) -> Iterator[Rewrite]:
    match expression.kind:
        case "sum":
            yield from _rewrite_sum(expression)
        case "product":
            yield from _rewrite_product(expression)
        case "power":
            base, exponent = expression.operands
            yield Mistake.POWER_AS_PRODUCT, _product(base, exponent)
            if base.kind == "sum":
                powers = (_power_of_term(term, exponent) for term in base.operands)
                yield Mistake.POWER_OF_SUM, _sum(*powers)
        case "negative" if expression.operands[0].kind == "sum":
            first, *others = expression.operands[0].operands
            yield Mistake.PARTLY_DISTRIBUTED, _sum(_negative(first), *others)
    for index, operand in enumerate(expression.operands):
        for mistake, rewritten in _rewrite_anywhere(operand):
            yield mistake, _with_operand(expression, index, rewritten)


def _rewrite_sum(total: Expression) -> Iterator[Rewrite]:
    first, *others = total.operands
    left_to_right = first
    for term in others:
        is_subtracted = term.kind == "negative"
        unsigned = _unsigned(term)
        head, *factors = unsigned.operands if unsigned.kind == "product" else (unsigned,)
        left_to_right = _product(_sum(left_to_right, _negative(head) if is_subtracted else head), *factors)
    if not total.variables:
        yield Mistake.ORDER_OF_OPERATIONS, left_to_right
    for index, term in enumerate(others, 1):
        mistake = Mistake.SIGN if total.variables else Mistake.OTHER_OPERATION
        yield mistake, _with_operand(total, index, _negative(term))
    if len(others) > 1:
        return
    second = _unsigned(others[0])
    is_difference = others[0].kind == "negative"
    yield Mistake.OTHER_OPERATION, _product(first, second)
    if _is_fraction(first) and _is_fraction(second):
        sign = _negative if is_difference else _product
        top = _sum(first.operands[0], sign(second.operands[0]))
        bottom = _sum(first.operands[1].operands[0], sign(second.operands[1].operands[0]))
        yield Mistake.ADDED_DENOMINATORS, _product(top, _inverse(bottom))
    if first.text.isdecimal() and second.text.isdecimal():
        columns = zip_longest(map(int, first.text[::-1]), map(int, second.text[::-1]), fillvalue=0)
        digits = [abs(top - bottom) if is_difference else (top + bottom) % 10 for top, bottom in columns]
        mistake = Mistake.SMALLER_FROM_LARGER if is_difference else Mistake.LOST_CARRY
        yield mistake, _number("".join(map(str, reversed(digits))))


def _rewrite_product(product: Expression) -> Iterator[Rewrite]:
    for index, factor in enumerate(product.operands):
        others = product.operands[:index] + product.operands[index + 1 :]
        if factor.kind == "sum":
            head, *tail = factor.operands
            yield Mistake.PARTLY_DISTRIBUTED, _sum(_product(*others, head), *tail)
        if index:
            swapped = factor.operands[0] if factor.kind == "inverse" else _inverse(factor)
            yield Mistake.OTHER_OPERATION, _with_operand(product, index, swapped)
    if len(product.operands) != 2:
        return
    first, second = product.operands
    operand = second.operands[0] if second.kind == "inverse" else second
    yield Mistake.OTHER_OPERATION, _sum(first, operand)
    yield Mistake.OTHER_OPERATION, _sum(first, _negative(operand))
    if first.text.isdecimal() and second.text.isdecimal():
        for group in (first, second, _negative(first), _negative(second)):
            yield Mistake.ONE_GROUP_OFF, _sum(product, group)


def _is_fraction(expression: Expression) -> bool:
    return expression.kind == "product" and [part.kind for part in expression.operands[1:]] == ["inverse"]


def _power_of_term(term: Expression, exponent: Expression) -> Expression:
    power = Expression("power", (_unsigned(term), exponent))
    return _negative(power) if term.kind == "negative" else power


def _with_operand(expression: Expression, index: int, operand: Expression) -> Expression:
    operands = expression.operands
    return expression._replace(operands=(*operands[:index], operand, *operands[index + 1 :]))


def _unsigned(term: Expression) -> Expression:
    return term.operands[0] if term.kind == "negative" else term


def _number(text: str) -> Expression:
    return Expression("number", text=text)


def _negative(operand: Expression) -> Expression:
    return Expression("negative", (operand,))


def _inverse(operand: Expression) -> Expression:
    return Expression("inverse", (operand,))


def _sum(*terms: Expression) -> Expression:
    return Expression("sum", terms)


def _product(*factors: Expression) -> Expression:
    return Expression("product", factors)
