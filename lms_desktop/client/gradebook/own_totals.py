"""The list of a student's course totals, which the app and the web page both show."""

from dataclasses import dataclass

from lms_desktop.client.gradebook.explanation import format_total, summarize_term_totals
from lms_desktop.client.gradebook.own_gradebooks import load_own_gradebooks
from lms_desktop.client.gradebook.results import ItemResult, list_results
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.own_work import OwnWork, load_own_work
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.years import ALL_COURSES, CourseScope


@dataclass(frozen=True, slots=True)
class OwnTotal:
    """A student's total in one course, formatted for display.

    Attributes:
        total: The total of the whole course. Beside the totals of terms, it is labelled as the whole year's.
        terms: The total of each term on one line, or "" if the course has no terms.
        results: See `list_results`.
    """

    course: CourseRow
    title: str
    total: str
    terms: str
    results: tuple[ItemResult, ...]


async def load_own_totals(session: Session, scope: CourseScope = ALL_COURSES) -> list[OwnTotal]:
    """Return the signed-in student's totals in `scope`. See `calculate_own_totals`."""
    return await calculate_own_totals(session, await load_own_work(session, scope))


async def calculate_own_totals(session: Session, work: OwnWork) -> list[OwnTotal]:
    """Return the totals of a student's work: current courses first, then those archived or left.

    A course is omitted if it has nothing to grade, or if the student left it without a grade. Raises like
    `load_gradebook`.
    """
    books = await load_own_gradebooks(session, work)
    totals = []
    for book in sorted(books, key=lambda book: book.course.archived or not book.course.is_student):
        for line in book.lines:
            expects_grades = bool(book.items) and not line.former
            if line.percent is None and not line.unreadable and not expects_grades:
                continue
            terms = summarize_term_totals(book, line)
            total = format_total(book.scheme, line.percent)
            if terms:
                total = _("{term}: {total}").format(term=_("Whole year"), total=total)
            totals.append(OwnTotal(book.course, book.title, total, terms, tuple(list_results(book, line))))
    return totals
