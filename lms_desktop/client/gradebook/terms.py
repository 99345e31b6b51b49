"""Which terms apply to a course, and its gradebook and results in one term."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import date
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine, GradeItem, grade_label
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.gradebook.terms import SchoolTerm


class PeriodResult(NamedTuple):
    """A student's result in a term or in the year.

    Attributes:
        percent: In hundredths, after any override. None if nothing counts yet, or it cannot be calculated.
        letter: The grade on the course's scale, or "".
        missing: The number of items that the student sees as missing.
        unreadable: A grade that would count cannot be decrypted.
    """

    percent: int | None = None
    letter: str = ""
    missing: int = 0
    unreadable: bool = False


def _years_with_work(
    terms: Sequence[SchoolTerm], items: Sequence[GradeItem], scheme: GradingScheme
) -> set[str]:
    """Return the names of the school years in which a course has an item or a term's weight."""
    years = {term.year for item in items if item.is_visible and (term := item.find_term(terms))}
    if scheme.weighted_by_term and not scheme.has_equal_terms:
        years |= {term.year for term in terms if scheme.term_weight(term.id)}
    return years


def select_course_terms(
    terms: Sequence[SchoolTerm],
    items: Sequence[GradeItem],
    scheme: GradingScheme,
    *,
    today: date | None,
) -> tuple[SchoolTerm, ...]:
    """Return the terms of a course that belongs to no school year: those of its `_years_with_work`.

    If there is no such year, the result is the first school year that has not ended by today or by the
    course's last due date, whichever is later.

    Args:
        terms: The school's, in date order.
        today: None for an archived course, which gets no year by default.
    """
    if not terms:
        return ()
    visible = [item for item in items if item.is_visible]
    years = _years_with_work(terms, items, scheme)
    if not years and today is not None:
        latest = max([today, *filter(None, (item.due_day for item in visible))])
        remaining = [term for term in terms if term.last_day >= latest]
        years = {term.year for term in remaining[:1]}
    return tuple(term for term in terms if term.year in years)


def current_term(terms: Sequence[SchoolTerm], today: date) -> SchoolTerm | None:
    """Return the latest of `terms` (in date order) that has begun, or None outside their school year."""
    if not terms or today > terms[-1].last_day:
        return None
    return next((term for term in reversed(terms) if term.first_day <= today), None)


def term_name(terms: Sequence[SchoolTerm], term: SchoolTerm) -> str:
    """Return a term's name, with its school year if `terms` span several."""
    return term.name if all(other.year == term.year for other in terms) else term.full_name


def describe_period(book: Gradebook) -> str:
    """Name the period that a gradebook's totals cover, or return "" if the course has no terms."""
    if book.period is not None:
        return book.period.full_name
    years = dict.fromkeys(term.year for term in book.terms)
    return _("Whole year ({years})").format(years=", ".join(years)) if years else ""


def describe_undecided(book: Gradebook) -> str:
    """Say what staff have yet to decide about a course's terms, or return ""."""
    sentences = []
    if items := book.items_without_term:
        text = ngettext(
            "{n} item is not in any term: {names}.", "{n} items are not in any term: {names}.", len(items)
        )
        sentences.append(text.format(n=len(items), names=summarize_names([item.title for item in items])))
    if book.is_weighted_by_term:
        if not book.terms:
            sentences.append(
                _("The year's total is weighted by term, but the school has no terms for this course.")
            )
        elif names := [
            term_name(book.terms, term) for term in book.terms if book.scheme.term_weight(term.id) is None
        ]:
            text = _("These terms have no weight, so they do not count in the year's total: {names}.")
            sentences.append(text.format(names=summarize_names(names)))
    return " ".join(sentences)


def narrow_to_term(book: Gradebook, term: int | None) -> Gradebook:
    """Return a fully loaded gradebook with only the columns and totals of one term, given by its ID.

    With None, or a term that does not apply to the course, the whole year is returned.
    """
    period = next((own for own in book.terms if own.id == term), None)
    if period is None:
        return book
    numbers = book.term_members[period.id]

    def narrow(line: GradebookLine) -> GradebookLine:
        own = line.terms[book.terms.index(period)]
        cells = tuple(line.cells[number] for number in numbers)
        return line._replace(
            cells=cells,
            total=own.total,
            override=None,
            unreadable=own.unreadable,
            terms=(),
            issued=own.issued,
        )

    columns = tuple(book.columns[number] for number in numbers)
    return replace(book, columns=columns, lines=tuple(map(narrow, book.lines)), terms=(), period=period)


def period_results(book: Gradebook, term: int | None = None) -> dict[int, PeriodResult]:
    """Return each student's result in a fully loaded gradebook, for the term with this ID or for the year.

    The results are empty in a term that does not apply to the course. `Gradebook.items_without_term` lists
    the work that every term leaves out.
    """
    if term is not None and term not in book.term_members:
        return {line.student: PeriodResult() for line in book.lines}
    book = narrow_to_term(book, term)
    return {
        line.student: PeriodResult(
            line.percent, grade_label(book.scheme, line), _count_missing(book, line), line.unreadable
        )
        for line in book.lines
    }


def _count_missing(book: Gradebook, line: GradebookLine) -> int:
    return sum(
        item.is_visible and cell.status.without_drafts().is_missing
        for item, cell in zip(book.items, line.cells, strict=False)
    )
