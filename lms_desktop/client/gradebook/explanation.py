"""Describes a student's total and its calculation, for the screen and for reports."""

from datetime import date
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import GradeCategory, GradingScheme, Holiday, LatePolicy
from lms_desktop.assessment.term_totals import TermTotal
from lms_desktop.assessment.totals import Contribution, Treatment
from lms_desktop.client.gradebook.book import Gradebook, GradebookCell, GradebookLine, GradeItem, grade_label
from lms_desktop.client.gradebook.terms import describe_period, term_name
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.submissions.status_labels import state_badge
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.submissions.work_status import WorkState

WEEKDAYS = (
    N_("Monday"),
    N_("Tuesday"),
    N_("Wednesday"),
    N_("Thursday"),
    N_("Friday"),
    N_("Saturday"),
    N_("Sunday"),
)
_TREATMENTS = {
    Treatment.COUNTED: "",
    Treatment.EXTRA_CREDIT: N_("Extra credit"),
    Treatment.DROPPED: N_("Dropped"),
    Treatment.EXEMPT: N_("Exempt"),
    Treatment.UNGRADED: N_("Not graded"),
    Treatment.EXCLUDED: N_("Not counted"),
}
_EXPLAINED_STATES = (
    WorkState.MISSING,
    WorkState.HELD,
    WorkState.REJECTED,
    WorkState.NOT_REQUIRED,
    WorkState.UNDER_REVIEW,
    WorkState.NO_SCRIPT,
    WorkState.ABSENT,
    WorkState.SCANNED,
)
"""The states that say why an item has no points, or counts as zero."""
_AWAITED_STATES = (WorkState.NOT_OPEN, WorkState.NOT_SUBMITTED, WorkState.CLOSED)


class ExplainedItem(NamedTuple):
    """One grade item as text. `score` is after any late penalty."""

    item: GradeItem
    category: str
    score: str
    note: str
    cell: GradebookCell


def format_percent(percent: int | None) -> str:
    """Format hundredths of a per cent, or None as a dash."""
    return "–" if percent is None else _("{number}%").format(number=format_points(percent))


def format_total(scheme: GradingScheme, percent: int | None) -> str:
    """Format a total with its grade on the scale, as in "87.5% (B+)"."""
    label = scheme.scale_label(percent)
    return f"{format_percent(percent)} ({label})" if label else format_percent(percent)


def format_result(scheme: GradingScheme, result: GradebookLine | TermTotal) -> str:
    """Format a total like `format_total`. An issued total keeps its own grade, which may be only a word."""
    label = grade_label(scheme, result)
    if result.percent is None or not label:
        return label or format_percent(result.percent)
    return f"{format_percent(result.percent)} ({label})"


def format_term_totals(book: Gradebook, line: GradebookLine) -> list[tuple[str, str]]:
    """Return (name, total) for each term of a fully loaded line."""
    return [
        (
            term_name(book.terms, term),
            _("Cannot be opened")
            if own.unreadable and own.percent is None
            else format_result(book.scheme, own),
        )
        for term, own in zip(book.terms, line.terms, strict=True)
    ]


def summarize_term_totals(book: Gradebook, line: GradebookLine) -> str:
    """List the terms that have a total, as in "Autumn: 80% (B) · Spring: 91% (A)"."""
    return " · ".join(
        _("{term}: {total}").format(term=name, total=total)
        for (name, total), own in zip(format_term_totals(book, line), line.terms, strict=True)
        if own.percent is not None or own.unreadable or grade_label(book.scheme, own)
    )


def total_title(book: Gradebook) -> str:
    """Return the heading of a student's total, which names its period if the course has terms."""
    period = describe_period(book)
    return _("Total: {period}").format(period=period) if period else _("Course total")


def format_holiday(holiday: Holiday) -> str:
    """Format a holiday as one ISO 8601 date, or as its first and last."""
    first = date.fromordinal(holiday.first)
    last = date.fromordinal(holiday.last)
    return f"{first}" if first == last else f"{first} – {last}"


def category_name(category: GradeCategory) -> str:
    """Return a category's name. The default category is named in the user's language."""
    return category.name or _("Assignments")


def explain_items(book: Gradebook, line: GradebookLine) -> list[ExplainedItem]:
    """Say how each released grade of a fully loaded line counts. Work that is for others is left out."""
    assert line.total is not None
    explained = []
    for item, cell, part in zip(book.items, line.cells, line.total.contributions, strict=False):
        if not cell.status.is_listed:
            continue
        category = (
            "" if item.rule.category is None else category_name(book.scheme.categories[item.rule.category])
        )
        earned = None if part.treatment in (Treatment.EXEMPT, Treatment.UNGRADED) else part.earned
        note = _note(item, cell, part)
        if book.terms and item.rule.category is not None and not item.find_term(book.terms):
            note = " · ".join(filter(None, (note, _("Not in any term"))))
        explained.append(ExplainedItem(item, category, _ratio(earned, item.points), note, cell))
    return explained


def _ratio(earned: int | None, possible: int) -> str:
    return f"{format_points(earned)} / {format_points(possible)}"


def _note(item: GradeItem, cell: GradebookCell, part: Contribution) -> str:
    mark = cell.released
    status = cell.status.without_drafts()
    if status.state in (WorkState.NOT_ASSIGNED, WorkState.UNREADABLE):
        return state_badge(status.state, item.kind)[0]
    state = WorkState.ABSENT if status.delivery is WorkState.ABSENT else status.state
    if state in _AWAITED_STATES and part.treatment is Treatment.UNGRADED:
        return state_badge(state, item.kind)[0]  # "Not graded" would suggest that it awaits the instructor.
    reason = state_badge(state, item.kind)[0] if state in _EXPLAINED_STATES else ""
    notes = [reason, _(_TREATMENTS[part.treatment])]
    if part.penalty:
        text = ngettext(
            "{n} day late: {points} − {penalty}", "{n} days late: {points} − {penalty}", mark.days_late
        )
        notes.append(
            text.format(
                n=mark.days_late, points=format_points(mark.points), penalty=format_points(part.penalty)
            )
        )
    return " · ".join(filter(None, notes))


def explain_total(book: Gradebook, line: GradebookLine) -> list[tuple[str, str]]:
    """Return the steps of a fully loaded line's calculation as (label, value)."""
    total = line.total
    scheme = book.scheme
    assert total is not None
    if line.unreadable:
        return [(_("Total"), _("Some grades cannot be opened. Ask an instructor to restore access."))]
    explain = _explain_terms if book.is_weighted_by_term else _explain_categories
    steps, formula = explain(book, line)
    value = f"{formula} = {format_total(scheme, total.percent)}"
    if total.percent is None:
        value = _("No term counts yet") if book.is_weighted_by_term else _("No released grades yet")
    steps.append((_("Calculated total"), value))
    if line.override is not None:
        steps.append((_("Final grade set by the instructor"), format_total(scheme, line.override)))
    if line.issued is not None:
        steps.append((_("Issued term grade"), format_result(scheme, line)))
    return steps if book.is_weighted_by_term else steps + format_term_totals(book, line)


def _explain_terms(book: Gradebook, line: GradebookLine) -> tuple[list[tuple[str, str]], str]:
    """Return a step per term, and the formula of their weighted mean."""
    if book.scheme.has_equal_terms:
        totals = [format_percent(own.percent) for own in line.terms if own.percent is not None]
        return format_term_totals(book, line), f"({' + '.join(totals)}) / {len(totals)}"
    steps = []
    products = []
    whole = 0
    for (name, text), own in zip(format_term_totals(book, line), line.terms, strict=True):
        weight = book.scheme.term_weight(own.term) or 0
        title = _("{term} (weight {weight})").format(term=name, weight=format_percent(weight))
        steps.append((title, _("Not counted yet") if own.percent is None and not own.issued else text))
        if weight and own.percent is not None:
            products.append(f"{format_percent(own.percent)} × {format_points(weight)}")
            whole += weight
    return steps, f"({' + '.join(products)}) / {format_points(whole)}"


def _explain_categories(book: Gradebook, line: GradebookLine) -> tuple[list[tuple[str, str]], str]:
    """Return a step per category, and the formula that combines them."""
    total = line.total
    scheme = book.scheme
    assert total is not None
    steps = []
    products = []
    for category, result in zip(scheme.categories, total.categories, strict=True):
        name = category_name(category)
        value = _ratio(result.earned, result.possible)
        if scheme.weighted:
            name = _("{category} (weight {weight})").format(
                category=name, weight=format_percent(category.weight)
            )
            value = f"{value} = {format_percent(result.percent)}" if result.possible else _("Not counted yet")
        steps.append((name, value))
        if result.share:
            products.append(f"{format_percent(result.percent)} × {format_percent(result.share)}")
    return steps, " + ".join(products) if scheme.weighted else _ratio(total.earned, total.possible)


def explain_scheme(scheme: GradingScheme) -> str:
    """Describe a scheme's rules in a paragraph."""
    sentences = [_("Only released grades count.")]
    if scheme.weighted_by_term and scheme.has_equal_terms:
        sentences.append(_("Each term is totalled separately, and the year is their mean."))
    elif scheme.weighted_by_term:
        sentences.append(_("Each term is totalled separately, and the year is their weighted mean."))
    if scheme.weighted:
        sentences.append(_("The weights of the categories that have grades are scaled to 100%."))
    for category in scheme.categories:
        if count := category.drop_lowest:
            text = ngettext(
                "{category}: the {n} grade that lowers the total most is dropped.",
                "{category}: the {n} grades that lower the total most are dropped.",
                count,
            )
            sentences.append(text.format(category=category_name(category), n=count))
    if scheme.late.per_day:
        sentences.append(_explain_late_policy(scheme.late))
    if scheme.missing_as_zero:
        sentences.append(_("Missing work counts as zero."))
    if scheme.scale:
        steps = ", ".join(f"{step.label}\u00a0≥\u00a0{format_percent(step.minimum)}" for step in scheme.scale)
        sentences.append(_("Grading scale: {steps}.").format(steps=steps))
    if scheme.pass_mark is not None:
        sentences.append(_("Pass mark: {percent}.").format(percent=format_percent(scheme.pass_mark)))
    return " ".join(sentences)


def _explain_late_policy(late: LatePolicy) -> str:
    text = _("Late work loses {per_day} of the points possible per day, up to {limit}.")
    sentences = [text.format(per_day=format_percent(late.per_day), limit=format_percent(late.limit))]
    if late.zone:
        sentences.append(_("Days follow the clock in {zone}.").format(zone=late.zone))
    if skipped := [*(_(WEEKDAYS[day]) for day in late.skipped_weekdays), *map(format_holiday, late.holidays)]:
        sentences.append(_("These days do not count: {days}.").format(days=", ".join(skipped)))
    if late.skips_school_holidays:
        sentences.append(_("School holidays do not count."))
    if late.excuses_granted_time:
        sentences.append(_("Extra time in quizzes is never late."))
    return " ".join(sentences)
