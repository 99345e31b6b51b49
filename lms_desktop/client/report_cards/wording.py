"""The words of a report card, which its PDF, the app and the web page share."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import date

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.client.gradebook.explanation import format_percent
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.report_cards.card_table import (
    find_subject,
    has_same_table,
    issued_content,
    table_rows,
)
from lms_desktop.client.report_cards.marks import ascending_levels
from lms_desktop.client.report_cards.results import ResultTable, term_mean
from lms_desktop.i18n import _, format_formal_date, ngettext
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.report_cards.card_style import CardScale, CardStyle
from lms_desktop.school.report_cards.cards import (
    CardMark,
    CardPosition,
    CardSubject,
    CardText,
    ClassDays,
    ReportCard,
)
from lms_desktop.school.report_cards.seals import format_code
from lms_desktop.school.report_cards.term_reports import (
    DEFAULT_COEFFICIENT,
    AttendanceCounts,
    ReportedTotal,
    TermFigures,
)


def format_reported(total: ReportedTotal) -> str:
    """Format a total like "87.5% (B+)", or as "" if nothing counts."""
    if total.percent is None:
        return ""
    percent = format_percent(total.percent)
    return f"{percent} ({total.label})" if total.label else percent


def format_mark(mark: CardMark, *, with_unit: bool = True) -> str:
    """Format a mark like "14.5/20 (B)", "87%", "B" or "Incomplete". A blank gives ""."""
    if not mark.out_of:
        return mark.label
    number = format_points(mark.value)
    if with_unit:
        number = format_percent(mark.value) if mark.out_of == 100 else f"{number}/{mark.out_of}"
    return f"{number} ({mark.label})" if mark.label else number


def format_position(position: CardPosition | None) -> str:
    """Format a position like "2 of 30 (tied)", or None as ""."""
    if position is None:
        return ""
    text = _("{place} of {students} (tied)") if position.is_tied else _("{place} of {students}")
    return text.format(place=position.place, students=position.ranked)


def format_coefficients(results: ResultTable, course_id: int) -> str:
    """Format a subject's coefficient like "4", or like "1 / 4" with one for each mark if they differ."""
    used = [term.coefficients[course_id] for term in results.terms.values() if course_id in term.marks]
    return " / ".join(map(format_points, used if len(set(used)) > 1 else used[:1]))


def describe_gaps(text: CardText, subjects: Sequence[CardSubject]) -> str:
    """Say what follows from a student's having no number in these subjects."""
    if term_mean(text).is_blank:
        sentence = _("{name} gets no mean, because there is no number for {subjects}.")
    elif text.table.style.shows_position:
        sentence = _("{name} gets no position, because the mean leaves out {subjects}.")
    else:
        sentence = _("The mean of {name} leaves out {subjects}.")
    names = ", ".join(f"{subject.title} ({subject_grade(subject)})" for subject in subjects)
    return sentence.format(name=text.student, subjects=names)


def describe_omissions(text: CardText) -> str:
    """Name the subjects that the mean of a card's own term lacks, or return ""."""
    if levels := [
        each.title for each in text.subjects if each.marks.current.voids_mean and each.marks.coefficient
    ]:
        return _("This term has no mean, because there is no number for {subjects}.").format(
            subjects=", ".join(levels)
        )
    titles = [subject.title for subject in text.subjects if subject.marks.current.value is None]
    return _("Not in this term's mean: {subjects}.").format(subjects=", ".join(titles)) if titles else ""


def describe_results(results: ResultTable) -> list[str]:
    """Return the sentences that explain a table's coefficients and its year, as far as they need it."""
    sentences = []
    used = {pair for term in results.terms.values() for pair in term.coefficients.items()}
    if len(used) > len(dict(used)):
        sentences.append(
            _("A coefficient that changed is given for each term. The year's mean uses the last.")
        )
    if results.year:
        sentences.append(_("Each subject calculates its year's total by its own rules, before rounding."))
    return sentences


def describe_scale(style: CardStyle, results: ResultTable) -> str:
    """Return the key to the grades in a table."""
    if style.scale is CardScale.COURSE:
        if any(mark.out_of and mark.label for column in results.columns for mark in column.marks.values()):
            return _("Marks are percentages. A grade in brackets is on the subject's own scale.")
        return _("Marks are percentages.")
    if style.scale is CardScale.LEVELS:
        introduction = _("A mean is that of the levels' points.")
        text = _("{level}: from {mark}%, points: {points}")
    else:
        introduction = _("Marks are out of {number}.").format(number=style.scale.out_of)
        text = _("{level}: from {mark}")
    levels = [
        text.format(level=level.label, mark=format_points(level.minimum), points=points)
        for points, level in enumerate(ascending_levels(style), 1)
    ]
    return f"{introduction} {' · '.join(reversed(levels))}".strip()


def describe_course_scales(text: CardText, schemes: Mapping[int, GradingScheme]) -> list[str]:
    """Return the thresholds of each distinct scale, with its subjects. `schemes` is keyed by course ID.

    A scale is left out if it was changed after a grade was issued, and would contradict that grade.
    """
    titles = defaultdict(list)
    for subject, marks in table_rows(text):
        scheme = schemes.get(marks.course, GradingScheme())
        graded = [mark for mark in (*marks.terms, marks.year) if mark.label and mark.value is not None]
        if scheme.scale and all(scheme.scale_label(mark.value) == mark.label for mark in graded):
            thresholds = " · ".join(
                _("{level}: from {mark}").format(level=step.label, mark=format_points(step.minimum))
                for step in sorted(scheme.scale, key=lambda step: -step.minimum)
            )
            titles[thresholds].append(subject.title)
    return [f"{', '.join(subjects)} ({thresholds})" for thresholds, subjects in titles.items()]


def format_grade(figures: TermFigures, override: str) -> str:
    """Return the grade that a card shows."""
    return override or format_reported(figures.term) or _("No grade")


def format_attendance(counts: AttendanceCounts) -> str:
    """Format like "Attended 19 of 20 lessons, 1 unexcused absence", or as "" if no lesson was marked."""
    total = counts.expected
    parts = []
    if total:
        lessons = ngettext("Attended {attended} of {n} lesson", "Attended {attended} of {n} lessons", total)
        parts.append(lessons.format(attended=counts.attended, n=total))
    if counts.late:
        parts.append(ngettext("{n} late arrival", "{n} late arrivals", counts.late).format(n=counts.late))
    if counts.excused:
        text = ngettext("{n} excused absence", "{n} excused absences", counts.excused)
        excused = text.format(n=counts.excused)
        parts.append(_("{absences} (not counted)").format(absences=excused))
    if counts.absent:
        text = ngettext("{n} unexcused absence", "{n} unexcused absences", counts.absent)
        parts.append(text.format(n=counts.absent))
    return ", ".join(parts)


def describe_missing(figures: TermFigures) -> str:
    """Say how many assignments are missing, or return ""."""
    text = ngettext("{n} missing assignment", "{n} missing assignments", figures.missing)
    return text.format(n=figures.missing) if figures.missing else ""


def describe_figures(figures: TermFigures, year: str) -> str:
    """Return one line with the year's total, missing work and attendance, as far as there are any."""
    total = year and _("Year so far: {total}").format(total=year)
    attendance = format_attendance(figures.attendance)
    return " · ".join(filter(None, (total, describe_missing(figures), attendance)))


def describe_subject(subject: CardSubject) -> str:
    """Return the line that screens show below a subject's grade."""
    if subject.figures is None:
        return ""
    marks = subject.marks
    parts = [describe_figures(subject.figures, format_mark(marks.year))]
    if marks.coefficient != DEFAULT_COEFFICIENT:
        parts.append(
            _("{name}: {value}").format(name=_("Coefficient"), value=format_points(marks.coefficient))
        )
    if marks.class_mean.value is not None:
        parts.append(_("{name}: {value}").format(name=_("Class mean"), value=format_mark(marks.class_mean)))
    return " · ".join(filter(None, parts))


def subject_grade(subject: CardSubject) -> str:
    """Return a subject's grade as its card has it, or say that it has none yet."""
    if subject.figures is None:
        return _("No grade yet")
    return format_mark(subject.marks.current) or _("No grade")


def describe_change(name: str, old: str, new: str) -> str:
    """Say that a figure has changed. An empty one is shown as a dash."""
    return _("{name} was “{old}” and is now “{new}”.").format(name=name, old=old or "–", new=new or "–")


def describe_correction(teacher: str, grade: str, reason: str) -> str:
    """Say who corrected a closed term's grade, to what and why."""
    return _("{name} corrected the grade to “{grade}”: {reason}").format(
        name=teacher, grade=grade or "–", reason=reason
    )


def describe_card_changes(old: CardText, new: CardText) -> list[str]:
    """Say how a card that is signed now would differ from an earlier one."""
    changes = []
    earlier = [find_subject(old, subject) for subject in new.subjects]
    for before, after in zip(earlier, new.subjects, strict=True):
        if before is None or issued_content(before) != issued_content(after):
            changes.append(_describe_subject_change(after.title, before, after))
    changes += [
        _describe_subject_change(gone.title, gone, None) for gone in old.subjects if gone not in earlier
    ]
    if not changes and not has_same_table(old, new):
        changes.append(_("An earlier term's mark, a coefficient, a class mean or the position has changed."))
    if old.attendance != new.attendance:
        attendance = map(format_attendance, (old.attendance, new.attendance))
        changes.append(describe_change(_("Attendance"), *attendance))
    if old.comment != new.comment:
        changes.append(_("The class teacher's comment was edited."))
    if (old.first, old.last) != (new.first, new.last):
        changes.append(_("The term's dates have changed."))
    return changes


def _describe_subject_change(title: str, old: CardSubject | None, new: CardSubject | None) -> str:
    before = subject_grade(old) if old else ""
    after = subject_grade(new) if new else ""
    if before != after:
        return describe_change(title, before, after)
    return _("The comment or other details from {course} have changed.").format(course=title)


def format_term_dates(text: CardText | ClassDays) -> str:
    """Return the first and last day of a card's term, or of a part of it."""
    first, last = (format_formal_date(date.fromordinal(day)) for day in (text.first, text.last))
    return _("{first} to {last}").format(first=first, last=last)


def format_class_attendance(text: CardText) -> str:
    """Format a card's own attendance, with the days that it covers if the student changed class."""
    attendance = format_attendance(text.attendance)
    if not (attendance and text.days_in_class):
        return attendance
    dates = ", ".join(map(format_term_dates, text.days_in_class))
    return _("{attendance} (in this class only: {dates})").format(attendance=attendance, dates=dates)


def format_signing(name: str, time: int, zone: str) -> str:
    """Say who signed a card and on which day. `time` is in Unix ms."""
    day = format_formal_date(to_local(time, zone).date())
    return _("Signed by {name} on {date}").format(name=name, date=day)


def overall_results(text: CardText) -> list[tuple[str, str]]:
    """Return a card's mean and position as (label, value) pairs, if it has them."""
    results = [
        (_("Mean"), format_mark(term_mean(text))),
        (_("Class position"), format_position(text.table.position)),
    ]
    return [(name, value) for name, value in results if value]


def card_facts(card: ReportCard, zone: str) -> list[tuple[str, str]]:
    """Return the (label, value) lines that the screens show above a card's subjects."""
    text = card.text
    facts = [
        (_("Class"), text.group),
        (_("Dates"), format_term_dates(text)),
        *overall_results(text),
        (_("Attendance"), format_class_attendance(text)),
        (_("Signature"), format_signing(card.signer, card.signed, zone)),
        (_("Card number"), format_code(card.code)),
    ]
    return [(name, value) for name, value in facts if value]
