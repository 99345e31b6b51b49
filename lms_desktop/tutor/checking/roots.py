"""The real solutions of polynomial and rational equations in one variable."""

import math
from collections.abc import Iterable
from functools import reduce
from typing import Final, NamedTuple

import numpy as np
from numpy.polynomial import polynomial
from numpy.typing import NDArray

from lms_desktop.assessment.algebra.expressions import Expression, value_at

MAX_DEGREE: Final = 6
_RELATIVE_ERROR: Final = 1e-9
_REPEATED_ROOT_ERROR: Final = 1e-4  # rounding splits a repeated root into several

_Coefficients = NDArray[np.float64]
"""The coefficients of a polynomial, lowest degree first."""


class _Ratio(NamedTuple):
    top: _Coefficients
    bottom: _Coefficients


class _NotRationalError(Exception):
    """The expression is not a ratio of small polynomials."""


def solve(left: Expression, right: Expression) -> tuple[float, ...] | None:
    """Return the distinct real solutions in ascending order, or None if they cannot be listed."""
    if len(left.variables | right.variables) != 1:
        return None
    try:
        with np.errstate(all="raise"):
            top, bottom = _to_ratio(Expression("sum", (left, Expression("negative", (right,)))))
            if not top.any() or not bottom.any():
                return None
            poles = _real_roots(bottom)
            return tuple(root for root in _real_roots(top) if not is_among(root, poles))
    except _NotRationalError, FloatingPointError, np.linalg.LinAlgError:
        return None


def is_among(value: float, roots: Iterable[float]) -> bool:
    """Return whether a value is one of the roots, allowing for floating-point error."""
    return any(math.isclose(value, root, rel_tol=100 * _RELATIVE_ERROR) for root in roots)


def _real_roots(coefficients: _Coefficients) -> list[float]:
    clusters: list[list[complex]] = []
    for root in map(complex, polynomial.polyroots(coefficients)):
        if clusters and abs(root - clusters[-1][0]) <= _REPEATED_ROOT_ERROR * abs(root):
            clusters[-1].append(root)
        else:
            clusters.append([root])
    means = [sum(cluster) / len(cluster) for cluster in clusters]
    return [mean.real for mean in means if abs(mean.imag) <= _RELATIVE_ERROR * abs(mean)]


def _to_ratio(expression: Expression) -> _Ratio:
    one = np.ones(1)
    if not expression.variables:
        value = value_at(expression, {})
        if value is None or not math.isfinite(value):
            raise _NotRationalError
        return _Ratio(np.array([float(value)]), one)
    if expression.kind == "variable":
        return _Ratio(np.array([0.0, 1.0]), one)
    first = _to_ratio(expression.operands[0])
    match expression.kind:
        case "sum":
            return reduce(_add, map(_to_ratio, expression.operands[1:]), first)
        case "product":
            return reduce(_multiply, map(_to_ratio, expression.operands[1:]), first)
        case "negative":
            return _Ratio(-first.top, first.bottom)
        case "inverse":
            return _Ratio(first.bottom, first.top)
        case "power" if expression.operands[1].text.isdecimal():
            return reduce(_multiply, [first] * int(expression.operands[1].text), _Ratio(one, one))
    raise _NotRationalError


def _multiply(first: _Ratio, second: _Ratio) -> _Ratio:
    return _Ratio(_product(first.top, second.top), _product(first.bottom, second.bottom))


def _add(first: _Ratio, second: _Ratio) -> _Ratio:
    terms = _product(first.top, second.bottom), _product(second.top, first.bottom)
    size = max(map(len, terms))
    padded = np.array([np.pad(term, (0, size - len(term))) for term in terms])
    total = padded.sum(axis=0)
    total[abs(total) <= 1e-13 * abs(padded).sum(axis=0)] = 0  # the terms cancel
    return _Ratio(total, _product(first.bottom, second.bottom))


def _product(first: _Coefficients, second: _Coefficients) -> _Coefficients:
    product = np.asarray(polynomial.polymul(first, second), np.float64)
    if len(product) > MAX_DEGREE + 1 or not np.isfinite(product).all():
        raise _NotRationalError
    return product
