"""What `lms-desktop paper read` writes as JSON. Everything is numbered from 1, as it is printed."""

from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

import msgspec

from lms_desktop.assessment.paper.layout import PrintedPage, PrintLayout
from lms_desktop.assessment.paper.readings import PageProblem, PageReading
from lms_desktop.assessment.paper.sorting import CopyId, SortedCopy, sort_scans

PageStatus = Literal["ok", "repeated", "unknown", "blank", "several_pages", "other_test", "unreadable"]

_STATUSES: Final[dict[PageProblem, PageStatus]] = {
    PageProblem.NONE: "ok",
    PageProblem.NO_CODE: "unknown",
    PageProblem.BLANK: "blank",
    PageProblem.SEVERAL_PAGES: "several_pages",
    PageProblem.OTHER_TEST: "other_test",
    PageProblem.UNREADABLE: "unreadable",
}


class SourcePage(NamedTuple):
    """What was read from a page of the file `source`. `number` is None if the file could not be opened."""

    source: str
    number: int | None
    reading: PageReading


class ReportedPage(msgspec.Struct):
    """One scanned page. It is "repeated" if a later scan of the same page replaced it."""

    source: str
    source_page: int | None
    copy: int | None
    page: int | None
    status: PageStatus
    black_and_white: bool


class MissingPage(msgspec.Struct):
    """A printed page without a scan. Its questions are not among the answers."""

    copy: int
    page: int


class ReportedAnswer(msgspec.Struct):
    """One row or column of bubbles, or a question's handwritten answer.

    Attributes:
        part: Which of the question's fields the bubbles are for, or None for handwriting.
        marked: Positions in printed order. They are only a suggestion if `needs_review` is set.
    """

    copy: int
    question: int
    part: int | None
    marked: list[int]
    needs_review: bool


class ScanReport(msgspec.Struct):
    """Every scanned page in the order given, and the missing pages and answers in printed order."""

    pages: list[ReportedPage]
    missing: list[MissingPage]
    answers: list[ReportedAnswer]


def report_scans(scans: Sequence[SourcePage], layout: PrintLayout) -> ScanReport:
    """Build a report of each scan's status, the printed pages that have no scan, and the answers read."""
    report = ScanReport([_report_page(scan) for scan in scans], [], [])
    copies = sort_scans([scan.reading.code for scan in scans], [layout]).copies
    for number, printed_copy in enumerate(layout.copies, 1):
        copy = copies.get(CopyId(layout.run, number)) or SortedCopy(((),) * len(printed_copy.pages))
        report.missing += [MissingPage(number, page) for page in copy.missing]
        written: set[int] = set()
        for printed, indexes in zip(printed_copy.pages, copy.scans, strict=True):
            for index in indexes[:-1]:
                report.pages[index].status = "repeated"
            if indexes:
                report.answers += _read_bubbles(number, printed, [scans[index].reading for index in indexes])
                written.update(area.question for area in printed.written)
        report.answers += [ReportedAnswer(number, question, None, [], True) for question in written]
    report.answers.sort(key=lambda answer: (answer.copy, answer.question))
    return report


def _report_page(scan: SourcePage) -> ReportedPage:
    code = scan.reading.code
    return ReportedPage(
        source=scan.source,
        source_page=scan.number,
        copy=code.copy if code else None,
        page=code.page if code else None,
        status=_STATUSES[scan.reading.problem],
        black_and_white=scan.reading.is_bilevel,
    )


def _read_bubbles(copy: int, page: PrintedPage, readings: Sequence[PageReading]) -> Iterator[ReportedAnswer]:
    """Yield a page's bubble answers from its last scan.

    An answer needs review if an earlier scan of the same page clearly shows different marks.
    """
    earlier_scans = [reading.clear_marks for reading in readings[:-1]]
    for group, last, *earlier in zip(page.bubbles, readings[-1].bubbles, *earlier_scans, strict=True):
        is_disputed = any(other not in (None, last.marked) for other in earlier)
        marked = [position + 1 for position in last.marked]
        yield ReportedAnswer(copy, group.question, group.field + 1, marked, last.needs_review or is_disputed)
