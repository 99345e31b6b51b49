"""The words of a report card, which its PDF, the app and the web page share."""

from datetime import date

from msgspec.structs import replace

from lms_desktop.client.gradebook.explanation import format_percent
from lms_desktop.i18n import _, format_formal_date, ngettext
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


def format_attendance(counts: AttendanceCounts, *, counts_excused: bool = False) -> str:
    """Format like "Attended 19 of 20 lessons, 1 unexcused absence", or as "" if no lesson was marked.

    For a signed card, pass its `ReportCard.counts_excused`.
    """
    total = counts.expected + counts.excused if counts_excused else counts.expected
    parts = []
    if total:
        lessons = ngettext("Attended {attended} of {n} lesson", "Attended {attended} of {n} lessons", total)
        parts.append(lessons.format(attended=counts.attended, n=total))
    if counts.late:
        parts.append(ngettext("{n} late arrival", "{n} late arrivals", counts.late).format(n=counts.late))
    if counts.excused:
        text = ngettext("{n} excused absence", "{n} excused absences", counts.excused)
        excused = text.format(n=counts.excused)
        parts.append(excused if counts_excused else _("{absences} (not counted)").format(absences=excused))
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


def describe_figures(figures: TermFigures, *, counts_excused: bool = False) -> str:
    """Return `describe_results` followed by `format_attendance`."""
    attendance = format_attendance(figures.attendance, counts_excused=counts_excused)
    return " · ".join(filter(None, (describe_results(figures), attendance)))


def subject_grade(subject: CardSubject) -> str:
    """Return a subject's grade, or say that it has none yet."""
    return _("No grade yet") if subject.figures is None else format_grade(subject.figures, subject.override)


def describe_change(name: str, old: str, new: str) -> str:
    """Say that a figure has changed. An empty one is shown as a dash."""
    return _("{name} was “{old}” and is now “{new}”.").format(name=name, old=old or "–", new=new or "–")


def describe_card_changes(old: CardText, new: CardText) -> list[str]:
    """Say how a card that is signed now would differ from an earlier one."""
    changes = []
    earlier = {subject.title: subject for subject in old.subjects}
    current = {subject.title: subject for subject in new.subjects}
    for title in earlier | current:
        if earlier.get(title) != current.get(title):
            changes.append(_describe_subject_change(title, earlier.get(title), current.get(title)))
    if old.attendance != new.attendance:
        attendance = map(format_attendance, (old.attendance, new.attendance))
        changes.append(describe_change(_("Attendance"), *attendance))
    if old.comment != new.comment:
        changes.append(_("The form tutor's comment was edited."))
    if replace(old, subjects=new.subjects, attendance=new.attendance, comment=new.comment) != new:
        changes.append(_("A name or the term's dates have changed."))
    return changes


def _describe_subject_change(title: str, old: CardSubject | None, new: CardSubject | None) -> str:
    before = subject_grade(old) if old else ""
    after = subject_grade(new) if new else ""
    if before != after:
        return describe_change(title, before, after)
    return _("The comment or other details from {course} have changed.").format(course=title)


def format_term_dates(text: CardText) -> str:
    """Return the first and last day of a card's term."""
    first, last = (format_formal_date(date.fromordinal(day)) for day in (text.first, text.last))
    return _("{first} to {last}").format(first=first, last=last)


def format_code(code: int) -> str:
    """Format a card's code in groups of four digits."""
    return "-".join(str(code)[start : start + 4] for start in range(0, CODE_DIGITS, 4))


def format_signing(name: str, time: int, zone: str) -> str:
    """Say who signed a card and on which day. `time` is in Unix ms."""
    day = format_formal_date(to_local(time, zone).date())
    return _("Signed by {name} on {date}").format(name=name, date=day)


def card_facts(card: ReportCard, zone: str) -> list[tuple[str, str]]:
    """Return the (label, value) lines that the screens show above a card's subjects."""
    text = card.text
    facts = [
        (_("Class"), text.group),
        (_("Dates"), format_term_dates(text)),
        (_("Attendance"), format_attendance(text.attendance, counts_excused=card.counts_excused)),
        (_("Signature"), format_signing(card.signer, card.signed, zone)),
        (_("Card number"), format_code(card.code)),
    ]
    return [(name, value) for name, value in facts if value]
