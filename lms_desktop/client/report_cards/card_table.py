"""Completes a card's table with its means and position, and compares it with a signed card."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.report_cards.marks import class_mean, convert_grade, convert_total
from lms_desktop.client.report_cards.results import card_results, term_mean, year_total
from lms_desktop.school.report_cards.card_style import CardStyle
from lms_desktop.school.report_cards.cards import (
    CardMark,
    CardPosition,
    CardSubject,
    CardText,
    SubjectMarks,
)
from lms_desktop.school.report_cards.term_reports import DEFAULT_COEFFICIENT, TermReport
from lms_desktop.text.folding import fold_text

MIN_RANKED_STUDENTS: Final = 3
"""Between two students, a tie would tell each the other's mean."""
MIN_NEW_GRADES_FOR_CLASS_MEAN: Final = 3
"""One of them may be the reader's own, which leaves only the sum of two others to be worked out."""


def report_mark(style: CardStyle, report: TermReport | None) -> CardMark:
    """Return the mark that a card prints for a report, or a blank for None."""
    if report is None:
        return CardMark()
    return convert_grade(style, report.figures.term, report.override, report.typed_total)


def build_marks(
    style: CardStyle, course_id: int, reports: Mapping[int, TermReport | None], *, shows_year: bool
) -> SubjectMarks:
    """Return a subject's marks from its reports, which are keyed by term ID. The card's own term is last."""
    issued = {term_id: report for term_id, report in reports.items() if report}
    *_earlier, current = reports.values()
    year = CardMark()
    if shows_year and current:
        year = convert_total(style, year_total(current, issued))
    coefficients = tuple(
        report.coefficient if report and style.uses_coefficients else DEFAULT_COEFFICIENT
        for report in reports.values()
    )
    marks = tuple(report_mark(style, report) for report in reports.values())
    return SubjectMarks(course_id, marks, year, coefficients)


def table_rows(text: CardText) -> list[tuple[CardSubject, SubjectMarks]]:
    """Return each row of a card's table with its marks."""
    return [(subject, subject.marks) for subject in text.all_subjects]


def _find_numeric(texts: Iterable[CardText]) -> set[tuple[int, int]]:
    """Return each (course ID, term index) in which some student of a class has a number."""
    return {
        (subject.marks.course, index)
        for text in texts
        for subject in text.all_subjects
        for index, mark in enumerate(subject.marks.terms)
        if mark.value is not None
    }


def find_gaps(texts: Mapping[int, CardText]) -> dict[int, list[CardSubject]]:
    """Return the students of a class whose mean is incomplete, each with the subjects that it lacks.

    Those are the subjects in which she was issued no number, although a classmate was. A subject that gives
    everyone words, or has the coefficient 0, is in nobody's mean.
    """
    numeric = _find_numeric(texts.values())
    gaps = defaultdict(list)
    for student, text in texts.items():
        for subject in text.subjects:
            marks = subject.marks
            counts = marks.coefficient and (marks.course, len(marks.terms) - 1) in numeric
            if counts and subject.figures and marks.current.value is None:
                gaps[student].append(subject)
    return dict(gaps)


def _flag_levels(subject: CardSubject, numeric: Collection[tuple[int, int]]) -> CardSubject:
    """Set `CardMark.voids_mean` in a subject's row."""
    marks = subject.marks
    terms = tuple(
        replace(mark, voids_mean=mark.is_level and (marks.course, index) in numeric)
        for index, mark in enumerate(marks.terms)
    )
    return replace(subject, marks=replace(marks, terms=terms))


def add_class_figures(style: CardStyle, texts: Mapping[int, CardText]) -> dict[int, CardText]:
    """Add the class means and positions that `style` asks for to a class's cards, which are keyed by student.

    A figure is omitted while a grade that it depends on is missing. It would be wrong, and comparing it with
    a later card would reveal the grade that had arrived in between.
    """
    marks = defaultdict(list)
    incomplete = set()
    for text in texts.values():
        for subject in text.subjects:
            marks[subject.marks.course].append(subject.marks.current)
            if subject.figures is None:
                incomplete.add(subject.marks.course)
    shown = marks.keys() - incomplete if style.shows_class_means else set()
    class_means = {course_id: class_mean(style, marks[course_id]) for course_id in shown}
    positions = _rank(texts) if style.shows_position and not incomplete else {}
    numeric = _find_numeric(texts.values())
    completed = {}
    for student, text in texts.items():
        subjects = tuple(_with_class_mean(_flag_levels(each, numeric), class_means) for each in text.subjects)
        former = tuple(_flag_levels(each, numeric) for each in text.table.former_subjects)
        table = replace(text.table, position=positions.get(student), former_subjects=former)
        completed[student] = replace(text, subjects=subjects, table=table)
    return completed


def _with_class_mean(subject: CardSubject, means: Mapping[int, CardMark]) -> CardSubject:
    marks = subject.marks
    return replace(subject, marks=replace(marks, class_mean=means.get(marks.course, CardMark())))


def _rank(texts: Mapping[int, CardText]) -> dict[int, CardPosition]:
    """Rank the complete means by standard competition ranking (1, 2, 2, 4)."""
    gaps = find_gaps(texts)
    means = {student: term_mean(text).value for student, text in texts.items() if student not in gaps}
    descending = sorted((mean for mean in means.values() if mean is not None), reverse=True)
    if len(descending) < MIN_RANKED_STUDENTS:
        return {}
    return {
        student: CardPosition(descending.index(mean) + 1, len(descending), descending.count(mean) > 1)
        for student, mean in means.items()
        if mean is not None
    }


def issued_content(subject: CardSubject | TermReport) -> object:
    """Return what a subject's teacher issued, which depends on no name and no setting of the school."""
    return subject.figures, subject.override, subject.comment


def has_same_grades(signed: CardText, current: Iterable[CardSubject | TermReport]) -> bool:
    """Return whether a card has exactly the `current` grades."""

    def grades(subjects: Iterable[CardSubject | TermReport]) -> Counter[object]:
        return Counter(issued_content(subject) for subject in subjects if subject.figures)

    return grades(signed.subjects) == grades(current)


def prints_other_mark(signed: CardText, term_id: int, course_id: int, report: TermReport | None) -> bool:
    """Return whether a card shows a term with another mark than its current report, which may be none."""
    column = card_results(signed).terms.get(term_id)
    if column is None:
        return False
    printed = column.marks.get(course_id, CardMark())
    return replace(printed, voids_mean=False) != report_mark(signed.table.style, report)


def has_same_table(signed: CardText, current: CardText, other_class_terms: Collection[int] = ()) -> bool:
    """Return whether the marks, class means and position agree. Tables of different styles always do.

    Args:
        other_class_terms: The indexes of the terms that the student spent in another class. Only some
            signers can read them, so each is compared only if both cards show it.
    """
    if signed.table.style != current.table.style:
        return True
    ignored = set(other_class_terms) - (_shown_terms(signed) & _shown_terms(current))
    old, new = (_marks_without(text, ignored) for text in (signed, current))
    return old == new and signed.table.position == current.table.position


def _shown_terms(text: CardText) -> set[int]:
    rows = table_rows(text)
    return {index for _subject, marks in rows for index, mark in enumerate(marks.terms) if mark != CardMark()}


def _marks_without(text: CardText, term_indexes: Collection[int]) -> set[SubjectMarks]:
    """Return a card's rows without these terms, and without the year's total, which depends on them."""
    if not term_indexes:
        return {subject.marks for subject in text.all_subjects}
    kept = [index for index in range(len(text.table.terms)) if index not in term_indexes]
    rows = set()
    for subject, marks in table_rows(text):
        terms = tuple(marks.terms[index] for index in kept)
        coefficients = tuple(marks.coefficients[index] for index in kept)
        if subject.figures or not all(mark.is_blank for mark in terms):
            rows.add(replace(marks, terms=terms, coefficients=coefficients, year=CardMark()))
    return rows


def is_up_to_date(signed: CardText, current: CardText, other_class_terms: Collection[int] = ()) -> bool:
    """Return whether a card of an open term still stands. New names and a new style do not replace it."""

    def facts(text: CardText) -> object:
        return text.first, text.last, text.attendance, text.comment, len(text.subjects)

    return (
        facts(signed) == facts(current)
        and has_same_grades(signed, current.subjects)
        and has_same_table(signed, current, other_class_terms)
    )


def find_subject(signed: CardText, subject: CardSubject) -> CardSubject | None:
    """Return a subject's row in an earlier card, if it has one."""
    return next((old for old in signed.subjects if old.marks.course == subject.marks.course), None)


def _signed_class_means(signed: CardText, current: CardText) -> dict[int, CardMark]:
    """Return the class means of `signed` by course ID, unless `current` is on another scale."""
    old = signed.table.style
    new = current.table.style
    if not new.shows_class_means or (old.scale, old.levels) != (new.scale, new.levels):
        return {}
    return _class_means(signed)


def _class_means(text: CardText) -> dict[int, CardMark]:
    rows = table_rows(text)
    return {marks.course: marks.class_mean for _subject, marks in rows if marks.class_mean.value is not None}


def keep_class_means(signed: CardText, current: CardText, new_grades: Counter[int]) -> CardText:
    """Return `current`, but with the signed card's class mean in each subject that has few new grades.

    Otherwise a student who compares the two cards could work out the mark of a classmate who joined the
    class or sat a test late.

    Args:
        new_grades: How many of the class's marks each course has added or changed since `signed`.
    """
    means = _class_means(current)
    for course_id, mean in _signed_class_means(signed, current).items():
        if new_grades[course_id] < MIN_NEW_GRADES_FOR_CLASS_MEAN:
            means[course_id] = mean
    return replace(current, subjects=tuple(_with_class_mean(subject, means) for subject in current.subjects))


def apply_corrections(signed: CardText, current: CardText) -> CardText:
    """Return a closed term's card with the current grades and comment, but its own names and attendance.

    It also keeps its class means, because a change in them would reveal a classmate's correction. It keeps
    its position, because the classmates' cards keep theirs, and two cards must not claim one place.
    """
    means = _signed_class_means(signed, current)
    subjects = []
    for subject in current.subjects:
        old = find_subject(signed, subject)
        if old is not None:
            subjects.append(replace(_with_class_mean(subject, means), title=old.title, teacher=old.teacher))
        elif subject.figures:
            subjects.append(subject)
    subjects.sort(key=lambda subject: fold_text(subject.title))
    table = replace(
        current.table,
        student_number=signed.table.student_number,
        username=signed.table.username,
        next_term=signed.table.next_term,
        position=_corrected_position(signed, current),
    )
    return replace(signed, subjects=tuple(subjects), comment=current.comment, table=table)


def _corrected_position(signed: CardText, current: CardText) -> CardPosition | None:
    if any(subject.figures is None for subject in signed.subjects):
        return current.table.position  # The class could not be ranked while this grade was missing.
    numeric = {subject.marks.course for subject in signed.subjects if subject.marks.current.value is not None}
    marks = [subject.marks for subject in current.subjects if subject.marks.course in numeric]
    has_new_gap = any(own.coefficient and own.current.value is None for own in marks)
    return None if has_new_gap else signed.table.position
