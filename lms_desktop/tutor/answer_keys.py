"""Finds answer keys that list only results, such as "1. 15 km/h  2. 60 km/h".

Such a key repeats neither a task's numbers nor its words, so it is recognised by its form: a numbered list of
bare values that is no longer than an assignment. A key that does not name its assignment could belong to any
that is long enough. Hiding it needlessly costs little, because bare values explain nothing.

Answers in words, and tables, look like any short list or data. They count only under an assignment's title.
"""

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate, groupby
from typing import Final, NamedTuple

from lms_desktop.documents.text.layout import CELL_MARK
from lms_desktop.text.titles import find_title
from lms_desktop.tutor.ingest.chunking import Passage, normalize_whitespace

_MAX_ITEM_CHARS: Final = 80
_MAX_HEADING_CHARS: Final = 200
_LABEL: Final = re.compile(
    rf"(?P<number>\d(?<![\d.,]\d)\d?)(?:(?P<cell>{CELL_MARK})|(?P<part> ?\(?[a-z])?[.:)]\s)"
)
_VALUE: Final = re.compile(r"(?:[^\W\d]\w? ?[=≈] ?)?\W{0,2}\d[\d.,:/ ]*\S{0,12}|\W?[^\W\d]\W?")
"""A number with any variable and unit, as in "v = 60 km/h", or the letter of a choice."""


class AnswerKey(NamedTuple):
    """Part of a passage that may list an assignment's results: from sentence number `start` to its end."""

    row: int
    start: int
    assignment: int


class _Item(NamedTuple):
    """An item of a numbered list, with its offsets in the page."""

    number: int
    start: int
    end: int
    is_value: bool


def find_answer_keys(
    passages: Sequence[Passage], rows: Iterable[int], sizes: Mapping[int, int], titles: Mapping[int, str]
) -> Iterator[AnswerKey]:
    """Yield the answer keys in some `rows` of a course's `passages`.

    Args:
        rows: In ascending order.
        sizes: The number of each assignment's last task, by its ID.
        titles: The titles of assignments and materials, by ID.
    """

    def page_id(row: int) -> tuple[int, int, int]:
        return passages[row].document, passages[row].file, passages[row].page

    for (document, _file, _page), group in groupby(rows, page_id):
        page_rows = list(group)
        layouts = [passages[row].layout or passages[row].text for row in page_rows]
        page = "\n".join(layouts)
        offsets = [0, *accumulate(len(layout) + 1 for layout in layouts)]
        previous_end = 0
        for items in _list_numbered(page):
            heading = page[previous_end : items[0].start][-_MAX_HEADING_CHARS:]
            previous_end = items[-1].end
            named = _find_named((heading, titles.get(document, "")), sizes, titles)
            assignments = _match_assignments(items, heading, named, sizes)
            first = bisect_right(offsets, items[0].start) - 1
            last = bisect_right(offsets, items[-1].start) - 1
            before = normalize_whitespace(page[offsets[first] : items[0].start + 1])
            start = sum(end < len(before) for _start, end in passages[page_rows[first]].sentences)
            for row in page_rows[first : last + 1]:
                yield from (AnswerKey(row, start, assignment) for assignment in assignments)
                start = 0


def _list_numbered(page: str) -> Iterator[list[_Item]]:
    """Yield the lists of short items that have consecutive numbers."""
    runs: list[list[re.Match[str]]] = []
    for label in _LABEL.finditer(page):
        if runs and _continues(runs[-1][-1], label):
            runs[-1].append(label)
        else:
            runs.append([label])
    for labels in runs:
        if len(labels) == 1:
            continue
        items = []
        ends = [*(label.start() for label in labels[1:]), labels[-1].end() + _MAX_ITEM_CHARS]
        for label, end in zip(labels, ends, strict=True):
            line = page[label.end() : end].partition("\n")[0]
            is_value = not label["cell"] and _VALUE.fullmatch(line.strip().rstrip(".,;")) is not None
            items.append(_Item(int(label["number"]), label.start(), label.end() + len(line), is_value))
        yield items


def _continues(previous: re.Match[str], label: re.Match[str]) -> bool:
    step = int(label["number"]) - int(previous["number"])
    is_next = step == 1 or (step == 0 and label["part"] is not None)
    return is_next and label.start() - previous.end() <= _MAX_ITEM_CHARS


def _find_named(texts: Iterable[str], assignments: Iterable[int], titles: Mapping[int, str]) -> list[int]:
    """Return the assignments with the title that the first of `texts` to have one mentions."""
    own = {assignment: titles.get(assignment, "") for assignment in assignments}
    for text in texts:
        if found := find_title(text, own.values()):
            return [assignment for assignment, title in own.items() if title == found[0]]
    return []


def _match_assignments(
    items: Sequence[_Item], heading: str, named: Sequence[int], sizes: Mapping[int, int]
) -> list[int]:
    last = items[-1].number
    if 2 * sum(item.is_value for item in items) > len(items):
        return [assignment for assignment in named or sizes if last <= sizes[assignment]]
    if items[0].number != 1 or len(heading) == _MAX_HEADING_CHARS:  # a list within a lesson
        return []
    return [assignment for assignment in named if last == sizes[assignment]]
