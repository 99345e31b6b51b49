"""The student's report cards. Neither the screens nor the PDF are stored on the device."""

from lms_desktop.client.records import read_blob
from lms_desktop.client.report_cards.own_cards import (
    card_file_name,
    load_own_card,
    load_own_cards,
    mark_card_seen,
)
from lms_desktop.client.report_cards.wording import card_facts, describe_subject, subject_grade
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.report_cards.cards import CardSubject, ReportCard
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Effect,
    Element,
    button,
    call,
    card,
    facts,
    h,
    joined,
    link,
    not_found_error,
    row,
    rows,
    screen,
    seen_marker,
)


async def list_cards(session: Session) -> Element | None:
    """List the student's cards, newest first."""
    cards = await load_own_cards(session)
    return rows(
        _("Report cards"), (row(own.title, "", link("report-card", own.row.slot), "file") for own in cards)
    )


async def _load(session: Session, term: int) -> ReportCard:
    report = await load_own_card(session, term)
    if report is None:
        raise not_found_error()
    return report


def _subject(subject: CardSubject) -> Element:
    figures = describe_subject(subject)
    details = joined(subject.teacher, figures)
    return card(
        "",
        h("h3.line", h("span", subject.title, dir="auto"), subject_grade(subject)),
        h("p.muted", details),
        subject.comment and h("p.verbatim", subject.comment, dir="auto"),
    )


async def show(app: App, term: int) -> Element:
    session = await app.session()
    report = await _load(session, term)
    text = report.text
    download = button(_("Download the PDF"), call("report_cards.save", term=term), "download", "primary")
    return screen(
        _("Report card"),
        h("div.actions", download),
        [_subject(subject) for subject in text.subjects],
        text.comment and card(_("Class teacher's comment"), h("p.verbatim", text.comment, dir="auto")),
        card("", facts(card_facts(report, session.zone))),
        seen_marker("report_cards.mark_seen", version=report.signed, term=term),
        subtitle=joined(text.student, text.term),
        back=link("grades"),
    )


async def mark_seen(app: App, *, term: str) -> None:
    await mark_card_seen(await app.session(), int(term))


async def save(app: App, *, term: str) -> Effect:
    session = await app.session()
    report = await _load(session, int(term))
    name = card_file_name(report, session.person.username)
    return Effect(download=(name, await read_blob(session, report.blob)))
