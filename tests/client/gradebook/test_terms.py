"""Totals by term, compared with totals computed by hand."""

from dataclasses import replace
from datetime import date, datetime
from typing import Any

from msgspec import structs

from lms_desktop.assessment.grading_scheme import (
    NO_TERM,
    GradeCategory,
    GradeItemRule,
    GradingScheme,
    LatePolicy,
    ScaleStep,
    TermWeight,
)
from lms_desktop.assessment.scaling import UNSCALED
from lms_desktop.assessment.term_totals import IssuedTotal
from lms_desktop.client.courses.calendar_shift import CalendarShift
from lms_desktop.client.gradebook import changes
from lms_desktop.client.gradebook.book import Gradebook, GradebookCell, GradebookLine, GradeItem, GradeMark
from lms_desktop.client.gradebook.explanation import explain_items, explain_total
from lms_desktop.client.gradebook.terms import (
    PeriodResult,
    narrow_to_term,
    period_results,
    select_course_terms,
)
from lms_desktop.client.report_cards.figures import term_to_report
from lms_desktop.client.submissions.scores import Score
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses.courses import Course, CourseRow
from lms_desktop.school.deadlines import DAY, NO_DUE_DATE, from_local
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE
from lms_desktop.school.gradebook.terms import SchoolTerm

ZONE = "Pacific/Auckland"


def make_term(number: int, year: str, name: str, first: str, last: str) -> SchoolTerm:
    return SchoolTerm(
        number, year, name, date.fromisoformat(first).toordinal(), date.fromisoformat(last).toordinal()
    )


AUTUMN = make_term(901, "2026–27", "Autumn", "2026-09-01", "2026-12-18")
SPRING = make_term(902, "2026–27", "Spring", "2027-01-04", "2027-06-30")
NEXT_AUTUMN = make_term(903, "2027–28", "Autumn", "2027-09-01", "2027-12-17")
NEXT_SPRING = make_term(904, "2027–28", "Spring", "2028-01-03", "2028-06-30")
ALL_TERMS = (AUTUMN, SPRING, NEXT_AUTUMN, NEXT_SPRING)
WEIGHTS = (TermWeight(AUTUMN.id, 4000), TermWeight(SPRING.id, 6000))
BY_TERM = GradingScheme(weighted_by_term=True, term_weights=WEIGHTS)
OCTOBER = "2026-10-01 12:00"
MARCH = "2027-03-01 12:00"
Work = tuple[GradeItem, GradebookCell]


def at(time: str) -> int:
    return from_local(datetime.fromisoformat(time), ZONE)


NOW = at("2027-07-15 12:00")


def graded(points: int | None) -> GradebookCell:
    mark = GradeMark(score=None if points is None else Score(100 * points, UNSCALED))
    return GradebookCell(mark, mark, submitted=points is not None)


def work(due: str | None, points: int | None, possible: int = 10, **rule: Any) -> Work:
    content = Assignment("Work", "", None, at(due) if due else NO_DUE_DATE, ZONE, 100 * possible)
    row = AssignmentRow(1, 1, 1, content, False, False, 0, 0, 1)
    return GradeItem("Work", content.points, GradeItemRule(1, **rule), row), graded(points)


def make_book(
    *items: Work, scheme: GradingScheme | None = None, overrides: tuple[int | None, ...] = (None, None, None)
) -> Gradebook:
    """Return a gradebook of one student. `overrides` are for autumn, spring and the year."""
    columns = [
        replace(item, rule=structs.replace(item.rule, item=number))
        for number, (item, _) in enumerate(items, 1)
    ]
    columns.append(GradeItem("Override", 20_000, GradeItemRule(FINAL_OVERRIDE, None)))
    *typed, final = overrides
    issued = tuple(
        IssuedTotal(term.id, 100 * percent)
        for term, percent in zip((AUTUMN, SPRING), typed, strict=True)
        if percent is not None
    )
    cells = (*(cell for _, cell in items), graded(final))
    line = GradebookLine(7, "Ann", "ann", cells, issued_totals=issued)
    course = CourseRow(1, 1, Course("History", "", ""), False, 1, True, False, False, 1, 0, len(items))
    book = Gradebook(course, scheme or GradingScheme(), None, tuple(columns), (line,), terms=(AUTUMN, SPRING))
    return changes.apply_edits(book, (), NOW)


def totals(book: Gradebook) -> list[int | None]:
    """Return the percentages for autumn, spring and the year."""
    return [period_results(book, term)[7].percent for term in (AUTUMN.id, SPRING.id, None)]


def test_a_term_has_its_first_and_last_minute_in_the_zone_of_the_due_date() -> None:
    days = ("2026-08-31 23:59", "2026-09-01 00:00", "2026-12-18 23:59", "2026-12-19 00:00")
    book = make_book(*(work(day, points) for day, points in zip(days, (1, 6, 9, 2), strict=True)))
    assert totals(book) == [7500, None, 4500]
    assert [item.id for item in book.items_without_term] == [1, 4]


def test_reports_start_with_the_term_that_is_ending_but_not_last_years() -> None:
    days = ("2026-08-01", "2027-01-20", "2027-05-01", "2027-08-01", "2027-09-10")
    terms = [term_to_report(ALL_TERMS, at(day), ZONE) for day in days]
    assert terms == [AUTUMN, AUTUMN, SPRING, SPRING, NEXT_AUTUMN]


def test_staff_are_asked_until_they_choose_a_term_that_exists_or_none() -> None:
    book = make_book(
        work(None, 1),
        work(None, 8, term=SPRING.id),
        work(OCTOBER, 6, term=SPRING.id),
        work(OCTOBER, 2, term=NO_TERM),
        work(OCTOBER, 3, term=555),
        work(None, 4, category=None),
    )
    assert totals(book) == [None, 7000, 4000]
    assert [item.id for item in book.items_without_term] == [1, 5]


def test_late_and_extended_work_stays_in_the_term_of_its_due_date() -> None:
    item, _cell = work("2026-12-18 12:00", None)
    mark = GradeMark(score=Score(1000, UNSCALED, at(MARCH) + DAY))
    cell = GradebookCell(mark, mark, submitted=True, extended=at(MARCH))
    book = make_book((item, cell), scheme=GradingScheme(late=LatePolicy(per_day=1000)))
    assert totals(book) == [9000, None, 9000]


def test_each_term_drops_its_own_lowest_grade_and_the_year_drops_one() -> None:
    items = work(OCTOBER, 2), work(OCTOBER, 8), work(MARCH, 4), work(MARCH, 10), work(MARCH, 9)
    drop = (GradeCategory(drop_lowest=1),)
    assert totals(make_book(*items, scheme=GradingScheme(drop))) == [8000, 9500, 7750]
    book = make_book(*items, scheme=structs.replace(BY_TERM, categories=drop))
    assert totals(book) == [8000, 9500, 8900]  # 0.4 × 80 + 0.6 × 95
    assert [row.note for row in explain_items(book, book.lines[0])] == ["Dropped", "", "Dropped", "", ""]


def test_category_weights_and_extra_credit_apply_within_each_term() -> None:
    scheme = GradingScheme((GradeCategory("Homework", 2500), GradeCategory("Tests", 7500)), weighted=True)
    book = make_book(
        work(OCTOBER, 10),
        work(OCTOBER, 30, 50, category=1),
        work(MARCH, 5),
        work(MARCH, 2, extra_credit=True),
        scheme=scheme,
    )
    # Spring has no tests. The year is 0.25 × 17/20 + 0.75 × 30/50.
    assert totals(book) == [7000, 7000, 6625]


def test_missing_work_is_counted_and_scores_zero_in_its_own_term() -> None:
    scheme = GradingScheme(missing_as_zero=True, scale=(ScaleStep("Pass", 5000), ScaleStep("Fail", 0)))
    item, cell = work(OCTOBER, 9)
    on_paper = item, cell._replace(submitted=False)
    book = make_book(
        on_paper, work(MARCH, 8), work(MARCH, None), work("2026-12-25 12:00", None), scheme=scheme
    )
    assert period_results(book, AUTUMN.id) == {7: PeriodResult(9000, "Pass", 0)}
    assert period_results(book, SPRING.id) == {7: PeriodResult(4000, "Fail", 1)}
    assert period_results(book) == {7: PeriodResult(4250, "Fail", 2)}
    assert period_results(book, NEXT_AUTUMN.id) == {7: PeriodResult()}


def test_a_weighted_year_uses_rounded_term_totals_and_only_work_in_terms() -> None:
    book = make_book(work(OCTOBER, 2, 3), work(MARCH, 1, 7), work(None, 10), scheme=BY_TERM)
    assert totals(book) == [6667, 1429, 3524]  # 26.668 + 8.574
    assert explain_total(book, book.lines[0]) == [
        ("Autumn (weight 40%)", "66.67%"),
        ("Spring (weight 60%)", "14.29%"),
        ("Calculated total", "(66.67% × 40 + 14.29% × 60) / 100 = 35.24%"),
    ]
    assert explain_items(book, book.lines[0])[2].note == "Not counted · Not in any term"
    spring = narrow_to_term(book, SPRING.id)
    assert explain_total(spring, spring.lines[0])[-1] == ("Calculated total", "1 / 7 = 14.29%")


def test_a_term_without_a_total_or_a_weight_is_left_out_of_a_weighted_year() -> None:
    assert totals(make_book(work(OCTOBER, 7), scheme=BY_TERM)) == [7000, None, 7000]
    for weights, year in ((WEIGHTS[1:], 9000), ((), None)):
        scheme = structs.replace(BY_TERM, term_weights=weights)
        assert totals(make_book(work(OCTOBER, 7), work(MARCH, 9), scheme=scheme)) == [7000, 9000, year]


def test_a_term_override_changes_only_a_weighted_year_and_a_final_override_no_term() -> None:
    items = work(OCTOBER, 7), work(MARCH, 9)
    assert totals(make_book(*items, overrides=(50, None, None))) == [5000, 9000, 8000]
    assert totals(make_book(*items, overrides=(50, None, None), scheme=BY_TERM)) == [5000, 9000, 7400]
    assert totals(make_book(*items, overrides=(None, None, 99), scheme=BY_TERM)) == [7000, 9000, 9900]


def test_an_unreadable_grade_hides_the_totals_of_its_term_and_the_year() -> None:
    item, cell = work(MARCH, None)
    locked = item, cell._replace(released=GradeMark(unreadable=True))
    book = make_book(work(OCTOBER, 7), work(MARCH, 9), locked, scheme=BY_TERM)
    assert totals(book) == [7000, None, None]
    assert period_results(book, SPRING.id) == {7: PeriodResult(unreadable=True)}


def test_moving_work_to_another_term_is_previewed_although_the_year_is_the_same() -> None:
    book = make_book(work(OCTOBER, 7), work(OCTOBER, 9))
    preview = changes.find_changes(book, [changes.set_rule(GradeItemRule(2, term=SPRING.id))], NOW)
    assert [change[2:] for change in preview] == [
        ("Autumn", "80%", "70%", "80%", "80%"),
        ("Spring", "–", "90%", "80%", "80%"),
    ]


def test_a_course_has_the_terms_of_the_years_in_which_it_has_work() -> None:
    def years(*items: Work, today: date | None, scheme: GradingScheme | None = None) -> list[SchoolTerm]:
        columns = [item for item, _cell in items]
        return list(select_course_terms(ALL_TERMS, columns, scheme or GradingScheme(), today=today))

    summer = date(2027, 7, 15)
    assert years(work(OCTOBER, 1), today=summer) == [AUTUMN, SPRING]
    assert years(work(None, 1, term=SPRING.id), today=None) == [AUTUMN, SPRING]
    assert years(today=summer, scheme=BY_TERM) == [AUTUMN, SPRING]
    assert years(work(None, 1), today=date(2026, 12, 25)) == [AUTUMN, SPRING]
    assert years(work(None, 1), today=summer) == [NEXT_AUTUMN, NEXT_SPRING]
    assert years(work("2028-10-01 12:00", 1), today=summer) == []
    assert years(work("2025-10-01 12:00", 1), today=None) == []


def test_a_copy_moves_chosen_terms_and_weights_or_asks_again() -> None:
    def scheme(term: int | None, *weights: TermWeight) -> GradingScheme:
        rules = (GradeItemRule(1, term=term), GradeItemRule(2, term=NO_TERM), GradeItemRule(3))
        return GradingScheme(rules=rules, weighted_by_term=True, term_weights=weights)

    old = scheme(SPRING.id, *WEIGHTS)
    moved = TermWeight(NEXT_AUTUMN.id, 4000), TermWeight(NEXT_SPRING.id, 6000)
    assert CalendarShift(7, ALL_TERMS).shift_scheme(old) == old
    assert CalendarShift(364, ALL_TERMS).shift_scheme(old) == scheme(NEXT_SPRING.id, *moved)
    assert CalendarShift(364, ALL_TERMS[:3]).shift_scheme(old) == scheme(None)
