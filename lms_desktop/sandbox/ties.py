"""Decides whether a SQL query passed or failed only because of the order of tied rows.

Rows tie if ORDER BY does not tell them apart. SQL may return them in any order, and LIMIT may keep any of
them, so two correct queries can differ. `resources/sandbox/ties.py` finds the tied rows.
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import islice

from msgspec import Struct

from lms_desktop.assessment.output_comparison import Comparison, normalize_output

_NUMBER = re.compile(r"-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]{1,3})?")


class TieGroup(Struct, array_like=True, frozen=True):
    """Consecutive rows of a query's output that SQL may return in any order. Often there is just one.

    Attributes:
        rows: The lines of all rows that tie, including those that LIMIT or OFFSET removes.
        kept: How many of them are in the output.
        is_sorted: Whether the query has an ORDER BY.
        is_listed: False if `rows` are only examples, because the tie is inside the query, as in a subquery.
        is_count_known: False if such a tie also changes the number of rows.
    """

    rows: list[str]
    kept: int
    is_sorted: bool
    is_listed: bool
    is_count_known: bool

    @property
    def is_cut(self) -> bool:
        """Whether LIMIT or OFFSET removes some of these tied rows from the output."""
        return self.kept < len(self.rows)


def could_print(groups: Sequence[TieGroup], output: str, comparison: Comparison, *, any_order: bool) -> bool:
    """Return whether some order of a query's tied rows could produce `output`. If unsure, return True."""
    if comparison.contains:  # the output need not be whole rows
        return any(len(set(group.rows)) > 1 for group in groups)
    lines = normalize_output(output)
    count = sum(group.kept for group in groups)
    if not all(group.is_listed for group in groups):
        return len(lines) == count or not all(group.is_count_known for group in groups)
    lines += [""] * (count - len(lines))  # a row of one NULL is a blank line
    if len(lines) != count:
        return False
    ignore_numbers = bool(comparison.tolerance or comparison.relative_tolerance)

    def tally(rows: Iterable[str]) -> Counter[str]:
        return Counter(_normalize(row, comparison, ignore_numbers=ignore_numbers) for row in rows)

    if any_order:
        required = tally(row for group in groups if not group.is_cut for row in group.rows)
        allowed = tally(row for group in groups for row in group.rows)
        return required <= tally(lines) <= allowed
    remaining = iter(lines)
    return all(tally(islice(remaining, group.kept)) <= tally(group.rows) for group in groups)


def has_other_ties(
    groups: Sequence[TieGroup], model: Sequence[TieGroup], comparison: Comparison, *, any_order: bool
) -> bool:
    """Return whether the student's query (`groups`) has tied rows that do not tie in the `model` query.

    If so, its output may have matched only by luck. With `any_order`, only ties that LIMIT or OFFSET cuts
    through matter.
    """

    def distinct(group: TieGroup) -> frozenset[str]:
        return frozenset(_normalize(row, comparison) for row in group.rows)

    def choices(candidates: Sequence[TieGroup]) -> set[tuple[frozenset[str], bool]]:
        relevant = (group for group in candidates if group.is_cut or not any_order)
        return {(rows, group.is_cut) for group in relevant if len(rows := distinct(group)) > 1}

    allowed = choices(model)
    return not all(
        any(rows <= model_rows and (is_model_cut or not is_cut) for model_rows, is_model_cut in allowed)
        for rows, is_cut in choices(groups) - allowed
    )


def _normalize(row: str, comparison: Comparison, *, ignore_numbers: bool = False) -> str:
    """Normalise a result row for comparison: its spacing, its numbers and, if allowed, its case."""

    def rewrite(number: re.Match[str]) -> str:
        if ignore_numbers:
            return "0"
        return f"{float(number[0]):.12g}" if any(number.groups()) else number[0]

    text = "".join(_NUMBER.sub(rewrite, row).split())
    return text.casefold() if comparison.ignore_case else text
