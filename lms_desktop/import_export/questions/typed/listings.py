"""Keeps the lines of a program that is not set off as code from being read as a test's own labels.

In a program, `answer = a` is no key, `# Add them` no heading and `*****` no rule. No programming language is
recognised. The evidence is the place: these lines are between what a question asks and its first option.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from lms_desktop.import_export.questions.typed.labels import LabelledLine, LineKind

_FIELDS: Final = (LineKind.ANSWER, LineKind.EXPLANATION, LineKind.LIST_HEADING)
_MAX_LINES: Final = 150


def unlabel_listings(rows: Sequence[LabelledLine], option_lists: Iterable[list[int]]) -> list[LabelledLine]:
    """Return the rows, with those of programs as plain text. Each option list is the indexes of its rows."""
    result = list(rows)
    for options in option_lists:
        is_answered = any(row.kind is LineKind.ANSWER for row in rows[options[-1] + 1 : options[-1] + 2])
        listing = _find_listing(rows, options[0])
        if len(listing) < 2 or (rows[listing[-1]].kind in _FIELDS and not is_answered):
            continue  # The lettered lines may be the parts of a written answer.
        for index in listing:
            result[index] = LabelledLine(rows[index].line)
    return result


def _find_listing(rows: Sequence[LabelledLine], first_option: int) -> range:
    """Return the indexes of the rows between the first line of a question and its options."""
    head = first_option
    for index in reversed(range(max(0, first_option - _MAX_LINES), first_option)):
        row = rows[index]
        if row.kind is LineKind.NUMBER:
            return range(index + 1, first_option)
        if not _may_be_code(row):
            break
        if row.kind is LineKind.TEXT and row.line.text.endswith("?"):
            head = index
    return range(head + 1, first_option)


def _may_be_code(row: LabelledLine) -> bool:
    if row.kind in _FIELDS:
        is_assignment = "=" in row.line.text[: row.end + 1]
        return is_assignment or row.line.text.lstrip()[0].islower()
    if row.kind is LineKind.HEADING:
        return row.line.heading_level == 1 or row.line.text.lstrip()[0].islower()
    return row.kind in (LineKind.TEXT, LineKind.RULE)
