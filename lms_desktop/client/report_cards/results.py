"""A student's table of results for one school year. Cards, transcripts and CSV files all print it.

Every figure comes from issued marks. Each term keeps the coefficients with which it was issued, so its mean
is the same on every later card.

See docs/design/grades.md#report-cards.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.term_totals import weigh_percentages
from lms_desktop.client.report_cards.marks import weighted_mean
from lms_desktop.i18n import _
from lms_desktop.school.report_cards.cards import CardMark, CardSubject, CardText
from lms_desktop.school.report_cards.term_reports import (
    ReportedTotal,
    TermCorrection,
    TermReport,
    YearMethod,
)


@dataclass(frozen=True, slots=True)
class ResultColumn:
    """The results of a term or year. Its mappings are keyed by course ID, and leave out blank marks."""

    heading: str
    marks: Mapping[int, CardMark]
    coefficients: Mapping[int, int]
    mean: CardMark


@dataclass(frozen=True, slots=True)
class ResultTable:
    """A row for each subject, and a column for each term.

    Attributes:
        subjects: The titles by course ID, in the order of the rows.
        terms: The columns by term ID, oldest first.
        year: None if no subject has a result for the year.
    """

    subjects: Mapping[int, str]
    terms: Mapping[int, ResultColumn]
    year: ResultColumn | None

    @property
    def current(self) -> ResultColumn:
        """The column of the latest term."""
        return list(self.terms.values())[-1]

    @property
    def columns(self) -> list[ResultColumn]:
        """The latest term, the earlier ones that have marks, and the year, in the order of printing."""
        terms = [column for column in self.terms.values() if column.marks or column is self.current]
        return [*terms, self.year] if self.year else terms


def year_total(report: TermReport, earlier: Mapping[int, TermReport]) -> ReportedTotal:
    """Return a subject's total for the year up to `report`, given its current earlier reports by term ID.

    A year that is calculated from the work cannot follow a typed or corrected grade. It is then blank,
    because it would contradict the marks beside it.
    """
    basis = report.year_basis
    if basis.method is YearMethod.FIXED:
        return report.figures.year
    if basis.method is YearMethod.WORK:
        is_stale = any(_replaces(earlier.get(part.term_id), part.percent) for part in basis.earlier)
        return ReportedTotal() if is_stale else report.figures.year
    totals = [(report.total.percent, basis.weight)]
    for part in basis.earlier:
        issued = earlier.get(part.term_id)
        totals.append((issued.total.percent if issued else part.percent, part.weight))
    percent = weigh_percentages(totals)
    return ReportedTotal(percent, GradingScheme(scale=basis.scale).scale_label(percent))


def _replaces(report: TermReport | None, calculated: int | None) -> bool:
    if report is None or report.total.percent == calculated:
        return False
    return report.typed_total is not None or isinstance(report, TermCorrection)


def card_results(text: CardText) -> ResultTable:
    """Return the table that a card prints."""
    table = text.table
    rows = [subject.marks for subject in text.all_subjects]
    terms = {}
    for index, (term_id, name) in enumerate(zip(table.term_ids, table.terms, strict=True)):
        marks = {row.course: row.terms[index] for row in rows if not row.terms[index].is_blank}
        coefficients = {row.course: row.coefficients[index] for row in rows if row.course in marks}
        mean = weighted_mean(table.style, ((marks[key], coefficients[key]) for key in marks))
        terms[term_id] = ResultColumn(name, marks, coefficients, mean)
    heading = _("Year") if table.is_year_end else _("Year so far")
    year = summary_column(text, heading, {row.course: row.year for row in rows})
    return ResultTable(_titles(text.all_subjects), terms, year if year.marks else None)


def summary_column(text: CardText, heading: str, marks: Mapping[int, CardMark]) -> ResultColumn:
    """Return a column that stands beside a card's own term, and is weighted by that term's coefficients.

    It has a mean only if it covers all subjects that count in that term.
    """
    rows = [subject.marks for subject in text.subjects]
    shown = {course_id: mark for course_id, mark in marks.items() if not mark.is_blank}
    coefficients = {row.course: row.coefficient for row in rows if row.course in shown}
    counted = {row.course for row in rows if row.current.value is not None or row.current.voids_mean}
    mean = CardMark()
    if counted <= shown.keys():
        mean = weighted_mean(text.table.style, ((shown[key], weight) for key, weight in coefficients.items()))
    return ResultColumn(heading, shown, coefficients, mean)


def _titles(subjects: Sequence[CardSubject]) -> dict[int, str]:
    return {subject.marks.course: subject.title for subject in subjects}


def term_mean(text: CardText) -> CardMark:
    """Return the mean of a card's own term."""
    return card_results(text).current.mean


def year_results(texts: Sequence[CardText]) -> ResultTable:
    """Return the table of a student's current cards of one year, which are in date order.

    Each term is taken from its own card, if it has one. The year is taken from the last card, unless that
    contradicts an earlier one, as it does between the signing of the two after a resit.
    """
    tables = [card_results(text) for text in texts]
    own = {text.table.term_ids[-1]: table.current for text, table in zip(texts, tables, strict=True)}
    subjects: dict[int, str] = {}
    terms: dict[int, ResultColumn] = {}
    for table in tables:
        subjects |= table.subjects
        terms |= table.terms
    is_consistent = all(_agrees(text, texts[-1]) for text in texts[:-1])
    return ResultTable(subjects, terms | own, tables[-1].year if is_consistent else None)


def _agrees(earlier: CardText, later: CardText) -> bool:
    """Return whether two cards have the same numbers for the earlier term, as far as they can be compared."""
    old = earlier.table.style
    new = later.table.style
    repeated = card_results(later).terms.get(earlier.table.term_ids[-1])
    if repeated is None or (old.scale, old.rounding, old.levels) != (new.scale, new.rounding, new.levels):
        return True
    marks = card_results(earlier).current.marks
    return all(marks[key].value == mark.value for key, mark in repeated.marks.items() if key in marks)
