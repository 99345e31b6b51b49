"""Checks every step of a piece of work, within fixed limits on the effort."""

from itertools import pairwise
from typing import Final, NamedTuple

from lms_desktop.assessment.numbers import ambiguous_separators
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.locales import NO_LOCALE, Locale
from lms_desktop.tutor.checking.algebra import check_algebra
from lms_desktop.tutor.checking.arithmetic import check_arithmetic
from lms_desktop.tutor.checking.findings import StepFinding, StepResult
from lms_desktop.tutor.checking.mistakes import Mistake
from lms_desktop.tutor.checking.reading import (
    Equality,
    OtherMathematics,
    SymbolKind,
    find_conclusion,
    read_work,
)

MAX_COST: Final = 1_500
"""The limit on the effort of checking one text. Each symbol costs 1, and functions and units cost more."""
_FUNCTION_COST: Final = 40  # of a function, a root or any power but a small whole one
_UNIT_COST: Final = 10  # of each different unit, whose conversions may be tried


class CheckedStep(NamedTuple):
    """A step as the student wrote it, its line (from 1) and what checking found."""

    text: str
    line: int
    is_algebra: bool
    result: StepResult
    mistake: Mistake | None = None


def check_work(text: str, *, allows_algebra: bool = True, locale: Locale = NO_LOCALE) -> list[CheckedStep]:
    """Return the steps in a text, in order. Names and given values, such as `mass = 60 g`, are not steps.

    If the last step holds, any later text with another number is added as an `UNCHECKED` step, so that the
    verdict does not seem to confirm a conclusion such as "so it is 84".

    Args:
        text: Prose or lines of working, in any language.
        allows_algebra: If false, steps with variables are `WITHHELD`.
        locale: The course's locale, which decides whether 25.000 is 25 or 25 thousand. A step that holds only
            with the other meaning is `UNCHECKED`. Without a locale, either meaning is accepted.
    """
    text = text.replace("\N{ARABIC DECIMAL SEPARATOR}", locale.decimal)
    steps = _check_steps(text, allows_algebra, locale)
    if not locale.tag or not ambiguous_separators(text):
        return steps
    lenient = _check_steps(text, allows_algebra, NO_LOCALE)
    plausible = {(step.line, step.text) for step in lenient if step.result.is_confirmed}
    return [
        step._replace(result=StepResult.UNCHECKED, mistake=None)
        if (step.line, step.text) in plausible and not step.result.is_confirmed
        else step
        for step in steps
    ]


def _check_steps(text: str, allows_algebra: bool, locale: Locale) -> list[CheckedStep]:
    parts = [part for part in read_work(text, locale) if not _is_naming(part)]
    findings: dict[int, StepFinding] = {}
    algebra: dict[int, Equality] = {}
    budget = MAX_COST
    for index, part in enumerate(parts):
        if isinstance(part, OtherMathematics):
            findings[index] = StepFinding(StepResult.UNCHECKED)
        elif _cost(part) > budget or len(part.text) > MAX_ANSWER_LENGTH:
            findings[index] = StepFinding(StepResult.TOO_LARGE)
        else:
            budget -= _cost(part)
            if _is_algebra(part):
                algebra[index] = part
            else:
                findings[index] = check_arithmetic(part)
    indexes = list(algebra)
    for position, finding in check_algebra(list(algebra.values())).items():
        findings[indexes[position]] = finding if allows_algebra else StepFinding(StepResult.WITHHELD)
    steps = [
        CheckedStep(parts[index].text, parts[index].line, index in algebra, *findings[index])
        for index in sorted(findings)
    ]
    if steps and steps[-1].result.is_confirmed:
        last = parts[max(findings)]
        assert isinstance(last, Equality)
        if indexes[:1] == [max(findings)] and last.right.is_number:  # a value proposed before its equation
            last = algebra[indexes[-1]]
        if conclusion := find_conclusion(text, last):
            steps.append(CheckedStep(conclusion.text, conclusion.line, False, StepResult.UNCHECKED))
    return steps


def _is_naming(part: Equality | OtherMathematics) -> bool:
    return isinstance(part, Equality) and not (part.left.symbols and part.right.symbols)


def _is_algebra(equality: Equality) -> bool:
    return bool((equality.left.variables | equality.right.variables) - {"e"})


def _cost(equality: Equality) -> int:
    symbols = equality.left.symbols + equality.right.symbols
    functions = sum(symbol.kind is SymbolKind.FUNCTION for symbol in symbols)
    powers = sum(
        symbol.text in ("^", "**") and not exponent.text.isdecimal() for symbol, exponent in pairwise(symbols)
    )
    units = {symbol.unit for symbol in symbols if symbol.unit}
    return len(symbols) + _FUNCTION_COST * (functions + powers) + _UNIT_COST * len(units)
