"""The numbers on a term report, from the gradebook's released grades and from the register."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, time, timedelta

from msgspec import structs

from lms_desktop.assessment.term_totals import IssuedTotal
from lms_desktop.client.attendance.register import load_attendance
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.courses.years import load_course_years, terms_of
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine, GradeItem, calculate_cell, total_line
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.terms import period_results
from lms_desktop.client.report_cards.unresolved import (
    UnresolvedWork,
    list_unresolved,
    load_disputed,
    summarize_unresolved,
)
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.audit.held_changes import is_grading_or_attendance, list_held_changes
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.deadlines import from_local, to_local
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.records import list_records, record_label
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.term_reports import (
    AttendanceCounts,
    ReportedTotal,
    TermFigures,
    TermReport,
    YearBasis,
    YearMethod,
    YearTerm,
)

MAX_NAMED_CHANGES = 6


@dataclass(frozen=True, slots=True)
class CourseFigures:
    """A course's figures for a term.

    Attributes:
        students: The figures of each current or former student whose grades can all be decrypted.
        notes: What the figures leave out for the whole class.
        year_book: The gradebook of the year so far, in which `term` has its calculated totals.
        unresolved: The work that staff should settle first. Only `load_figures` fills it in.
    """

    course: CourseRow
    students: Mapping[int, TermFigures]
    notes: tuple[str, ...]
    term: SchoolTerm
    year_book: Gradebook
    unresolved: tuple[UnresolvedWork, ...] = ()

    @property
    def warnings(self) -> tuple[str, ...]:
        """A summary of `unresolved`, followed by `notes`."""
        return *summarize_unresolved(self.unresolved), *self.notes

    def with_override(
        self, student: int, figures: TermFigures, typed_total: ReportedTotal | None
    ) -> TermFigures:
        """Return `figures` with the year's total that follows from a typed term grade.

        A year that is calculated from the work would still include the replaced total, so it is left blank.
        """
        if typed_total is None:
            return figures
        book = self.year_book
        line = next(line for line in book.lines if line.student == student)
        percent = line.override
        if book.is_weighted_by_term and typed_total.percent is not None:
            issued = IssuedTotal(self.term.id, typed_total.percent)
            percent = total_line(book, line._replace(issued_totals=(*line.issued_totals, issued))).percent
        return structs.replace(figures, year=ReportedTotal(percent, book.scheme.scale_label(percent)))

    def year_basis(self, student: int, typed_total: ReportedTotal | None) -> YearBasis:
        """Return how the year's total of `with_override` depends on the earlier terms."""
        book = self.year_book
        line = next((line for line in book.lines if line.student == student), None)
        if line is None or self.term not in book.terms:
            return YearBasis()
        method = YearMethod.TERMS if book.is_weighted_by_term else YearMethod.WORK
        if line.override is not None or (typed_total is not None and typed_total.percent is None):
            method = YearMethod.FIXED
        earlier = []
        for term, total in zip(book.terms, line.terms, strict=True):
            if term.last < self.term.first:
                percent = total.percent if book.is_weighted_by_term else total.total.percent
                earlier.append(YearTerm(term.id, book.scheme.term_weight(term.id) or 0, percent))
        weight = book.scheme.term_weight(self.term.id) or 0
        return YearBasis(method, weight, tuple(earlier), book.scheme.scale)

    def last_release(self, student: int) -> int:
        """Return when one of the term's grades was last released to a student (Unix ms), or 0."""
        book = self.year_book
        numbers = book.term_members.get(self.term.id, ())
        cells = (line.cells[number] for line in book.lines if line.student == student for number in numbers)
        return max((cell.released_at or 0 for cell in cells), default=0)


def term_end(term: SchoolTerm, zone: str) -> int:
    """Return the first moment after a term, in Unix ms."""
    return from_local(datetime.combine(term.last_day + timedelta(days=1), time()), zone)


async def load_report_terms(session: Session, course_id: int) -> list[SchoolTerm]:
    """Return the terms for which a course issues grades, or a class signs cards, in date order.

    These are the terms of its school years, or all terms if it has no year. A course can get its year
    later, so any other term for which it already has grades or cards is included too.
    """
    terms = await load_terms(session)
    years = await load_course_years(session, await get_course(session, course_id))
    if not years:
        return terms
    term_ids = {term.id for year in years for term in terms_of(year, terms)}
    for record_type in (TermReport.TYPE, ReportCard.TYPE):
        term_ids.update(row.slot for row in await session.query(list_records, record_type, 0, course_id))
    return [term for term in terms if term.id in term_ids]


def term_to_report(terms: Sequence[SchoolTerm], now: int, zone: str) -> SchoolTerm:
    """Return the term that reports are most likely wanted for at `now` (Unix ms).

    This is the current school year's latest term that is at least half over, or else its first term.
    """
    today = to_local(now, zone).date().toordinal()
    year = next((term for term in reversed(terms) if term.first <= today), terms[0]).year
    current = [term for term in terms if term.year == year]
    return next((term for term in reversed(current) if term.first + term.last <= 2 * today), current[0])


def year_so_far(book: Gradebook, term: SchoolTerm, now: int) -> Gradebook:
    """Return a fully loaded gradebook in which nothing after `term` counts.

    Otherwise each grade of the next term would make this term's reports out of date. The final override
    counts only in a year's last term. A course that continues over several years totals each separately.
    """
    own = [other for other in book.terms if other.year == term.year]
    if not (own and book.course.years):
        own = list(book.terms)
    later = [other for other in own if other.first > term.last]
    outside = [other for other in book.terms if other not in own]
    hidden = {number for other in (*later, *outside) for number in book.term_members[other.id]}
    hidden |= {number for number, item in enumerate(book.items) if _term_before_break(book, item) in outside}
    if later:
        hidden.add(len(book.columns) - 1)
        hidden |= {number for number, item in enumerate(book.items) if _is_in_later_break(book, item, term)}
    if not (hidden or outside):
        return book
    columns = tuple(
        replace(item, archived=True) if number in hidden else item for number, item in enumerate(book.columns)
    )
    book = _without_issued(replace(book, columns=columns), (*later, *outside))

    def calculate(line: GradebookLine) -> GradebookLine:
        cells = list(line.cells)
        for number in hidden:
            cells[number] = calculate_cell(book, columns[number], line, cells[number], now)
        return total_line(book, line._replace(cells=tuple(cells)))

    return replace(book, lines=tuple(map(calculate, book.lines)))


def _term_before_break(book: Gradebook, item: GradeItem) -> SchoolTerm | None:
    """For dated work that is in no term, return the term that started last before it, or else the first."""
    day = item.due_day
    if day is None or not book.terms or item.find_term(book.terms):
        return None
    return next((term for term in reversed(book.terms) if term.first_day <= day), book.terms[0])


def _is_in_later_break(book: Gradebook, item: GradeItem, term: SchoolTerm) -> bool:
    day = item.due_day
    return day is not None and day > term.last_day and item.find_term(book.terms) is None


async def load_attendance_counts(
    session: Session, *, course: int, term: SchoolTerm, as_of: int | None = None
) -> tuple[dict[int, AttendanceCounts], str]:
    """Return a term's attendance by student, and a warning if it leaves out marks that are disputed."""
    summaries = await load_attendance(
        session, course=course, first=term.first_day, last=term.last_day, as_of=as_of
    )
    n = sum(summary.unresolved for summary in summaries.values())
    warning = ngettext(
        "{n} attendance mark is left out because teachers disagree on it.",
        "{n} attendance marks are left out because teachers disagree on them.",
        n,
    )
    return {student: own.counts for student, own in summaries.items()}, warning.format(n=n) if n else ""


async def load_figures(
    session: Session, *, course: int, term: SchoolTerm, cached: bool = False
) -> CourseFigures:
    """Calculate what issuing a course's term grades now would report. `cached` is only for display."""
    book = await load_gradebook(session, course=course, former=True, cached=cached)
    disputed = await load_disputed(session, course)
    unresolved = await asyncio.to_thread(list_unresolved, book, term, await session.now_ms(), disputed)
    return replace(await calculate_figures(session, book, term), unresolved=unresolved)


async def calculate_figures(session: Session, book: Gradebook, term: SchoolTerm) -> CourseFigures:
    """Calculate each student's totals, missing work and attendance for a term's report.

    `book` must be fully loaded, cover the whole year and leave drafts out of its totals.
    """
    attendance, disputes = await load_attendance_counts(session, course=book.course.course, term=term)
    book = await asyncio.to_thread(_without_issued, book, [term])
    year_book = await asyncio.to_thread(year_so_far, book, term, await session.now_ms())
    year = period_results(year_book)
    students = {
        student: TermFigures(
            ReportedTotal(result.percent, result.letter),
            ReportedTotal(year[student].percent, year[student].letter),
            result.missing,
            attendance.get(student, AttendanceCounts()),
        )
        for student, result in period_results(book, term.id).items()
        if not (result.unreadable or year[student].unreadable)
    }
    held = await _describe_held_changes(session, book.course.course)
    notes = (held, _describe_items_without_term(book), disputes)
    return CourseFigures(book.course, students, tuple(filter(None, notes)), term, year_book)


def _without_issued(book: Gradebook, terms: Sequence[SchoolTerm]) -> Gradebook:
    """Return a gradebook in which these terms have their calculated totals, whatever was issued."""
    term_ids = {term.id for term in terms}
    lines = []
    for line in book.lines:
        kept = tuple(issued for issued in line.issued_totals if issued.term not in term_ids)
        lines.append(
            line if kept == line.issued_totals else total_line(book, line._replace(issued_totals=kept))
        )
    return replace(book, lines=tuple(lines))


async def _describe_held_changes(session: Session, course_id: int) -> str:
    names = [
        " · ".join(filter(None, (row.student_name, row.title or record_label(row.record_type))))
        for row in await session.query(list_held_changes, session.person.number, course_id)
        if is_grading_or_attendance(row.kind, row.record_type)
    ]
    text = _("Held changes are left out: {names}. Choose Review in the status bar to decide on them.")
    names = list(dict.fromkeys(names))
    shown = [*names[: MAX_NAMED_CHANGES - 1], summarize_names(names[MAX_NAMED_CHANGES - 1 :])]
    return text.format(names="; ".join(filter(None, shown))) if names else ""


def _describe_items_without_term(book: Gradebook) -> str:
    titles = [item.title for item in book.items_without_term]
    return _("These items are in no term: {titles}.").format(titles=summarize_names(titles)) if titles else ""
