"""The list of a student's course totals, which the app and the web page both show."""

import asyncio
from dataclasses import dataclass

from lms_desktop.client.gradebook.explanation import format_total, summarize_term_totals
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow, list_courses
from lms_desktop.school.years import ALL_COURSES, CourseScope


@dataclass(frozen=True, slots=True)
class OwnTotal:
    """A student's total in one course, formatted for display.

    Attributes:
        total: The total of the whole course. Beside the totals of terms, it is labelled as the whole year's.
        terms: The total of each term on one line, or "" if the course has no terms.
    """

    course: CourseRow
    title: str
    total: str
    terms: str


async def load_own_totals(session: Session, scope: CourseScope = ALL_COURSES) -> list[OwnTotal]:
    """Return the signed-in student's totals in `scope`: current courses first, then those archived or left.

    A course is omitted if it has nothing to grade, or if the student left it without a grade. Raises like
    `load_gradebook`.
    """
    courses = await session.query(list_courses, session.person.number, former=True, scope=scope)
    courses = sorted(courses, key=lambda row: row.archived or not row.is_student)
    books = await asyncio.gather(
        *(load_gradebook(session, course=row.course, former=True) for row in courses)
    )
    totals = []
    for course, book in zip(courses, books, strict=True):
        for line in book.lines:
            expects_grades = bool(book.items) and not line.former
            if line.percent is None and not line.unreadable and not expects_grades:
                continue
            terms = summarize_term_totals(book, line)
            total = format_total(book.scheme, line.percent)
            if terms:
                total = _("{term}: {total}").format(term=_("Whole year"), total=total)
            totals.append(OwnTotal(course, book.title, total, terms))
    return totals
