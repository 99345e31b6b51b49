"""A student's total and missing work in each course that the user teaches."""

from dataclasses import dataclass

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine, GradeItem
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.session import Session


@dataclass(frozen=True, slots=True)
class Standing:
    """How one student is doing in one course."""

    book: Gradebook
    line: GradebookLine
    missing: tuple[GradeItem, ...]


async def load_standings(session: Session, student: int) -> list[Standing]:
    """Return the student's standing in each course in which the user teaches them."""
    standings = []
    for course in await list_courses(session):
        if not course.teaches:
            continue
        book = await load_gradebook(session, course=course.course, student=student)
        for line in book.lines:
            cells = zip(book.items, line.cells, strict=False)
            missing = tuple(item for item, cell in cells if cell.missing and cell.record is None)
            standings.append(Standing(book, line, missing))
    return standings
