"""Completes a card's table with its means and position, and compares it with a signed card."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.report_cards.marks import class_mean, convert_grade, convert_total, weighted_mean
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
    style: CardStyle, course_id: int, reports: Sequence[TermReport | None], *, shows_year: bool
) -> SubjectMarks:
    """Return a subject's marks from its report in each of the table's terms. The card's own term is last."""
    issued = [report for report in reports if report]
    current = reports[-1]
    year = CardMark()
    if shows_year and current:
        year = convert_total(style, current.figures.year)
    coefficient = issued[-1].coefficient if issued and style.uses_coefficients else DEFAULT_COEFFICIENT
    return SubjectMarks(course_id, tuple(report_mark(style, report) for report in reports), year, coefficient)


def table_rows(text: CardText) -> list[tuple[CardSubject, SubjectMarks]]:
    """Return the rows of a card's table: this term's subjects, and then those of earlier terms only."""
    subjects = (*text.subjects, *text.table.former_subjects)
    return [(subject, subject.marks) for subject in subjects]


def term_mean(text: CardText) -> CardMark:
    """Return the mean of this term's marks."""
    marks = [(own.current, own.coefficient) for _subject, own in table_rows(text)]
    return weighted_mean(text.table.style, marks)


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
    completed = {}
    for student, text in texts.items():
        subjects = tuple(_with_class_mean(subject, class_means) for subject in text.subjects)
        table = replace(text.table, position=positions.get(student))
        completed[student] = replace(text, subjects=subjects, table=table)
    return completed


def _with_class_mean(subject: CardSubject, means: Mapping[int, CardMark]) -> CardSubject:
    marks = subject.marks
    return replace(subject, marks=replace(marks, class_mean=means.get(marks.course, CardMark())))


def _rank(texts: Mapping[int, CardText]) -> dict[int, CardPosition]:
    """Rank the printed means by standard competition ranking (1, 2, 2, 4)."""
    means = {student: term_mean(text).value for student, text in texts.items()}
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
    """Return whether a card has exactly the `current` grades. In a closed term, nothing else matters."""

    def grades(subjects: Iterable[CardSubject | TermReport]) -> Counter[object]:
        return Counter(issued_content(subject) for subject in subjects if subject.figures)

    return grades(signed.subjects) == grades(current)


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
    """Return a card's rows without these terms. Rows that are left blank by that are dropped."""
    rows = set()
    for subject, marks in table_rows(text):
        kept = tuple(mark for index, mark in enumerate(marks.terms) if index not in term_indexes)
        if not term_indexes or subject.figures or any(mark != CardMark() for mark in kept):
            rows.add(replace(marks, terms=kept))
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

    It also keeps its class means, because a change in them would reveal a classmate's correction.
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
        current.table, student_number=signed.table.student_number, next_term=signed.table.next_term
    )
    return replace(signed, subjects=tuple(subjects), comment=current.comment, table=table)
