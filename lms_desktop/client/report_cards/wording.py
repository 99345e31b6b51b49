"""The words of a report card, which its PDF, the app and the web page share."""

from datetime import date

from lms_desktop.client.gradebook.explanation import format_percent
from lms_desktop.i18n import _, format_long_date, format_short_date, ngettext
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.report_cards.cards import CODE_DIGITS, CardSubject, CardText, ReportCard
from lms_desktop.school.report_cards.term_reports import AttendanceCounts, ReportedTotal, TermFigures


def format_reported(total: ReportedTotal) -> str:
    """Format a total like "87.5% (B+)", or as "" if nothing counts."""
    if total.percent is None:
        return ""
    percent = format_percent(total.percent)
    return f"{percent} ({total.label})" if total.label else percent


def format_grade(figures: TermFigures, override: str) -> str:
    """Return the grade that a card shows."""
    return override or format_reported(figures.term) or _("No grade")


def format_attendance(counts: AttendanceCounts) -> str:
    """Format like "Attended 19 of 20, 1 excused absence", or as "" if no lesson was marked."""
    attended = counts.present + counts.late
    total = attended + counts.absent + counts.excused
    if not total:
        return ""
    parts = [_("Attended {attended} of {total}").format(attended=attended, total=total)]
    if counts.late:
        parts.append(ngettext("{n} late arrival", "{n} late arrivals", counts.late).format(n=counts.late))
    if counts.excused:
        text = ngettext("{n} excused absence", "{n} excused absences", counts.excused)
        parts.append(text.format(n=counts.excused))
    if counts.absent:
        text = ngettext("{n} unexcused absence", "{n} unexcused absences", counts.absent)
        parts.append(text.format(n=counts.absent))
    return ", ".join(parts)


def describe_results(figures: TermFigures) -> str:
    """Return one line with the year's total and missing work, as far as there are any."""
    parts = []
    if year := format_reported(figures.year):
        parts.append(_("Year so far: {total}").format(total=year))
    if figures.missing:
        text = ngettext("{n} missing assignment", "{n} missing assignments", figures.missing)
        parts.append(text.format(n=figures.missing))
    return " · ".join(parts)


def describe_figures(figures: TermFigures) -> str:
    """Return `describe_results` followed by the attendance."""
    return " · ".join(filter(None, (describe_results(figures), format_attendance(figures.attendance))))


def subject_grade(subject: CardSubject) -> str:
    """Return a subject's grade, or say that it has none yet."""
    return _("Not issued yet") if subject.figures is None else format_grade(subject.figures, subject.override)


def format_term_dates(text: CardText) -> str:
    """Return the first and last day of a card's term."""
    first, last = (format_short_date(date.fromordinal(day)) for day in (text.first, text.last))
    return _("{first} to {last}").format(first=first, last=last)


def format_code(code: int) -> str:
    """Format a card's code in groups of four digits."""
    return "-".join(str(code)[start : start + 4] for start in range(0, CODE_DIGITS, 4))


def format_signing(name: str, time: int, zone: str) -> str:
    """Say who signed a card and on which day. `time` is in Unix ms."""
    day = format_long_date(to_local(time, zone).date())
    return _("Issued by {name} on {date}").format(name=name, date=day)


def card_facts(card: ReportCard, zone: str) -> list[tuple[str, str]]:
    """Return the (label, value) lines that the screens show above a card's subjects."""
    text = card.text
    facts = [
        (_("Class"), text.group),
        (_("Dates"), format_term_dates(text)),
        (_("Attendance"), format_attendance(text.attendance)),
        (_("Signature"), format_signing(card.signer, card.signed, zone)),
        (_("Card number"), format_code(card.code)),
    ]
    return [(name, value) for name, value in facts if value]
