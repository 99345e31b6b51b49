"""The students' PDFs for "Sorting by Hand", which the tour submits and grades.

Each student sorts a deal of their own. Mia's only mistake is that her insertion sort stops too early in its
last round, which a visitor can see without knowing the subject.
"""

import random
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from lms_desktop.demo.content.homework import StudentWork
from lms_desktop.demo.content.work_pdf import (
    HEADING_FONT,
    TABLE_FONT,
    TEXT_FONT,
    TITLE_FONT,
    WorkLine,
    render_work,
)

TITLE: Final = "Sorting by Hand"
_CARDS: Final = range(1, 14)
_STUDENTS_WITH_SLIP: Final = ("mia", "anders", "lucas", "thea")
_PARTS_B_AND_C: Final = (
    (HEADING_FONT, "Part B"),
    (TEXT_FONT, "1. From 13 down to 1. Each card passes all the earlier ones: 78 comparisons."),
    (TEXT_FONT, "2. From 1 up to 13. Each card stays where it is: 12 comparisons."),
    (TEXT_FONT, "3. From 1 up to 13 is the worst, with 78, because the pivot is always the largest card."),
    (TEXT_FONT, "1 2 5 4 6 3 10 8 9 12 11 13 7 needs only 28. I made every pivot a middle card."),
    (HEADING_FONT, "Part C"),
    (TEXT_FONT, "Take the 5 of hearts and then the 5 of clubs, which is the pivot. No card is smaller, so"),
    (TEXT_FONT, "the last swap puts the pivot first. That swap is to blame: the fives have changed places."),
)


class _Round(NamedTuple):
    cards: Sequence[int]
    comparisons: int


def write_sorting(username: str) -> StudentWork:
    """Return a student's PDF. It has no grade, because the demo's user gives that."""
    deal = random.Random(username).sample(_CARDS, len(_CARDS))
    has_slip = username in _STUDENTS_WITH_SLIP
    lines = [
        (TITLE_FONT, TITLE),
        (TEXT_FONT, f"My deal: {', '.join(map(str, deal))}."),
        *_tabulate("Part A: insertion sort", list(_insertion_sort(deal.copy(), has_slip=has_slip))),
        *_tabulate("Part A: merge sort", list(_merge_sort(deal.copy(), 0, len(deal)))),
        *_tabulate("Part A: quicksort", list(_quicksort(deal.copy(), 0, len(deal)))),
        *_PARTS_B_AND_C,
    ]
    return StudentWork(f"sorting-{username}.pdf", render_work(lines), "")


def _tabulate(heading: str, rounds: Sequence[_Round]) -> Iterator[WorkLine]:
    yield HEADING_FONT, heading
    yield TABLE_FONT, f"round {'cards':^52}   comparisons"
    for number, (cards, comparisons) in enumerate(rounds, start=1):
        row = "".join(f"{card:>4}" for card in cards)
        yield TABLE_FONT, f"{number:>4}: {row}{comparisons:>14}"
    result = ", ".join(map(str, rounds[-1].cards))
    yield TEXT_FONT, f"Result: {result}, after {sum(each.comparisons for each in rounds)} comparisons."


def _insertion_sort(cards: list[int], *, has_slip: bool) -> Iterator[_Round]:
    for index in range(1, len(cards)):
        card = cards.pop(index)
        place = sum(other < card for other in cards[:index])
        if has_slip and index == len(cards):
            place = min(place + 1, index)
        cards.insert(place, card)
        yield _Round(tuple(cards), min(index - place + 1, index))


def _merge_sort(cards: list[int], start: int, end: int) -> Iterator[_Round]:
    if end - start <= 1:
        return
    middle = (start + end) // 2
    yield from _merge_sort(cards, start, middle)
    yield from _merge_sort(cards, middle, end)
    last_compared = min(cards[middle - 1], cards[end - 1])  # One half is empty after this card.
    cards[start:end] = sorted(cards[start:end])
    yield _Round(tuple(cards), cards.index(last_compared) - start + 1)


def _quicksort(cards: list[int], start: int, end: int) -> Iterator[_Round]:
    if end - start <= 1:
        return
    pivot = cards[end - 1]
    border = start
    for index in range(start, end):
        if cards[index] <= pivot:
            cards[index], cards[border] = cards[border], cards[index]
            border += 1
    yield _Round(tuple(cards), end - start - 1)
    yield from _quicksort(cards, start, border - 1)
    yield from _quicksort(cards, border, end)
