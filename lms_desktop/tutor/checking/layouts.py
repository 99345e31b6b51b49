"""Lists the plausible readings of a working whose layout is ambiguous.

In `2x = 6 /2`, the `/2` may be a divisor or a note in the margin that announces the next step. Nothing here
decides which: the working is checked in each reading. Every reading keeps the line numbers.
"""

import re
from collections.abc import Iterator
from itertools import product
from typing import Final

_MARGIN_NOTE: Final = re.compile(
    r"(=.*?[\w)%])(?:"
    r"(?:[^\S\n]{2,}|\t)[^\s=].*"  # after a wide gap
    r"| (?:/ ?|[:*·.×÷x])[-+−]?[\w.,]+|/ ?[-+−] ?[\w.,]+"  # an operation on both sides
    r"| ?[/*·.×x]? ?\([-+−:÷*×x/] ?[\w.,/]+\)| [(\[][^-+−–()=\n]+[)\]]"  # the same or a label, in brackets
    r") *$",
    re.MULTILINE,
)
_LABEL: Final = re.compile(r"^ *(?:\w{1,2}[-–] |\(\d\)(?=\w)|=(?=.*[a-z].*=))", re.MULTILINE)
"""An exercise's number, or an equals sign that is used as an arrow before an equation."""
_BULLET: Final = re.compile(r"^ *[-–—] +(.*)", re.MULTILINE)
_PROBLEM_NUMBER: Final = re.compile(r"^ *\(?\d{1,2}[.):] +(?!\w+ *= *-?[\d.,/]+ *$)(?=.*=)", re.MULTILINE)
"""A line's number, unless the line only gives a value, which cannot be a new problem."""
_FLATTENED_POWER: Final = re.compile(r"(?<![\d.,^])(?:(10)([-−]?\d\d?)|(\d+(?:[.,]\d+)?)([23]))(?!\d|[.,]\d)")
_MAX_POWERS: Final = 4  # in one step; each doubles the number of readings
_NUMBER: Final = re.compile(r"\d+(?:[.,]\d+)*")
_BINARY: Final = re.compile(r"[01]{1,64}")
_DOT_AFTER_DIGIT: Final = re.compile(r"(?<=\d)\.(?=\d| \()|(?<=[-+=(] \d)\. (?=\d)")
_DECIMAL_POINT: Final = re.compile(r"\b0\.\d|= *-?\d+\.\d+\D*\Z")
"""Shows that dots are decimal points: one follows a zero, or is in the final result."""


def list_layouts(text: str) -> list[str]:
    """Return the text as written, followed by its other readings. There are at most 64 in all."""
    layouts = [text]
    for rewrite in (_without_bullets, _without_labels, _as_separate_problems, _with_dots_as_products):
        layouts += [rewrite(layout) for layout in layouts]
    # A step involves two neighbouring lines, of which only one may have a note.
    for parity in (0, 1):
        layouts += [_without_notes(layout, parity) for layout in layouts]
    return list(dict.fromkeys(layouts))


def list_notations(step: str) -> Iterator[str]:
    """Yield what a calculation may mean if it is in binary, or if pasting has turned 5² into 52."""
    if all(_BINARY.fullmatch(number) for number in _NUMBER.findall(step)):
        yield _NUMBER.sub(lambda number: str(int(number[0], 2)), step)
    powers = list(_FLATTENED_POWER.finditer(step))[:_MAX_POWERS]
    for choices in product((True, False), repeat=len(powers)):
        reading = step
        for power, is_power in zip(reversed(powers), choices, strict=True):
            if is_power:
                exponent = power.start(2 if power[2] else 4)
                reading = f"{reading[:exponent]}^{reading[exponent:]}"
        if reading != step:
            yield reading


def _without_bullets(text: str) -> str:
    """Remove leading dashes. A single one before arithmetic is left to the reader, which doubts it."""
    items = _BULLET.findall(text)
    is_list = len(items) > 1 or any(char.isalpha() for item in items for char in item)
    return _BULLET.sub(r"\1", text) if is_list else text


def _without_labels(text: str) -> str:
    return _LABEL.sub("", text)


def _as_separate_problems(text: str) -> str:
    """Read numbered lines as problems, rather than as the steps of one. A letter always starts a problem."""
    return _PROBLEM_NUMBER.sub("a) ", text)


def _with_dots_as_products(text: str) -> str:
    return text if _DECIMAL_POINT.search(text) else _DOT_AFTER_DIGIT.sub("·", text)


def _without_notes(text: str, parity: int) -> str:
    """Remove what may be a margin note from every second line that has an equals sign."""
    lines = text.split("\n")
    equalities = [index for index, line in enumerate(lines) if "=" in line]
    for index in equalities[parity::2]:
        line = lines[index]
        if note := _MARGIN_NOTE.match(line, line.index("=")):
            lines[index] = line[: note.end(1)]
    return "\n".join(lines)
