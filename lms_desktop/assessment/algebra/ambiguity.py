"""Finds what else the writer of an expression may have meant.

The parser gives every text one reading, but school notation has several conventions. These functions rewrite
a text so that the parser follows another one. A second reading never earns credit by itself: it only sends an
answer to staff.
"""

import re
from fractions import Fraction
from typing import Final

from lms_desktop.assessment.numbers import plain_digits

_E_NOTATION: Final = re.compile(r"(?<![\d.,])(\d[\d.,]*)e([-−+]\d+)")
_POINT_AS_TIMES: Final = re.compile(r"(?<=\d)\.(?=10 ?(?:(?:\^|\*\*) ?[({]?[-−+]?\d|[⁰¹²³⁴-⁹⁻⁺]))")
_RECURRING_DECIMAL: Final = re.compile(r"(\d+)[.,](\d*)\((\d+)\)")
_IMPLICIT_PRODUCT: Final = re.compile(r"(?<=[/÷^√]) ?([-−]?[\w.,]+(?:\([^()]*\))?(?:\^\d+)?)")
_BRACKETED: Final = r"\((?:[^()]|\([^()]*\))*\)"
_WHOLE_DIVISOR: Final = re.compile(rf"(?<=[/÷]) ?([-−]?(?:[\w.,√⁻ ]|\^[-−]?|{_BRACKETED})+)")
_FRACTIONAL_EXPONENT: Final = re.compile(r"(?<=\^) ?([-−]?\w+/\d+)")


def reread_numbers(text: str, variables: tuple[str, ...]) -> str | None:
    """Rewrite the numbers that the parser takes for arithmetic, or return None if there are none.

    These are scientific notation (`2e-3`, and `3.10^8` as in France) and recurring decimals (`0,(3)`).
    """
    text = plain_digits(text)
    reread = _POINT_AS_TIMES.sub("*", text)
    reread = _RECURRING_DECIMAL.sub(_as_fraction, reread)
    if "e" not in variables:
        reread = _E_NOTATION.sub(r"(\1*10^(\2))", reread)
    return None if reread == text else reread


def other_readings(text: str, variables: tuple[str, ...]) -> list[str]:
    """Return the result of `reread_numbers`, and the text with brackets that its writer may have left out.

    For example, `1/2x` becomes `1/(2x)`, `e^2x` becomes `e^(2x)` and `x^1/2` becomes `x^(1/2)`. A reading may
    be malformed, or mean the same as `text`.
    """
    readings = [reread_numbers(text, variables)]
    for operand in (_IMPLICIT_PRODUCT, _WHOLE_DIVISOR, _FRACTIONAL_EXPONENT):
        readings.append(operand.sub(r"(\1)", text))
    return [reading for reading in dict.fromkeys(readings) if reading and reading != text]


def _as_fraction(decimal: re.Match[str]) -> str:
    whole, fixed, period = decimal.groups()
    shifted = int(whole + fixed) + Fraction(int(period), 10 ** len(period) - 1)
    return f"({shifted / 10 ** len(fixed)})"
