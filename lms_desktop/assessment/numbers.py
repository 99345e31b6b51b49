"""Reads typed numbers exactly: `1,5`, `1 500`, `3/2`, `1 1/2`, `1½`, `3e8`, `3x10^8` and `g = 9.81 m/s²`.

Both a point and a comma can be the decimal separator. The locale is consulted only for an ambiguous number
such as `25.000`, which is either 25 or 25 thousand. Answer keys are stored with a decimal point, so they mean
the same in every course.
"""

import re
import unicodedata
from collections.abc import Sequence
from decimal import ROUND_DOWN, ROUND_HALF_UP, Context, Decimal
from fractions import Fraction
from math import gcd
from typing import Final, NamedTuple, get_args

from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH, NumberForm
from lms_desktop.locales import DECIMAL_COMMA, NO_LOCALE, Locale
from lms_desktop.text.folding import fold_digits

SUPERSCRIPTS: Final = str.maketrans("⁰¹²³⁴⁵⁶⁷⁸⁹⁻⁺", "0123456789-+")
_TO_SUPERSCRIPTS: Final = str.maketrans("0123456789-", "⁰¹²³⁴⁵⁶⁷⁸⁹⁻")
VULGAR_FRACTION: Final = "[¼-¾⅐-⅞]"
_LETTERS: Final = "A-Za-zÀ-ÖØ-öø-ωЀ-џ\u0621-\u064a\u0900-\u0963"  # Latin, Greek, Cyrillic, Arabic, Devanagari
LEADING_NAME: Final = re.compile(
    rf"\A(?![{_LETTERS}]{{2}}[\w']*\()(?P<name>[{_LETTERS}][{_LETTERS}0-9₀-₉_']*)?(?:\(\w+\))? ?[=≈] ?"
)
"""Matches the `v =` or `f(x) =` that a student may write before an answer.

A function's name must be one letter, because `ln(y) = 2` is an unsolved equation, not the answer 2.
"""
_SIGNS: Final = str.maketrans("−–⁄’⋅", "--/'·")
_DECIMAL: Final = r"(?:\d{1,3}(?:[ ']\d{3})+(?:[.,]\d+)?|[.,]?\d[\d.,]*)"
_ARABIC_SIGNS: Final = str.maketrans(
    {"\N{ARABIC THOUSANDS SEPARATOR}": "'", "\N{ARABIC COMMA}": ",", "\N{ARABIC PERCENT SIGN}": "%"}
)
_ARABIC_GROUPS: Final = re.compile(
    r"(?<![\d.,\u066b])\d{1,3}(?:(?:\u066c\d{3})+(?!\d)|(?:[.,\u060c]\d{3})+(?=\u066b))"
)
"""Matches digit groups that are thousands in every locale.

They either use the Arabic thousands separator or are followed by the Arabic decimal separator.
"""
_APOSTROPHE: Final = re.compile(r"(?<=\d)['’](?=\d{3})")
"""Matches an apostrophe between digits, whose meaning depends on the locale.

It separates thousands in Switzerland, but decimals in Spain and millions in Colombia and Mexico.
"""
_AMBIGUOUS: Final = re.compile(r"[1-9]\d{0,2}(?P<separator>[.,])\d{3}")
_COMMA_GROUPS: Final = re.compile(r"([1-9]\d{0,2}(,\d{3})+|[1-9]\d?(,\d\d)+,\d{3})(\.\d*)?")
"""Matches digits grouped by commas, in thousands (1,234,567) or in the Indian way (12,34,567)."""
_POINT_GROUPS: Final = re.compile(r"[1-9]\d{0,2}(\.\d{3})+(,\d*)?")
_PREFIXED: Final = re.compile(r"(?P<sign>-?)(?P<prefix>[$€£¥]|[^-+\d ,]+) ?(?P<number>[-+]? ?[.,]?\d.*)")
"""Matches a number that follows a currency sign or another prefix.

In `S/.12` and `Rs.12` the point belongs to the prefix. After $, €, £ or ¥ it is a decimal point.
"""
_POWER: Final = r"10 ?(?:\^|\*\*) ?"
_MANTISSA: Final = re.compile(
    rf"(?<![\d.,])(\d)[.,](?=\d{{3}} ?(?:[eE][-+−]?\d|[xX×*·⋅] ?(?:{_POWER}|10[⁰¹²³⁴-⁹⁻⁺])))"
)
"""The start of scientific notation, such as `6.022e23`, in which nobody separates thousands."""
_NUMBER: Final = re.compile(
    rf"(?P<sign>[-+]?) ?(?:(?:(?P<whole>\d+) )??(?P<top>{_DECIMAL}) ?/ ?(?P<bottom>-?{_DECIMAL})"
    rf"|(?:(?P<mantissa>{_DECIMAL}) ?(?:[eE]|[xX×*·] ?{_POWER})|{_POWER})"
    r"(?P<bracket>[({])?(?P<exponent>[-+]?\d{1,3})(?(bracket)[)}])"
    rf"|(?P<plain>{_DECIMAL})) ?(?P<unit>(?![xX] ?\d|[eE][-+\d])(?:[^\d .,+\-*^/=<>(]|/[^\W\d]).*)?"
)
_UNIT_LIKE_PREFIX: Final = re.compile(r"(?<![^\W\d])([dhmT])[\s*·]+(?=[^\W\d]++(?![\s^({]*-))")
"""Matches a factor of a unit whose symbol is also an SI prefix: the day, hour, metre or tesla.

The separator after it matters, because `m N` is a metre newton and `mN` a millinewton (SI Brochure, 5.2).
Before a negative power it does not, because school books commonly print metres per second as `ms⁻¹`.
"""


class Quantity(NamedTuple):
    """A typed number.

    Attributes:
        unit: Whatever text follows it, or the currency sign before it. It may change the meaning, as in "4π".
        figures: The numbers of significant figures that it may have: 2 to 4 for 1500, and none for 3/2.
        form: The strictest form that accepts the way it is written.
    """

    value: Fraction
    unit: str
    figures: range
    form: NumberForm

    def has_form(self, form: NumberForm) -> bool:
        """Return whether a question that asks for `form` accepts the way this number is written."""
        strictest_first = get_args(NumberForm)
        return strictest_first.index(self.form) <= strictest_first.index(form)


def normalise_unit(unit: str) -> str:
    """Return the form in which units are compared. Case matters: mW is not MW."""
    unit = unicodedata.normalize("NFC", plain_digits(unit)).replace("\N{ARABIC TATWEEL}", "")
    unit = unit.translate(SUPERSCRIPTS).translate(_SIGNS)
    unit = _UNIT_LIKE_PREFIX.sub("\\1\N{DOT OPERATOR}", unit)
    return re.sub(r"[\s*·^]", "", unit).replace("µ", "μ")


def plain_digits(text: str, locale: Locale = NO_LOCALE) -> str:
    """Write any script's digits and the Arabic number signs in ASCII, and drop direction marks."""
    if text.isascii():
        return text
    return fold_digits(text).translate(_ARABIC_SIGNS).replace("\N{ARABIC DECIMAL SEPARATOR}", locale.decimal)


def normalise_numbers(text: str, locale: Locale) -> str:
    """Convert digits to ASCII, and resolve the separators that need special treatment before parsing.

    The separator in scientific notation, as in `6.022e23`, becomes the locale's decimal separator. An
    apostrophe that is not the locale's thousands separator becomes a prime (′), so it is not read as part of
    the number.
    """
    if not text.isascii():
        text = _ARABIC_GROUPS.sub(lambda groups: re.sub(r"\D", "", groups[0]), fold_digits(text))
        text = plain_digits(text, locale)
    if not locale.tag:
        return text
    text = _APOSTROPHE.sub("'" if locale.group in "'’" else "\N{PRIME}", text)
    return _MANTISSA.sub(rf"\1{locale.decimal}", text)


def ambiguous_separators(text: str) -> list[str]:
    """Return the separators whose meaning depends on the locale: "." for `25.000`, and none for `2.5`."""
    text = plain_digits(text.replace("\N{ARABIC DECIMAL SEPARATOR}", ""))
    numbers = re.findall(_DECIMAL, _MANTISSA.sub("", text))
    matches = (_AMBIGUOUS.fullmatch(number.rstrip(".,")) for number in numbers)
    return sorted({match["separator"] for match in matches if match})


def delocalise_numbers(text: str, locale: Locale) -> str:
    """Convert the numbers that an author typed in `locale` to the form in which answer keys are stored.

    That form has a decimal point and no thousands separators. Malformed numbers stay as they were typed.
    """

    def rewrite(number: re.Match[str]) -> str:
        plain = _plain_decimal(number[0], locale)
        return plain if re.search("[.,]", number[0]) and plain.count(".") <= 1 else number[0]

    text = normalise_numbers(text, locale)
    return re.sub(_DECIMAL, rewrite, text) if locale.tag else text


def localise_numbers(text: str, locale: Locale) -> str:
    """Rewrite the numbers of an answer key, so that they have the same values when read in `locale`."""

    def rewrite(number: re.Match[str]) -> str:
        plain = _plain_decimal(number[0], DECIMAL_COMMA)
        has_separator = re.search(r"[.,']\d", number[0])
        return plain.replace(".", locale.decimal) if has_separator and plain.count(".") <= 1 else number[0]

    if locale == NO_LOCALE:
        return text
    return re.sub(_DECIMAL, rewrite, _APOSTROPHE.sub("'", text))


def parse_quantity(text: str, locale: Locale = NO_LOCALE, units: Sequence[str] = ()) -> Quantity | None:
    """Read a number with an optional unit, or return None.

    Args:
        text: What was typed. Either a point or a comma may be the decimal separator.
        locale: "1,500" and "1.500" are 1500 if they have its thousands separator, and otherwise 1.5.
        units: The units that the question accepts. In a course with a locale they may precede the number, as
            in "Rs. 12".
    """
    text = normalise_numbers(text, locale)
    text = re.sub(VULGAR_FRACTION, lambda part: f" {unicodedata.normalize('NFKC', part[0])} ", text)
    text = LEADING_NAME.sub("", " ".join(text.translate(_SIGNS).split()))
    text = re.sub("(?<=10)[⁰¹²³⁴-⁹⁻⁺]+", lambda power: "^" + power[0].translate(SUPERSCRIPTS), text)
    text = _move_prefix(text, locale, units)
    if len(text) > MAX_ANSWER_LENGTH:
        return None
    if quantity := _read_normalised(text, locale):
        return quantity
    for unit in units:  # A listed unit may look like arithmetic, as the shilling sign in `500/=` does.
        quantity = _read_normalised(text.removesuffix(unit), locale)
        if quantity and not quantity.unit:
            return quantity._replace(unit=unit)
    return None


def _read_normalised(text: str, locale: Locale) -> Quantity | None:
    match = _NUMBER.fullmatch(text)
    if match is None:
        return None
    whole = match["whole"]
    top = match["top"]
    mixed = re.fullmatch(r"(\d+) ([1-9]\d\d)/(\d+)", f"{top}/{match['bottom']}")
    if mixed and not whole and int(mixed[2]) < int(mixed[3]):  # a proper fraction, not a group of thousands
        whole = mixed[1]
        top = mixed[2]
    digits = _plain_decimal(top or match["mantissa"] or match["plain"] or "1", locale)
    bottom = _plain_decimal(match["bottom"] or "1", locale)
    try:
        value = Fraction(digits) / Fraction(bottom)
    except ValueError, ZeroDivisionError:
        return None
    value = (value + int(whole or 0)) * Fraction(10) ** int(match["exponent"] or 0)
    figures = range(0) if top else _count_figures(digits)
    form: NumberForm = "any"
    if match["plain"]:
        form = "digits"
    elif match["mantissa"]:
        form = "decimal"
    elif top and _is_in_lowest_terms(digits, bottom, is_mixed=bool(whole)):
        form = "simplified"
    return Quantity(-value if match["sign"] == "-" else value, match["unit"] or "", figures, form)


def _is_in_lowest_terms(top: str, bottom: str, *, is_mixed: bool) -> bool:
    if not (top.isdecimal() and bottom.isdecimal()):
        return False
    if is_mixed and int(top) > int(bottom):
        return False
    return int(bottom) > 1 and gcd(int(top), int(bottom)) == 1


def _move_prefix(text: str, locale: Locale, units: Sequence[str]) -> str:
    """Put a leading currency or percent sign, such as that of "R$ 12", after the number."""
    match = _PREFIXED.fullmatch(text)
    if match is None:
        return text
    prefix = match["prefix"]
    signs = ("%", locale.currency, *units) if locale.tag else ("%",)
    if unicodedata.category(prefix[-1]) == "Sc" or prefix in map(fold_digits, signs):
        return f"{match['sign']}{match['number']} {prefix}"
    return text


def _count_figures(digits: str) -> range:
    """Return the possible numbers of significant figures of a plain decimal.

    Trailing zeros are significant if there is a decimal point. Otherwise they may or may not be, so 1500 has
    2 to 4.
    """
    significant = digits.replace(".", "").lstrip("0")
    fewest = significant if "." in digits else significant.rstrip("0")
    return range(len(fewest), len(significant) + 1)


def _plain_decimal(text: str, locale: Locale) -> str:
    """Remove thousands separators, and make the decimal separator a point."""
    bare = _AMBIGUOUS.fullmatch(text.rstrip(".,"))
    if locale.tag and bare and (bare["separator"], text[-1]) != (locale.group, locale.decimal):
        text = bare[0]  # Punctuation after a number does not change how it is read.
    if _AMBIGUOUS.fullmatch(text):
        text = text.replace(locale.group, "")
    elif _COMMA_GROUPS.fullmatch(text):
        text = text.replace(",", "")
    elif _POINT_GROUPS.fullmatch(text):
        text = text.replace(".", "")
    return re.sub("[ ']", "", text).replace(",", ".")


def _to_decimal(value: Fraction, figures: int, rounding: str) -> Decimal:
    return Context(figures, rounding).divide(Decimal(value.numerator), Decimal(value.denominator))


def round_to_figures(value: Fraction, figures: int) -> Fraction:
    """Round to a number of significant figures, with halves away from zero."""
    return Fraction(_to_decimal(value, figures, ROUND_HALF_UP))


def last_place(value: Fraction, figures: int) -> Fraction:
    """Return the place value of the last significant figure: 0.01 for 9.81 to three figures."""
    return Fraction(10) ** (_to_decimal(value, 1, ROUND_DOWN).adjusted() + 1 - figures)


def format_figures(value: Fraction, figures: int) -> str:
    """Format with exactly this many significant figures, such as "0.0450", "1480" or "1.50 × 10³".

    A power of ten is used if the number is extreme, or if its last significant zero would look like padding.
    """
    rounded = _to_decimal(value, figures, ROUND_HALF_UP)
    decimals = figures - 1 - rounded.adjusted()
    mantissa, _e, exponent = format(rounded, f".{figures - 1}e").partition("e")
    is_plain_whole = -3 <= decimals < 0 and not mantissa.endswith("0")
    if is_plain_whole or 0 <= decimals < figures + 6:
        return format(rounded, f".{max(decimals, 0)}f")
    return f"{mantissa} × 10{str(int(exponent)).translate(_TO_SUPERSCRIPTS)}"


def format_number(value: Fraction, digits: int = 40) -> str:
    """Format with a decimal point, at most `digits` significant digits, and an exponent only if extreme."""
    context = Context(prec=digits)
    number = context.divide(Decimal(value.numerator), Decimal(value.denominator)).normalize(context)
    return format(number, "f" if -10 < number.adjusted() < 16 else "e")
