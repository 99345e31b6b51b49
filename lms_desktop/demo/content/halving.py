"""The students' PDFs for "Search by Halves". Two are bundled; the others each trace a list of their own."""

import random
import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Final

from lms_desktop.assessment.rubrics import RubricSelection
from lms_desktop.demo.content.homework import StudentWork
from lms_desktop.demo.content.people import pick_by_performance
from lms_desktop.demo.content.work_pdf import (
    HEADING_FONT,
    TABLE_FONT,
    TEXT_FONT,
    TITLE_FONT,
    WorkLine,
    render_work,
)
from lms_desktop.resources import resource

TITLE: Final = "Search by Halves"

# The IDs of the items of `SAMPLE_RUBRIC`.
_CORRECT, _ONE_SLIP, _STEPS_MISSING, _NO_REASON, _WRONG_WORST_CASE = range(1, 6)


@dataclass(frozen=True, slots=True)
class _Quality:
    trace: int
    deductions: tuple[int, ...]
    feedback: str

    @property
    def selections(self) -> tuple[RubricSelection, ...]:
        return RubricSelection((self.trace,)), RubricSelection(self.deductions)


_QUALITIES: Final = (
    _Quality(_CORRECT, (), "Complete and convincing. Your argument in part B is a model for the class."),
    _Quality(_CORRECT, (_NO_REASON,), "A clear trace. In part B, say why the loop ends."),
    _Quality(_ONE_SLIP, (_NO_REASON,), "Check `high` in step 2: the middle is already ruled out."),
    _Quality(_ONE_SLIP, (_NO_REASON, _WRONG_WORST_CASE), "Halve 15 until one is left, and count the steps."),
    _Quality(_STEPS_MISSING, (_NO_REASON, _WRONG_WORST_CASE), "Show every step. Let us do one together."),
)
_BUNDLED: Final = {
    "mia": ("sample-halving-1.pdf", _QUALITIES[1]),
    "yusuf": ("sample-halving-2.pdf", _QUALITIES[1]),
}
_LINE_CHARS: Final = 88


@cache
def write_halving(username: str) -> StudentWork:
    """Return a student's sample PDF, with rubric selections that match the mistakes in it."""
    if username in _BUNDLED:
        file, quality = _BUNDLED[username]
        data = resource("courses", file).read_bytes()
    else:
        quality = pick_by_performance(username, TITLE, _QUALITIES)
        numbers = sorted(random.Random(username).sample(range(2, 100, 2), 15))
        data = render_work([*_part_a(numbers, quality), *_parts_b_and_c(numbers, quality)])
    return StudentWork(f"halves-{username}.pdf", data, quality.feedback, selections=quality.selections)


def _part_a(numbers: Sequence[int], quality: _Quality) -> Iterator[WorkLine]:
    yield TITLE_FONT, TITLE
    yield HEADING_FONT, "Part A"
    yield TEXT_FONT, f"My list: {', '.join(map(str, numbers))}."
    for question, wanted in enumerate((numbers[2], numbers[8] + 1), start=1):
        yield TEXT_FONT, f"{question}. Searching for {wanted}:"
        yield TABLE_FONT, "step   low  high  middle   comparison"
        rows = _trace(numbers, wanted, has_slip=quality.trace == _ONE_SLIP and question == 1)
        for row in rows[:2] if quality.trace == _STEPS_MISSING else rows:
            yield TABLE_FONT, row
    if _WRONG_WORST_CASE in quality.deductions:
        yield TEXT_FONT, "3. At most 8 steps, because only half of the list is searched."
    else:
        yield TEXT_FONT, f"3. At most 4 steps: 15, 7, 3 and then 1 are left. {numbers[0]} needs all four."


def _trace(numbers: Sequence[int], wanted: int, *, has_slip: bool) -> list[str]:
    rows: list[str] = []
    low = 0
    high = len(numbers) - 1
    while low <= high:
        step = len(rows) + 1
        middle = (low + high) // 2
        written_high = high + 1 if has_slip and step == 2 else high
        row = f"{step:>4}{low:>6}{written_high:>6}{middle:>8}   {numbers[middle]}"
        if numbers[middle] == wanted:
            return [*rows, f"{row} = {wanted}, found"]
        if numbers[middle] < wanted:
            rows.append(f"{row} < {wanted}, go right")
            low = middle + 1
        else:
            rows.append(f"{row} > {wanted}, go left")
            high = middle - 1
    return [*rows, f"Nothing is left, so {wanted} is not in the list."]


def _parts_b_and_c(numbers: Sequence[int], quality: _Quality) -> Iterator[WorkLine]:
    first, second = numbers[:2]
    yield HEADING_FONT, "Part B"
    yield TEXT_FONT, f"1. Search for {second} in {first}, {second}. The middle is always 0, so low stays 0."
    yield TEXT_FONT, "2. Change low = middle to low = middle + 1."
    if _NO_REASON not in quality.deductions:
        yield (
            TEXT_FONT,
            "The value stays between low and high. The range shrinks each time, so the loop ends.",
        )
    yield HEADING_FONT, "Part C"
    advice = (
        "Finding a title takes at most 18 comparisons, but inserting one moves about 100,000 titles. "
        "I would collect each day's new titles and merge them in at night."
    )
    for line in textwrap.wrap(advice, _LINE_CHARS):
        yield TEXT_FONT, line
