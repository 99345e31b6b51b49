"""Decides whether an expression is simplified as far as an equivalent answer key.

"Simplified" has no general definition, so the key sets the standard. A response fails if it still allows a
kind of step, such as collecting terms or cancelling, that the key does not allow. Otherwise it passes if it
is no longer than the key and uses only the key's functions. Doubtful cases are left to staff.
"""

from collections.abc import Iterator, Sequence
from enum import Enum, auto
from math import gcd, prod
from typing import Final

from lms_desktop.assessment.algebra.comparison import factors, is_whole
from lms_desktop.assessment.algebra.expressions import CONSTANTS, Expression

_MAX_ROOT_FACTOR: Final = 1_000


class _Reduction(Enum):
    """A kind of simplification step that an expression still allows."""

    COLLECT_TERMS = auto()
    COMBINE_FACTORS = auto()
    CANCEL = auto()
    REMOVE_IDENTITY = auto()
    EVALUATE = auto()
    APPLY_POWER = auto()
    REDUCE_ROOT = auto()
    RATIONALISE = auto()


def is_simplified(expression: Expression, key: Expression) -> bool | None:
    """Return whether the expression is as simple as the answer `key`, or None if staff must judge."""
    if _steps(expression) - _steps(key):
        return False
    if _length(expression) <= _length(key):
        return None if _functions(expression) - _functions(key) else True
    if any(node.kind == "power" and not is_whole(node.operands[1]) for node in _nodes(key)):
        return None  # Such a power can also be written as a root, an exponential or a divisor.
    return False if _removable_kinds(expression) - _removable_kinds(key) else None


def _nodes(expression: Expression) -> Iterator[Expression]:
    yield expression
    for operand in expression.operands:
        yield from _nodes(operand)


def _length(expression: Expression) -> int:
    """Count numbers, variables and functions. The 1 of `½x` is free, so that it is as long as `x/2`."""
    own = expression.kind in ("number", "variable", "function")
    operands = factors(expression) if expression.kind == "product" else expression.operands
    return own + sum(_length(part) for part in operands if expression.kind != "product" or part.text != "1")


def _functions(expression: Expression) -> set[str]:
    """Return the names of the functions used, except `sqrt` and `exp`, which are ways to write a power."""
    return {node.text for node in _nodes(expression) if node.kind == "function"} - {"sqrt", "exp"}


def _removable_kinds(expression: Expression) -> set[str]:
    """Return which of the node kinds "function" and "inverse" (division) are applied to variables.

    A longer response that has such a kind where the answer key has none is not simplified.
    """
    return {
        node.kind for node in _nodes(expression) if node.kind in ("function", "inverse") and node.variables
    }


def _steps(expression: Expression) -> set[_Reduction]:
    steps: set[_Reduction] = set()
    for node in _nodes(expression):
        match node.kind:
            case "sum":
                steps.update(_sum_steps(list(_summands(node))))
            case "product":
                steps.update(_product_steps(node))
            case "power":
                steps.update(_power_steps(*node.operands))
            case "function":
                steps.update(_function_steps(node))
            case "negative" if node.operands[0].kind == "negative":
                steps.add(_Reduction.REMOVE_IDENTITY)
    return steps


def _summands(expression: Expression) -> Iterator[Expression]:
    """Yield the terms without their signs, including those in brackets: `x - (1 - x)` has three."""
    if expression.kind in ("sum", "negative"):
        for operand in expression.operands:
            yield from _summands(operand)
    else:
        yield expression


def _sum_steps(terms: Sequence[Expression]) -> Iterator[_Reduction]:
    unlike = {
        tuple(sorted(factor for factor in factors(term) if not _is_coefficient(factor))) for term in terms
    }
    if len(unlike) < len(terms):
        yield _Reduction.COLLECT_TERMS
    if any(factor.text == "0" for term in terms for factor in factors(term)):
        yield _Reduction.REMOVE_IDENTITY


def _product_steps(product: Expression) -> Iterator[_Reduction]:
    above = [factor for factor in factors(product) if factor.kind != "inverse"]
    inverses = [factor for factor in factors(product) if factor.kind == "inverse"]
    below = [factor for inverse in inverses for factor in factors(inverse.operands[0])]
    bases = [factor.operands[0] if factor.kind == "power" else factor for factor in above + below]
    if len(set(bases)) < len(bases) or any(sum(map(_is_numeral, side)) > 1 for side in (above, below)):
        yield _Reduction.COMBINE_FACTORS
    if gcd(prod(map(_content, above)), prod(map(_content, below))) > 1:
        yield _Reduction.CANCEL
    if any(factor.text == "1" for factor in below or above):
        yield _Reduction.REMOVE_IDENTITY
    if any(factor.text == "sqrt" and not factor.variables for factor in below):
        yield _Reduction.RATIONALISE


def _power_steps(base: Expression, exponent: Expression) -> Iterator[_Reduction]:
    if exponent.text in ("0", "1"):
        yield _Reduction.REMOVE_IDENTITY
    if _is_numeral(base) and is_whole(exponent):
        yield _Reduction.EVALUATE
    if is_whole(exponent) and any(
        _is_numeral(factor) or factor.kind == "power" for factor in factors(base) if base.variables
    ):
        yield _Reduction.APPLY_POWER


def _function_steps(function: Expression) -> Iterator[_Reduction]:
    if is_whole(function):
        yield _Reduction.EVALUATE
    radicand = _content(function.operands[0]) if function.text == "sqrt" else 1
    if any(radicand % (root * root) == 0 for root in range(2, min(radicand, _MAX_ROOT_FACTOR))):
        yield _Reduction.REDUCE_ROOT


def _is_numeral(expression: Expression) -> bool:
    return expression.kind == "number" and expression.text not in CONSTANTS


def _is_coefficient(factor: Expression) -> bool:
    return _is_numeral(factor.operands[0] if factor.kind == "inverse" else factor)


def _content(expression: Expression) -> int:
    """Return the whole number that is written as a factor of every term, or 1."""
    match expression.kind:
        case "number" if expression.text.isdecimal():
            return int(expression.text)
        case "sum":
            return gcd(*map(_content, expression.operands))
        case "product" | "negative":
            return prod(map(_content, expression.operands))
        case _:
            return 1
