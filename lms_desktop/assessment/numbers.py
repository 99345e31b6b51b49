"""Reads typed numbers exactly: `1,5`, `1 500`, `3/2`, `1 1/2`, `1½`, `3e8`, `3x10^8` and `g = 9.81 m/s²`."""

import re
import unicodedata
from decimal import Context, Decimal
from fractions import Fraction
from typing import Final, NamedTuple

from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.assessment.units import is_unit

SUPERSCRIPTS: Final = str.maketrans("⁰¹²³⁴⁵⁶⁷⁸⁹⁻⁺", "0123456789-+")
VULGAR_FRACTION: Final = "[¼-¾⅐-⅞]"
LEADING_NAME: Final = re.compile(
    r"\A(?!(?i:sqrt|abs|exp|ln|log[\d₀-₉_]*|(?:a|arc)?(?:sin|cos|tan))\()"
    r"(?P<name>[A-Za-zÀ-ω][A-Za-zÀ-ω0-9₀-₉_']*)?(?:\(\w+\))? ?[=≈] ?"
)
"""The start of `v = 1.5` or `f(x) = 2x`, but not of the unsolved `ln(y) = 2`."""
_SIGNS: Final = str.maketrans("−–⁄’⋅", "--/'·")
_DECIMAL: Final = r"(?:\d{1,3}(?:[ ']\d{3})+(?:[.,]\d+)?|[.,]?\d[\d.,]*)"
_POWER: Final = r"10 ?(?:\^|\*\*) ?"
_PERCENT: Final = r"%|per ?cent(?!im)|pour ?cent|por ?ci?ent|pro[zc]ent"
_PERCENT_QUANTITIES: Final = r"efficiency|yield\b|humidit|interest rate|rate of interest|rendement|taux"
_NUMBER: Final = re.compile(
    rf"(?P<sign>[-+]?) ?(?:(?:(?P<whole>\d+) )??(?P<top>{_DECIMAL}) ?/ ?(?P<bottom>-?{_DECIMAL})"
    rf"|(?:(?P<mantissa>{_DECIMAL}) ?(?:[eE]|[xX×*·] ?{_POWER})|{_POWER})"
    r"(?P<bracket>[({])?(?P<exponent>[-+]?\d{1,3})(?(bracket)[)}])"
    rf"|(?P<plain>{_DECIMAL})) ?(?P<unit>(?![xX] ?\d|[eE][-+\d])(?:[^\W\d]|[%‰°$€£¥℃]|/[^\W\d]).*)?"
)


class Quantity(NamedTuple):
    value: Fraction
    unit: str

    def without_percent(self) -> "Quantity":
        """Return 0.5 for 50% or 500‰, and any other quantity as it is."""
        if match := re.match(rf"(?i)\(?(?:({_PERCENT})|‰)", self.unit):
            return Quantity(self.value / (100 if match[1] else 1000), "")
        return self


def is_about_percentages(text: str) -> bool:
    """Return whether a question's plain text mentions a percentage, or something usually given as one."""
    return re.search(rf"(?i){_PERCENT}|‰|\b(?:{_PERCENT_QUANTITIES})", text) is not None


def normalise_unit(unit: str) -> str:
    """Return the form in which units are compared. Case matters: mW is not MW."""
    return re.sub(r"[\s*·^]", "", unit.translate(SUPERSCRIPTS).translate(_SIGNS)).replace("µ", "μ")


def parse_quantity(text: str, *, decimal_comma: bool = False, any_unit: bool = False) -> Quantity | None:
    """Read a number with an optional unit, or return None.

    Args:
        text: What was typed. Either a point or a comma may be the decimal separator.
        decimal_comma: Read the ambiguous "1,500" as 1.5 instead of 1500.
        any_unit: Also accept a unit that may change the value, as in "4π". The caller must check it.
    """
    text = re.sub(VULGAR_FRACTION, lambda part: f" {unicodedata.normalize('NFKC', part[0])} ", text)
    text = LEADING_NAME.sub("", " ".join(text.translate(_SIGNS).split()))
    text = re.sub("(?<=10)[⁰¹²³⁴-⁹⁻⁺]+", lambda power: "^" + power[0].translate(SUPERSCRIPTS), text)
    text = re.sub(r"^(-?)([$€£¥]) ?(.*)$", r"\1\3 \2", text)
    if len(text) > MAX_ANSWER_LENGTH or (match := _NUMBER.fullmatch(text)) is None:
        return None
    if match["unit"] and not (any_unit or is_unit(match["unit"])):
        return None
    whole, top = match["whole"], match["top"]
    mixed = re.fullmatch(r"(\d+) ([1-9]\d\d)/(\d+)", f"{top}/{match['bottom']}")
    if mixed and not whole and int(mixed[2]) < int(mixed[3]):  # a proper fraction, not a group of thousands
        whole, top = mixed[1], mixed[2]
    try:
        value = _decimal(top or match["mantissa"] or match["plain"] or "1", decimal_comma)
        value /= _decimal(match["bottom"] or "1", decimal_comma)
    except (ValueError, ZeroDivisionError):
        return None
    value = (value + int(whole or 0)) * Fraction(10) ** int(match["exponent"] or 0)
    return Quantity(-value if match["sign"] == "-" else value, match["unit"] or "")


def _decimal(text: str, decimal_comma: bool) -> Fraction:
    is_ambiguous = text.count(",") == 1 and "." not in text
    if re.fullmatch(r"[1-9]\d{0,2}(,\d{3})+(\.\d*)?", text) and not (decimal_comma and is_ambiguous):
        text = text.replace(",", "")
    elif re.fullmatch(r"[1-9]\d{0,2}((\.\d{3})+,\d*|(\.\d{3}){2,})", text):
        text = text.replace(".", "")
    return Fraction(re.sub("[ ']", "", text).replace(",", "."))


def format_number(value: Fraction, digits: int = 40) -> str:
    """Format with a decimal point, at most `digits` significant digits, and an exponent only if extreme."""
    context = Context(prec=digits)
    number = context.divide(Decimal(value.numerator), Decimal(value.denominator)).normalize(context)
    return format(number, "f" if -10 < number.adjusted() < 16 else "e")
