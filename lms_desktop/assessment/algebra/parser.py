"""A recursive-descent parser for expressions such as `2ab`, `3(x + 1)²` and `y = ½x − √2`.

    sum     = product {("+" | "-") product}
    product = signed {("*" | "/") signed | power}
    signed  = ("+" | "-") signed | power
    power   = atom ["^" signed]
    atom    = number | name | "(" sum ")" | "|" sum "|" | function "(" sum ")" | "√" atom

Libraries misread this notation: SymPy 1.14 takes `I^2` for -1 and calls `eval`, and math-verify 0.9 takes
`3(4)` for 7.
"""

import re
from collections import deque
from decimal import Decimal
from functools import lru_cache
from typing import Final

from lms_desktop.assessment.algebra.expressions import (
    CONSTANTS,
    FUNCTIONS,
    MAX_EXPONENT,
    Expression,
    value_at,
)
from lms_desktop.assessment.numbers import (
    LEADING_NAME,
    SUPERSCRIPTS,
    VULGAR_FRACTION,
    format_number,
    normalise_numbers,
    parse_quantity,
)
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.locales import NO_LOCALE, Locale

MAX_DEPTH: Final = 30
_OPERATORS: Final = str.maketrans("−–×·⋅÷⁄", "--***//")
_BRACKETS: Final = {"(": ")", "[": "]", "{": "}", "|": "|"}
_NUMBER: Final = re.compile(rf"(?:\d+ ?)?{VULGAR_FRACTION}|\d{{1,3}}(?:'\d{{3}})+[\d.,]*|[.,]?\d[\d.,]*")


class UnreadableExpressionError(UserFacingError):
    """The text is malformed or too large, or has an undeclared variable."""


@lru_cache(maxsize=1_024)
def parse_expression(text: str, variables: tuple[str, ...], locale: Locale = NO_LOCALE) -> Expression:
    """Read an expression, after an optional `y =`. Raises `UnreadableExpressionError`.

    Args:
        variables: The case-sensitive names that may occur. A variable named `e` or `pi` replaces that
            constant. Where several names fit the text, the longest is taken.
        locale: See `parse_quantity`.
    """
    if len(text) > MAX_ANSWER_LENGTH:
        raise _too_large()
    text = normalise_numbers(text, locale)
    text = " ".join(text.translate(_OPERATORS).replace("**", "^").split())
    text = re.sub("[⁰¹²³⁴-⁹⁻⁺]+", lambda power: f"^({power[0].translate(SUPERSCRIPTS)})", text)
    subject = LEADING_NAME.match(text)
    parser = _Parser(text[subject.end() if subject else 0 :], variables, locale)
    expression = parser.read_until("")
    if subject and subject["name"] in expression.variables:  # an equation, such as x = 2x + 3
        raise _unexpected("=")
    return expression


class _Parser:
    def __init__(self, text: str, variables: tuple[str, ...], locale: Locale) -> None:
        names = {*variables, *FUNCTIONS, *(() if {"p", "i"} <= set(variables) else ("pi",))}
        longest_first = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
        self._tokens: deque[str] = deque(re.findall(rf"{_NUMBER.pattern}|{longest_first}|\S", text))
        self._variables = variables
        self._locale = locale
        self._previous = ""
        self._depth = 0

    @property
    def _next(self) -> str:
        return self._tokens[0] if self._tokens else ""

    def _take(self) -> str:
        self._previous = self._tokens.popleft() if self._tokens else ""
        return self._previous

    def read_until(self, end: str) -> Expression:
        terms = [self._product(end)]
        while self._next in ("+", "-"):
            sign = self._take()
            term = self._product(end)
            terms.append(Expression("negative", (term,)) if sign == "-" else term)
        if self._take() != end:
            raise _unexpected(self._previous)
        return terms[0] if len(terms) == 1 else Expression("sum", tuple(terms))

    def _product(self, end: str) -> Expression:
        factors = [self._signed()]
        while self._next not in ("", "+", "-", end):
            if _NUMBER.match(self._next) and self._previous != ")":  # x2 could mean x² or 2x
                raise UnreadableExpressionError(
                    _("An operator is missing before “{text}”.").format(text=self._next),
                    hint=_("Use * to multiply and ^ for a power."),
                )
            operator = self._take() if self._next in ("*", "/") else "*"
            factor = self._signed()
            factors.append(Expression("inverse", (factor,)) if operator == "/" else factor)
        return factors[0] if len(factors) == 1 else Expression("product", tuple(factors))

    def _signed(self) -> Expression:
        self._depth += 1
        if self._depth > MAX_DEPTH:
            raise _too_large()
        if self._next in ("+", "-"):
            sign = self._take()
            operand = self._signed()
            expression = Expression("negative", (operand,)) if sign == "-" else operand
        else:
            expression = self._power()
        self._depth -= 1
        return expression

    def _power(self) -> Expression:
        base = self._atom()
        if self._next != "^":
            return base
        self._take()
        exponent = self._signed()
        power = Expression("power", (base, exponent))
        if not exponent.variables and abs(value_at(exponent, {}) or Decimal(0)) > MAX_EXPONENT:
            raise _too_large()
        if not power.variables and value_at(power, {}) is None:
            raise UnreadableExpressionError(
                _("A power is too large or has no value."), hint=_("Simplify it.")
            )
        return power

    def _atom(self) -> Expression:
        token = self._take()
        if token in self._variables:
            return Expression("variable", text=token)
        if token in _BRACKETS:
            inner = self.read_until(_BRACKETS[token])
            return Expression("function", (inner,), "abs") if token == "|" else inner
        if token in FUNCTIONS or token == "√":
            if self._next == "√" or (token != "√" and self._next != "("):
                raise UnreadableExpressionError(_("Write brackets after “{text}”.").format(text=token))
            return Expression("function", (self._atom(),), token.replace("√", "sqrt"))
        if (constant := token.replace("pi", "π")) in CONSTANTS:
            return Expression("number", text=constant)
        if quantity := parse_quantity(token, self._locale):
            if re.search(VULGAR_FRACTION, token):
                top, bottom = (Expression("number", text=str(n)) for n in quantity.value.as_integer_ratio())
                return Expression("product", (top, Expression("inverse", (bottom,))))
            return Expression("number", text=format_number(quantity.value, MAX_ANSWER_LENGTH))
        if token.isalpha():
            raise UnreadableExpressionError(
                _("“{text}” is not a variable of this question.").format(text=token),
                hint=_("Variables: {names}.").format(names=", ".join(self._variables) or "–"),
            )
        raise _unexpected(token)


def _unexpected(token: str) -> UnreadableExpressionError:
    return UnreadableExpressionError(
        _("“{text}” is not expected here.").format(text=token)
        if token
        else _("The expression is incomplete."),
        hint=_("Check the operators and brackets."),
    )


def _too_large() -> UnreadableExpressionError:
    return UnreadableExpressionError(_("The expression is too large."), hint=_("Simplify it."))
