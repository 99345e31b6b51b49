"""Checks every step of a piece of work, within fixed limits on the effort."""

import math
from collections.abc import Mapping, Sequence
from itertools import pairwise, product
from typing import Final, NamedTuple

from lms_desktop.assessment.numbers import ambiguous_separators
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.locales import NO_LOCALE, Locale
from lms_desktop.trust.tutor_messages import MAX_READING_LENGTH, CheckedLine, LineVerdict
from lms_desktop.tutor.checking.algebra import check_algebra
from lms_desktop.tutor.checking.arithmetic import check_arithmetic, with_percentage
from lms_desktop.tutor.checking.findings import StepFinding, StepResult
from lms_desktop.tutor.checking.layouts import list_layouts, list_notations
from lms_desktop.tutor.checking.mistakes import Mistake
from lms_desktop.tutor.checking.reading import (
    Equality,
    OtherMathematics,
    Side,
    SymbolKind,
    find_conclusion,
    read_work,
)
from lms_desktop.tutor.checking.typesetting import typeset

MAX_COST: Final = 1_500
"""The limit on the effort of checking one reading. Each symbol costs 1, and functions and units cost more."""
MAX_TOTAL_COST: Final = 2_500
"""No further reading of a text is started after this much effort. Nothing is then called wrong."""
_FUNCTION_COST: Final = 40  # of a function, a root or any power but a small whole one
_UNIT_COST: Final = 10  # of each different unit, whose conversions may be tried


class CheckedStep(NamedTuple):
    """A step as the student wrote it, its line (from 1) and what checking found."""

    text: str
    line: int
    is_algebra: bool
    result: StepResult
    mistake: Mistake | None = None


class WorkReview(NamedTuple):
    """The steps of a working, and how each of its lines with mathematics was read."""

    steps: list[CheckedStep]
    lines: list[CheckedLine]


class _Reading(NamedTuple):
    """One checked reading of a working. `findings` has an entry for the index of each part that is a step."""

    parts: Sequence[Equality | OtherMathematics]
    findings: Mapping[int, StepFinding]
    cost: int

    @property
    def wrong_lines(self) -> set[int]:
        return {self.parts[index].line for index, finding in self.findings.items() if finding.result.is_wrong}

    @property
    def confirmed_count(self) -> int:
        return sum(finding.result.is_confirmed for finding in self.findings.values())


def check_work(text: str, *, allows_algebra: bool = True, locale: Locale = NO_LOCALE) -> list[CheckedStep]:
    """Return only the steps of `review_work`."""
    return review_work(text, allows_algebra=allows_algebra, locale=locale).steps


def review_work(text: str, *, allows_algebra: bool = True, locale: Locale = NO_LOCALE) -> WorkReview:
    """Check the steps in a text, in order. Names and given values, such as `mass = 60 g`, are not steps.

    The result describes the layout in which most steps hold. A step is wrong only if its line is wrong in
    every layout, and in every notation.

    If the last step holds, any later text with another number is added as an `UNCHECKED` step, so that the
    verdict does not seem to confirm a conclusion such as "so it is 84".

    Args:
        text: Prose or lines of working, in any language.
        allows_algebra: If false, steps with variables are `WITHHELD`.
        locale: The course's locale, which decides whether 25.000 is 25 or 25 thousand. A step that holds only
            with the other meaning is `UNCHECKED`. Without a locale, either meaning is accepted.
    """
    text = text.replace("\N{ARABIC DECIMAL SEPARATOR}", locale.decimal)
    text = "\n".join(text.splitlines())
    layouts = list_layouts(text)
    locales = [locale, NO_LOCALE] if locale.tag and ambiguous_separators(text) else [locale]
    readings: list[_Reading] = []
    for number_locale, layout in product(locales, layouts):
        if sum(reading.cost for reading in readings) > MAX_TOTAL_COST:
            wrong_lines = set()
            break
        readings.append(_check_reading(layout, allows_algebra, number_locale))
    else:
        wrong_lines = set.intersection(*(reading.wrong_lines for reading in readings))
    best = max(readings[: len(layouts)], key=lambda reading: reading.confirmed_count)
    findings = dict(best.findings)
    steps = []
    for index in sorted(findings):
        part = best.parts[index]
        is_algebra = isinstance(part, Equality) and _is_algebra(part)
        if findings[index].result.is_wrong and (
            part.line not in wrong_lines or (not is_algebra and _holds_in_another_notation(part.text, locale))
        ):
            findings[index] = StepFinding(StepResult.UNCHECKED)
        finding = findings[index]
        steps.append(CheckedStep(part.text, part.line, is_algebra, finding.result, finding.mistake))
    return WorkReview(steps, _describe_lines(text, best._replace(findings=findings), locale))


def _holds_in_another_notation(step: str, locale: Locale) -> bool:
    """Such a step is not confirmed either, because a wrong result can fit another notation by chance."""
    for notation in list_notations(step):
        findings = _check_reading(notation, False, locale).findings
        if findings and all(finding.result.is_confirmed for finding in findings.values()):
            return True
    return False


def _describe_lines(text: str, reading: _Reading, locale: Locale) -> list[CheckedLine]:
    """Return an entry for each equality. A line that was not read completely appears as it was typed."""
    typed = dict(enumerate(text.splitlines(), 1))
    lines = []
    for index, part in enumerate(reading.parts):
        finding = reading.findings.get(index, StepFinding(StepResult.UNCHECKED))
        verdict = finding.result.verdict
        tex = ""
        if isinstance(part, Equality) and finding.result is not StepResult.TOO_LARGE:
            if part.name and part.is_continued and index not in reading.findings:
                continue  # the next equality shows its right side
            if part.is_certain or verdict is not LineVerdict.NOT_CHECKED:
                tex = typeset(part, finding.notation, locale)
        if 0 < len(tex) <= MAX_READING_LENGTH:
            lines.append(CheckedLine(part.line, verdict, tex, is_tex=True))
        else:
            lines.append(_as_typed(part.line, verdict, part.text if tex else typed[part.line]))
    shown = {line.number for line in lines}
    for number, line in typed.items():
        if number not in shown and any(char.isdecimal() or char == "=" for char in line):
            lines.append(_as_typed(number, LineVerdict.NOT_CHECKED, line))
    return sorted(dict.fromkeys(lines), key=lambda line: line.number)


def _as_typed(number: int, verdict: LineVerdict, text: str) -> CheckedLine:
    if len(text) > MAX_READING_LENGTH:
        text = text[: MAX_READING_LENGTH - 1] + "…"
    return CheckedLine(number, verdict, text.strip(), is_tex=False)


def _check_reading(text: str, allows_algebra: bool, locale: Locale) -> _Reading:
    written = _link_restatements(list(read_work(text, locale)))
    parts = [part for part in written if not _is_naming(part)]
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
                parts[index] = equality = with_percentage(part)
                findings[index] = check_arithmetic(equality)
    indexes = list(algebra)
    unread = {part.line for part in written} - {part.line for part in parts}
    unread |= {parts[index].line for index, finding in findings.items() if finding.result.is_unread}
    for position, finding in check_algebra(list(algebra.values()), unread).items():
        findings[indexes[position]] = finding if allows_algebra else StepFinding(StepResult.WITHHELD)
    if findings and findings[max(findings)].result.is_confirmed:
        last = parts[max(findings)]
        assert isinstance(last, Equality)
        if indexes[:1] == [max(findings)] and last.right.is_number:  # a value proposed before its equation
            last = algebra[indexes[-1]]
        if conclusion := find_conclusion(text, last):
            findings[len(parts)] = StepFinding(StepResult.UNCHECKED)
            parts.append(conclusion)
    return _Reading(parts, findings, MAX_COST - budget)


def _link_restatements(parts: Sequence[Equality | OtherMathematics]) -> list[Equality | OtherMathematics]:
    """Read `A = 1 + 2` followed by `A = 3` as the chain `A = 1 + 2 = 3`.

    The unknown of an earlier equation is left alone, because its values may be different solutions.
    """
    linked = list(parts)
    unknowns: set[str] = set()
    name = ""
    for index, (above, part) in enumerate(pairwise(parts), 1):
        if not isinstance(above, Equality) or not isinstance(part, Equality):
            name = ""
            continue
        if not above.is_rewriting:
            name = above.name
        if not name or above.left.variables & above.right.variables:
            unknowns |= above.left.variables | above.right.variables
        if not name or part.name != name or part.starts_problem or part.left.variables & unknowns:
            continue
        if above.right.is_number or above.right.variables != part.right.variables:
            continue  # a new problem, or values that are put into a formula
        is_certain = above.is_certain and part.is_certain and not _may_be_separate(above, part)
        linked[index] = part._replace(
            left=above.right, is_certain=is_certain, is_rewriting=True, follows_prose=False
        )
    return linked


def _may_be_separate(above: Equality, below: Equality) -> bool:
    """Return whether two lines that define one name may be a system, two solutions or two problems."""
    if below.line - above.line > 2 or _is_reduced_fraction(above.right):
        return True
    is_shorter = len(below.right.symbols) < len(above.right.symbols)
    return below.name.islower() and (bool(below.right.variables) or not is_shorter)


def _is_reduced_fraction(side: Side) -> bool:
    top, _, bottom = "".join(symbol.text for symbol in side.symbols).lstrip("-−").partition("/")
    return top.isdecimal() and bottom.isdecimal() and math.gcd(int(top), int(bottom)) == 1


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
