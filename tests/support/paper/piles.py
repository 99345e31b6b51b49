"""Prints and scans tests on paper through the client API, without drawing or reading any page."""

import hashlib
from collections.abc import Sequence

from lms_desktop.assessment.paper.layout import (
    Box,
    BubbleGroup,
    PageCode,
    PrintedCopy,
    PrintedPage,
    PrintLayout,
)
from lms_desktop.assessment.paper.readings import BubbleReading, PageReading
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.paper.pile import Pile, load_pile
from lms_desktop.client.paper.print_runs import save_print_run
from lms_desktop.client.paper.staging import PageSource, PageStager
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.deadlines import DAY
from tests.support.paper.scripts import NO_CODE, page_jpeg

RUN = "TESTRUN001"
_BOX = Box(0, 0, 425, 425)
_BUBBLES = BubbleGroup(1, 0, 0, True, (0, 1), ((1000, 1000), (1200, 1000)), 60, _BOX)
PRINTED_PAGE = PrintedPage(5950, 8420, (_BOX, _BOX, _BOX, _BOX), (_BUBBLES,))


async def print_copies(
    staff: Session, *, course: int, assignment: int, students: Sequence[int], run: str = RUN
) -> PrintLayout:
    """Save a print run of a two-page quiz, in which copy ``n`` has the seed ``bytes([n])``."""
    copies = tuple(PrintedCopy(2 * (PRINTED_PAGE,), bytes([copy])) for copy in range(1, len(students) + 1))
    layout = PrintLayout(run, copies)
    await save_print_run(
        staff, layout, course=course, assignment=assignment, students=students, questions=b"questions"
    )
    return layout


def read_as(copy: int, page: int, run: str = RUN) -> PageReading:
    """Return the reading of a page of `print_copies` on which the first bubble is marked."""
    marks = (BubbleReading((0,), needs_review=False),)
    return PageReading(PageCode(run, copy, page), is_straightened=True, bubbles=marks)


async def add_scans(
    staff: Session, *, course: int, assignment: int, readings: Sequence[PageReading | None], file: str
) -> tuple[Pile, list[int]]:
    """Import a file whose pages read like this, or have no code. Return the pile and their IDs."""
    stager = await PageStager.start(staff, course=course, assignment=assignment)
    digests = [hashlib.sha256(f"{file}/{index}".encode()).digest() for index in range(len(readings))]
    sources = [PageSource(digest, digests[0], file, index, index) for index, digest in enumerate(digests)]
    for source, reading in zip(sources, readings, strict=True):
        if not stager.has(source):
            image = page_jpeg(source.page)
            await stager.add(source, reading or NO_CODE, image, image)
    await stager.finish()
    pile = await load_pile(staff, course=course, assignment=assignment)
    return pile, [source.page for source in sources]


async def add_paper_test(staff: Session, course: int, title: str = "Class test") -> int:
    """Publish an assignment on paper, and return its ID."""
    due = await staff.now_ms() + DAY
    content = Assignment(title, "", None, due, staff.zone, 2000, submission_type=SubmissionType.PAPER)
    return (await add_assignment(staff, course=course, content=content, paths=())).record_id
