"""Sorts scanned pages into the copies that were printed, by their corner codes.

As in Plom, every scan ends up in exactly one place, so that a review can account for all of them.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from lms_desktop.assessment.paper.layout import PageCode, PrintLayout


class CopyId(NamedTuple):
    """Identifies a printed copy."""

    run: str
    copy: int


@dataclass(frozen=True, slots=True)
class SortedCopy:
    """The scans of one copy. Scans are indexes into the list that was sorted.

    Attributes:
        scans: For each printed page in order, its scans, oldest first. The last one replaces the others.
    """

    scans: tuple[tuple[int, ...], ...]

    @property
    def is_scanned(self) -> bool:
        """Whether any of its pages was found. A spare's or an absent student's usually is not."""
        return any(self.scans)

    @property
    def current(self) -> dict[int, int]:
        """The newest scan of each page that has one, by page number."""
        return {page: scans[-1] for page, scans in enumerate(self.scans, 1) if scans}

    @property
    def missing(self) -> list[int]:
        """The numbers of the pages that have no scan."""
        return [page for page, scans in enumerate(self.scans, 1) if not scans]

    @property
    def repeated(self) -> dict[int, tuple[int, ...]]:
        """The scans of each page that has several, by page number."""
        return {page: scans for page, scans in enumerate(self.scans, 1) if len(scans) > 1}


@dataclass(frozen=True, slots=True)
class SortedScans:
    """The result of `sort_scans`.

    Attributes:
        copies: Every printed copy, in printed order, even without scans.
        unknown: The scans that have no code, or one that none of the runs printed.
    """

    copies: Mapping[CopyId, SortedCopy]
    unknown: tuple[int, ...]


def sort_scans(codes: Sequence[PageCode | None], layouts: Sequence[PrintLayout]) -> SortedScans:
    """Sort scans, given the code of each in the order that they were imported."""
    scans: dict[CopyId, list[list[int]]] = {
        CopyId(layout.run, number): [[] for _page in copy.pages]
        for layout in layouts
        for number, copy in enumerate(layout.copies, 1)
    }
    unknown = []
    for index, code in enumerate(codes):
        pages = scans.get(CopyId(code.run, code.copy), []) if code else []
        if code and code.page <= len(pages):
            pages[code.page - 1].append(index)
        else:
            unknown.append(index)
    copies = {copy: SortedCopy(tuple(map(tuple, pages))) for copy, pages in scans.items()}
    return SortedScans(copies, tuple(unknown))
