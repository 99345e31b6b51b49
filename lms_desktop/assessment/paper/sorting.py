"""Sorts scanned pages into the copies that were printed, by their corner codes.

As in Plom, every scan ends up in exactly one place, so that a review can account for all of them.
"""

import math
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
    """The scans of one printed copy, as indexes into the list that was passed to `sort_scans`.

    Attributes:
        scans: For each printed page in order, its scans, oldest first. The last one replaces the others.
    """

    scans: tuple[tuple[int, ...], ...]

    @property
    def page_count(self) -> int:
        """The number of this copy's pages that have at least one scan."""
        return sum(map(bool, self.scans))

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
        copies: The printed copies that have a scan, in the order of their first scans.
        unknown: The scans that have no code, or one that none of the runs printed.
    """

    copies: Mapping[CopyId, SortedCopy]
    unknown: tuple[int, ...]


def sort_scans(codes: Sequence[PageCode | None], layouts: Sequence[PrintLayout]) -> SortedScans:
    """Group scans by printed copy and page. `codes` has each scan's corner code, in import order."""
    runs = {layout.run: layout for layout in layouts}
    scans: dict[CopyId, list[list[int]]] = {}
    unknown = []
    for index, code in enumerate(codes):
        if code is None or code.run not in runs or runs[code.run].page(code) is None:
            unknown.append(index)
            continue
        printed = runs[code.run].copies[code.copy - 1]
        pages = scans.setdefault(CopyId(code.run, code.copy), [[] for _page in printed.pages])
        pages[code.page - 1].append(index)
    copies = {copy: SortedCopy(tuple(map(tuple, pages))) for copy, pages in scans.items()}
    return SortedScans(copies, tuple(unknown))


def split_photocopies(images: Sequence[Sequence[int]], page_count: int) -> list[list[int]]:
    """Propose which scans of photocopies of one printed copy are the same student's.

    Photocopies have identical codes, so the only evidence is the scanned order. A stack ends where a page
    number repeats or goes back. A missing page therefore leaves one short stack, and shifts no other. Some
    scanners deliver the last page first, so the pile is read backwards if that gives fewer stacks.

    Args:
        images: The printed page numbers on each scanned image, in scanned order.
        page_count: The number of pages in the printed copy.

    Returns:
        The stacks in scanned order, as ascending indexes into the concatenation of `images`.
    """
    booklet_pages = 4 * math.ceil(page_count / 4)
    scans: list[_Photocopy] = []
    for numbers in images:
        # The sides of a booklet of eight pages show pages 8 and 1, 2 and 7, 6 and 3, and 4 and 5.
        is_booklet_side = len(numbers) == 2 and sum(numbers) == booklet_pages + 1
        for number in numbers:
            scans.append(_Photocopy(len(scans), number, min(numbers) if is_booklet_side else number))
    stacks = min(_ascending_runs(scans), _ascending_runs(scans[::-1]), key=len)
    return sorted(sorted(scan.position for scan in stack) for stack in stacks)


class _Photocopy(NamedTuple):
    position: int
    page: int
    side: int  # which side of the student's sheets the page is on


def _ascending_runs(scans: Sequence[_Photocopy]) -> list[list[_Photocopy]]:
    runs: list[list[_Photocopy]] = []
    for scan in scans:
        if runs and scan.side >= runs[-1][-1].side and all(scan.page != other.page for other in runs[-1]):
            runs[-1].append(scan)
        else:
            runs.append([scan])
    return runs
