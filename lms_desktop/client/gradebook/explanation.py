"""Describes a student's total and its calculation, for the screen and for reports."""

from datetime import date
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import GradeCategory, GradingScheme, Holiday, LatePolicy
from lms_desktop.assessment.totals import Contribution, Treatment
from lms_desktop.client.gradebook.book import Gradebook, GradebookCell, GradebookLine, GradeItem
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import N_, _, ngettext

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


class ExplainedItem(NamedTuple):
    """One grade item as text. `score` is after any late penalty."""

    item: GradeItem
    category: str
    score: str
    note: str


def format_percent(percent: int | None) -> str:
    """Format hundredths of a per cent, or None as a dash."""
    return "–" if percent is None else _("{number}%").format(number=format_points(percent))


def format_total(scheme: GradingScheme, percent: int | None) -> str:
    """Format a total with its grade on the scale, as in "87.5% (B+)"."""
    label = scheme.scale_label(percent)
    return f"{format_percent(percent)} ({label})" if label else format_percent(percent)


def format_holiday(holiday: Holiday) -> str:
    """Format a holiday as one ISO 8601 date, or as its first and last."""
    first = date.fromordinal(holiday.first)
    last = date.fromordinal(holiday.last)
    return f"{first}" if first == last else f"{first} – {last}"


def category_name(category: GradeCategory) -> str:
    """Return a category's name. The default category is named in the user's language."""
    return category.name or _("Assignments")


def explain_items(book: Gradebook, line: GradebookLine) -> list[ExplainedItem]:
    """Say how each released grade of a fully loaded line counts."""
    assert line.total is not None
    explained = []
    for item, cell, part in zip(book.items, line.cells, line.total.contributions, strict=False):
        category = (
            "" if item.rule.category is None else category_name(book.scheme.categories[item.rule.category])
        )
        earned = None if part.treatment in (Treatment.EXEMPT, Treatment.UNGRADED) else part.earned
        is_unassigned = cell.released.exempt and item.assignment and item.assignment.content.selected_only
        note = _("Not assigned") if is_unassigned else _note(cell, part)
        explained.append(ExplainedItem(item, category, _ratio(earned, item.points), note))
    return explained


def _ratio(earned: int | None, possible: int) -> str:
    return f"{format_points(earned)} / {format_points(possible)}"


def _note(cell: GradebookCell, part: Contribution) -> str:
    mark = cell.released
    if mark.unreadable:
        return _("Cannot be opened")
    notes = [_("Missing") if cell.missing and mark.points is None else "", _(_TREATMENTS[part.treatment])]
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
    steps = []
    terms = []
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
            terms.append(f"{format_percent(result.percent)} × {format_percent(result.share)}")
    formula = " + ".join(terms) if scheme.weighted else _ratio(total.earned, total.possible)
    value = f"{formula} = {format_total(scheme, total.percent)}"
    steps.append((_("Calculated total"), _("No released grades yet") if total.percent is None else value))
    if line.override is not None:
        steps.append((_("Final grade set by the instructor"), format_total(scheme, line.override)))
    return steps


def explain_scheme(scheme: GradingScheme) -> str:
    """Describe a scheme's rules in a paragraph."""
    sentences = [_("Only released grades count.")]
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
    return " ".join(sentences)


def _explain_late_policy(late: LatePolicy) -> str:
    text = _("Late work loses {per_day} of the points possible per day, up to {limit}.")
    sentences = [text.format(per_day=format_percent(late.per_day), limit=format_percent(late.limit))]
    if late.zone:
        sentences.append(_("Days follow the clock in {zone}.").format(zone=late.zone))
    if skipped := [*(_(WEEKDAYS[day]) for day in late.skipped_weekdays), *map(format_holiday, late.holidays)]:
        sentences.append(_("These days do not count: {days}.").format(days=", ".join(skipped)))
    if late.excuses_granted_time:
        sentences.append(_("Extra time in quizzes is never late."))
    return " ".join(sentences)
