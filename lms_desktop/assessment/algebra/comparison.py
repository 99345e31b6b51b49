"""Whether two expressions are equivalent, and whether one is expanded or factorised.

Equivalence is tested at pseudo-random points (Schwartz, 1980), so nothing is ever multiplied out. The points
are fixed, so that every computer gives the same score.
"""

from collections.abc import Iterator, Mapping
from decimal import Decimal, localcontext
from fractions import Fraction
from functools import lru_cache
from math import gcd
from typing import Final, Literal

from lms_desktop.assessment.algebra.expressions import ARITHMETIC, Expression, real_value, value_at
from lms_desktop.assessment.shuffling import derive_seed

Domain = Literal["real", "positive", "whole"]
"""The values that a variable takes. Whole numbers start at 1."""
Domains = tuple[tuple[str, Domain], ...]

_POINTS: Final = 60
_MIN_DEFINED_POINTS: Final = 4
_SCALES: Final = (1, 3, 10, 100, 1_000)
_SMALL_WHOLE_NUMBERS: Final = 4
_MAX_ROOT: Final = 1_000
_RELATIVE_ERROR: Final = Decimal("1e-50")
_ABSOLUTE_ERROR: Final = Decimal("1e-75")


def _coordinate(name: str, domain: Domain, index: int) -> Decimal:
    """Return the pseudo-random value of the variable `name` at sample point number `index`.

    At every third point all variables are positive, so that an expression with roots of several variables is
    defined at some of the points.
    """
    bits = int.from_bytes(derive_seed(b"", name, index)[:6])
    scale = _SCALES[index % len(_SCALES)]
    if domain == "whole":
        return Decimal(1 + bits % (_SMALL_WHOLE_NUMBERS * scale))
    sign = -1 if domain == "real" and index % 3 and bits % 2 else 1
    return Decimal(sign * bits * scale) / 2**48


def _are_close(first: Decimal, second: Decimal) -> bool:
    with localcontext(ARITHMETIC) as context:
        context.clear_traps()
        return abs(first - second) <= _RELATIVE_ERROR * abs(first) + _ABSOLUTE_ERROR


@lru_cache(maxsize=4_096)
def matches(key: Expression, response: Expression, domains: Domains = ()) -> bool | None:
    """Return whether `response` equals the answer `key` at every sample point where the key is defined.

    Isolated points such as 0 are not sampled, so `x²/x` matches `x`. `sqrt(x)²` matches `x` only if x is
    declared positive. The result is None if the test is inconclusive: too few points could be evaluated, or
    the response takes an odd root of a negative number.

    Args:
        domains: Pairs of a variable's name and its domain. A variable that is not listed is real.
    """
    names = key.variables | response.variables
    domain_of = dict(domains)
    agreed = 0
    is_unclear = False
    for index in range(_POINTS):
        point = {name: _coordinate(name, domain_of.get(name, "real"), index) for name in names}
        expected = value_at(key, point)
        if expected is None:
            continue
        try:
            value = real_value(response, point)
        except OverflowError:
            continue
        if value is None and _has_odd_root_of_negative(response, point):
            is_unclear = True
        elif value is None or not _are_close(expected, value):
            return False
        else:
            agreed += 1
    return True if agreed >= _MIN_DEFINED_POINTS and not is_unclear else None


def _has_odd_root_of_negative(expression: Expression, point: Mapping[str, Decimal]) -> bool:
    """Return whether the expression takes an odd root of a negative number at `point`, as in (-8)^(2/3).

    Textbooks disagree on whether such a power has a real value.
    """
    if expression.kind == "power":
        base, exponent = (value_at(operand, point) for operand in expression.operands)
        if base is not None and base < 0 and exponent is not None and not expression.operands[1].variables:
            denominator = Fraction(exponent).limit_denominator(_MAX_ROOT).denominator
            if denominator > 1 and denominator % 2:
                return True
    return any(_has_odd_root_of_negative(operand, point) for operand in expression.operands)


def terms(expression: Expression) -> tuple[Expression, ...]:
    """Return the operands of a sum, or else the expression alone."""
    return expression.operands if expression.kind == "sum" else (expression,)


def factors(expression: Expression, *through: str) -> Iterator[Expression]:
    """Yield the factors of a product, without their minus signs.

    Args:
        through: Further kinds of node to unwrap. With "power", `x²` yields its base `x`.
    """
    if expression.kind in ("product", "negative", *through):
        for operand in expression.operands[: 1 if expression.kind == "power" else None]:
            yield from factors(operand, *through)
    else:
        yield expression


def is_expanded(expression: Expression) -> bool:
    """Return whether no brackets are left to multiply out, except in divisors and functions' arguments."""
    for term in terms(expression):
        for factor in factors(term):
            is_whole_power = factor.kind == "power" and is_whole(factor.operands[1])
            base = factor.operands[0] if is_whole_power else factor
            if base.kind == "sum" or (base.variables and base.kind in ("product", "negative")):
                return False
            if is_whole_power and not is_expanded(base):
                return False
    return True


def is_whole(expression: Expression) -> bool:
    """Return whether the expression is a constant whose value is a non-negative integer."""
    value = None if expression.variables else value_at(expression, {})
    return value is not None and value >= 0 and value == value.to_integral_value()


def is_collected(expression: Expression, key: Expression) -> bool:
    """Return whether the expression is expanded and its like terms are collected.

    It must have no more terms than the answer `key`, and no term that can still be combined, such as `2·3x`
    or `x·x²`.
    """
    for term in terms(expression):
        names = [factor.text for factor in factors(term, "power", "inverse") if factor.kind == "variable"]
        if len(set(names)) < len(names) or sum(factor.text[:1].isdecimal() for factor in factors(term)) > 1:
            return False
    return is_expanded(expression) and len(terms(expression)) <= len(terms(key))


def is_factorised(expression: Expression, key: Expression) -> bool:
    """Return whether the expression is factorised at least as far as the equivalent answer `key`.

    Each bracketed sum among the factors must either be a factor of the key, up to its sign, or be linear with
    no common factor left to take out.
    """
    allowed = [factor for factor in factors(key, "power", "inverse") if factor.kind == "sum"]
    allowed += [Expression("negative", (factor,)) for factor in allowed]
    return all(
        _is_primitive_linear(factor) or any(matches(other, factor) for other in allowed)
        for factor in factors(expression, "power", "inverse")
        if factor.kind == "sum"
    )


def _is_primitive_linear(total: Expression) -> bool:
    coefficients: dict[frozenset[str], Decimal] = {}
    for term in total.operands:
        varying = [factor.kind for factor in factors(term) if factor.variables]
        value = value_at(term, dict.fromkeys(term.variables, Decimal(1)))
        if varying not in ([], ["variable"]) or term.variables in coefficients or not value:
            return False
        coefficients[term.variables] = abs(value)
    if all(value == value.to_integral_value() for value in coefficients.values()):
        return gcd(*map(int, coefficients.values())) == 1
    return any(names and value == 1 for names, value in coefficients.items())
