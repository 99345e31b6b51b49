"""Compares a program's output with the expected output."""

import math
import re
from decimal import Decimal
from typing import Annotated

from msgspec import Meta

from lms_desktop.wire import Record

_NUMBER = r"-?[0-9]+(?:\.[0-9]+)?(?:[eE][-+]?[0-9]{1,3})?"
_TOKEN = re.compile(rf"{_NUMBER}|[^\W0-9]+|.", re.DOTALL)
_RELIABLE_DIGITS = 15
_MAX_FLOAT_DIGITS = 17
_MAX_SEARCH_STEPS = 5_000_000


class Comparison(Record):
    """Settings for how far a program's output may differ from the expected output.

    Trailing whitespace, and differences after a float's 15th significant digit, are always ignored.

    Attributes:
        ignore_spacing: Only whitespace that separates two words or numbers matters, and not its kind.
        contains: Other output may come before and after. Words and numbers match only as a whole.
        tolerance: The absolute difference allowed between numbers.
        relative_tolerance: The difference allowed as a fraction of the expected number. It does not apply
            between two integers.
        review_differences: Several answers are right, so staff decide on output that does not match.
    """

    ignore_case: bool = False
    ignore_spacing: bool = False
    contains: bool = False
    tolerance: Annotated[float, Meta(ge=0)] = 0.0
    relative_tolerance: Annotated[float, Meta(ge=0)] = 0.0
    review_differences: bool = False

    def matches(self, expected: str, actual: str, *, any_order: bool = False) -> bool:
        """Return whether `actual` is acceptable. With `any_order`, lines are sorted first."""
        if expected == actual:
            return True
        wanted = self._tokens(expected, any_order)
        tokens = self._tokens(actual, any_order)
        if not (self.contains and wanted):
            return len(wanted) == len(tokens) and all(map(self._is_same, wanted, tokens))
        steps = 0
        for start in range(len(tokens) - len(wanted) + 1):
            for index, token in enumerate(wanted, start):
                steps += 1
                if not self._is_same(token, tokens[index]):
                    break
            else:
                return True
            if steps > _MAX_SEARCH_STEPS:  # the search is quadratic on repetitive output
                return "\0".join(["", *wanted, ""]) in "\0".join(["", *tokens, ""])
        return False

    def _tokens(self, text: str, any_order: bool) -> list[str]:
        lines = normalize_output(text.casefold() if self.ignore_case else text)
        if any_order:
            lines.sort(key=_sort_key)
        tokens = _TOKEN.findall("\n".join(lines))
        return [token for token in tokens if not token.isspace()] if self.ignore_spacing else tokens

    def _is_same(self, expected: str, actual: str) -> bool:
        if expected == actual:
            return True
        if not all(re.fullmatch(_NUMBER, text) and math.isfinite(float(text)) for text in (expected, actual)):
            return False
        left, right = Decimal(expected), Decimal(actual)
        difference = abs(left - right)
        integers = [text.lstrip("-").isdigit() for text in (expected, actual)]
        relative = 0 if all(integers) else Decimal(str(self.relative_tolerance)) * abs(left)
        is_tolerant = self.tolerance or (self.relative_tolerance and not all(integers))
        if is_tolerant and difference <= max(Decimal(str(self.tolerance)), relative):
            return True
        digits = max(len(number.as_tuple().digits) for number in (left, right))
        has_same_format = len(expected) == len(actual) or all(
            repr(float(text)) == text for text in (expected, actual)
        )
        return (
            has_same_format
            and not any(integers)
            and digits > _RELIABLE_DIGITS
            and (digits <= _MAX_FLOAT_DIGITS or all(map(_is_printed_float, (expected, actual))))
            and difference < Decimal(10) ** (left.adjusted() + 1 - _RELIABLE_DIGITS)
        )


def _is_printed_float(text: str) -> bool:
    """Tell a float in a format such as "%.20f" from a number that really has so many digits."""
    return f"{float(text):.{len(text.partition('.')[2])}f}" == text


def _sort_key(line: str) -> tuple[str, list[float], str, str]:
    """Return a key that sorts an output line regardless of its spacing and the format of its numbers."""
    numbers = [float(f"{float(number):.12g}") for number in re.findall(_NUMBER, line)]
    return "".join(re.sub(_NUMBER, "0", line).split()), numbers, "".join(line.split()), line


def normalize_output(text: str) -> list[str]:
    """Split output into lines, without trailing whitespace or trailing blank lines."""
    return [line.rstrip() for line in text.rstrip().splitlines()]


def sort_printed_sets(text: str) -> str:
    """Sort the elements in each `{...}`. Their order differs between builds of Python."""

    def sort(match: re.Match[str]) -> str:
        return "{" + ", ".join(sorted(re.findall(r"\([^()]*\)|[^, ][^,]*", match[1]))) + "}"

    return re.sub(r"\{([^{}:\n]*)\}", sort, text)
