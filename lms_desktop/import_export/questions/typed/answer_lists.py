"""Reads a list of answers that follows the questions, such as "1. B  2. D"."""

import re
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from lms_desktop.import_export.questions.typed.labels import LETTER, LabelledLine, LineKind, label_line
from lms_desktop.import_export.questions.typed.lines import TypedLine, read_lines
from lms_desktop.text.html_blocks import Block, leaves

_ENTRY: Final = re.compile(
    rf"[\s,;|]*+q?(\d{{1,4}})[\s.):=–-]*+\(?({LETTER}(?: ?[,&] ?{LETTER})*)\b[).,;]*", re.IGNORECASE
)


class ListedAnswer(NamedTuple):
    number: int
    answer: TypedLine


def letter_entries(line: TypedLine) -> list[ListedAnswer]:
    """Return the entries of a line that holds nothing but numbers with letters."""
    entries = []
    position = 0
    while match := _ENTRY.match(line.text, position):
        entries.append(ListedAnswer(int(match[1]), line.cut(*match.span(2))))
        position = match.end()
    return entries if position == len(line.text) else []


def read_entries(rows: Sequence[LabelledLine]) -> list[ListedAnswer]:
    """Return the entries of an answer list, in the order in which they are written."""
    entries: list[ListedAnswer] = []
    for row in rows:
        if row.line.block:
            entries += table_entries(row.line.block)
        elif letters := letter_entries(row.content if row.kind is LineKind.LIST_HEADING else row.line):
            entries += letters
        elif row.kind is LineKind.NUMBER:
            inner = label_line(row.content)
            entries.append(
                ListedAnswer(row.ordinal, (inner if inner.kind is LineKind.ANSWER else row).content)
            )
        elif row.kind is LineKind.ANSWER and entries:  # below a copy of the question
            entries[-1] = entries[-1]._replace(answer=row.content)
    return entries


def table_entries(table: Block) -> list[ListedAnswer]:
    """Return the entries of a table in which each letter is below its number, or else beside it."""
    grid = [
        ["".join(span.text for span in leaves([cell])).strip() for cell in row.children]
        for row in table.children
    ]
    below = [pair for upper, lower in pairwise(grid) for pair in zip(upper, lower, strict=False)]
    beside = [pair for cells in grid for pair in pairwise(cells)]
    if _has_two_letters(below) and _has_two_letters(beside):
        return []  # A number has several letters, as when a test has versions.
    return max(_pair_entries(below), _pair_entries(beside), key=len)


def _has_two_letters(pairs: Sequence[tuple[str, str]]) -> bool:
    return any(re.fullmatch(f"(?i){LETTER} {LETTER}", " ".join(pair)) for pair in pairs)


def _pair_entries(pairs: Sequence[tuple[str, str]]) -> list[ListedAnswer]:
    lines = read_lines("\n".join(" ".join(pair) for pair in pairs if all(pair)))
    return [entry for line in lines for entry in letter_entries(line)]
